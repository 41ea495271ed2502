"""After a bad night in the lab, the history has each outage with its harm, its guests and its alerts."""

import asyncio

from pathfleet import member
from tests.api.site import delivered
from tests.truth.admin import rehearse, site


def test_a_node_loses_its_last_port_while_a_switch_is_down(monkeypatch):
    monkeypatch.setattr(member, "deliver_with", lambda _, *arguments: delivered(*arguments))
    monkeypatch.setattr("pathfleet.cli.alerts.deliver", delivered)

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
        text = (await admin.types("history")).out
        assert "no path: 3 LUNs on pve2, used by VM 102 (mail); told pager at " in text
        assert "suspended I/O: vm1 on pve3" in (await admin.types("history --lun vm1")).out
        monkeypatch.setattr("pathfleet.cli.render.terminal_width", lambda **_: 80)
        assert admin.wwid("vm1") not in (await admin.types("history")).out
        assert f"for 3 min\n{' ' * 21}failed I/O: 2 LUNs on pve2" in (await admin.types("history")).out
        (of_web,) = (await admin.reads("history --guest web"))["outages"]
        assert [harm["kind"] for harm in of_web["harm"]] == ["fewer"]
        assert "suspended" not in (await admin.types("history --until 6min")).out
        assert "no guest 'wbe'" in (await admin.types("history --guest wbe", code=69)).err
        await admin.types("history --until 2d", code=64)

    rehearse(site(), work)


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
