from __future__ import annotations

import asyncio
import os
import shutil
import subprocess
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

import pytest

from pathfleet.core.storage.volumes import map_path
from pathfleet.errors import Busy, CannotTell, NotFound, Refused
from pathfleet.system.facts import examine_lvm
from pathfleet.system.process import deadlines, program
from pathfleet.system.process.program import Ended, NotDone, StillRunning
from pathfleet.system.storage import lvm
from pathfleet.system.storage.lvm import LVM
from tests.system.lvm_tools import Tools, disk, group, report, volume

WWID = "3600a"


@pytest.fixture
def tools() -> Tools:
    return Tools(
        {
            "pvs": report("pv", disk(WWID)),
            "vgs": report("vg", group()),
            "lvs": report("lv", volume("vm-100-disk-0")),
        }
    )


async def test_every_command_accepts_only_maps(tools: Tools) -> None:
    tools.ends["lvs"] = report("lv", volume("vm-100-disk-0", active=True))
    await LVM(tools, tools).activate("vms", "vm-100-disk-0")
    assert len(tools.configs) == len(tools.told)
    for config in tools.configs:
        for filter_ in ("filter=", " global_filter="):
            assert f'{filter_}[ "a|^/dev/disk/by-id/dm-uuid-mpath-|", "r|.*|" ]' in config
        assert "use_devicesfile=0" in config


async def test_commands_ignore_hints(tools: Tools) -> None:
    tools.ends["vgs"] = [report("vg"), report("vg", group())]
    await LVM(tools, tools).create_group("vms", WWID)
    assert len(tools.configs) == len(tools.told)
    # vgcreate reads no hints, and invalidates those of the node
    hinted = [told[1] for told, config in zip(tools.told, tools.configs, strict=True) if 'hints="none"' not in config]
    assert hinted == ["vgcreate"]


def test_an_avoided_map_is_rejected_by_the_filter() -> None:
    assert '[ "r|^/dev/disk/by-id/dm-uuid-mpath-3600b$|", "a|' in lvm.config(["3600b"])


#: Every character that a WWID can contain, and one that udev escaped.
ANY_WWID = (*(f"36{character}0" for character in map(chr, range(33, 127)) if character not in '"/'), r"36\x22b")


Skipped = Callable[[str, Iterable[str]], bool]


@pytest.fixture
def skipped(tmp_path: Path) -> Skipped:
    """Check whether the real LVM, with these settings, skips a disk that has the names of all these maps."""
    disk = next(Path("/sys/block").glob("loop*"), None)
    if os.geteuid() != 0 or disk is None or not shutil.which("lvm"):
        pytest.skip("needs root, a loop device and lvm2: run tools/system_deps")

    def ask(config: str, wwids: Iterable[str]) -> bool:
        links = [tmp_path / map_path(wwid).removeprefix("/dev/") for wwid in wwids]
        for link in links:
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(f"/dev/{disk.name}")
        over = f'devices {{ dir="{tmp_path}" scan=["{tmp_path}"] }} {config.replace("/dev/", f"{tmp_path}/")}'
        done = subprocess.run(
            ["lvm", "pvs", "-a", "-vvvv", "--config", over], capture_output=True, text=True, check=True
        )
        for link in links:
            link.unlink()
            assert f"{link} - " in done.stderr
        return "Skipping (regex)" in done.stderr

    return ask


def test_lvm_skips_each_avoided_map(skipped: Skipped) -> None:
    assert skipped(lvm.config(ANY_WWID), ANY_WWID)
    assert not skipped(lvm.config(ANY_WWID), [*ANY_WWID, "3600b"])  # one accepted name is enough
    assert skipped(lvm.everywhere(ANY_WWID), ["36(0"])
    assert not skipped(lvm.everywhere(ANY_WWID), ["3600b"])


def test_lvm_skips_no_other_map(skipped: Skipped) -> None:
    for avoided, other in (("36.0", "3600"), ("36+0", "3660"), ("36|0", "36"), ("36(0)", "360"), ("36*", "3666")):
        assert not skipped(lvm.config([avoided]), [other])


async def test_a_group_lists_its_disks(tools: Tools) -> None:
    found = await LVM(tools, tools).group("vms")
    assert (found.free, [each.wwid for each in found.disks]) == (1 << 29, [WWID])


