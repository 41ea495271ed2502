from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

import pytest

from pathfleet.agent.maps import kernel as kernel_module
from pathfleet.agent.maps.kernel import Kernel
from pathfleet.core.maps import maps
from pathfleet.core.maps.dmstatus import KernelPath
from pathfleet.core.maps.health import KernelMap, judge
from pathfleet.core.maps.listing import answer_of
from pathfleet.errors import CannotTell
from pathfleet.system.maps.sysfs import Sysfs
from tests.replies import group, map_, path, reply

WWID = "3600a098038314c6c6e3f4b6f4c6c5a30"
TWO = maps.decode(reply(map_(WWID, group(path("sda"), path("sdb")))))
PATHLESS = maps.decode(reply(map_(WWID, name="data")))


def device(root: Path, dm: str, wwid: str = WWID, *, slaves: tuple[str, ...] = ()) -> None:
    directory = root / "block" / dm
    (directory / "dm").mkdir(parents=True)
    (directory / "dm" / "uuid").write_text(f"mpath-{wwid}\n")
    (directory / "size").write_text("67108864\n")
    for slave in slaves:
        (directory / "slaves" / slave).mkdir(parents=True)


async def nothing() -> Mapping[str, tuple[KernelPath, ...]]:
    return {}


def kernel(root: Path, *, settle_seconds: float = 0) -> Kernel:
    return Kernel(Sysfs(root), kernel_paths=nothing, settle_seconds=settle_seconds)


async def test_the_sizes_of_listed_maps_are_read(tmp_path: Path) -> None:
    device(tmp_path, "dm-0")
    facts, forgotten = await kernel(tmp_path).look(TWO)
    assert (facts.sizes, forgotten) == ({"dm-0": 32 << 30}, ())


async def test_sysfs_is_read_again_only_for_other_maps_or_an_expected_change(tmp_path: Path) -> None:
    device(tmp_path, "dm-0")
    looked_at = kernel(tmp_path)
    await looked_at.look(TWO)
    (tmp_path / "block/dm-0/size").write_text("2\n")
    assert (await looked_at.look(TWO))[0].sizes == {"dm-0": 32 << 30}
    assert (await looked_at.look((*TWO, *TWO)))[0].sizes == {"dm-0": 1024}
    (tmp_path / "block/dm-0/size").write_text("4\n")
    looked_at.expect_change()
    assert (await looked_at.look(TWO))[0].sizes == {"dm-0": 2048}


async def test_sysfs_is_not_read_again_when_a_path_fails(tmp_path: Path) -> None:
    device(tmp_path, "dm-0")
    looked_at = kernel(tmp_path)
    before, _ = await looked_at.look(TWO)
    (tmp_path / "block/dm-0/size").write_text("2\n")
    failed = maps.decode(reply(map_(WWID, group(path("sda"), path("sdb", "failed", "faulty")))))
    assert failed != TWO
    assert (await looked_at.look(failed))[0] == before


async def test_the_devices_follow_the_maps(tmp_path: Path) -> None:
    looked_at = kernel(tmp_path)
    assert (await looked_at.look(TWO))[0].devices == {"dm-0", "sda", "sdb"}
    other = maps.decode(reply(map_(WWID, group(path("sda"), path("sdc")))))
    assert (await looked_at.look(other))[0].devices == {"dm-0", "sda", "sdc"}


