"""Beside the real source of the previous release, each alert is sent once and mutes hold, whichever node is first."""

import time

import msgspec
import pytest

from pathfleet.core.doctor import mutes
from pathfleet.core.doctor.findings import PARTS
from pathfleet.core.doctor.rules import RULES
from pathfleet.core.facts.node_facts import ConfFile, Disk, LvmDevice
from pathfleet.core.report.fabric import Initiator
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.lab.host import connections
from pathfleet.store import File
from tests.core.doctor.clusters import VOLUME
from tests.core.examined import SIZE, disk, facts, lvm
from tests.truth.site import FC, ISCSI, NVME
from tests.upgrade.mixed import ORDERS, beside, kinds, run, upgrade
from tests.upgrade.previous import VERSION
from tests.upgrade.released import old

pytestmark = pytest.mark.system

PORT = "array1-ct0-p0"


def outside_map(**more):
    return facts(disks=(disk("sda"), disk("sdb"), disk("sdc", map=None, holders=(), state="running", **more)))


def with_file(text):
    return facts(files=(ConfFile("/etc/multipath.conf", text),))


#: Problems of one node whose acknowledgment stores a checksum of the evidence.
CHECKSUMMED = [
    ("duplicate-pv", facts(lvm=lvm(LvmDevice("dm-9", "uuid-1", "vg", duplicate=True)))),
    ("nvme-dead-disk", facts(dead_disks=(Disk("nvme0n1", "", holders=(VOLUME,), mounts=("/srv",)),))),
    ("config-lint", with_file("defaults {\n no_path_retry often\n}\n")),
    ("config-lint", with_file("defaults {\n path_grouping_policy best\n polling_interval x\n}\n")),
    ("config-lint", with_file("defaults {\n no_path_retries 5\n}\n")),
    ("config-lint", with_file("multipaths {\n multipath {\n alias db\n }\n}\n")),
    ("disk-outside-map", outside_map()),
    ("disk-outside-map", outside_map(size=2 * SIZE)),
]


def evidence(version, code, node_facts):
    decoded = msgspec.json.decode(
        msgspec.json.encode(node_facts), type=old(version, "core.facts.node_facts").NodeFacts
    )
    matches = old(version, "core.doctor.local").examination(decoded).matches
    return [(match.subject, match.key, match.seen) for match in matches if match.code == code]


@pytest.mark.parametrize(("code", "node_facts"), CHECKSUMMED, ids=[code for code, _ in CHECKSUMMED])
def test_evidence_with_a_checksum_keeps_its_words(code, node_facts):
    assert evidence(None, code, node_facts) == evidence(VERSION, code, node_facts) != []


def test_each_rule_that_lists_parts_has_a_case():
    assert {rule.code for rule in RULES if PARTS in rule.groups} <= {*dict(CHECKSUMMED), *STORIES}


def faults(*inflicted, reboot=None):
    async def arrange(cluster):
        for fault in inflicted:
            inflict(cluster.san, *fault)
        if reboot:
            await cluster.reboot(reboot)

    return arrange


async def flapping(cluster):
    for change in (inflict, relieve) * 10:
        change(cluster.san, "break", "cable:pve2-hba0")
        await cluster.after(40, step=20)


async def never_logged_in(cluster):
    inflict(cluster.san, "logout", PORT)
    cluster.hosts.clear()
    for file in cluster._directory.glob("pve*/*.json"):
        file.unlink()


STORIES = {
    "HBA port and controller": (FC, faults(("break", "cable:pve3-hba1"), ("break", "array1-ct0"))),
    "NIC and portal": (ISCSI, faults(("break", "cable:pve3-hba1"), ("break", PORT))),
    "switch and multipathd": (FC, faults(("break", "switch-a"), ("dead", "pve3"))),
    "no path": (FC, faults(("break", "array1"))),
    "stalled": (FC, faults(("drop", "pve2-hba0"))),
    "flapping": (FC, flapping),
    "slow": (FC, faults(("lag", PORT))),
    "unmapped and reused": (FC, faults(("unmap", "vm1", "pve2"), ("reuse", "vm2"))),
    "no map and no login": (ISCSI, faults(("unlisted", "vm1", "pve2"), ("manual", PORT, "pve2"), reboot="pve2")),
    "no controller": (f"{NVME}\nctrl-loss-tmo = 30", faults(("break", PORT))),
    "login-without-session": (ISCSI, never_logged_in),
}