async def test_a_missing_group_is_an_error(tools: Tools) -> None:
    tools.ends["vgs"] = tools.ends["lvs"] = Ended(5, '{"report":[{"vg":[]}]}', '  Volume group "vms" not found')
    for asked in (LVM(tools, tools).group("vms"), LVM(tools).volumes("vms")):
        with pytest.raises(NotFound, match="vms is not on the maps of this node"):
            await asked


@pytest.mark.parametrize(
    "end", [Ended(5, "", "Can't get lock"), Ended(0, "no json", ""), NotDone("`lvm` was not done within 15 s")]
)
async def test_a_failed_command_is_an_error(tools: Tools, end: Ended | NotDone) -> None:
    tools.ends["lvs"] = end
    with pytest.raises(CannotTell):
        await LVM(tools, tools).volumes("vms")


async def test_a_new_group_has_no_autoactivation(tools: Tools) -> None:
    tools.ends["vgs"] = [report("vg"), report("vg", group())]
    await LVM(tools, tools).create_group("vms", WWID)
    assert tools.changes == [
        f"vgcreate --metadatasize 250k --setautoactivation n --systemid  vms /dev/disk/by-id/dm-uuid-mpath-{WWID}"
    ]


async def test_a_group_name_on_any_other_disk_is_refused(tools: Tools) -> None:
    with pytest.raises(Busy, match="choose another name"):
        await LVM(tools, tools).create_group("vms", WWID)
    # the check covers all disks, so it runs without the filter
    assert [config for config in tools.configs if "filter" not in config] == tools.configs
    assert tools.changes == []


@pytest.mark.parametrize(
    "end", [Ended(5, "", "Can't open devices"), Ended(5, '{"report":[{"vg":[]}]}', "no"), Ended(0, "no json", "")]
)
async def test_a_failed_check_of_the_group_name_creates_nothing(tools: Tools, end: Ended) -> None:
    tools.ends["vgs"] = end
    with pytest.raises(CannotTell, match="whether the group name vms is free"):
        await LVM(tools, tools).create_group("vms", WWID)
    assert tools.changes == []


async def test_an_incomplete_group_does_not_hide_others(tools: Tools) -> None:
    tools.ends["vgs"] = Ended(5, report("vg", group("others"), group()).out, "VG others is missing PV")
    with pytest.raises(Busy, match="choose another name"):
        await LVM(tools, tools).create_group("vms", WWID)


async def test_the_check_of_the_group_name_avoids_the_same_maps(tools: Tools) -> None:
    with pytest.raises(Busy):
        await LVM(tools, tools).avoiding(["3600b"]).create_group("vms", WWID)
    # an accepting pattern would accept the map by another of its names, lvm.conf(5)
    assert 'filter=[ "r|^/dev/disk/by-id/dm-uuid-mpath-3600b$|" ]' in tools.configs[0]


@pytest.mark.parametrize("end", [Ended(5, "", "in use"), NotDone("it was not done within 30 s")])
async def test_a_volume_left_active_by_a_failure_is_named(tools: Tools, end: Ended | NotDone) -> None:
    tools.ends |= {"lvs": report("lv"), "lvchange": end}
    with pytest.raises(CannotTell, match=r"volume vms/a exists now .* `pathfleet storage free`"):
        await LVM(tools, tools).create_volume("vms", "a", 1 << 20)


async def test_a_volume_that_may_exist_later_is_named(tools: Tools) -> None:
    end = asyncio.get_running_loop().create_future()
    tools.ends |= {"lvs": report("lv"), "lvcreate": StillRunning("it continues", end)}
    with pytest.raises(
        StillRunning, match=r"`lvm lvcreate` is still running .*; volume vms/a may exist now"
    ) as caught:
        await LVM(tools, tools).create_volume("vms", "a", 1 << 20)
    assert caught.value.end is end


async def test_changes_run_in_the_patient_runner(tools: Tools) -> None:
    changing = Tools()
    await LVM(tools, changing).remove_volume("vms", "vm-100-disk-0")
    assert changing.changes == ["lvremove --yes vms/vm-100-disk-0"]
    assert tools.changes == []


