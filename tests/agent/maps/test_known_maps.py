"""Whether a map was lost or removed on purpose, by the order of uevents, or else by its disks."""

from __future__ import annotations

import json
from collections.abc import Collection
from pathlib import Path

import pytest

from pathfleet.core.maps.health import Verdict
from pathfleet.core.report.report import MapReport
from pathfleet.errors import CannotTell
from pathfleet.system.maps.uevents import LOST, Uevent
from pathfleet.system.process import state_file
from tests.agent.known_maps import HEALTHY, MAP_GOES, OTHER, WWID, Node, seen
from tests.replies import group, map_, path

SDA_GOES, SDB_GOES = Uevent("remove", "sda"), Uevent("remove", "sdb")
SDA_FAILS, SDB_FAILS = (Uevent("change", "dm-0", "PATH_FAILED", name) for name in ("sda", "sdb"))
SDB_WORKS = Uevent("change", "dm-0", "PATH_REINSTATED", "sdb")


HALF = map_(WWID, group(path("sda"), path("sdb", "failed", "faulty")), sysfs="dm-0")
FAILED = map_(WWID, group(path("sda", "failed", "faulty")), sysfs="dm-0")


@pytest.mark.parametrize(
    "events",
    [
        pytest.param([SDA_GOES, SDB_GOES, MAP_GOES], id="its sessions were logged out"),
        pytest.param([SDA_FAILS, SDB_FAILS, SDA_GOES, SDB_GOES, MAP_GOES], id="its ports were lost, then its devices"),
        pytest.param([SDA_FAILS, SDB_FAILS, MAP_GOES], id="it was flushed without a working path"),
        pytest.param([SDA_FAILS, SDB_GOES, MAP_GOES, SDA_GOES], id="one path failed and the other one vanished"),
        pytest.param([SDB_FAILS, SDB_WORKS, SDB_FAILS, SDA_GOES, MAP_GOES], id="a path came back for a while only"),
    ],
)
def test_a_map_is_lost_if_its_paths_were_removed_first(events: list[Uevent]) -> None:
    node = Node()
    node.reads(HEALTHY)
    node.reads(before=events)
    last = MapReport("optimal", 2, 2, since=1_751_546_766, name="vm-prod", array="EXAMPLE LUN")
    assert node.known.lost == {WWID: last}


@pytest.mark.parametrize(
    "events",
    [
        pytest.param([MAP_GOES], id="multipath -f"),
        pytest.param([MAP_GOES, MAP_GOES, SDA_GOES, SDB_GOES], id="a plugin flushes it, then deletes the disks"),
        pytest.param([SDA_FAILS, MAP_GOES, SDA_GOES, SDB_GOES], id="flushed while one of two paths worked"),
        pytest.param([SDA_GOES, MAP_GOES, SDB_GOES], id="flushed after one of two disks was deleted"),
        pytest.param([SDA_FAILS, SDB_FAILS, SDB_WORKS, MAP_GOES, SDB_GOES], id="flushed after a path came back"),
    ],
)
@pytest.mark.parametrize("when", ["before", "during"])
def test_a_map_that_was_removed_with_a_working_path_is_no_longer_expected(events: list[Uevent], when: str) -> None:
    node = Node()
    node.reads(HEALTHY)
    node.reads(**{when: events})
    assert node.known.lost == {}


def test_late_uevents_of_udev_do_not_change_the_order() -> None:
    late = [Uevent(event.action, event.device, from_kernel=False) for event in (SDA_GOES, SDB_GOES, MAP_GOES)]
    node = Node()
    node.reads(HEALTHY)
    node.reads(before=[MAP_GOES, SDA_GOES, SDB_GOES, *late])
    assert node.known.lost == {}


def test_a_path_that_was_down_counts_as_removed() -> None:
    node = Node()
    node.reads(HALF)
    node.reads(before=[SDA_GOES, MAP_GOES])
    assert node.known.lost.keys() == {WWID}


def test_uevents_during_a_reading_count_for_the_next_one() -> None:
    """multipathd replied before the map was removed, but the reply is processed after the uevents."""
    for events, lost in (([MAP_GOES, SDA_GOES, SDB_GOES], set()), ([SDA_GOES, SDB_GOES, MAP_GOES], {WWID})):
        node = Node()
        node.reads(HEALTHY, during=events)
        assert node.known.lost == {}
        node.reads()
        assert node.known.lost.keys() == lost


