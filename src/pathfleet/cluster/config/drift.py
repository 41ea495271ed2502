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
_BRIEFLY: Final = 64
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
        rows = _with_waits({name: _row(name, *report, digest, now) for name, report in reports.items()}, known, digest)
    is_worth_asking = len(rows) <= _BRIEFLY and (digest or current.proxmox_configures)
    if ask is not None and (is_worth_asking or not briefly):
        which = [name for name, row in rows.items() if row.state is Standing.APPLIED or not briefly]
        compared = await _compared(current, which, ask)
        for name in which:
            rows[name] = found = _with_differences(rows[name], compared[name])
            if briefly and found.state is Standing.DRIFTED:
                rows[name] = replace(found, state=Standing.APPLIED, reason=_DIFFERS)
    if current.proxmox_configures:
        change_age = now - await _changed_at(store)
        rows = {name: _unless_outdated(row, change_age) for name, row in rows.items()}
    return ClusterDrift(digest, list(rows.values()), current.proxmox_configures)


async def _compared(current: Current, nodes: Iterable[str], ask: Ask) -> dict[str, _Compared | str]:
    def of(answer: Effective, node: str | None) -> _Compared:
        drop_ins = current.drop_ins(answer.version, node)
        return drift.differences(drop_ins, answer.text), drift.by_devices(drop_ins, answer)

    answers, errors = await asked(nodes, ask)
    # most nodes give the same answer
    cases = {node: (each, current.variant_of(node)) for node, each in answers.items()}
    found = await asyncio.to_thread(lambda: {each: of(*each) for each in {*cases.values()}})
    return {
        **{node: str(error) for node, error in errors.items()},
        **{node: found[each] for node, each in cases.items()},
    }


async def effective(
    multipathd: Multipathd, read_maps: Callable[[], Awaitable[Iterable[Map]]] | None = None
) -> Effective:
    """Return the effective values of this node. Raises NotRunning, CannotTell.

    An agent passes its own `read_maps`, which decodes only what has changed, and keeps no second copy of the maps.
    """
    text, version = await multipathd.effective(), await multipathd.version()
    maps = await (read_maps or multipathd.maps)()
    luns = (MappedLun(each.uuid, each.name, model_of(each)) for each in maps)
    return Effective(text, version, tuple(sorted(luns, key=lambda lun: lun.wwid)))


def _row(name: str, member: Member, values: Mapping[str, bytes], digest: str | None, now: int) -> NodeDrift:
    if applied.KEY not in values:
        reason = "it has not reported its configuration; pathfleet-executor has not run there"
        return NodeDrift(name, Standing.UNKNOWN, reason=reason)
    try:
        said = applied.decode(values[applied.KEY])
    except Malformed as error:
        return NodeDrift(name, Standing.UNKNOWN, reason=str(error))
    age = now - said.time
    row = NodeDrift(name, _state(said, digest), said.digest, said.error, age, left_out=said.left_out, kept=said.kept)
    doubt = _doubt(member, age, "its executor")
    return (
        replace(row, reason=remark(said.leftovers) or None)
        if doubt is None
        else replace(row, state=Standing.UNKNOWN, reason=doubt)
    )


async def _changed_at(store: Store) -> int:
    """Return the time of the last recorded change (epoch seconds), 0 without one."""
    try:
        changes = (await record.settled(store)).changes
    except Malformed:
        return 0
    of_files = (change for change in reversed(changes) if not change.is_action)
    # the time of a change by another program is not known
    return next((change.time for change in of_files if change.summary or change.author), 0)


def _row_by_proxmox(name: str, member: Member, values: Mapping[str, bytes], now: int) -> NodeDrift:
    """Return the state by the report of Proxmox VE. It does not contain the configuration of the node."""
    from pathfleet.core.matrix import published  # noqa: PLC0415 - it loads all kinds of reports

    ours, theirs = _row(name, member, values, None, now), published.read(values).proxmox
    if ours.state is Standing.PENDING:
        return replace(ours, reason=_OUTRANKS if proxmox.active_on({name: values}) else _TOO_OLD, kept=())
    if theirs is None:
        return NodeDrift(name, Standing.UNKNOWN, reason=_NO_REPORT)
    age, error = now - theirs.report.time, theirs.published.apply_error
    if doubt := _doubt(member, age, "pvestatd"):
        return NodeDrift(name, Standing.UNKNOWN, age=age, reason=doubt)
    if ours.state is Standing.DRIFTED and not error:
        return NodeDrift(name, Standing.DRIFTED, age=age, reason=ours.reason)
    return NodeDrift(name, Standing.FAILED if error else Standing.APPLIED, None, error and error.strip(), age)


def _unless_outdated(row: NodeDrift, change_age: int) -> NodeDrift:
    """Return a node as pending if its report precedes the last change, unless multipathd has the new values."""
    if row.state in (Standing.PENDING, Standing.UNKNOWN) or (row.age or 0) <= change_age:
        return row
    if row.differences == [] and row.error is None:  # pvestatd repeats an unchanged report only once a minute
        return row
    return replace(row, state=Standing.PENDING, error=None, reason=_NOT_SINCE)


def _state(said: Applied, digest: str | None) -> Standing:
    if said.error is not None:
        return Standing.PENDING if said.waits else Standing.FAILED
    if said.digest != digest:
        return Standing.PENDING
    return Standing.DRIFTED if said.leftovers else Standing.APPLIED


def _doubt(member: Member, age: int, writer: str) -> str | None:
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
    is_proven = has_unused_setting or any(value.proven for value in differences)
    state = Standing.DRIFTED if is_proven and row.state is Standing.APPLIED else row.state
    return replace(row, state=state, differences=differences, outranked=outranked)
