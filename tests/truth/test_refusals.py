"""An array that refuses writes or logins, from the journals of the lab's hosts to status, alerts and the history."""

import asyncio
import re
import time

import msgspec
import pytest

from pathfleet.core.alerts.deliveries import of_message
from pathfleet.features.history.agent import continuation, faults
from pathfleet.features.history.core.changes import Copy
from pathfleet.features.history.core.faults import Wanted
from pathfleet.features.history.core.following import Episodes
from pathfleet.lab.fabric.faults import inflict
from pathfleet.library import read_node
from tests.agent.outages import empty
from tests.truth import admin
from tests.truth.deadlines.impacts import DEADLINE_SECONDS
from tests.truth.deadlines.store import Failure
from tests.truth.site import ISCSI, in_lab
from tests.truth.timelapse import beside, in_simulated_time
from tests.truth.two_hosts import messages_about, output, running

NO_SPACE = "the array has no space left"
IS_FULL = "Array EXAMPLE ARRAY is full: "


async def flap(fleet):
    for _ in range(4):
        await fleet.admin.breaks("cable:pve2-hba0", wait=6)
        await fleet.admin.repairs("cable:pve2-hba0", wait=12)


def undated(title):
    """Return a title without the date that it gains at midnight."""
    return re.sub(r"\d{4}-\d\d-\d\d ", "", title)


@pytest.mark.long_table
@pytest.mark.parametrize(
    ("array", "store_failure"), [(admin.FC, None), (admin.NVME, Failure.REFUSES)], ids=["fc", "nvme"]
)
@in_simulated_time
async def test_a_full_pool_pages_once_beside_a_flapping_cable(tmp_path, array, store_failure):
    async with running(array, tmp_path) as fleet:
        assert (await fleet.admin.reads("status"))["unexamined"] == []
        fleet.spawn(flap(fleet))
        for store in fleet.stores.values():
            store.failure = store_failure
        await fleet.admin.breaks("db", "full", wait=DEADLINE_SECONDS)
        (page,) = messages_about(fleet, "io-failed")
        assert page.severity == "error"
        assert IS_FULL in page.title
        assert "Cause: the array has no space left, for LUN " in page.text
        assert "add space on the array" in page.text
        assert "VM 101" in page.text
        assert of_message(page, "pager", "sent", 0).failed == (fleet.admin.wwid("db"),)

        for store in fleet.stores.values():
            store.failure = None
        await asyncio.sleep(30)
        status = await output(fleet, "status --details")
        assert "; 1 with I/O errors;" in status
        assert status.count("4/4E") == 1
        assert "(may be ongoing)" in status
        assert f"{NO_SPACE}, ongoing" in await output(fleet, "history --outages")
        for filters in ("", "--guest 101", "--node pve1"):
            assert f"{NO_SPACE}, ongoing" in await output(fleet, f"history --outages --since 1s {filters}")
        assert NO_SPACE not in await output(fleet, "history --outages --since 1s --node pve2")
        assert (await output(fleet, "maps")).count("I/O errors") == 1
        assert (await output(fleet, "node pve1")).count("I/O errors") == 3  # the first line, the problem and the map
        assert "I/O errors" not in await output(fleet, "node pve2")
        assert "log      pve1: " in status
        assert "log      pve1: " in await output(fleet, f"status --details {fleet.admin.wwid('db')}")
        assert "log      pve1: " in await output(fleet, "doctor")

        await fleet.admin.repairs("db", "full", wait=15)
        await fleet.admin.types("accept io-failed:cluster --acknowledge --yes")
        await asyncio.sleep(25)
        assert "4/4E" not in await output(fleet, "status")
        assert "up to the last known error" in await output(fleet, "history -v")
        assert NO_SPACE not in await output(fleet, "history --outages --since 1s")
        for command in ("maps", "node pve1"):
            assert "I/O errors" not in await output(fleet, command)
        assert [message.event for message in messages_about(fleet, "io-failed")] == ["begin"]
        assert (await fleet.admin.problems("io-failed"))[0]["plugin"] == "OK"
        history = await fleet.admin.reads("history --guest 101", on="pve2")
        (outage,) = [outage for outage in history["outages"] if outage["id"] != "store"]
        assert outage["title"] == f"I/O to 1 LUN in use failed on pve1: {NO_SPACE}"
        assert outage["end"] - outage["start"] >= 30
        assert [harm["kind"] for harm in outage["harm"]] == ["io-failed"]
        assert (outage["events"][0]["kind"], outage["told"]) == ("pool-full", "sent")


