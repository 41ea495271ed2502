"""Import the multipath files of a node into the cluster configuration."""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.client.node_tasks import Nodes, ask
from pathfleet.cluster.config import config_files
from pathfleet.cluster.config.plan import Current, Plan
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.view import live
from pathfleet.core.config import configuration, properties
from pathfleet.core.config.importing import merge, proposal
from pathfleet.core.config.importing.proposal import Left
from pathfleet.core.config.language import effective
from pathfleet.core.config.node_setup import NodeFiles, Setup, Source
from pathfleet.core.config.releases import Release, releases
from pathfleet.core.storage.tasks import ReadSetup
from pathfleet.core.text import typed_names
from pathfleet.core.view.luns.entries import fit
from pathfleet.store import Store


class Import(Struct, frozen=True):
    """A planned import, and everything that cannot be imported."""

    plan: Plan
    left: tuple[Left, ...]


def with_policy(files: NodeFiles, printed: str) -> NodeFiles:
    """Return a node's files with the `find_multipaths` that multipathd uses, so that an import keeps that value.

    `printed` is the effective configuration. The files may not set the value, and distributions have their own
    defaults. It comes first, so a file can override it.
    """
    policy = effective.of_text(printed).get(("defaults", "find_multipaths"), properties.STRICT)
    if policy == properties.STRICT:
        return files
    built_in = Source("multipathd", f"defaults {{\nfind_multipaths {policy}\n}}\n")
    return replace(files, sources=(built_in, *files.sources))


async def plan(
    store: Store,
    files: NodeFiles,
    *,
    without: Collection[str] = (),
    nodes: Nodes | None = None,
    digest: str | None = None,
) -> Import:
    """Return the planned import of these files. Raises Conflict, StoreError, BadOverrides.

    Without `nodes`, only the LUNs that have or had a map count as seen. `digest` is the combined one that the client
    has read.
    """
    current = await config_files.read(store)
    config_files.refuse_stale("the configuration", current.combined_digest, digest)
    reports = (await config_files.published(store)).values()
    oldest, _ = releases(info.versions.multipath_tools or "" for info in reports if info)
    merged = merge.merge(_proposal(files, without, oldest), current.configuration, current.overrides)
    if current.proxmox_configures:
        merged = merge.for_proxmox(merged, current.configuration)
    if platform_of(store).may_configure_multipath:
        merged = await _fitted_to_proxmox(store, nodes, merged, current)
    planned = await config_files.plan_both(store, current, merge.text(merged, current.text), merged.overrides)
    planned = replace(
        planned,
        warnings=(*merged.warnings, *planned.warnings),
        always_asks=True,
        is_import=True,
        no_change=f"the cluster has all settings{' that can be imported' if merged.left else ''}",
    )
    return Import(planned, merged.left)


async def _fitted_to_proxmox(
    store: Store, nodes: Nodes | None, merged: proposal.Proposal, current: Current
) -> proposal.Proposal:
    """Limit the new entries of an import to the nodes that have their LUNs, or leave them out.

    Otherwise Proxmox VE 9.3 would expect each LUN on all nodes, and report it as missing.
    """
    new = {wwid: values for wwid, values in merged.wwids.items() if wwid not in current.configuration.wwids}
    examined = (await live.look(store)).view.examined(time.time())
    setups: Mapping[str, Setup] = {}
    if nodes and new:
        setups, _ = await ask(nodes, typed_names.in_order(examined.columns), ReadSetup())
    changes = fit(new, examined, setups, is_final=False, guests=await platform_of(store).guests())
    wwids = {wwid: values for wwid, values in merged.wwids.items() if wwid not in changes.left_out}
    warnings = [*merged.warnings, *changes.warnings]
    wwids |= {wwid: {**wwids[wwid], "nodes": names} for wwid, names in changes.nodes.items()}
    if changes.doubt:
        warnings.append(f"{changes.doubt}, so the last report counts; check the entries and their `nodes` later")
    left = (
        Left(configuration.FILE, None, f"LUN {wwid}", f"{why}, so Proxmox VE 9.3 would report it as missing")
        for wwid, why in changes.left_out.items()
    )
    return replace(merged, wwids=wwids, left=(*merged.left, *left), warnings=tuple(warnings))


def _proposal(files: NodeFiles, without: Collection[str], oldest: Release | None) -> proposal.Proposal:
    """Return what to import from the files, except for retired LUNs and those `without`.

    `oldest` is the oldest release of multipath-tools in the cluster.
    """
    whole = proposal.propose(files, oldest=oldest)
    if retired := sorted(files.retired.intersection(whole.wwids)):
        notes = (
            f"LUN {wwid} was retired, so it is left out; `pathfleet config lun add` allows it" for wwid in retired
        )
        files = replace(files, warnings=(*files.warnings, *notes))
    if not (without or retired):
        return whole
    known = [(wwid, values.get("alias")) for wwid, values in whole.wwids.items()]
    excluded = typed_names.luns([*without], known, parameter="without")
    unknown = [
        f"--without: there is no LUN {wwid!r} to import{typed_names.lun_hint(wwid, known)}"
        for wwid in excluded
        if wwid not in whole.wwids
    ]
    return proposal.propose(
        replace(files, warnings=(*files.warnings, *unknown)), without=[*excluded, *retired], oldest=oldest
    )
