"""Without multipathd, no failed path returns. The loss of the last one is a page with the guests."""

import asyncio

import pytest

from tests.truth.admin import rehearse
from tests.truth.receivers import PAGER, add_pager

pytestmark = pytest.mark.system

HARM = "pve2 probably cannot use LUN db: VM 102 (mail). multipathd does not"
KILL = "`systemctl kill -s KILL multipathd`"
RECONNECT = "First restore a connection"


def san(transport, controllers=1):
    return f"""
        name = "site"
        switches = [{{name = "switch-a", fabric = "a"}}, {{name = "switch-b", fabric = "b"}}]
        arrays = [{{name = "box", transport = "{transport}", controllers = {controllers}, ports = 2}}]
        hosts = [{{name = "pve", count = 2}}]
        luns = [{{name = "db", alias = "db", size = "9G"}}, {{name = "idle", size = "1G", in-use = false}}]
        defaults = {{no_path_retry = "queue"}}
    """


@pytest.mark.long_table
@pytest.mark.parametrize(
    ("transport", "fault", "command"),
    [("iscsi", "dead", "`systemctl enable --now multipathd`"), ("fc", "hung", KILL)],
)
def test_fabrics_that_fail_in_turn_are_one_page_until_multipathd_works(receivers, transport, fault, command):
    async def work(admin):
        await add_pager(admin)
        await admin.breaks("pve2", fault, wait=10)
        await admin.breaks("switch-a", wait=20)
        await admin.repairs("switch-a", wait=30)
        assert not receivers.pages()
        await admin.breaks("switch-b", wait=50)
        (page,) = receivers.pages()
        assert page.topic.startswith(HARM)
        assert page.alerts[0].luns == (admin.wwid("db"),)
        assert command in page.text
        assert RECONNECT not in page.text

        await admin.repairs("switch-b", wait=5)
        await admin.restarts("pve2")
        await asyncio.sleep(80)
        assert receivers.accepted[PAGER] == [page]
        assert "cannot use LUN db; last known there: VM 102" in (await admin.types("status", code=None)).out

        await admin.repairs("pve2", fault, wait=100)
        assert [message.is_resolved for message in receivers.accepted[PAGER]] == [False, True]
        await admin.breaks("pve2", fault, wait=20)
        assert not await admin.problems("last-report-failed")

    rehearse(san(transport), work)


def test_a_path_that_no_io_has_tried_survives_until_its_disk_is_removed():
    async def work(admin):
        await admin.breaks("pve2", "dead", wait=10)
        await admin.breaks("switch-a", wait=20)
        await admin.repairs("switch-a", wait=10)
        await admin.breaks("switch-b")
        assert not await admin.problems("last-report-failed")
        admin.deletes("pve2", lambda path: path.active)
        assert await admin.problem("last-report-failed")

    rehearse(san("iscsi", controllers=2), work)


def test_the_page_about_both_cables_has_the_guest_and_all_steps(receivers):
    async def work(admin):
        await add_pager(admin)
        await admin.breaks("pve2", "hung", wait=20)
        await admin.breaks("cable:pve2-hba0", wait=0)
        await admin.breaks("cable:pve2-hba1", wait=50)
        (page,) = receivers.pages()
        assert page.topic.startswith(HARM)
        assert page.text.index(RECONNECT) < page.text.index(KILL) < page.text.index("`systemctl start multipathd`")
        (warning,) = await admin.problems("daemon-cannot-tell")
        assert warning["remedy"].count("first reconnect one") == warning["remedy"].count(KILL) == 1

    rehearse(san("fc"), work)


def test_no_remedy_starts_multipathd_before_a_map_has_a_disk_again():
    async def work(admin):
        await admin.breaks("pve2", "dead", wait=10)
        admin.deletes("pve2", lambda path: path.lun.lun.name == "db")
        for code in ("last-report-failed", "daemon-not-running"):
            remedy = (await admin.problem(code))["remedy"]
            assert "If no disk is left of LUN db" in remedy.partition("`systemctl enable")[0]

    rehearse(san("iscsi"), work)
