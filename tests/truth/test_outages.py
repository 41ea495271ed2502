"""After a bad night in the lab, the history has each outage with its harm, its guests and its alerts."""

import asyncio
import json
import random
import re
import time

import pytest

from pathfleet import member
from tests.api.site import delivered
from tests.truth.admin import rehearse, site
from tests.truth.receivers import accept_any_url


@pytest.fixture(autouse=True)
def _accepting_routes(monkeypatch):
    monkeypatch.setattr(member, "deliver_with", lambda _, *arguments, **_options: delivered(*arguments))
    accept_any_url(monkeypatch)


@pytest.mark.long
def test_a_node_loses_its_last_port_while_a_switch_is_down(monkeypatch):
    async def work(admin):
        await admin.types("alerts routes add pager json://127.0.0.1:1")
        await admin.breaks("switch-a", wait=150)
        await admin.breaks("pve2-hba1", wait=200)
        await admin.repairs("pve2-hba1", wait=90)
        await admin.restarts("pve1")
        await asyncio.sleep(30)
        await admin.repairs("switch-a", wait=120)
        await admin.breaks("vm1", "suspend", "pve3", wait=150)
        await admin.repairs("vm1", "suspend", "pve3", wait=90)
        await admin.breaks("pve3-hba0")
        await admin.repairs("pve3-hba0")
        found = (await admin.reads("history --outages"))["outages"]
        worst = [
            (outage["harm"][0], outage["told"])
            for outage in sorted(found, key=lambda outage: (outage["kind"], outage["start"]))
        ]
        mail, wiki = [["VM 102 (mail)", "pve2"]], [["VM 103 (wiki)", "pve3"]]
        assert [(harm["kind"], harm["guests"], told) for harm, told in worst] == [
            ("no-path", mail, "sent"),
            ("no-path", mail, "sent"),
            ("fewer", wiki, "none"),
            ("io-failed", mail, "sent"),
            ("suspended", wiki, "sent"),
        ]
        assert 190 < worst[0][0]["end"] - worst[0][0]["start"] < 220
        text = (await admin.types("history --changes")).out
        assert "no path: 3 LUNs on pve2, used by VM 102 (mail); notified pager at " in text
        assert "suspended I/O: vm1 on pve3" in (await admin.types("history --changes --lun vm1")).out
        monkeypatch.setattr("pathfleet.cli.terminal.render.terminal_width", lambda **_: 80)
        assert admin.wwid("vm1") not in (await admin.types("history --changes")).out
        assert f"for 3 min\n{' ' * 21}failed I/O: 2 LUNs on pve2" in (await admin.types("history --changes")).out
        (of_web,) = (await admin.reads("history --guest web"))["outages"]
        assert [harm["kind"] for harm in of_web["harm"]] == ["fewer"]
        assert "suspended" not in (await admin.types("history --until 6min")).out
        assert "no guest 'wbe'" in (await admin.types("history --guest wbe", code=69)).err
        await admin.types("history --until 2d", code=64)

    rehearse(site(), work)


@pytest.mark.long
def test_a_silent_node_has_its_last_guests_and_they_stay_after_a_move():
    async def work(admin):
        await admin.breaks("pve2", "agent", wait=90)
        await admin.repairs("pve2", "agent")
        for volume in (volume for group in admin.demo.groups.by_name.values() for volume in group.volumes.values()):
            volume.active = {"pve3"}
        await asyncio.sleep(120)
        await admin.breaks("pve3-hba0")
        await admin.repairs("pve3-hba0")
        found = (await admin.reads("history --guest 102"))["outages"]
        harms = [(harm["kind"], harm["guests"]) for outage in found for harm in outage["harm"]]
        assert harms == [("fewer", [["VM 102 (mail)", "pve3"]]), ("unknown", [["VM 102 (mail)", "pve2"]])]

    rehearse(site(), work)


@pytest.mark.long
def test_a_silent_node_and_the_store_that_fails_meanwhile_are_one_outage_each():
    async def work(admin):
        await admin.types("alerts routes add pager json://127.0.0.1:1")
        await admin.breaks("pve2", "agent", wait=66)
        failed = time.time()
        await admin.breaks("store", "store", wait=144)
        await admin.repairs("store", "store", wait=88)
        await admin.repairs("pve2", "agent")
        store, node = (await admin.reads("history --outages"))["outages"]
        assert (store["id"], node["id"], node["unresolved"], node["told"]) == ("store", "report:pve2", None, "sent")
        assert 265 < node["end"] - node["start"] < 310
        assert store["start"] - failed < 12
        assert "pve2 does not report" in (await admin.types("history --guest mail --since 2min --until 90s")).out
        assert "pve2 does not report" not in (await admin.types("history --guest web")).out

    rehearse(site(), work)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(3))
