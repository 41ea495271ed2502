"""Beside the real source of an earlier release, each alert is sent once and mutes hold, whichever node is first."""

import asyncio
import time

import pytest

from pathfleet.core.alerts import deliveries, record
from pathfleet.core.doctor import mutes
from pathfleet.core.doctor.diagnosis import acceptance
from pathfleet.lab.fabric.faults import inflict, relieve
from tests.truth.site import FC, ISCSI, NVME
from tests.upgrade import released
from tests.upgrade.mixed import ORDERS, beside, kinds, run, upgrade
from tests.upgrade.troubles import protect

pytestmark = pytest.mark.system

PORT = "array1-ct0-p0"
#: The array, and faults of which the releases have different ideas. On iSCSI, pve2 then reboots.
FAULTS = {
    "no map": (ISCSI, ("unlisted", "vm1", "pve2"), ("manual", PORT, "pve2")),
    "no login": (ISCSI, ("manual", "array1", "pve2")),
    "no multipathd": (ISCSI, ("disabled", "pve2", "multipathd")),
    "no controller": (f"{NVME}\nctrl-loss-tmo = 30", ("break", PORT)),
    "stalled port": (FC, ("drop", "pve2-hba0")),
    "stalled array": (FC, ("drop", "array1")),
    "switch": (FC, ("break", "switch-a")),
    "slow": (FC, ("lag", PORT)),
}


async def fail(cluster, name, seconds=240):
    array, *faults = FAULTS[name]
    for fault in faults:
        inflict(cluster.san, *fault)
    if array == ISCSI:
        await cluster.reboot("pve2")
    await cluster.after(seconds)


def accepted(host):
    view, now = host.live.view, time.time()
    return [acceptance(problem, view.examined(now), int(now) + 9000, "known") for problem in view.problems(now)]


@ORDERS
@pytest.mark.parametrize(
    ("version", "name", "alerts"),
    [
        ("0.3", "no map", ["connection", "luns-missing"]),
        ("0.3", "no login", ["access"]),
        ("0.3", "no multipathd", ["luns-without-map"] * 2),
        ("0.3", "no controller", ["array-port", *["nvme-controller-gone"] * 3]),
        ("0.4", "no controller", ["array-port", "nvme-controller-gone"]),
    ],
)
def test_a_fault_is_sent_once_and_the_upgrade_repeats_nothing(version, name, alerts, is_first):
    async def story(cluster):
        await fail(cluster, name)
        assert kinds(cluster.told("begin").elements()) == alerts
        await upgrade(cluster)
        assert kinds(cluster.told("begin").elements()) == alerts
        assert not cluster.told("end")
        for fault in FAULTS[name][1:]:
            relieve(cluster.san, *fault)
        if name != "no controller":  # that needs a command
            await cluster.after(150)
            assert not cluster.opened

    run(story, FAULTS[name][0], beside(version, is_first))


@ORDERS
@pytest.mark.parametrize("version", ["0.3", "0.4"])
@pytest.mark.parametrize("name", ["stalled port", "stalled array"])
def test_a_stall_is_sent_once(version, name, is_first):
    async def story(cluster):
        await fail(cluster, name, 330)
        assert {*cluster.told("begin").values()} == {1}
        assert "stalled" in kinds(cluster.told("begin"))
        assert "path" not in kinds(cluster.told("begin"))
        assert not [message.title for message in cluster.sent if "Resolved: " in message.title]
        relieve(cluster.san, *FAULTS[name][1])
        await cluster.after(180)
        assert not cluster.opened

    run(story, FC, beside(version, is_first))


@pytest.mark.parametrize("version", ["0.3", "0.4"])
def test_an_upgrade_of_all_nodes_at_once_repeats_nothing(version):
    async def story(cluster):
        await fail(cluster, "no controller")
        sent = [*cluster.sent]
        await upgrade(cluster)
        assert cluster.sent == sent != []

    run(story, FAULTS["no controller"][0], [version] * 3)


@ORDERS
@pytest.mark.parametrize("seconds", [20, 240], ids=["before", "after"])
def test_what_this_release_accepts_is_not_sent_by_the_old_one(seconds, is_first):
    async def story(cluster):
        await fail(cluster, "no map", seconds)
        before = cluster.told("begin")
        cluster.mute(*accepted(cluster.hosts["pve2"]))
        await cluster.after(200)
        assert cluster.told("begin") == before
        cluster.mute()
        await cluster.after(180)
        assert kinds((cluster.told("begin") - before).elements()) == ["connection", "luns-missing"]

    run(story, ISCSI, beside("0.3", is_first))


@ORDERS
def test_a_mute_of_the_old_release_holds_beside_it_and_after_the_upgrade(is_first):
    async def story(cluster):
        await fail(cluster, "no map", 20)
        examined = cluster.hosts["pve3"].live.view.examined(time.time())
        subjects = ("luns-missing", None), ("part-down", examined.causes[0].id)
        until = int(time.time()) + 9000
        cluster.mute(*(mutes.Mute(code, until, "", of, examined.affected(code, of)) for code, of in subjects))
        await cluster.after(180)
        await upgrade(cluster)
        assert cluster.sent == []

    run(story, ISCSI, beside("0.3", is_first))


@ORDERS
def test_an_accepted_problem_that_gets_worse_is_sent_once_although_the_old_release_keeps_it_muted(is_first):
    async def story(cluster):
        await fail(cluster, "switch", 160)
        (switch,) = cluster.opened
        cluster.mute(*accepted(cluster.hosts["pve2"]))
        await cluster.after(60)
        inflict(cluster.san, "break", "cable:pve3-hba1")
        await cluster.after(180)
        assert cluster.told("begin")[switch] == 2

    run(story, FC, beside("0.3", is_first))