async def test_all_programs_of_a_task_share_its_deadline(tools: Tools) -> None:
    with deadlines.programs_within(5):
        await LVM(tools, tools).remove_volume("vms", "vm-100-disk-0")
    assert max(tools.deadlines) <= 5
    tools.told.clear()
    with (
        deadlines.programs_within(0.5),
        pytest.raises(CannotTell, match="did not start because the task ran out of time"),
    ):
        await LVM(tools, tools).remove_volume("vms", "vm-100-disk-0")
    assert tools.told == []


async def test_a_new_volume_is_wiped_and_inactive(tools: Tools) -> None:
    tools.ends["lvs"] = [report("lv"), report("lv", volume("vm-100-disk-0"))]
    made = await LVM(tools, tools).create_volume("vms", "vm-100-disk-0", 16 << 20, ("pve-vm-100",))
    assert not made.active
    assert tools.changes == [
        (
            "lvcreate --yes -aey -Wy -Zy --setautoactivation n --addtag pve-vm-100 --size 16777216b"
            " --name vm-100-disk-0 vms"
        ),
        "lvchange -an vms/vm-100-disk-0",
    ]


async def test_an_existing_volume_name_is_refused(tools: Tools) -> None:
    with pytest.raises(Busy, match="group vms has a volume vm-100-disk-0"):
        await LVM(tools, tools).create_volume("vms", "vm-100-disk-0", 1 << 20)
    assert tools.changes == []


async def test_a_volume_grows_and_never_shrinks(tools: Tools) -> None:
    here = LVM(tools, tools)
    with pytest.raises(Refused, match="cannot shrink"):
        await here.resize_volume("vms", "vm-100-disk-0", 1 << 20)
    await here.resize_volume("vms", "vm-100-disk-0", 16 << 20)
    assert tools.changes == []
    await here.resize_volume("vms", "vm-100-disk-0", (16 << 20) + 512)
    assert tools.changes == ["lvextend --size 16777728b vms/vm-100-disk-0"]


async def test_a_volume_that_lvm_skips_does_not_count_as_activated(tools: Tools) -> None:
    with pytest.raises(Refused, match="--setactivationskip n vms/vm-100-disk-0"):
        await LVM(tools, tools).activate("vms", "vm-100-disk-0")


async def test_activation_refreshes_the_size(tools: Tools) -> None:
    tools.ends["lvs"] = report("lv", volume("vm-100-disk-0", active=True))
    await LVM(tools, tools).activate("vms", "vm-100-disk-0")
    assert tools.changes == ["lvchange -aey vms/vm-100-disk-0", "lvchange --refresh vms/vm-100-disk-0"]


async def test_a_rejected_change_has_the_message_of_lvm(tools: Tools) -> None:
    tools.ends["lvremove"] = Ended(5, "", "  Logical volume vms/vm-100-disk-0 in use.\n")
    with pytest.raises(Refused, match="returned exit code 5: Logical volume vms/vm-100-disk-0 in use"):
        await LVM(tools, tools).remove_volume("vms", "vm-100-disk-0")
    with pytest.raises(NotFound):
        await LVM(tools, tools).remove_volume("vms", "vm-101-disk-0")


@pytest.mark.parametrize("attributes", ["twi-a-tz--", "Vwi---tz-k", "owi---s---", "swi---s---", "dwi-------"])
async def test_a_volume_that_shares_data_with_others_is_not_changed(tools: Tools, attributes: str) -> None:
    tools.ends["lvs"] = report("lv", {**volume("a"), "lv_attr": attributes})
    node = LVM(tools, tools)
    for work in (
        node.remove_volume("vms", "a"),
        node.rename_volume("vms", "a", "b"),
        node.resize_volume("vms", "a", 1 << 30),
    ):
        with pytest.raises(Refused, match="not a plain volume"):
            await work
    assert tools.changes == []


