"""Compare the configuration that each node has applied with that of the cluster."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping
from enum import StrEnum
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.client.node_tasks import asked
from pathfleet.cluster.config import config_files, record, rollout_state
from pathfleet.cluster.config.plan import Current
from pathfleet.cluster.view.node_values import without_forgotten
from pathfleet.core.config import drift
from pathfleet.core.config.drift import Difference
from pathfleet.core.config.node_setup import Effective, MappedLun
from pathfleet.core.config.outranking import Outranked
from pathfleet.core.config.rollout import applied
from pathfleet.core.config.rollout.applied import Applied, Kept
from pathfleet.core.config.rollout.leftover_texts import remark
from pathfleet.core.config.rollout.stages import Roll
from pathfleet.core.maps.maps import Map, model_of
from pathfleet.core.report import proxmox
from pathfleet.core.text import typed_names
from pathfleet.core.wire.reasons import NodeDoubt
from pathfleet.core.wire.wire import STALE
from pathfleet.errors import Malformed
from pathfleet.store import Member, Store
from pathfleet.store.common.extras import extras
from pathfleet.system.maps.multipathd import Multipathd


class Standing(StrEnum):
    """The state of the cluster configuration on a node."""

    APPLIED = "applied"
    DRIFTED = "drifted"
    PENDING = "pending"
    FAILED = "failed"
    UNKNOWN = "unknown"


class NodeDrift(Struct, frozen=True, rename="kebab"):
    """One node with the `digest` that it reports, and the `age` of the report in seconds.

    `pending`: it has not applied the configuration yet, and `reason` can name the node that it waits for. With an
    `error`, it waits for the repair of the SAN. `drifted`: it has, but effective values differ.
    `left-out` has settings that the node does not support or that its maps lack,
    `kept` the maps that keep other names. `differences` is null if the effective values are unknown. `outranked` has
    the settings that some maps do not use because of a `device` entry, null if that is unknown. One that no map uses
    makes the node `drifted`.
    """

    node: str
    state: Standing
    digest: str | None = None
    error: str | None = None
    age: int | None = None
    reason: str | None = None
    left_out: str | None = None
    kept: tuple[Kept, ...] = ()
    differences: list[Difference] | None = None
    outranked: list[Outranked] | None = None


class ClusterDrift(Struct, frozen=True, rename="kebab"):
    """All nodes, and the digest of the cluster configuration, null for none. `by_proxmox`: Proxmox VE applies it."""

    digest: str | None
    nodes: list[NodeDrift]
    by_proxmox: bool = False


#: With more nodes, it takes too long to query each at every look.
_BRIEF_NODE_LIMIT: Final = 64
_DIFFERS: Final = "but effective values differ: see `pathfleet config diff`"
_OUTRANKS: Final = "it has files of pathfleet, which outrank those of Proxmox VE: run `pathfleet config migrate`"
_TOO_OLD: Final = "it keeps the files of pathfleet, and needs Proxmox VE 9.3 or later to apply changes"
_NOT_SINCE: Final = "Proxmox VE has not reported since the last change; it does so every minute if `pvestatd` runs"
_NO_REPORT: Final = "Proxmox VE does not report it; it needs version 9.3 or later, and `pvestatd` must run"

#: Returns the effective values of a node. Raises PathfleetError.
Ask = Callable[[str], Awaitable[Effective]]
_Compared = tuple[list[Difference], list[Outranked] | None]


async def look(store: Store, ask: Ask | None = None, *, briefly: bool = False) -> ClusterDrift:
    """Return the state of all nodes. With `ask`, also compare their effective values. Raises StoreError.

    `briefly`: compare only nodes that have applied a configuration, and none in a large cluster. They stay
    `applied`, because scripts wait for that at the end of a rollout, and `reason` tells if they differ.
    """
    current, known = await config_files.read(store), await rollout_state.read(store)
    members = (await store.members()).nodes
    values: Mapping[str, Mapping[str, bytes]] = await (
        store.all_values() if extras(store).may_have_proxmox else extras(store).values_of(members, applied.KEY)
    )
    members, values = await without_forgotten(store, members, values)
    names = typed_names.in_order({*members, *values})
    reports = {name: (members.get(name, Member(online=False)), values.get(name, {})) for name in names}
    now, digest = int(time.time()), current.wanted_digest
    if current.proxmox_configures:
        rows = {name: _row_by_proxmox(name, *report, now) for name, report in reports.items()}
    else:
        rows = _with_waits(
            {name: _row_by_executor(name, *report, digest, now) for name, report in reports.items()}, known, digest
        )
    is_worth_asking = len(rows) <= _BRIEF_NODE_LIMIT and (digest or current.proxmox_configures)
    if ask is not None and (is_worth_asking or not briefly):
        rows |= await _compared_rows(current, rows, ask, briefly=briefly)
    if current.proxmox_configures:
        change_age = now - await _changed_at(store)
        rows = {name: _pending_if_outdated(row, change_age) for name, row in rows.items()}
    return ClusterDrift(digest, list(rows.values()), current.proxmox_configures)


async def _compared_rows(
    current: Current, rows: Mapping[str, NodeDrift], ask: Ask, *, briefly: bool
) -> dict[str, NodeDrift]:
    """Return the rows of the nodes that `look` compares, with their differences."""
    nodes = [name for name, row in rows.items() if row.state is Standing.APPLIED or not briefly]
    compared = await _compared(current, nodes, ask)
    new_rows = {}
    for node in nodes:
        row = _with_differences(rows[node], compared[node])
        if briefly and row.state is Standing.DRIFTED:  # scripts wait for `applied` at the end of a rollout
            row = replace(row, state=Standing.APPLIED, reason=_DIFFERS)
        new_rows[node] = row
    return new_rows


async def _compared(current: Current, nodes: Iterable[str], ask: Ask) -> dict[str, _Compared | str]:
    """Query the effective values. Return by node the differences and the outranked settings, or else the error."""

    def compare(answer: Effective, variant: str | None) -> _Compared:
        drop_ins = current.drop_ins(answer.version, variant)
        return drift.differences(drop_ins, answer.text), drift.by_devices(drop_ins, answer)

    answers, errors = await asked(nodes, ask)
    # most nodes give the same answer, so compare each case only once
    cases = {node: (answer, current.variant_of(node)) for node, answer in answers.items()}
    results = await asyncio.to_thread(lambda: {case: compare(*case) for case in set(cases.values())})
    return {
        **{node: str(error) for node, error in errors.items()},
        **{node: results[case] for node, case in cases.items()},
    }


async def effective(
    multipathd: Multipathd, read_maps: Callable[[], Awaitable[Iterable[Map]]] | None = None
) -> Effective:
    """Return the effective values of this node. Raises NotRunning, CannotTell.

    An agent passes its own `read_maps`, which decodes only what has changed, and keeps no second copy of the maps.
    """
    text, version = await multipathd.effective(), await multipathd.version()
    maps = await (read_maps or multipathd.maps)()
    luns = (MappedLun(map_.uuid, map_.name, model_of(map_)) for map_ in maps)
    return Effective(text, version, tuple(sorted(luns, key=lambda lun: lun.wwid)))


def _row_by_executor(
    name: str, member: Member, values: Mapping[str, bytes], digest: str | None, now: int
) -> NodeDrift:
    """Return the state of a node by the report of its executor. `digest` is that of the wanted configuration."""
    if applied.KEY not in values:
        reason = "it has not reported its configuration; pathfleet-executor has not run there"
        return NodeDrift(name, Standing.UNKNOWN, reason=reason)
    try:
        report = applied.decode(values[applied.KEY])
    except Malformed as error:
        return NodeDrift(name, Standing.UNKNOWN, reason=str(error))
    age = now - report.time
    row = NodeDrift(
        name,
        _state(report, digest),
        report.digest,
        error=report.error,
        age=age,
        left_out=report.left_out,
        kept=report.kept,
    )
    if (doubt := _doubt(member, age, "its executor")) is not None:
        return replace(row, state=Standing.UNKNOWN, reason=doubt)
    return replace(row, reason=remark(report.leftovers) or None)


async def _changed_at(store: Store) -> int:
    """Return when pathfleet last changed the files (epoch seconds), or 0. An older report predates that change."""
    try:
        changes = (await record.settled(store)).changes
    except Malformed:
        return 0
    of_files = (change for change in reversed(changes) if not change.is_action)
    # the time of a change by another program is not known
    return next((change.time for change in of_files if change.summary or change.author), 0)


def _row_by_proxmox(name: str, member: Member, values: Mapping[str, bytes], now: int) -> NodeDrift:
    """Return the state of a node on which Proxmox VE applies the configuration. Its report has no digest."""
    from pathfleet.core.matrix import published  # noqa: PLC0415 - it loads all kinds of reports

    ours = _row_by_executor(name, member, values, digest=None, now=now)  # the node should have no files of pathfleet
    theirs = published.read(values).proxmox
    if ours.state is Standing.PENDING:  # it still has them
        return replace(ours, reason=_OUTRANKS if proxmox.active_on({name: values}) else _TOO_OLD, kept=())
    if theirs is None:
        return NodeDrift(name, Standing.UNKNOWN, reason=_NO_REPORT)
    age = now - theirs.report.time
    error = theirs.published.apply_error
    if doubt := _doubt(member, age, "pvestatd"):
        return NodeDrift(name, Standing.UNKNOWN, age=age, reason=doubt)
    if error:
        return NodeDrift(name, Standing.FAILED, error=error.strip(), age=age)
    if ours.state is Standing.DRIFTED:  # the kernel or multipathd keeps an old value
        return NodeDrift(name, Standing.DRIFTED, age=age, reason=ours.reason)
    return NodeDrift(name, Standing.APPLIED, error=error, age=age)


def _pending_if_outdated(row: NodeDrift, change_age: int) -> NodeDrift:
    """Return a node as pending if Proxmox VE has not reported there since the change, `change_age` seconds ago.

    Such a report has no digest, so only its age shows which configuration it is about.
    """
    if row.state in (Standing.PENDING, Standing.UNKNOWN) or (row.age or 0) <= change_age:
        return row
    if row.differences == [] and row.error is None:
        return row  # multipathd has the new values; pvestatd repeats an unchanged report only once a minute
    return replace(row, state=Standing.PENDING, error=None, reason=_NOT_SINCE)


def _state(report: Applied, digest: str | None) -> Standing:
    """Return the state that a current report shows, if the cluster wants the configuration `digest`."""
    if report.error is not None:
        return Standing.PENDING if report.waits else Standing.FAILED
    if report.digest != digest:
        return Standing.PENDING
    return Standing.DRIFTED if report.leftovers else Standing.APPLIED


def _doubt(member: Member, age: int, writer: str) -> str | None:
    """Return why a node's report may not show its present state, None if it does. `writer` is its program."""
    if member.online is None:
        return "it is unknown whether the node is online: the cluster store has no quorum, or does not respond"
    if not member.online:
        return NodeDoubt("offline").says
    return None if abs(age) <= STALE else f"its report is stale: {writer} has stopped, or its clock is wrong"