@pytest.mark.parametrize(
    ("late", "then", "lost"),
    [
        pytest.param([SDA_GOES, SDB_GOES], [MAP_GOES], {WWID}, id="removed paths are still listed"),
        pytest.param([SDA_GOES, SDB_GOES, MAP_GOES], [], {WWID}, id="a lost map is still listed"),
        pytest.param([MAP_GOES, SDA_GOES, SDB_GOES], [], set(), id="a flushed map is still listed"),
        pytest.param([SDA_GOES, SDB_GOES, Uevent("add", "sdb")], [MAP_GOES], set(), id="a path was added again"),
    ],
)
def test_a_reading_can_be_later_than_the_kernel(late: list[Uevent], then: list[Uevent], lost: set[str]) -> None:
    node = Node()
    node.reads(HEALTHY)
    for _ in range(2):
        node.reads(HEALTHY, before=late)
        late = []
    node.reads(before=then)
    assert node.known.lost.keys() == lost


def test_a_reused_device_number_belongs_to_the_new_map() -> None:
    node = Node()
    node.reads(HEALTHY)
    node.reads(map_(OTHER, group(path("sdc")), sysfs="dm-0"), before=[MAP_GOES, Uevent("add", "dm-0")])
    assert node.known.lost == {}
    node.reads(before=[Uevent("remove", "sdc"), MAP_GOES])
    assert node.known.lost.keys() == {OTHER}


def test_a_map_without_a_wwid_is_never_missing() -> None:
    node = Node()
    node.reads(map_("", group(path("sda")), sysfs="dm-0"))
    node.reads(before=[MAP_GOES])
    assert not node.known.all()


def test_a_map_that_comes_back_is_no_longer_lost() -> None:
    node = Node()
    node.reads(HEALTHY)
    node.reads(before=[SDA_GOES, SDB_GOES, MAP_GOES])
    node.reads(map_(WWID, group(path("sda")), name="renamed", sysfs="dm-4"))
    assert not node.known.lost
    assert node.known.present == {WWID}


@pytest.mark.parametrize("events", [[], [LOST, SDA_GOES, SDB_GOES, MAP_GOES], [LOST, MAP_GOES]])
@pytest.mark.parametrize(("disks", "lost"), [((), {WWID}), ((OTHER,), {WWID}), ((WWID,), set())])
def test_without_uevents_a_map_is_lost_unless_its_disks_work(
    events: list[Uevent], disks: Collection[str], lost: set[str]
) -> None:
    node = Node()
    node.reads(HEALTHY)
    node.disks = disks
    node.reads(before=events)
    assert node.known.lost.keys() == lost


def test_too_many_uevents_only_make_the_order_unknown() -> None:
    node = Node()
    node.reads(HEALTHY)
    for _ in range(70_000):
        node.known.hear(SDA_FAILS)
    node.reads(before=[MAP_GOES])
    assert node.known.lost.keys() == {WWID}


def test_an_unmanaged_map_is_lost_only_without_its_disks() -> None:
    """Only the kernel still had its paths, so their uevents do not count."""
    unmanaged = tuple(
        Verdict(each.map, each.health, 2, 2, unmanaged=True) for each in seen(map_(WWID, sysfs="dm-0", name="x"))
    )
    for disks, lost in (((WWID,), set()), ((), {WWID})):
        node = Node()
        node.known.update(unmanaged, lambda: ())
        node.disks = disks
        node.reads(before=[MAP_GOES])
        assert node.known.lost.keys() == lost


def test_all_maps_are_reported_while_the_current_ones_are_unknown() -> None:
    node = Node()
    node.reads(HEALTHY, map_(OTHER, group(path("sdc")), sysfs="dm-1"))
    node.reads(map_(OTHER, group(path("sdc")), sysfs="dm-1"), before=[SDA_GOES, SDB_GOES, MAP_GOES])
    assert {wwid: map_.since for wwid, map_ in node.known.all().items()} == {WWID: 1_751_546_766, OTHER: 1_751_546_776}


def test_an_accepted_map_is_no_longer_expected() -> None:
    node = Node()
    node.reads(HEALTHY)
    node.reads(before=[SDA_GOES, SDB_GOES, MAP_GOES])
    node.known.accept([WWID])
    assert node.known.lost == {}
    node.reads()
    assert node.known.lost == {}