@pytest.fixture
def host(tmp_path: Path) -> Iterator[Callable[[str], program.Runner]]:
    """Return the real LVM of a host with a system ID. All hosts see only one loop device, under the name of a map."""
    if os.geteuid() != 0 or not Path("/dev/loop-control").exists() or not shutil.which("lvm"):
        pytest.skip("needs root, a loop device and lvm2: run tools/system_deps")
    image, links = tmp_path / "image", tmp_path / "by-id"
    image.touch()
    os.truncate(image, 32 << 20)
    links.mkdir()

    def named(name: str) -> program.Runner:
        (tmp_path / name / "devices").mkdir(parents=True)
        (tmp_path / name / "lvm.conf").write_text(
            f'devices {{ scan=["{links}"] obtain_device_list_from_udev=0 hints="none" use_devicesfile=1 }}\n'
            f'global {{ activation=0 system_id_source="lvmlocal" locking_dir="{tmp_path}/lock" }}\n'
            f'local {{ system_id="{name}" }}\n'
        )

        async def run(*words: str, environment: dict[str, str], **_: object) -> Ended:
            own = {**environment, "LVM_SYSTEM_DIR": str(tmp_path / name)}
            moved = (word.replace("/dev/disk/by-id", str(links)) for word in words)
            return await program.ended(*moved, deadline_seconds=30, environment=own)

        return run

    device = subprocess.check_output(["losetup", "--find", "--show", image], text=True).strip()
    (links / f"dm-uuid-mpath-{WWID}").symlink_to(device)
    yield named
    subprocess.run(["losetup", "--detach", device], check=True)


async def test_another_host_sees_a_new_group_unless_it_has_a_devices_file(
    host: Callable[[str], program.Runner], tmp_path: Path
) -> None:
    a, b = host("a"), host("b")
    await LVM(a, a).create_group("vms", WWID)
    await lvm.run_tool(a, "lvm", "lvcreate", "-an", "-Zn", "-L4M", "-n", "disk", "vms", seconds=30)
    seen, _ = await examine_lvm.view(b, etc=tmp_path / "b")
    assert ([each.name for each in seen.groups], seen.devices_file) == (["vms"], False)
    (tmp_path / "b/devices/system.devices").write_text("VERSION=1.1.1\n")
    seen, _ = await examine_lvm.view(b, etc=tmp_path / "b")
    assert (seen.groups, seen.devices_file) == ((), True)
    assert (await LVM(b, b).volume("vms", "disk")).kind == "plain"
    await lvm.run_tool(b, "lvm", "lvmdevices", "--adddev", map_path(WWID), seconds=30)
    seen, _ = await examine_lvm.view(b, etc=tmp_path / "b")
    assert [each.name for each in seen.groups] == ["vms"]


async def test_a_volume_grows_only_into_the_extents_of_the_appended_one(tools: Tools) -> None:
    listed = report("lv", volume("a"), volume("spare"))
    ranges = report("seg", {"seg_pe_ranges": "/dev/x:y:4-7"}, {"seg_pe_ranges": "/dev/z:0-0"})
    tools.ends["lvs"] = [listed, listed, ranges, listed]
    await LVM(tools, tools).append_volume("vms", "spare", "a", 36 << 20)
    assert tools.changes == ["lvremove --yes vms/spare", r"lvextend --size 37748736b vms/a /dev/x\:y:4-7 /dev/z:0-0"]
    configs = {told[1]: config for told, config in zip(tools.told, tools.configs, strict=True)}
    assert "issue_discards=0" in configs["lvremove"]


async def test_a_volume_without_reported_extents_is_not_appended(tools: Tools) -> None:
    tools.ends["lvs"] = report("lv", volume("a"), volume("spare"))
    with pytest.raises(CannotTell, match="no extents"):
        await LVM(tools, tools).append_volume("vms", "spare", "a", 36 << 20)
    assert tools.changes == []


async def test_a_group_that_is_ambiguous_or_hidden_is_left_to_its_own_report(tools: Tools) -> None:
    own = (group(), group("twin"), group("twin"), group("other"))
    tools.ends["vgs"] = [report("vg", *own), report("vg", *own, group("foreign"))]
    found = await LVM(tools, tools).groups(("vms", "twin", "foreign", "lost"))
    assert ([*found.groups], [*found.errors]) == (["vms"], ["lost"])
    assert "lost is not on the maps of this node" in found.errors["lost"]
    assert tools.told[-1][-2:] == ("--foreign", "--shared")


async def test_a_failed_report_of_all_groups_condemns_none(tools: Tools) -> None:
    tools.ends["vgs"] = Ended(5, "", "Cannot process volume group damaged")
    found = await LVM(tools, tools).groups(("vms", "damaged"))
    assert (found.groups, found.errors) == ({}, {})