def awaits_turn(row: NodeDrift) -> bool:
    """Return whether a node is pending only because the rollout has not reached it."""
    return row.state is Standing.PENDING and row.error is None


def _with_waits(rows: dict[str, NodeDrift], roll: Roll | None, digest: str | None) -> dict[str, NodeDrift]:
    """Add the canary node to the reason of pending nodes, because their reports do not name it."""
    if roll is None or roll.digest != digest:
        return rows
    if roll.first is None or roll.no_canary or roll.failed:
        return rows  # no node waits for a canary node
    canary = rows.get(roll.first)
    if canary is not None and canary.state in (Standing.APPLIED, Standing.DRIFTED):
        return rows
    reason = f"waits for the canary node {roll.first}"
    if canary is None or canary.state is Standing.UNKNOWN:
        reason += ", which does not report; `pathfleet config apply --retry` lets another node try"
    waiting = [node for node, row in rows.items() if awaits_turn(row) and node != roll.first]
    return rows | {node: replace(rows[node], reason=reason) for node in waiting}


def _with_differences(row: NodeDrift, compared: _Compared | str) -> NodeDrift:
    """Add the comparison with the effective values to a row, or the reason why there is none."""
    if isinstance(compared, str):
        return replace(row, reason=row.reason or compared)
    differences, outranked = compared
    kept_aliases = {(f"multipath {kept.wwid}", "alias") for kept in row.kept}  # the row lists these already
    differences = [value for value in differences if (value.section, value.keyword) not in kept_aliases]
    has_unused_setting = any(setting.is_total for setting in outranked or ())
    has_certain_drift = has_unused_setting or any(value.proven for value in differences)
    state = Standing.DRIFTED if has_certain_drift and row.state is Standing.APPLIED else row.state
    return replace(row, state=state, differences=differences, outranked=outranked)