async def test_sysfs_is_read_again_soon_while_a_port_is_incomplete(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(kernel_module, "_RETRY_SECONDS", -1)
    device(tmp_path, "dm-0")
    (tmp_path / "block/sda").symlink_to("../devices/host7/rport-7:0-1/target7:0:1/7:0:1:1/block/sda")
    looked_at = kernel(tmp_path)
    await looked_at.look(TWO)
    (tmp_path / "block/dm-0/size").write_text("2\n")
    assert (await looked_at.look(TWO))[0].sizes == {"dm-0": 1024}


async def test_a_map_that_stays_unlisted_has_the_kernels_paths(
    tmp_path: Path,
) -> None:
    device(tmp_path, "dm-0", slaves=("sda", "sdb"))
    facts, (forgotten,) = await kernel(tmp_path).look(())
    assert (forgotten.uuid, forgotten.sysfs, forgotten.path_groups) == (WWID, "dm-0", ())
    assert facts.kernel == {WWID: KernelMap(2)}


async def test_a_new_unlisted_map_is_ignored_at_first(tmp_path: Path) -> None:
    device(tmp_path, "dm-0")
    looked_at = kernel(tmp_path, settle_seconds=3600)
    for _ in range(2):
        assert await looked_at.look(()) == (await looked_at.look(()))
        assert (await looked_at.look(()))[1] == ()
        looked_at.expect_change()


async def test_a_map_that_is_listed_again_has_multipathds_paths(tmp_path: Path) -> None:
    device(tmp_path, "dm-0")
    looked_at = kernel(tmp_path)
    assert len((await looked_at.look(()))[1]) == 1
    assert (await looked_at.look(TWO))[1] == ()


async def test_device_mapper_is_read_only_for_maps_without_paths(tmp_path: Path) -> None:
    asked = []

    async def paths() -> Mapping[str, tuple[KernelPath, ...]]:
        asked.append(True)
        return {"data": (KernelPath("8:0", active=True),)}

    looked_at = Kernel(Sysfs(tmp_path), kernel_paths=paths)
    assert (await looked_at.look(TWO))[0].kernel == {}
    assert asked == []
    assert (await looked_at.look(PATHLESS))[0].kernel == {WWID: KernelMap(1, (KernelPath("8:0", active=True),))}


async def test_the_number_of_paths_is_known_without_root(tmp_path: Path) -> None:
    async def refused() -> Mapping[str, tuple[KernelPath, ...]]:
        raise CannotTell("needs root", passing=False)

    device(tmp_path, "dm-0", slaves=("sda", "sdb"))
    facts, _ = await Kernel(Sysfs(tmp_path), kernel_paths=refused).look(PATHLESS)
    assert facts.kernel == {WWID: KernelMap(2)}


@pytest.mark.parametrize("count", [0, 2])
async def test_the_maps_of_the_kernel_can_be_counted(tmp_path: Path, count: int) -> None:
    for number in range(count):
        device(tmp_path, f"dm-{number}", f"wwid{number}")
    assert len(await kernel(tmp_path).map_devices()) == count


async def test_an_equal_reading_leaves_no_second_copy(tmp_path: Path) -> None:
    device(tmp_path, "dm-0")
    looked_at = kernel(tmp_path)
    before, _ = await looked_at.look(TWO)
    looked_at.expect_change()
    assert (await looked_at.look(TWO))[0].ports is before.ports


@pytest.mark.parametrize(
    ("state", "step"),
    [
        ("offline", "`echo running > /sys/block/sda/device/state`"),
        ("transport-offline", "returns automatically"),
        ("running", "wait"),
        ("connecting", "the kernel reconnects"),
        ("", "`cat /sys/block/sda/device/state`"),
    ],
)
async def test_the_step_for_an_offline_path_follows_the_kernel(tmp_path: Path, state: str, step: str) -> None:
    (tmp_path / "block/sda/device").mkdir(parents=True)
    (tmp_path / "block/sda/device/state").write_text(f"{state}\n")
    lun = maps.Map(path_groups=(maps.PathGroup(paths=(maps.Path("sda", "failed", "offline", "faulty"),)),))
    facts, _ = await kernel(tmp_path).look([lun])
    (row,) = answer_of(maps.Daemon.RUNNING, None, [judge(lun, facts)], facts).maps
    assert step in (row.path_groups[0].paths[0].remedy or "")


async def test_an_offline_disk_can_lose_its_connection_too(tmp_path: Path) -> None:
    (tmp_path / "block/sda/device").mkdir(parents=True)
    lun = maps.Map(path_groups=(maps.PathGroup(paths=(maps.Path("sda", "failed", "offline", "faulty"),)),))
    reader = kernel(tmp_path)
    for state in "offline", "transport-offline":
        (tmp_path / "block/sda/device/state").write_text(f"{state}\n")
        assert (await reader.look([lun]))[0].device_states == {"sda": state}
