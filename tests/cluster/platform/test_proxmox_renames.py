"""Each map that Proxmox VE renames is in the preview, and no other map gets another name, not even in a trial."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.config import config_files, drift, migration, revert, write
from pathfleet.cluster.config.effects import preview
from pathfleet.cluster.config.plan import Plan
from pathfleet.cluster.platform import proxmox_change
from pathfleet.core.config import configuration
from pathfleet.core.config.importing.migration import cause
from pathfleet.core.config.render import OUR_FILES
from pathfleet.errors import Refused
from pathfleet.store import File
from tests.cluster.hosts import Told
from tests.cluster.proxmox_lab import QUICK, Cluster, During, running
from tests.executor.apply_bench import wwid
from tests.patience import until


@pytest.fixture
async def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Cluster]:
    monkeypatch.setattr(proxmox_change, "TIMING", QUICK)
    async with running(tmp_path) as found:
        yield found


async def named(cluster: Cluster, alias: str, *, file: str | None = None, name: str = "") -> str:
    """Configure an alias, and return the LUN. With `file`, that drop-in gives the map a `name` on each node."""
    lun = wwid(cluster.hosts["pve1"], "vm1")
    cluster.store.memory.files["multipath.cfg"] = File(f"wwid: {lun}\n\talias {alias}\n\n".encode(), "1")
    for node, host in cluster.hosts.items():
        if file:
            text = f'multipaths {{\n\tmultipath {{\n\t\twwid "{lun}"\n\t\talias "{name}"\n\t}}\n}}\n'
            (host.etc / "conf.d" / file).write_text(text)
        await cluster.services[node].cycle()
        await host.multipathd.reconfigure()
        await has(cluster, node, name or alias)
    return lun


async def has(cluster: Cluster, node: str, name: str) -> None:
    await until(cluster.hosts[node].names, lambda names: name in names)


async def changed(cluster: Cluster, lun: str, values: dict[str, str]) -> Plan:
    return await config_files.plan(cluster.store, lambda text: configuration.set_wwid(text, lun, values))


async def written(cluster: Cluster, plan: Plan, told: Told | None = None) -> list[tuple[str, str, str]]:
    done = await write.carry_out(cluster.store, cluster, plan, Consent(), told or Told())
    return [(each.node, each.before, each.after) for each in done.review.renames]


async def test_a_node_that_leaves_the_nodes_of_a_lun_loses_the_alias_and_a_revert_returns_it(cluster: Cluster) -> None:
    lun = await named(cluster, "db")
    assert await written(cluster, await changed(cluster, lun, {"nodes": "pve1"})) == [("pve2", "db", lun)]
    await has(cluster, "pve2", lun)
    state = await drift.look(cluster.store, lambda node: drift.effective(cluster.hosts[node].multipathd))
    assert {node.node: node.differences for node in state.nodes} == {"pve1": [], "pve2": []}
    last, *_ = await revert.changes(cluster.store)
    assert await written(cluster, await revert.plan(cluster.store, last.id)) == [("pve2", lun, "db")]
    await has(cluster, "pve2", "db")


async def test_a_node_without_pathfleet_has_its_renames_in_the_preview(cluster: Cluster) -> None:
    lun = await named(cluster, "db")
    await cluster.services["pve2"].cycle()
    del cluster.hosts["pve2"]
    seen = (await preview(cluster.store, cluster, await changed(cluster, lun, {"alias": "new"}))).review
    assert [(each.node, each.before, each.after) for each in seen.renames] == [
        (node, "db", "new") for node in ("pve1", "pve2")
    ]
    assert [each.node for each in seen.implied] == ["pve2"]


async def test_an_alias_that_only_proxmox_ve_accepts_ends_with_its_entry(cluster: Cluster) -> None:
    lun = await named(cluster, "0123456789abcdef")
    seen = (await preview(cluster.store, cluster, await config_files.plan_removal(cluster.store, lun))).review
    assert [each.after for each in seen.renames] == [lun, lun]


@pytest.mark.parametrize("file", [OUR_FILES[0], "site.conf"])
@pytest.mark.parametrize("values", [{"no-path-retry": "5"}, {"no-path-retry": "5", "alias": "new"}])
async def test_a_trial_keeps_a_name_that_outranks_the_alias(
    cluster: Cluster, file: str, values: dict[str, str]
) -> None:
    lun, tried = await named(cluster, "db", file=file, name="kept"), []
    told = During("tried", lambda: tried.extend(each.read_text() for each in cluster.trials()))
    assert await written(cluster, await changed(cluster, lun, values), told) == []
    assert [("no_path_retry" in text, "alias" in text) for text in tried] == [(True, False)]
    assert all(["kept" in await host.names() for host in cluster.hosts.values()])


@pytest.mark.parametrize("chosen", [None, "vm-prod"])
async def test_a_migration_announces_the_end_of_an_alias_that_proxmox_ve_ignores(
    cluster: Cluster, chosen: str | None
) -> None:
    lun = await named(cluster, "vm+prod", file=OUR_FILES[0], name="vm+prod")
    if chosen:
        assert await written(cluster, await changed(cluster, lun, {"alias": chosen})) == []
    planned = await migration.plan(cluster.store, cluster)
    assert planned.migration.ending == (() if chosen else (f"alias vm+prod of LUN {lun}",))
    assert [(each.before, each.after) for each in planned.renames] == [("vm+prod", chosen or lun)] * 2
    assert "does not accept its name" in cause(planned.migration.content, "pve1", *planned.migration.renames["pve1"])
    await migration.migrate(cluster.store, cluster, planned, Told())
    assert all([(chosen or lun) in await host.names() for host in cluster.hosts.values()])


async def test_a_local_file_keeps_a_name_through_the_migration(cluster: Cluster) -> None:
    await named(cluster, "vm+prod", file=OUR_FILES[0], name="vm+prod")
    await named(cluster, "vm+prod", file="local.conf", name="vm+prod")
    planned = await migration.plan(cluster.store, cluster)
    assert planned.renames == ()
    await migration.migrate(cluster.store, cluster, planned, Told())
    assert all(["vm+prod" in await host.names() for host in cluster.hosts.values()])


async def test_a_migration_does_not_start_with_overrides_that_proxmox_ve_rejects(cluster: Cluster) -> None:
    cluster.store.memory.files["multipath-overrides.conf"] = File(b"blacklist {\n\twwid 9{31}\n}\n", "1")
    with pytest.raises(Refused, match=r"line 2.*config overrides edit"):
        await migration.plan(cluster.store, cluster)


@pytest.mark.parametrize("section", ["overrides {\n%s}\n", 'devices {\ndevice {\nvendor ".*"\nproduct ".*"\n%s}\n}\n'])
async def test_the_end_of_friendly_names_is_a_rename_that_passes_the_trial(cluster: Cluster, section: str) -> None:
    for node, host in cluster.hosts.items():
        (host.etc / "conf.d/local.conf").write_text("defaults {\n\tuser_friendly_names yes\n}\n")
        await host.multipathd.reconfigure()
        await has(cluster, node, "mpatha")
    before = {(node, name) for node, host in cluster.hosts.items() for name in await host.names()}
    renames = await written(
        cluster, await config_files.plan_overrides(cluster.store, section % "user_friendly_names no\n")
    )
    assert {(node, name) for node, name, _ in renames} == before
    for node, _, name in renames:
        await has(cluster, node, name)
