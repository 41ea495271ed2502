"""A second fault changes neither the diagnosis of an outage, nor the time and the end of its alert."""

import pytest

from tests.truth.admin import rehearse
from tests.truth.receivers import PAGER, add_pager

pytestmark = pytest.mark.system

SAN = """
    name = "site"
    switches = [{name = "switch-a", fabric = "a"}, {name = "switch-b", fabric = "b"}]
    arrays = [{name = "wired", transport = "fc"}, {name = "filer", transport = "iscsi", controllers = 2, ports = 1}]
    hosts = [{name = "pve", count = 3}]
    luns = [
        {name = "db", alias = "db", size = "9G", array = "wired"},
        {name = "erp", alias = "erp", size = "9G", array = "filer"},
    ]
    defaults = {no_path_retry = "queue"}
"""


@pytest.mark.long
def test_a_boot_without_logins_is_sent_at_once_and_resolved_beside_other_faults(receivers):
    async def work(admin):
        await add_pager(admin)
        await admin.breaks("filer", wait=1)
        await admin.breaks("pve2", wait=45)
        await admin.repairs("filer", wait=0)
        await admin.breaks("pve2", "disabled", "open-iscsi", wait=1)
        await admin.repairs("pve2", wait=25)
        assert [page.alerts[0].id for page in receivers.pages()] == ["fabric:C", "login:pve2"]

        await admin.repairs("pve2", "disabled", "open-iscsi", wait=45)
        await admin.breaks("switch-b", wait=30)
        end = receivers.accepted[PAGER][-1]
        assert (end.is_resolved, [item.id for item in end.alerts]) == (True, ["fabric:C", "login:pve2"])
        assert not receivers.open_incidents()

    rehearse(SAN, work)


@pytest.mark.long_table
@pytest.mark.parametrize("fault", ["logout", "break"])
def test_an_outage_keeps_its_cause_and_its_guests_when_multipathd_fails(receivers, fault):
    async def work(admin):
        await add_pager(admin)
        await admin.breaks("filer", fault, wait=40)
        await admin.breaks("pve3", "hung", wait=0)
        await admin.breaks("pve2", "dead", wait=80)
        status = (await admin.types("status", code=None)).out
        (cause,) = await admin.problems("part-down")
        assert cause["id"] == "fabric:C"
        assert ("--loginall=automatic" in cause["remedy"]) == (fault == "logout")
        assert [page.alerts[0].id for page in receivers.pages() if page.alerts[0].cause] == ["fabric:C"]
        assert "pve2 and pve3 probably cannot use LUN erp; last known there: VM 102 (mail), VM 103 (wiki)" in status

        await admin.types(f"bundle --save {admin.directory}/pve2.gz", on="pve2")
        audit = (await admin.types(f"audit {admin.directory}/pve2.gz", code=1)).out
        assert audit.startswith("warning: no known LUNs")
        assert "The state of all LUNs is unknown" in audit

    rehearse(SAN, work)


def test_the_guests_of_a_node_without_paths_are_still_named_after_multipathd_exits():
    async def work(admin):
        await admin.breaks("pve2-hba2", wait=40)
        await admin.breaks("pve2", "dead")
        status = (await admin.types("status", code=None)).out
        assert "pve2 probably cannot use LUN erp; last known there: VM 102 (mail)" in status

    rehearse(SAN, work)


@pytest.mark.parametrize("part", ["switch-a", "wired"])
def test_a_shared_outage_keeps_its_cause_and_its_alert_when_other_nodes_fall_silent(receivers, part):
    async def work(admin):
        await add_pager(admin)
        await admin.breaks(part, wait=40)
        before = {cause["id"] for cause in await admin.problems("part-down")}
        await admin.breaks("pve2", wait=0)
        await admin.breaks("pve3", wait=80)
        assert {cause["id"] for cause in await admin.problems("part-down")} == before
        assert not any("Resolved" in message.title for message in receivers.accepted[PAGER])

    rehearse(SAN, work)


@pytest.mark.parametrize("seconds", [0, 50])
@pytest.mark.parametrize(("fault", "blamed"), [(("break",), [["pve1"]]), (("manual", "pve1"), [])])
def test_without_multipathd_a_portal_is_blamed_only_if_the_boot_tried_it(fault, blamed, seconds):
    async def work(admin):
        await admin.breaks("filer-ct0-p0", *fault, wait=20)
        await admin.breaks("pve1", wait=5)
        await admin.repairs("pve1", wait=seconds)
        await admin.breaks("pve1", "hung", wait=70)
        assert [cause["nodes"] for cause in await admin.problems("part-down")] == blamed
        assert await admin.problems("login-without-session") == []

    rehearse(SAN.replace('"pve", count = 3', '"pve1"'), work)