class TestARestart:
    async def test_of_the_agent_keeps_lost_maps_and_their_times(self, tmp_path: Path) -> None:
        node = Node(tmp_path)
        node.reads(HEALTHY)
        node.reads(before=[SDA_GOES, SDB_GOES, MAP_GOES])
        await node.known.keep()
        again = Node(tmp_path)
        assert again.known.lost == node.known.lost
        told = {wwid: (each.state, each.since) for wwid, each in again.known.all().items()}
        assert told == {wwid: ("failed", each.since) for wwid, each in node.known.lost.items()}
        again.disks = [WWID]
        again.reads()
        assert again.known.lost == node.known.lost

    @pytest.mark.parametrize(
        ("boot", "disks", "lost"),
        [
            pytest.param("second", (), {WWID}, id="of the node with a cable pulled"),
            pytest.param("second", (WWID,), {WWID}, id="of the node after which the LUN has disks but no map"),
            pytest.param("first", (), {WWID}, id="of the agent, meanwhile its paths vanished"),
            pytest.param("first", (WWID,), set(), id="of the agent, meanwhile it was flushed"),
        ],
    )
    async def test_keeps_the_current_maps(
        self, tmp_path: Path, boot: str, disks: Collection[str], lost: set[str]
    ) -> None:
        node = Node(tmp_path)
        node.reads(HEALTHY)
        await node.known.keep()
        again = Node(tmp_path, boot=boot)
        assert {wwid: (map_.name, map_.since) for wwid, map_ in again.known.all().items()} == {
            WWID: ("vm-prod", 1_751_546_766)
        }
        again.disks = disks
        again.reads()
        assert again.known.lost.keys() == lost

    async def test_of_the_node_loses_a_map_at_the_time_of_the_boot(self, tmp_path):
        node = Node(tmp_path)
        node.reads(HEALTHY)
        await node.known.keep()
        again = Node(tmp_path, boot="second")
        again.now += 540
        again.reads()
        assert again.known.lost[WWID].since == 1_751_546_766 + 500

    async def test_with_a_pulled_cable_makes_its_maps_missing(self, tmp_path: Path) -> None:
        node = Node(tmp_path)
        node.reads(HEALTHY, map_(OTHER, group(path("sdc")), sysfs="dm-1"))
        await node.known.keep()
        node.reads(before=[MAP_GOES, Uevent("remove", "sdc"), Uevent("remove", "dm-1")])
        await node.known.keep()
        again = Node(tmp_path, boot="second")
        again.reads()
        assert again.known.lost.keys() == {WWID, OTHER}

    async def test_of_the_agent_after_a_map_was_removed_makes_none_missing(self, tmp_path: Path) -> None:
        node = Node(tmp_path)
        node.reads(HEALTHY)
        node.reads(before=[MAP_GOES, SDA_GOES, SDB_GOES])
        await node.known.keep()
        again = Node(tmp_path)
        again.reads()
        assert again.known.lost == {}

    async def test_long_after_a_map_was_removed_makes_none_missing(self, tmp_path: Path) -> None:
        node = Node(tmp_path)
        node.reads(HEALTHY)
        await node.known.keep()
        for events in ([MAP_GOES], [], []):
            node.reads(before=events)
            await node.known.keep()
        assert not Node(tmp_path, boot="second").known.all()

    async def test_makes_no_current_map_lost(self, tmp_path: Path) -> None:
        node = Node(tmp_path)
        node.reads(HEALTHY)
        await node.known.keep()
        again = Node(tmp_path, boot="second")
        again.reads(FAILED)
        assert again.known.lost == {}


class TestTheFile:
    async def test_is_written_after_changes_and_regularly(self, tmp_path: Path) -> None:
        node = Node(tmp_path)

        async def written() -> int:
            await node.known.keep()
            return (tmp_path / "maps.json").stat().st_ino

        node.reads(HEALTHY)
        first = await written()
        node.reads(HALF, before=[SDB_FAILS])
        assert await written() == first
        node.reads(before=[SDA_GOES, MAP_GOES])
        second = await written()
        assert second != first
        node.known.accept([WWID])
        third = await written()
        assert third != second
        node.now += 601
        assert await written() != third

    async def test_that_is_invalid_is_logged_and_unchanged(
        self, tmp_path: Path, caplog: pytest.LogCaptureFixture
    ) -> None:
        (tmp_path / "maps.json").write_text("{")
        node = Node(tmp_path)
        node.reads(HEALTHY)
        await node.known.keep()
        assert (tmp_path / "maps.json").read_text() == "{"
        assert "repair-or-remove-it" in caplog.text

    async def test_is_readable_json(self, tmp_path: Path) -> None:
        node = Node(tmp_path)
        node.reads(HEALTHY)
        await node.known.keep()
        assert json.loads((tmp_path / "maps.json").read_text()) == {
            "boot": "first",
            "maps": {
                WWID: {
                    "array": "EXAMPLE LUN",
                    "name": "vm-prod",
                    "paths-active": 2,
                    "paths-total": 2,
                    "state": "optimal",
                }
            },
            "seen": 1_751_546_766,
        }


async def test_a_locked_state_directory_does_not_block_the_agent(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = Node(tmp_path)
    node.reads(HEALTHY)
    with state_file.locked(tmp_path), monkeypatch.context() as impatient:
        impatient.setattr(state_file, "_SECONDS", 0.05)
        with pytest.raises(CannotTell, match="the state directory is blocked"):
            await node.known.keep()
    await node.known.keep()
    assert WWID in (tmp_path / "maps.json").read_text()
