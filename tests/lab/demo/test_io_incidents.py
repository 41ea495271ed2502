"""Failed I/O of each reason and array is a problem of its own, with its own acknowledgment."""

import asyncio

import pytest

from pathfleet import member
from pathfleet.core.doctor.problems.short_ids import short_id_of
from tests.truth.admin import FC, rehearse, site
from tests.truth.receivers import PAGER, Receivers, accept_any_url, add_pager

pytestmark = pytest.mark.system
ALL = "io-failed:cluster"
TWO_ARRAYS = f"""{site(hosts=2)}
    [[arrays]]
    name = "array2"
    controllers = 2
    ports = 2
    {FC}
    [[luns]]
    name = "bulk"
    array = "array2"
    size = "9G"
    [defaults]
    no_path_retry = "fail"
""".replace('name = "vm"', 'name = "vm"\narray = "array1"').replace(
    'name = "spare"', 'name = "spare"\narray = "array1"'
)


def luns(problem):
    return {wwid for cells in problem["cells"] for wwid in cells["luns"]}


async def incidents(admin):
    """Return the problem of the full pool, and that of the lost paths."""
    full, lost = sorted(await admin.problems("io-failed"), key=lambda problem: not problem["events"])
    return full, lost


async def acknowledged(admin):
    return [bool(problem["mute"]) for problem in await incidents(admin)]


async def fills_and_loses_paths(admin, pause):
    await admin.breaks("bulk", "full", wait=15)
    if pause:
        await admin.repairs("bulk", "full", wait=pause)
    await admin.breaks("array1", wait=20)
    await admin.repairs("array1", wait=20)


@pytest.mark.parametrize("pause", [0, 60, 960])
def test_a_full_pool_and_a_loss_of_paths_are_two_problems_and_two_outages(pause):
    async def work(admin):
        await fills_and_loses_paths(admin, pause)
        full, lost = await incidents(admin)

        assert (luns(full), luns(lost)) == ({admin.wwid("bulk")}, {admin.wwid("vm1"), admin.wwid("vm2")})
        assert (full["severity"], lost["severity"]) == ("warning" if pause > 900 else "error", "error")
        assert "no space left" in full["seen"]
        assert "space" not in lost["title"] + lost["seen"] + lost["action"] + lost["remedy"]
        assert (len(full["arrays"]), lost["arrays"]) == (1, [])
        assert (full["title"].startswith("Array "), full["went-down"]) == (True, "")
        assert (lost["title"].startswith("Array "), "array " in lost["went-down"]) == (False, True)
        for problem in full, lost:
            assert f"pathfleet accept {problem['id']} " in problem["remedy"]
        await asyncio.sleep(30)
        outages = (await admin.reads("history --outages"))["outages"]
        assert sorted(bool(outage["events"]) for outage in outages if outage["id"] == ALL) == [False, True]

    rehearse(TWO_ARRAYS, work)


def test_each_incident_has_its_own_acknowledgment():
    async def work(admin):
        await admin.breaks("bulk", "full", wait=15)
        await admin.repairs("bulk", "full", wait=15)
        (alone,) = await admin.problems("io-failed")
        assert alone["id"] == ALL
        assert " is full: I/O failed on LUN " in alone["title"]
        await admin.breaks("array1", wait=20)
        await admin.repairs("array1", wait=20)
        full, lost = await incidents(admin)
        assert [full["id"]] == alone["incidents"]

        preview = (await admin.types(f"accept {alone['short-id']} --acknowledge --dry-run")).out
        assert preview.count("It covers the I/O errors") == 1
        preview = (await admin.types(f"accept {short_id_of(ALL)} --acknowledge --dry-run")).out
        assert preview.count("It covers the I/O errors") == 2
        for command, expected in (
            (f"{full['short-id']} --acknowledge", [True, False]),
            (f"{full['id']} --undo", [False, False]),
            (f"{ALL} --acknowledge", [True, True]),
            (f"{lost['short-id']} --undo", [True, False]),
            (f"{ALL} --undo", [False, False]),
            (f"{full['id']} --acknowledge", [True, False]),
        ):
            await admin.types(f"accept {command} --yes")
            await admin.restarts("pve2")
            await asyncio.sleep(12)
            assert await acknowledged(admin) == expected, command

        await asyncio.sleep(930)
        (left,) = await admin.problems("io-failed")
        assert (left["id"], left["incidents"], left["mute"], luns(left)) == (ALL, [lost["id"]], None, luns(lost))
        await admin.types(f"accept {lost['short-id']} --acknowledge --yes")
        assert await admin.verdict() == "OK"

    rehearse(TWO_ARRAYS, work)


def test_only_the_incident_whose_errors_go_on_returns():
    async def work(admin):
        await fills_and_loses_paths(admin, 0)
        full, _ = await incidents(admin)
        for command, expected in (
            (full["id"], [False, False]),
            (ALL, [False, True]),
            (f"{full['id']} --days 1", [True, True]),
        ):
            await admin.types(f"accept {command} --acknowledge --yes", code=None)
            await asyncio.sleep(45)
            assert await acknowledged(admin) == expected, command

    rehearse(TWO_ARRAYS, work)


def test_the_alert_gives_each_incident_its_own_id_and_first_step(monkeypatch):
    receivers = Receivers()
    monkeypatch.setattr(member, "deliver_with", receivers.deliver)
    accept_any_url(monkeypatch)

    async def work(admin):
        await add_pager(admin)
        await fills_and_loses_paths(admin, pause=60)
        await asyncio.sleep(30)
        full, lost = await incidents(admin)
        *_, page = (sent for sent in receivers.accepted[PAGER] if sent.alerts[0].id == ALL)
        lines = {line.partition(":")[0]: line for line in page.text.splitlines()[:5]}
        assert lines["Cause"].endswith(f"({lost['short-id']}).")
        assert lines["First step"] == f"First step: {lost['action']}."
        assert lines["Also"].endswith(f"({full['short-id']}): {full['action']}.")

        await admin.types(f"accept {lost['short-id']} --acknowledge --yes")
        await asyncio.sleep(10)
        listed = (await admin.types("alerts list", code=None)).out
        assert (full["short-id"] in listed, lost["short-id"] in listed) == (True, False)

    rehearse(TWO_ARRAYS, work)


def test_a_switch_in_maintenance_and_a_cable_are_named_instead_of_the_arrays(monkeypatch):
    receivers = Receivers()
    monkeypatch.setattr(member, "deliver_with", receivers.deliver)
    accept_any_url(monkeypatch)

    async def work(admin):
        await add_pager(admin)
        await admin.types("maintenance start switch:A/1 --for 1h --reason update --yes")
        await admin.breaks("switch-a", wait=10)
        await admin.breaks("cable:pve2-hba1", wait=30)
        await admin.repairs("cable:pve2-hba1", wait=45)
        clause = "switch 1 of fabric A (in maintenance) and the link of pve2 host2 (fabric B) went down"
        assert {problem["went-down"] for problem in await admin.problems("io-failed")} == {clause}
        assert f"cause    {clause}" in (await admin.types("status")).out
        (page,) = (sent for sent in receivers.accepted[PAGER] if sent.alerts[0].id == ALL)
        assert f"Cause: {clause}, so all paths were gone" in page.text
        assert "array" not in (page.title + page.text).lower()
        outages = (await admin.reads("history --outages"))["outages"]
        assert {outage["title"][:6] for outage in outages if outage["id"] == ALL} == {"I/O to"}

    rehearse(TWO_ARRAYS, work)