def problems(cluster):
    findings = cluster.hosts["pve1"].live.view.findings(time.time())
    return [*findings.problems, *findings.advice]


def acknowledge_all(cluster):
    """Acknowledge all problems with the release of the first node."""
    host, now = cluster.hosts["pve1"], int(time.time())
    acceptance = old(host.version, "core.doctor.diagnosis").acceptance
    examined, current = host.live.view.examined(now), problems(cluster)
    acknowledgments = [acceptance(problem, examined, now + 9000, "known") for problem in current]
    cluster.memory.files[mutes.FILE] = File(old(host.version, "core.doctor.mutes").encode(acknowledgments), "known")


def acknowledged(cluster):
    return {problem.id for problem in problems(cluster) if problem.mute}


@pytest.mark.parametrize("name", STORIES)
def test_an_acknowledgment_survives_the_upgrade(name):
    array, arrange = STORIES[name]

    async def story(cluster):
        await arrange(cluster)
        await cluster.after(240, step=20)
        acknowledge_all(cluster)
        await cluster.after(20)
        ids, before = acknowledged(cluster), cluster.told("begin")
        await upgrade(cluster)
        assert acknowledged(cluster) >= ids != set()
        assert cluster.told("begin") == before

    run(story, array, [VERSION] * 3)


@pytest.mark.parametrize("name", STORIES)
def test_a_rolling_upgrade_sends_no_alert_again(name):
    array, arrange = STORIES[name]

    async def story(cluster):
        await arrange(cluster)
        await cluster.after(60 if name == "flapping" else 480, step=20)  # that alert ends after a quiet time
        before = [message.title for message in cluster.sent]
        cluster.versions["pve1"] = None
        await cluster.after(60)
        await upgrade(cluster)
        assert [message.title for message in cluster.sent] == before != []

    run(story, array, [VERSION] * 3)


@pytest.mark.parametrize("is_acknowledged", [False, True])
def test_a_boot_that_renumbers_the_hbas_changes_only_the_title(is_acknowledged, monkeypatch):
    def renumbered(*fields, host, **more):
        return Initiator(*fields, host=f"{host}0", **more)

    async def story(cluster):
        inflict(cluster.san, "break", "cable:pve3-hba1")
        await cluster.after(200, step=20)
        if is_acknowledged:
            acknowledge_all(cluster)
        await cluster.after(120, step=20)
        before = list(cluster.sent)
        (port,) = before[0].alerts
        monkeypatch.setattr(connections, "Initiator", renumbered)
        await cluster.reboot("pve3")
        await cluster.after(300, step=20)
        titles = {problem.id: problem.title for problem in problems(cluster)}
        assert titles[port.id] == "pve3 host20 (fabric B): link is down"
        assert (port.id in acknowledged(cluster), cluster.sent) == (is_acknowledged, before)

    run(story, FC, [None] * 3)


@ORDERS
@pytest.mark.parametrize("name", ["no path", "no controller", "switch and multipathd", "no map and no login"])
def test_a_fault_is_sent_once_and_the_upgrade_repeats_nothing(name, is_first):
    array, arrange = STORIES[name]

    async def story(cluster):
        await arrange(cluster)
        await cluster.after(240, step=20)
        before = cluster.told("begin")
        assert set(before.values()) == {1}
        await upgrade(cluster)
        assert cluster.told("begin") == before
        assert not cluster.told("end")

    run(story, array, beside(is_first))


@ORDERS
def test_an_acknowledgment_of_either_release_holds_until_the_problem_gets_worse(is_first):
    async def story(cluster):
        inflict(cluster.san, "break", "switch-a")
        await cluster.after(20)
        acknowledge_all(cluster)
        await cluster.after(200, step=20)
        assert cluster.sent == []
        inflict(cluster.san, "break", "cable:pve3-hba1")
        await cluster.after(180, step=20)
        assert "switch" in kinds(cluster.opened)
        assert set(cluster.told("begin").values()) == {1}
        for part in ("switch-a", "cable:pve3-hba1"):
            relieve(cluster.san, "break", part)
        await cluster.after(180, step=20)
        assert not cluster.opened

    run(story, FC, beside(is_first))
