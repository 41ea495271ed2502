from __future__ import annotations

import asyncio
import threading
from collections.abc import Mapping
from pathlib import Path

import pytest

from pathfleet.agent.fabric.connections import NodeConnections
from pathfleet.agent.maps.baseline import Baseline
from pathfleet.agent.maps.collector import Collector
from pathfleet.agent.maps.known_maps import KnownMaps
from pathfleet.core.maps import maps
from pathfleet.core.maps.dmstatus import KernelPath
from pathfleet.core.maps.health import Flag, Health, flags
from pathfleet.core.maps.maps import Daemon, Map
from pathfleet.errors import CannotTell, NotRunning
from pathfleet.system.fabric.connections import Connections
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.maps.uevents import Uevent
from tests.agent.readings import TWO, WWID, Told
from tests.fakes import FakeDaemon, says
from tests.replies import group, help_text, map_, path, reply

PATHLESS = reply(map_(WWID, name="data"))


async def kernel_has_nothing() -> Mapping[str, tuple[KernelPath, ...]]:
    return {}


def collector(told: Told, root: Path, *, baseline: Baseline | None = None) -> Collector:
    return Collector(told, sysfs=Sysfs(root), baseline=baseline, kernel_paths=kernel_has_nothing)


def disk(root: Path, name: str, session: int, number: int = 1) -> None:
    """An iSCSI disk in sysfs."""
    device = root / f"devices/platform/host{session}/session{session}/target{session}:0:0/{session}:0:0:{number}"
    (device / "block" / name).mkdir(parents=True)
    (device / "block" / name / "device").symlink_to("../..")
    (root / "block").mkdir(exist_ok=True)
    (root / "block" / name).symlink_to(device / "block" / name)


def device(root: Path, dm: str, *, slaves: tuple[str, ...] = ()) -> None:
    directory = root / "block" / dm
    (directory / "dm").mkdir(parents=True)
    (directory / "dm" / "uuid").write_text(f"mpath-{WWID}\n")
    (directory / "size").write_text("67108864\n")
    for slave in slaves:
        (directory / "slaves" / slave).mkdir(parents=True)


class TestTheAnswersAre:
    async def test_running_with_maps(self, tmp_path: Path) -> None:
        found = await collector(Told(TWO), tmp_path).collect()
        assert (found.daemon, found.reason, found.version) == (Daemon.RUNNING, None, "0.9.4")
        assert [verdict.health for verdict in found.verdicts] == [Health.OPTIMAL]

    async def test_running_without_maps(self, tmp_path: Path) -> None:
        found = await collector(Told(reply()), tmp_path).collect()
        assert (found.daemon, found.verdicts) == (Daemon.RUNNING, ())

    async def test_not_running(self, tmp_path: Path) -> None:
        found = await collector(Told(NotRunning("it is not there")), tmp_path).collect()
        assert (found.daemon, found.reason, found.verdicts) == (Daemon.NOT_RUNNING, "it is not there", ())

    async def test_not_running_with_the_number_of_maps_in_the_kernel(self, tmp_path: Path) -> None:
        device(tmp_path, "dm-0")
        found = await collector(Told(NotRunning("it is not there")), tmp_path).collect()
        assert found.reason == "it is not there; the kernel has 1 multipath map(s) whose paths are not checked"

    async def test_not_installed(self, tmp_path: Path) -> None:
        """The daemon does not run, and its program is not installed."""
        (tmp_path / "proc").mkdir()
        (tmp_path / "sbin").mkdir()
        absent = Multipathd(
            pid_file=tmp_path / "multipathd.pid", proc=tmp_path / "proc", search_path=str(tmp_path / "sbin")
        )
        found = await Collector(absent, sysfs=Sysfs(tmp_path)).collect()
        assert found.daemon is Daemon.NOT_INSTALLED
        assert "is not installed on this node; install it" in (found.reason or "")
        program = tmp_path / "sbin" / "multipathd"
        program.touch(0o755)
        found = await Collector(absent, sysfs=Sysfs(tmp_path)).collect()
        assert found.daemon is Daemon.NOT_RUNNING

    async def test_not_responding(self, tmp_path: Path) -> None:
        found = await collector(Told(CannotTell("it hangs")), tmp_path).collect()
        assert (found.daemon, found.reason, found.verdicts) == (Daemon.NOT_RESPONDING, "it hangs", ())

    async def test_those_of_a_real_socket(self, tmp_path: Path) -> None:
        address = str(tmp_path / "socket")
        collector = Collector(Multipathd(address), sysfs=Sysfs(tmp_path), kernel_paths=kernel_has_nothing)
        assert (await collector.collect()).daemon is Daemon.NOT_RUNNING
        async with FakeDaemon(address, TWO) as daemon:
            assert len((await collector.collect()).verdicts) == 1
            daemon.script = [says(b"timeout\n")] * 3
            assert (await collector.collect()).daemon is Daemon.NOT_RESPONDING
            daemon.replies["show maps json"] = reply()
            assert (await collector.collect()).verdicts == ()