def test_luns_on_worse_paths_are_sent_once():
    async def story(cluster):
        configuration = cluster.san.nodes["pve2"].daemon.configuration
        of = type(configuration).of
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(type(configuration), "of", lambda *asked: "manual" if "failback" in asked else of(*asked))
            inflict(cluster.san, "break", "array1-ct0")
            await cluster.after(30)
            relieve(cluster.san, "break", "array1-ct0")
            await cluster.after(60)
            await cluster.after(3600, step=600)
            await cluster.after(120)
            await upgrade(cluster)
        assert kinds(cluster.told("begin").elements()) == ["luns-non-optimal"]

    run(story, FC, beside("0.3", is_first=False))


def test_without_an_upgraded_node_the_old_ones_end_what_they_do_not_know_until_it_returns():
    async def story(cluster):
        inflict(cluster.san, "reuse", "vm1")
        await cluster.after(180)
        (name,) = cluster.opened
        assert not cluster.told("end")
        cluster.hosts["pve2"].decide = lambda: asyncio.sleep(0)  # the alert about a silent node would stay
        await cluster.after(110)
        assert not cluster.opened
        del cluster.hosts["pve2"]
        await cluster.after(60)
        assert cluster.opened == {name}

    run(story, FC, beside("0.3", is_first=True))


def test_titles_keep_the_words_that_old_releases_look_for():
    async def story(cluster):
        inflict(cluster.san, "break", "cable:pve3-hba1")
        await fail(cluster, "slow", 480)
        alerts = record.decode(cluster.memory.files[record.FILE].content).alerts
        down, slow = (alerts[name] for name in sorted(alerts))
        assert (down.title, down.is_slow) == (f"{down.down}: link is down", False)
        assert (slow.title.endswith(" is slow"), slow.is_slow) == (True, True)
        relieve(cluster.san, "break", "cable:pve3-hba1")
        await cluster.after(120)
        assert "\n\nDetails:\n\n" in cluster.sent[0].text
        assert cluster.sent[0].title.startswith("[cluster of pve1] warning: ")
        assert cluster.sent[-1].title.startswith("[cluster of pve1] Resolved: ")

    run(story, FC, [None] * 3)


def test_what_an_old_node_sends_is_a_gap_in_the_deliveries():
    async def story(cluster):
        await fail(cluster, "switch")
        cluster.versions["pve1"] = "0.4"
        await cluster.after(60)
        relieve(cluster.san, "break", "switch-a")
        await cluster.after(150)
        files, now = cluster.memory.files, int(time.time())
        found = deliveries.decode(files[deliveries.FILE].content, record.decode(files[record.FILE].content), now)
        begin, end = cluster.sent
        assert [entry.subject for entry in found.entries] == [begin.title]
        assert [found.is_complete(at, at) for at in (begin.time - 10, end.time, now)] == [True, False, True]

    run(story, FC, beside("0.4", is_first=False))


@ORDERS
def test_a_last_path_that_fails_without_multipathd_is_sent_once(is_first):
    async def story(cluster):
        node = "pve2"
        inflict(cluster.san, "dead", node)
        await cluster.after(20)
        kernel = cluster.san.node(node).kernel
        for path in kernel.paths.values():
            kernel.fail(kernel.maps[path.lun.wwid], path)
        await cluster.after(240)
        assert kinds(cluster.told("begin").elements()) == ["daemon", "last-report-failed"]
        assert not cluster.told("end")
        relieve(cluster.san, "dead", node)
        await cluster.after(150)
        assert not cluster.opened

    run(story, FC, beside("0.5", is_first))


@ORDERS
def test_suspended_and_read_only_maps_without_multipathd_change_nothing_for_the_old_release(is_first):
    def seen_by(host):
        view, now = host.live.view, time.time()
        problems = [(problem.id, problem.severity) for problem in view.problems(now)]
        column = view.examined(now).columns["pve2"]
        return problems, column.doubt, column.published.fabric.nexuses

    async def story(cluster):
        node = cluster.san.node("pve2")
        inflict(cluster.san, "dead", "pve2")
        await cluster.after(60)
        before = seen_by(cluster.hosts["pve3"])
        first, second = node.kernel.maps.values()
        node.kernel.suspend(first, suspended=True)
        protect(cluster.hosts["pve2"].collector.sysfs, second)
        await cluster.after(150)
        report = cluster.hosts["pve2"].live.columns["pve2"].published.fabric
        assert report.suspended
        assert report.protected
        assert seen_by(cluster.hosts["pve3"]) == before
        assert kinds(cluster.told("begin").elements()) == ["daemon"]
        assert not cluster.told("end")

    run(story, FC, beside("0.5", is_first))


@pytest.mark.parametrize("version", released.COMMITS)
def test_an_alert_that_an_earlier_release_has_absorbed_gets_its_end_after_the_upgrade(version):
    async def story(cluster):
        for part in ("cable:pve2-hba0", "switch-a"):
            inflict(cluster.san, "break", part)
            await cluster.after(200, step=20)
        assert kinds(cluster.opened) == ["host-port", "switch"]
        await upgrade(cluster)
        alerts = record.decode(cluster.memory.files[record.FILE].content).alerts.values()
        assert sorted((len(alert.items), bool(alert.part_of)) for alert in alerts) == [(1, False), (1, True)]
        assert len(cluster.sent) == 2
        for part in ("cable:pve2-hba0", "switch-a"):
            relieve(cluster.san, "break", part)
        await cluster.after(140, step=20)
        assert (len(cluster.sent), cluster.opened) == (3, set())

    run(story, FC, [version] * 3)
