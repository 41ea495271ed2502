"""After an upgrade to Proxmox VE 9.3, the configuration moves there without a renamed or lost map."""

from __future__ import annotations

from pathlib import Path

import pytest

from pathfleet.cluster.config import migration
from pathfleet.cluster.platform import proxmox_change
from pathfleet.core.config.render import OUR_FILES, wanted
from pathfleet.errors import Refused
from pathfleet.store import File
from pathfleet.system.maps.wwids import Wwids
from tests.cluster.hosts import Told
from tests.cluster.proxmox_lab import QUICK, running
from tests.executor.apply_bench import wwid
from tests.fakes import MemoryStore
from tests.patience import until


async def test_the_configuration_moves_without_renaming_a_map(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(proxmox_change, "TIMING", QUICK)
    async with running(tmp_path) as cluster:
        first, *_ = cluster.hosts.values()
        db, backup = wwid(first, "vm1"), wwid(first, "vm2")
        text = (
            f"defaults: defaults\n\tno-path-retry 7\n\nwwid: {db}\n\talias db\n\tfailback immediate\n\n"
            f"wwid: {backup}\n\talias old-name\n\n"
        )
        for host in cluster.hosts.values():
            assert (await host.applier.apply(wanted(text.encode(), b"", version="0.11.1"))).error is None
        before = [await host.names() for host in cluster.hosts.values()]
        cluster.store.memory.files["multipath.cfg"] = File(text.encode(), "1")
        planned = await migration.plan(cluster.store, cluster)
        assert planned.migration.ending == (f"failback immediate of LUN {db}",)
        assert (planned.migration.renames, planned.nodes) == ({}, ("pve1", "pve2"))
        # the maps were there before the aliases, so pathfleet kept their names
        assert "alias" not in planned.migration.content
        await migration.migrate(cluster.store, cluster, planned, Told())
        assert [await host.names() for host in cluster.hosts.values()] == before
        assert all(await cluster.effective("no_path_retry 7"))
        assert "\trecheck_wwid yes\n" in cluster.file("multipath-overrides.conf")
        for host in cluster.hosts.values():
            assert not [name for name in OUR_FILES if (host.etc / "conf.d" / name).exists()]
            assert {db, backup} <= Wwids(host.etc, host.state).listed()
        again = await migration.plan(cluster.store, cluster)
        assert (again.plan.changes, again.nodes) == (False, ())


async def test_without_proxmox_ve_9_3_there_is_nothing_to_migrate() -> None:
    async with MemoryStore() as store:
        with pytest.raises(Refused, match="upgrade a node"):
            await migration.plan(store, None)  # type: ignore[arg-type]


async def test_maps_with_different_names_on_the_nodes_get_the_announced_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(proxmox_change, "TIMING", QUICK)
    async with running(tmp_path) as cluster:
        for name, host in cluster.hosts.items():
            lun = wwid(host, "vm1")
            named = f'multipaths {{\n\tmultipath {{\n\t\twwid "{lun}"\n\t\talias "on-{name}"\n\t}}\n}}\n'
            (host.etc / "conf.d" / OUR_FILES[0]).write_text(named)
            await host.multipathd.reconfigure()
            await until(host.names, lambda names, alias=f"on-{name}": alias in names)
        planned = await migration.plan(cluster.store, cluster)
        assert {node: each.wanted for node, (each,) in planned.migration.renames.items()} == dict.fromkeys(
            cluster.hosts, lun
        )
        await migration.migrate(cluster.store, cluster, planned, Told())
        assert all([lun in await host.names() for host in cluster.hosts.values()])


async def test_a_node_before_9_3_keeps_the_files_of_pathfleet(tmp_path: Path) -> None:
    async with running(tmp_path) as cluster:
        upgraded, old = cluster.hosts
        for host in cluster.hosts.values():
            (host.etc / "conf.d" / OUR_FILES[0]).write_text("defaults {\n\tno_path_retry 7\n}\n")
        cluster.services[old].is_active = False
        del cluster.store.memory.values[old]
        planned = await migration.plan(cluster.store, cluster)
        assert planned.nodes == (upgraded,)
        assert "upgrade it" in planned.staying[old]
