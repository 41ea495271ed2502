"""Maps keep their names while a node applies the cluster configuration."""

from __future__ import annotations

import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from msgspec.structs import replace

from pathfleet.core.config import configuration, map_names, renames
from pathfleet.core.config.node_setup import DropIns
from pathfleet.core.config.render import Wanted, wanted
from pathfleet.core.config.rollout import applied
from pathfleet.core.config.rollout.applied import Applied, Kept
from pathfleet.executor.config import naming
from pathfleet.executor.config.follow import Follower
from pathfleet.system.maps.dropins import Files
from pathfleet.system.maps.sysfs import Sysfs
from tests.executor.apply_bench import BRIEF, FRAGILE, Host, lab, wwid
from tests.executor.simulated import simulated
from tests.fakes import MemoryStore
from tests.system.san import Node as KernelFiles


@pytest.fixture
@asynccontextmanager
async def host(tmp_path: Path) -> AsyncIterator[Host]:
    """A host whose maps have friendly names, as its own multipath.conf wants it."""
    for name in ("pve1", "pve2"):
        directory = tmp_path / "files" / name / "multipath"
        directory.mkdir(parents=True)
        (directory / "multipath.conf").write_text("defaults {\n\tuser_friendly_names yes\n}\n")
    async with lab(tmp_path, FRAGILE) as hosts:
        hosts[0].started_anew(timing=BRIEF)
        yield hosts[0]


def cluster(text: str, **confirmed: tuple[str, str]) -> Wanted:
    """Return the wanted configuration for this multipath.cfg."""
    return replace(wanted(text.encode(), b"", version="0.9.4"), renames=confirmed)


async def called(host: Host) -> dict[str, str]:
    return {map_.uuid: map_.name for map_ in await host.multipathd.maps()}


FAILBACK = configuration.set_defaults("", {"failback": "immediate"})


@simulated
async def test_the_first_change_of_a_default_renames_nothing(host: Host) -> None:
    before = await called(host)
    assert set(before.values()) == {"mpatha", "mpathb", "mpathc"}
    assert (await host.applier.apply(cluster(FAILBACK))).error is None
    assert await called(host) == before
    assert await host.applier.has(cluster(FAILBACK))


@simulated
async def test_a_lun_that_was_away_comes_back_under_its_name(host: Host) -> None:
    before, lun = await called(host), wwid(host, "vm2")
    kernel = host.node.kernel
    away = kernel.by_wwid[lun]
    host.close_maps()
    host.node.daemon.stop()
    kernel.by_wwid[lun] = []
    kernel.remove(kernel.maps[lun])
    host.node.daemon.start()
    assert lun not in await called(host)
    assert (await host.applier.apply(cluster(FAILBACK))).error is None
    kernel.by_wwid[lun] = away
    await host.multipathd.reconfigure()
    await host.applier.apply(cluster(configuration.set_defaults("", {"failback": "manual"})))
    assert await called(host) == before


@simulated
async def test_the_loss_of_the_state_directory_takes_nothing_off_the_node(host: Host) -> None:
    before = await called(host)
    await host.applier.apply(cluster(FAILBACK))
    tree = host.tree()
    shutil.rmtree(host.state)
    applier = host.started_anew()
    assert await applier.digest() == cluster(FAILBACK).digest
    assert await applier.has(cluster(FAILBACK))
    other = cluster(configuration.set_defaults("", {"failback": "manual"}))
    assert (await applier.apply(other)).error is None
    assert await called(host) == before
    assert host.tree().keys() == tree.keys()


@simulated
async def test_a_drop_in_of_names_that_was_removed_comes_back_as_it_was(host: Host) -> None:
    await host.applier.apply(cluster(FAILBACK))
    before = host.tree()
    (host.etc / "conf.d/zz-pathfleet-30-names.conf").unlink()
    assert not await host.applier.has(cluster(FAILBACK))
    assert (await host.applier.apply(cluster(FAILBACK))).error is None
    assert host.tree() == before