@pytest.mark.long
@in_simulated_time
async def test_no_command_reassures_about_a_lun_whose_io_fails_or_stalls(tmp_path):
    async with running(admin.FC, tmp_path, has_route=False) as fleet:
        await fleet.admin.breaks("db", "full", wait=15)
        causes = (await fleet.admin.types("causes", code=1)).out
        assert IS_FULL in causes
        assert "nothing is broken" not in causes
        assert "db (I/O errors, optimal)" in await output(fleet, "status dm-3")
        assert "I/O errors" not in await output(fleet, "status dm-0")

        await fleet.admin.breaks("array1-ct1-p1", wait=0)
        await fleet.admin.breaks("array1-ct0-p0", "drop", wait=45)
        assert IS_FULL in (await fleet.admin.types("causes", code=2)).out
        assert "(stalled, degraded)" in await output(fleet, "status dm-0")
        rows = {row.wwid: row for row in (await beside(lambda: read_node(fleet.settings_file("pve1")))).maps}
        assert (rows[fleet.admin.wwid("db")].io_errors, rows[fleet.admin.wwid("vm1")].stalled) == (True, True)
        for lun, mark in (("db", "I/O errors"), ("vm1", "stalled")):
            wwid = fleet.admin.wwid(lun)
            page = await output(fleet, f"maps {wwid}")
            assert f"paths usable; {mark}\n" in page
            assert "I/O continues" not in page
            for command in ("maps", "node pve1 --paths"):
                assert re.search(f"{wwid} .* fc +{mark}\n", await output(fleet, command))
            assert re.search(f"degraded .* {mark}\n", await output(fleet, "node pve1"))
        assert "I/O continues" in await output(fleet, f"maps {fleet.admin.wwid('vm2')}")


@pytest.mark.long
@in_simulated_time
async def test_only_an_acknowledgment_with_a_date_holds_while_errors_go_on(tmp_path):
    accept = "accept io-failed:cluster --acknowledge --yes"
    async with running(admin.FC, tmp_path) as fleet:
        await fleet.admin.breaks("vm1", "full", wait=70)
        (first,) = await fleet.admin.problems("io-failed")
        assert "acknowledge it until a date" in await output(fleet, accept)
        await asyncio.sleep(60)
        (returned,) = await fleet.admin.problems("io-failed")
        assert (undated(returned["title"]), returned["plugin"]) == (undated(first["title"]), "CRITICAL")
        assert len(fleet.received) == 2

        assert "holds while the same errors go on" in await output(fleet, f"{accept} --days 1")
        await asyncio.sleep(40)
        assert await fleet.admin.verdict() == "OK"
        assert len(fleet.received) == 2
        assert len((await fleet.admin.reads("history --outages"))["outages"]) == 1

        await fleet.admin.breaks("db", "full", wait=35)
        assert len(fleet.received) == 3
        await fleet.admin.types("doctor mute io-failed --days 1 --reason disks")
        await asyncio.sleep(25)
        assert "(muted)" in await output(fleet, "status --one-line")
        assert len(fleet.received) == 3


@pytest.mark.long
@in_simulated_time
async def test_a_route_that_is_added_late_gets_one_page(tmp_path):
    async with running(admin.FC, tmp_path, has_route=False) as fleet:
        await fleet.admin.breaks("vm1", "full", wait=45)
        await fleet.add_routes()
        await asyncio.sleep(DEADLINE_SECONDS)
        (sent,) = fleet.received
        assert "reports only itself" not in sent.message.text