def test_what_status_showed_for_a_while_is_in_the_history_of_that_time(seed):
    faults = [("pve2", "agent"), ("store", "store"), ("switch-a",), ("pve3-hba1",), ("vm1", "suspend", "pve3")]

    async def showing(admin):
        ran = await admin.types("status -o json", code=None)
        if not ran.out:
            assert "store" in ran.err
            return {"store"}
        found = {problem["id"] for problem in json.loads(ran.out)["problems"] if problem["severity"] != "info"}
        return found - {"io-failed:cluster"}  # it is shown after its time

    async def work(admin):
        broken, shown = set(), {}
        for fault in random.Random(seed).sample(faults * 2, 2 * len(faults)):
            broken ^= {fault}
            await (admin.breaks if fault in broken else admin.repairs)(*fault, wait=30)
            before = await showing(admin)
            await asyncio.sleep(30)
            shown[int(time.time()) - 15] = before & await showing(admin)
        assert any(shown.values())
        for moment, names in shown.items():
            found = (await admin.reads(f"history --outages --since @{moment} --until @{moment}"))["outages"]
            assert sorted(outage["id"] for outage in found if outage["id"] in names) == sorted(names)
            assert None not in [outage["harm"] for outage in found]

    rehearse(site(), work)


@pytest.mark.long
def test_each_failure_of_io_has_its_own_time_guests_and_alert():
    async def fails(admin, *parts, wait):
        start = time.time()
        for part in parts:
            await admin.breaks(part, wait=10)
        await asyncio.sleep(20)
        for part in parts:
            await admin.repairs(part, wait=0)
        await asyncio.sleep(wait)
        return start

    async def work(admin):
        await admin.types("alerts routes add pager json://127.0.0.1:1")
        starts = [await fails(admin, f"{node}-hba0", f"{node}-hba1", wait=110) for node in ("pve3", "pve2")]
        await admin.types("accept io-failed:cluster --yes")
        starts.append(await fails(admin, "pve2-hba0", "pve2-hba1", wait=220))
        seen = (await admin.problem("io-failed"))["seen"]
        assert ("times" in seen, "mail" in seen, "wiki" in seen) == (False, True, False)
        await admin.restarts("pve1")
        await asyncio.sleep(30)
        starts.append(await fails(admin, "array1", wait=110))
        past = await admin.reads("history --outages")
        found = [outage for outage in reversed(past["outages"]) if outage["id"] == "io-failed:cluster"]
        guests = [[node for _, node in outage["harm"][0]["guests"]] for outage in found]
        assert guests == [["pve3"], ["pve2"], ["pve2"], ["pve1", "pve2", "pve3"]]
        assert found[-1]["title"] == "I/O to 2 LUNs in use failed on pve1, pve2, pve3"
        for outage, start, following in zip(found, starts, (*starts[1:], time.time()), strict=True):
            assert int(start) <= outage["start"] < outage["end"] < start + 60
            assert outage["end"] < past["deliveries"][outage["deliveries"][0]]["time"] < following

    rehearse(site() + '[defaults]\nno_path_retry = "fail"', work)


def test_a_retired_lun_is_found_by_its_given_name():
    async def work(admin):
        await admin.types(f"name set {admin.wwid('spare')} scratch")
        with admin.hurrying():
            await admin.types(f"storage retire {admin.wwid('spare')} --yes")
        await asyncio.sleep(60)
        assert "scratch on" in (await admin.types("history --changes --lun scratch")).out

    rehearse(site(hosts=2), work)


@pytest.mark.long
def test_the_second_controller_fails_during_a_window_while_a_multipathd_hangs():
    async def work(admin):
        await admin.types("alerts routes add pager json://127.0.0.1:1")
        await asyncio.sleep(30)
        part = re.search(r"controller:\S+", (await admin.types("impact")).out)[0]
        await admin.types(f"maintenance start {part} --for 1h --reason update --yes")
        await admin.breaks("array1-ct0", wait=20)
        await admin.breaks("pve2", "hung", wait=18)
        await admin.breaks("array1-ct1", wait=57)
        guests = {harm["kind"]: harm["guests"] for harm in (await admin.reads("status"))["harm"]}
        assert guests["probably-hit"] == ["VM 102 (mail)"]
        await admin.repairs("array1-ct0", wait=0)
        await admin.repairs("array1-ct1", wait=20)
        await admin.repairs("pve2", "hung", wait=150)
        found = {outage["id"].split(":")[0]: outage for outage in (await admin.reads("history --outages"))["outages"]}
        harms = [(harm["kind"], harm["guests"]) for harm in found["last-report-failed"]["harm"]]
        assert harms == [("probably-hit", [["VM 102 (mail)", "pve2"]]), ("unknown", [])]
        assert (found["controller"]["harm"][0]["kind"], found["controller"]["told"]) == ("no-path", "sent")
        assert found["controller"]["deliveries"] == found["array"]["deliveries"]
        text = (await admin.types("history --changes")).out
        assert 0 < text.rindex("-> failed") < text.rindex("failed ->")

    rehearse(site(), work)