@simulated
async def test_a_map_is_renamed_when_that_was_confirmed_and_no_other_with_it(host: Host) -> None:
    before, (one, two) = await called(host), (wwid(host, "vm1"), wwid(host, "vm2"))
    text = f"wwid: {one}\n\talias db\n\nwwid: {two}\n\talias web\n"
    assert (await host.applier.apply(cluster(text))).error is None
    assert await called(host) == before
    assert {kept.wwid: (kept.name, kept.wanted) for kept in await host.applier.kept()} == {
        one: (before[one], "db"),
        two: (before[two], "web"),
    }
    confirmed = cluster(text, **{one: (before[one], "db"), two: ("mpathz", "web")})
    assert not await host.applier.has(confirmed)
    assert (await host.applier.apply(confirmed)).error is None
    assert await called(host) == {**before, one: "db"}
    assert await host.applier.has(confirmed)


@simulated
async def test_what_multipathd_renames_nevertheless_is_rolled_back(host: Host) -> None:
    lun = wwid(host, "vm1")
    later = host.etc / "conf.d/zzz-mine.conf"
    later.write_text(f'multipaths {{\n\tmultipath {{\n\t\twwid "{lun}"\n\t\talias "mine"\n\t}}\n}}\n')
    outcome = await host.applier.apply(cluster(FAILBACK))
    assert outcome.stops
    assert "is now called mine" in (outcome.error or "")


@simulated
async def test_maps_keep_their_names_when_the_configuration_is_removed(host: Host) -> None:
    lun = wwid(host, "vm1")
    before = await called(host)
    text = f"wwid: {lun}\n\talias db\n"
    await host.applier.apply(cluster(text, **{lun: (before[lun], "db")}))
    assert (await host.applier.apply(Wanted())).error is None
    assert await called(host) == {**before, lun: "db"}
    assert await host.applier.has(Wanted())
    assert [path.name for path in (host.etc / "conf.d").iterdir()] == ["zz-pathfleet-30-names.conf"]


@simulated
async def test_a_node_publishes_kept_names_until_the_rename_is_confirmed(host: Host) -> None:
    lun, store = wwid(host, "vm1"), MemoryStore("pve1")
    before = await called(host)
    async with store:
        await store.swap(configuration.FILE, f"wwid: {lun}\n\talias db\n".encode(), None)
    assert (await Follower(store, host.applier).once()).error is None
    assert said(store).kept == (Kept(lun, before[lun], "db"),)
    assert await called(host) == before
    async with store:
        elsewhere = {"pve2": {lun: (before[lun], "db")}}
        first = await store.swap(renames.FILE, renames.encode(elsewhere), None)
    await Follower(store, host.applier).once()
    assert await called(host) == before
    async with store:
        await store.swap(renames.FILE, renames.encode({"pve1": {lun: (before[lun], "db")}}), first)
    assert (await Follower(store, host.applier).once()).error is None
    assert await called(host) == {**before, lun: "db"}
    assert said(store).kept == ()


def said(store: MemoryStore) -> Applied:
    return applied.decode(store.memory.values["pve1"][applied.KEY])


def test_an_array_cannot_add_lines_to_the_names(tmp_path: Path) -> None:
    serial = r"1X\x0a\x7d\x0a\x7d\x0adefaults\x20\x7b\x0amultipath_dir\x20\x2ftmp\x0a\x7d"
    node = KernelFiles(tmp_path)
    node.dm("dm-3", f"mpath-{serial}", serial)
    found = naming.seen(Files(tmp_path / "multipath", tmp_path / "state"), Sysfs(node.sysfs))
    assert found.maps == {serial: serial}
    assert map_names.after(found, DropIns("defaults {\n}\n")).pins == {}


@pytest.mark.parametrize(("version", "name"), [("0.9.4", "mpathc"), ("0.9.7", "mpathb")])
def test_the_release_chooses_among_the_bindings_of_a_lun(tmp_path, version, name):
    (tmp_path / "block").mkdir()
    (tmp_path / "bindings").write_text("mpathc 36a\nmpathb 36a\nmpathaa 36a\n")
    assert naming.seen(Files(tmp_path, tmp_path / "state"), Sysfs(tmp_path), version).bindings == {"36a": name}