class TestSysfsTells:
    async def test_size_and_transport(self, tmp_path: Path) -> None:
        disk(tmp_path, "sda", 1)
        device(tmp_path, "dm-0")
        (verdict,) = (await collector(Told(TWO), tmp_path).collect()).verdicts
        assert (verdict.size, verdict.transport) == (32 << 30, "iscsi")

    async def test_nothing_and_the_health_is_known_anyway(self, tmp_path: Path) -> None:
        (verdict,) = (await collector(Told(TWO), tmp_path / "nowhere").collect()).verdicts
        assert (verdict.health, verdict.size, verdict.transport) == (Health.OPTIMAL, None, None)

    async def test_the_transport_which_is_kept_without_paths(self, tmp_path: Path) -> None:
        disk(tmp_path, "sda", 1)
        collecting = collector(Told(TWO, PATHLESS), tmp_path)
        for expected in (Health.OPTIMAL, Health.FAILED, Health.FAILED):
            (verdict,) = (await collecting.collect()).verdicts
            assert (verdict.health, verdict.transport) == (expected, "iscsi")

    async def test_the_transport_which_is_kept_while_multipathd_is_not_responding(self, tmp_path: Path) -> None:
        disk(tmp_path, "sda", 1)
        collecting = collector(Told(TWO, CannotTell("busy"), NotRunning("restarting"), PATHLESS), tmp_path)
        for _ in range(3):
            await collecting.collect()
        (verdict,) = (await collecting.collect()).verdicts
        assert verdict.transport == "iscsi"

    async def test_the_transport_which_is_forgotten_with_the_map(self, tmp_path: Path) -> None:
        disk(tmp_path, "sda", 1)
        collecting = collector(Told(TWO, reply(), PATHLESS), tmp_path)
        for _ in range(2):
            await collecting.collect()
        (verdict,) = (await collecting.collect()).verdicts
        assert verdict.transport is None


