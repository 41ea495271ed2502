"""The facts of simulated hosts."""

from __future__ import annotations

from pathlib import Path

import pytest
from msgspec.structs import replace

from pathfleet.lab.host.node import facts_of
from pathfleet.lab.host.sysfs_tree import Tree
from pathfleet.system.facts import facts
from pathfleet.system.maps.sysfs import Sysfs
from tests.lab.bench import SMALL, Bench


def bench_with(options: str) -> Bench:
    bench = Bench(SMALL.replace('name = "array1"', f'name = "array1", {options}'))
    bench.passes(30)
    return bench


@pytest.mark.parametrize("transport", ["fc", "iscsi", "nvme-tcp"])
def test_the_facts_equal_those_of_the_written_tree(tmp_path: Path, transport: str) -> None:
    node = bench_with(f'transport = "{transport}"').san.nodes["pve1"]
    Tree(node.kernel, tmp_path).write()
    real, simulated = facts.facts_of("pve1", 0, Sysfs(tmp_path), facts.Outputs()), facts_of(node)
    assert len(simulated.disks or ()) == len(node.kernel.paths)
    assert real.disks == tuple(replace(disk, holders=(), answered=None) for disk in simulated.disks or ())
    assert all([holder.uuid for holder in disk.holders] == [f"mpath-{disk.map}"] for disk in simulated.disks or ())
    names = ("iqn.2026-01.org.example:pve1",) if transport == "iscsi" else ()
    assert real.initiator_names == simulated.initiator_names == names
    assert (simulated.daemon, simulated.unexamined, simulated.non_optimized) == ("running", (), ())


def test_a_mounted_disk_has_its_mount() -> None:
    bench = Bench(SMALL.replace('size = "10G"', 'size = "10G", mount = "/srv/a b"'))
    found = facts_of(bench.san.nodes["pve1"])
    assert found.maps == ()
    assert {disk.mounts for disk in found.disks or ()} == {(), ("/srv/a b1",), ("/srv/a b2",), ("/srv/a b3",)}


@pytest.mark.parametrize("options", ['transport = "fc"', 'transport = "nvme-tcp", native = true'])
def test_a_lun_without_an_optimized_path_is_named(options: str) -> None:
    bench = bench_with(options)
    bench.inflict("alua", "vm2", "array1=non-optimized")
    bench.passes(30)
    assert facts_of(bench.san.nodes["pve1"]).non_optimized == (bench.san.fabric.lun("vm2").wwid,)


def test_an_array_without_alua_has_no_non_optimized_lun() -> None:
    assert facts_of(bench_with("alua = false").san.nodes["pve1"]).non_optimized == ()


@pytest.mark.parametrize(("fault", "word"), [("dead", "not-running"), ("hung", "not-responding")])
def test_without_multipathd_the_maps_are_those_of_the_kernel(fault: str, word: str) -> None:
    bench = Bench()
    bench.inflict(fault, "pve1")
    found = facts_of(bench.san.nodes["pve1"])
    assert (found.daemon, {map_.listed for map_ in found.maps or ()}) == (word, {None})


def test_the_settings_of_all_maps_are_known() -> None:
    node = bench_with('transport = "fc"').san.nodes["pve1"]
    ((values, wwids),) = facts_of(node).settings
    assert (values["failback"], set(wwids)) == ("immediate", set(node.kernel.maps))