@in_simulated_time
async def test_a_full_pool_probably_hits_the_guests_of_a_silent_node(tmp_path):
    async with running(admin.FC, tmp_path, shares_db=True) as fleet:
        fleet.kill("pve2")
        await asyncio.sleep(45)
        fleet.inflict("full", ["vm1", "vm2", "db"])
        await asyncio.sleep(35)
        (page,) = messages_about(fleet, "io-failed")
        assert IS_FULL in page.title
        assert "VM 102" in page.text.partition("Probably also")[2]
        certain, probable, *_ = (await fleet.admin.reads("status"))["harm"]
        assert (certain["kind"], probable["kind"]) == ("io-failed", "probably-hit")
        assert NO_SPACE in await output(fleet, "history --guest 102")
        (problem,) = await fleet.admin.problems("io-failed")
        assert "[EXAMPLE#0, EXAMPLE#1, " in problem["events"][0]["text"]

        for lun in ("vm1", "vm2", "db"):
            await fleet.admin.repairs(lun, "full", wait=2)
        fleet.start_agent("pve2")
        await asyncio.sleep(20)
        assert "VM 102 (mail) is started on pve2: had I/O errors" in await output(fleet, "status 102")


@pytest.mark.long_table
@pytest.mark.parametrize("store_failure", [None, Failure.REFUSES])
@in_simulated_time
async def test_only_a_lasting_suspension_pages(tmp_path, store_failure):
    async with running(admin.FC, tmp_path) as fleet:
        fleet.inflict("suspend", ["spare"], "pve2")  # nothing has it open
        await fleet.admin.breaks("db", "suspend", "pve1", wait=20)
        assert await fleet.admin.verdict() == "WARNING"
        await fleet.admin.repairs("db", "suspend", "pve1", wait=70)
        await fleet.admin.repairs("spare", "suspend", "pve2", wait=5)
        await fleet.admin.breaks("db", "suspend", "pve1", wait=0)
        await fleet.admin.restarts("pve1")  # the new agent cannot tell how long it has lasted
        await asyncio.sleep(12)
        await fleet.admin.repairs("db", "suspend", "pve1", wait=70)
        assert fleet.received == []

        for store in fleet.stores.values():
            store.failure = store_failure
        await fleet.admin.breaks("db", "suspend", "pve1", wait=110 if store_failure else 70)
        (page,) = fleet.received
        assert page.message.severity == "error"
        assert "VM 101" in page.message.title

        for store in fleet.stores.values():
            store.failure = None
        await asyncio.sleep(90)
        status = await fleet.admin.reads("status")
        assert [(harm["kind"], harm["severity"]) for harm in status["harm"]] == [("suspended", "error")]
        assert "Nodes differ" not in await output(fleet, "status")
        assert fleet.received == [page]


@pytest.mark.long
@in_simulated_time
async def test_a_rejected_login_has_its_reason_in_status_alert_and_history(tmp_path):
    reason = "the array rejects the CHAP name or secret"
    async with running(admin.ISCSI, tmp_path) as fleet:
        await fleet.admin.breaks("array1-ct0-p0", "chap", wait=130)
        status = await output(fleet, "status --details")
        assert reason in status.partition("log      pve1: ")[2]
        assert "cable" not in status
        (sent,) = fleet.received
        assert reason in sent.message.text

        await fleet.admin.repairs("array1-ct0-p0", "chap", wait=45)
        assert await fleet.admin.verdict() == "OK"
        (entry,) = [
            line for line in (await output(fleet, "history --changes")).splitlines() if "log of pve1: " in line
        ]
        assert reason in entry


@in_lab((ISCSI,))
async def test_errors_that_go_on_are_one_outage_which_is_copied(site):
    episodes = Episodes()
    await site.cluster.after(1)
    inflict(site.cluster.san, "full", "vm1")
    for seconds in (1, 10, 100, 10, 200, 10):
        await site.cluster.after(seconds, examines=False)
        now = int(time.time())
        episodes.look(site.live.view.problems(now), site.live.view.examined(now), now)
    with empty() as own, empty() as peer:
        faults.add(own, episodes.ended, [(now - 400, now)])
        page = msgspec.json.encode(continuation.page(own, 0, now))
        continuation.append(peer, msgspec.json.decode(page, type=Copy))
        (outage,) = faults.find(peer, Wanted(0, now), is_recording=True).outages
    assert any("(whatever uses the LUN)" in problem.title for problem in site.live.view.problems(now))
    (problem,) = [problem for problem in site.live.view.problems(now) if problem.code == "io-failed"]
    assert [event.kind for event in problem.events[:2]] == ["pool-full", "request-failed"]
    assert len(episodes.ended) <= 4
    assert outage.title == f"I/O to 1 LUN in use failed on pve1, pve2, pve3: {NO_SPACE}"
    assert outage.end - outage.start >= 100
    assert outage.events[0].count >= 50