class TestAMapThatMultipathdShowsWithoutPaths:
    async def test_has_the_kernels_health_with_root(self, tmp_path: Path) -> None:
        async def kernel() -> Mapping[str, tuple[KernelPath, ...]]:
            return {"data": (KernelPath("8:0", active=True), KernelPath("8:16", active=False))}

        found = await Collector(Told(PATHLESS), sysfs=Sysfs(tmp_path), kernel_paths=kernel).collect()
        (verdict,) = found.verdicts
        assert (verdict.health, verdict.active, verdict.total) == (Health.DEGRADED, 1, 2)
        assert Flag.UNMANAGED in flags(verdict, found.facts)

    async def test_is_unknown_without_root(self, tmp_path: Path) -> None:
        async def kernel() -> Mapping[str, tuple[KernelPath, ...]]:
            raise CannotTell("needs root", passing=False)

        device(tmp_path, "dm-0", slaves=("sda", "sdb"))
        found = await Collector(Told(PATHLESS), sysfs=Sysfs(tmp_path), kernel_paths=kernel).collect()
        (verdict,) = found.verdicts
        assert (verdict.health, verdict.total, verdict.unmanaged) == (Health.UNKNOWN, 2, True)

    @pytest.mark.parametrize("known", [{}, {"data": ()}])
    async def test_is_failed_if_the_kernel_has_none_either(
        self, tmp_path: Path, known: Mapping[str, tuple[KernelPath, ...]]
    ) -> None:
        async def kernel() -> Mapping[str, tuple[KernelPath, ...]]:
            return known

        (verdict,) = (await Collector(Told(PATHLESS), sysfs=Sysfs(tmp_path), kernel_paths=kernel).collect()).verdicts
        assert (verdict.health, verdict.total, verdict.unmanaged) == (Health.FAILED, 0, False)

    async def test_is_found_in_the_kernel_under_its_mangled_name(self, tmp_path: Path) -> None:
        async def kernel() -> Mapping[str, tuple[KernelPath, ...]]:
            return {"my data": (KernelPath("8:0", active=True),)}

        told = Told(reply(map_(WWID, name=r"my\x20data")))
        (verdict,) = (await Collector(told, sysfs=Sysfs(tmp_path), kernel_paths=kernel).collect()).verdicts
        assert verdict.health is Health.OPTIMAL

    async def test_is_the_only_reason_to_read_device_mapper(self, tmp_path: Path) -> None:
        async def kernel() -> Mapping[str, tuple[KernelPath, ...]]:
            raise AssertionError("a reading of healthy maps needs no dmsetup")

        found = await Collector(Told(TWO), sysfs=Sysfs(tmp_path), kernel_paths=kernel).collect()
        assert len(found.verdicts) == 1


class TestTheVersion:
    async def test_is_read_once_for_many_readings(self, tmp_path: Path) -> None:
        told = Told(TWO)
        collecting = collector(told, tmp_path)
        assert {(await collecting.collect()).version for _ in range(5)} == {"0.9.4"}
        assert told.asked_version == 1

    async def test_is_read_again_after_multipathd_stopped(self, tmp_path: Path) -> None:
        told = Told(TWO, NotRunning("upgrading"), TWO)
        collecting = collector(told, tmp_path)
        await collecting.collect()
        assert (await collecting.collect()).version is None
        told.version_answer = "0.9.9"
        assert (await collecting.collect()).version == "0.9.9"

    async def test_is_read_again_after_a_minute(self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        told = Told(TWO)
        collecting = collector(told, tmp_path)
        await collecting.collect()
        loop = asyncio.get_running_loop()
        later = loop.time() + 61
        monkeypatch.setattr(loop, "time", lambda: later)
        told.version_answer = "0.9.9"
        assert (await collecting.collect()).version == "0.9.9"

    async def test_can_be_unknown_and_is_read_again(self, tmp_path: Path) -> None:
        told = Told(TWO)
        told.version_answer = CannotTell("busy")
        collecting = collector(told, tmp_path)
        found = await collecting.collect()
        assert (found.daemon, found.version, len(found.verdicts)) == (Daemon.RUNNING, None, 1)
        told.version_answer = "0.9.4"
        assert (await collecting.collect()).version == "0.9.4"

    async def test_comes_from_the_banner_of_the_help(self, tmp_path: Path) -> None:
        async with FakeDaemon(str(tmp_path / "socket"), TWO) as daemon:
            daemon.replies["help"] = help_text("0.11.1")
            found = await Collector(Multipathd(daemon.address), sysfs=Sysfs(tmp_path)).collect()
        assert found.version == "0.11.1"


class TestTheBaseline:
    async def test_makes_fewer_paths_than_accepted_a_flag(self, tmp_path: Path) -> None:
        baseline = Baseline(tmp_path)
        baseline.accept({WWID: 4}, forget_others=True)
        found = await collector(Told(TWO), tmp_path, baseline=baseline).collect()
        assert Flag.BELOW_EXPECTED in flags(found.verdicts[0], found.facts)

    async def test_on_a_disk_that_hangs_stops_no_reading(self, tmp_path, monkeypatch) -> None:
        baseline, disk_responds = Baseline(tmp_path), threading.Event()
        baseline.accept({WWID: 4}, forget_others=True)
        collecting = collector(Told(TWO), tmp_path, baseline=baseline)
        await collecting.collect()
        monkeypatch.setattr(baseline, "read", disk_responds.wait)
        monkeypatch.setattr("pathfleet.agent.maps.collector._BASELINE_SECONDS", 0)
        try:
            assert (await collecting.collect()).facts.baseline == {WWID: 4}
        finally:
            disk_responds.set()

    async def test_grows_only_if_the_agent_writes_it(self, tmp_path: Path) -> None:
        baseline = Baseline(tmp_path)
        collecting = collector(Told(TWO), tmp_path, baseline=baseline)
        found = await collecting.collect()
        assert baseline.read() == {}
        await collecting.keep(found)
        assert baseline.read() == {WWID: 2}

    async def test_that_cannot_be_read_is_logged_once(self, tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
        (tmp_path / "baseline.json").write_bytes(b"garbage")
        collecting = collector(Told(TWO), tmp_path, baseline=Baseline(tmp_path))
        for _ in range(3):
            found = await collecting.collect()
            await collecting.keep(found)
            assert len(found.verdicts) == 1
        assert len(caplog.records) == 1
        assert (tmp_path / "baseline.json").read_bytes() == b"garbage"


class Repeating(Told):
    """A multipathd that returns the same tuple for the same reply, like the real client."""

    def __init__(self, said: bytes) -> None:
        super().__init__(said)
        self.said = maps.decode(said)

    async def maps(self) -> tuple[Map, ...]:
        return self.said


class TestWhileNothingChanges:
    async def test_the_snapshot_is_the_same_object(self, tmp_path: Path) -> None:
        collector_ = collector(Repeating(TWO), tmp_path)
        first = await collector_.collect()
        # the transports that the first one told are facts from the second one on
        assert await collector_.collect() is first

    async def test_a_new_size_is_read_after_a_uevent(self, tmp_path: Path) -> None:
        device(tmp_path, "dm-0")
        collector_ = collector(Repeating(reply(map_(WWID, group(path("sda")), sysfs="dm-0"))), tmp_path)
        assert (await collector_.collect()).verdicts[0].size == 67108864 * 512
        (tmp_path / "block/dm-0/size").write_text("134217728\n")
        assert (await collector_.collect()).verdicts[0].size == 67108864 * 512
        collector_.hear(Uevent("change", "dm-0"))
        assert (await collector_.collect()).verdicts[0].size == 134217728 * 512

    async def test_an_accepted_number_of_paths_counts_immediately(self, tmp_path: Path) -> None:
        baseline = Baseline(tmp_path)
        baseline.accept({WWID: 4}, forget_others=False)
        collector_ = collector(Repeating(TWO), tmp_path, baseline=baseline)
        found = await collector_.collect()
        assert Flag.BELOW_EXPECTED in flags(found.verdicts[0], found.facts)
        baseline.accept({WWID: 2}, forget_others=False)
        found = await collector_.collect()
        assert Flag.BELOW_EXPECTED not in flags(found.verdicts[0], found.facts)

    async def test_a_new_reply_makes_a_new_snapshot(self, tmp_path: Path) -> None:
        told = Told(TWO, reply(map_(WWID, group(path("sda"), path("sdb", "failed", "faulty")))))
        collector_ = collector(told, tmp_path)
        assert (await collector_.collect()).verdicts[0].health is Health.OPTIMAL
        assert (await collector_.collect()).verdicts[0].health is Health.DEGRADED


class TestAMapThatGoes:
    async def test_is_gone_only_if_the_kernel_does_not_have_it_either(self, tmp_path: Path) -> None:
        """A starting multipathd lists its maps one after the other."""
        device(tmp_path, "dm-0", slaves=("sda", "sdb"))
        collecting = collector(Told(TWO, NotRunning("restarting"), reply(), TWO), tmp_path)
        found = [await collecting.collect() for _ in range(4)]
        assert [[*each.gone] for each in found] == [[], [WWID], [], []]
        assert [each.verdicts[0].health for each in (found[0], *found[2:])] == [
            Health.OPTIMAL,
            Health.UNKNOWN,
            Health.OPTIMAL,
        ]

    async def test_is_reported_beside_the_current_maps(self, tmp_path: Path) -> None:
        other = map_("36001", group(path("sdc")), sysfs="dm-1")
        collecting = collector(Told(reply(map_(WWID, group(path("sda"))), other), reply(other)), tmp_path)
        await collecting.collect()
        found = await collecting.collect()
        assert ([each.map.uuid for each in found.verdicts], [*found.gone]) == (["36001"], [WWID])
        assert (await collecting.collect()).gone == found.gone


def at_once(told: Told, root: Path) -> Collector:
    """Return a collector without the delay for unlisted maps."""
    return Collector(told, sysfs=Sysfs(root), kernel_paths=kernel_has_nothing, settle_seconds=0)


class TestAMapThatOnlyTheKernelHas:
    """multipathd 0.8.5 does not list the map of a blacklisted LUN, but the kernel still uses it."""

    async def test_is_ignored_at_first(self, tmp_path: Path) -> None:
        device(tmp_path, "dm-0", slaves=("sda", "sdb"))
        collector_ = collector(Repeating(reply()), tmp_path)
        for _ in range(3):
            assert (await collector_.collect()).verdicts == ()
            collector_.hear(Uevent("change", "dm-0"))

    async def test_is_unmanaged_after_a_while(self, tmp_path: Path) -> None:
        device(tmp_path, "dm-0", slaves=("sda", "sdb"))
        (verdict,) = (await at_once(Repeating(reply()), tmp_path).collect()).verdicts
        assert (verdict.map.uuid, verdict.health, verdict.total) == (WWID, Health.UNKNOWN, 2)
        assert verdict.unmanaged

    async def test_is_shown_once_after_multipathd_lists_it(self, tmp_path: Path) -> None:
        device(tmp_path, "dm-0", slaves=("sda", "sdb"))
        collector_ = at_once(Told(reply(), TWO), tmp_path)
        assert (await collector_.collect()).verdicts[0].unmanaged
        assert [verdict.total for verdict in (await collector_.collect()).verdicts] == [2]


@pytest.mark.parametrize("name", ["maps.json", "baseline.json"])
async def test_a_damaged_state_file_is_reported_and_kept_until_all_is_accepted(tmp_path: Path, name: str) -> None:
    (tmp_path / name).write_text('{"cut')
    node = Collector(Told(TWO), sysfs=Sysfs(tmp_path), baseline=Baseline(tmp_path), known=KnownMaps(tmp_path))
    await node.keep(await node.collect())
    found = await node.collect()
    assert [name in text for text in found.unread_state] == [True]
    assert (tmp_path / name).read_text() == '{"cut'
    await node.accept(found, None)
    assert (await node.collect()).unread_state == ()
    assert WWID in (tmp_path / name).read_text()


async def test_the_published_lun_numbers_follow_the_disks(tmp_path: Path) -> None:
    async def numbers(first, second):
        told.answers = [reply(map_(WWID, group(first)), map_(f"{WWID}0", group(second)))]
        return (await made.collect()).connections["numbers"]

    told, sysfs = Told(), Sysfs(tmp_path)
    made = Collector(told, sysfs=sysfs, connections=NodeConnections(Connections(sysfs)))
    disk(tmp_path, "sda", 1, 3)
    disk(tmp_path, "sdb", 1, 7)
    assert await numbers(path("sda"), path("sdb")) == "3,7"
    assert await numbers(path("sda", "failed", "faulty"), path("sdb")) == "3,7"
    assert await numbers(path("sdb"), path("sda")) == "7,3"
    (tmp_path / "block/sda").unlink()
    disk(tmp_path, "sda", 1, 5)
    made.hear(Uevent("change", "dm-0"))
    assert await numbers(path("sdb"), path("sda")) == "7,5"
