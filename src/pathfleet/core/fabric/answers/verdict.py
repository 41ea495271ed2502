"""Decide whether parts may be taken out: in full for some parts, and in one word for each part of the SAN."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from pathfleet.core.fabric.answers import components, guest_moves
from pathfleet.core.fabric.answers.components import FabricDocument
from pathfleet.core.fabric.answers.part_list import parts_named
from pathfleet.core.fabric.impact.answer import Answer, Impact
from pathfleet.core.fabric.impact.impact import answers, impact, with_users
from pathfleet.core.fabric.impact.partners import Partners
from pathfleet.core.fabric.impact.past_outages import PastOutages
from pathfleet.core.fabric.impact.reboot import with_reboots
from pathfleet.core.fabric.maintenance.window_status import MaintenanceWindow
from pathfleet.core.fabric.model import ids
from pathfleet.core.fabric.model.graph import Part
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.fabric.state.san_state import SanState
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed
from pathfleet.core.use.states import UseEvidence
from pathfleet.core.use.texts import idle_sentence


def decide(by_paths: Answer, *, was_needed: bool, has_doubt: bool) -> Answer:
    """Return whether a part may go, given the answer `by_paths` that nodes report now.

    `was_needed`: by the last report of a silent node, a LUN depends on the part, or earlier work on it had an outage.
    `has_doubt`: something else is unknown. That turns any answer but "no" into "cannot-tell".
    """
    if by_paths == "no" or was_needed:
        return "no"
    return "cannot-tell" if has_doubt else by_paths


def document(san: SanState, *, with_answers: bool) -> FabricDocument:
    """Return all parts with their states, and on request whether the paths allow taking each out alone."""
    states = components.fabric(san.graph, san.seen.causes, san.names, san.nodes.unknown)
    if not with_answers:
        return states
    by_part = _answer_for_each_part(san)
    node_use = {ids.node_id(host.node): guest_moves.node_use(host) for host in san.nodes.among(by_part)}
    return replace(states, answers=by_part, node_use=node_use)


def _answer_for_each_part(san: SanState) -> dict[str, Answer]:
    """Return by id whether each part can be taken out alone. For speed, it computes no sentences or users."""
    parts = [part for part in san.graph.parts.values() if part.kind not in ("connection", "access")]
    by_paths = answers(san.graph, parts, san.seen.causes, _nodes_in_doubt(san))
    needed_by_old_reports = san.last_known().refusals(parts)
    needed_by_silent_nodes = san.silent_in_maintenance().endangering(parts)
    partners = Partners(san.graph, san.nodes.reported_connections.values())
    past_outages = PastOutages(san.graph, san.windows)
    verdicts = {}
    for part in parts:
        has_doubt = part.id in needed_by_silent_nodes or bool(_store_doubt(san, [part]))
        has_doubt = has_doubt or partners.unproven([part]) is not None
        was_needed = part.id in needed_by_old_reports or any(past_outages.forbidding([part]))
        verdicts[part.id] = decide(by_paths[part.id], was_needed=was_needed, has_doubt=has_doubt)
    return verdicts


def effect(san: SanState, part_names: Iterable[str], *, partner_online: bool = False) -> Impact:
    """Return the effect of taking out these parts together, without its summary. Raises NotFound.

    `partner_online`: an admin has checked on the array that the other controllers work.
    """
    parts = list(dict.fromkeys(parts_named(san, part_names)))
    names = san.names
    result = _verdict(san, parts)
    result = PastOutages(san.graph, san.windows).added_to(result, parts, names)
    if not partner_online:
        result = Partners(san.graph, san.nodes.reported_connections.values()).doubted(result, parts, names)
    result = with_users(result, san.nodes.last_reported_users(), names.blocking)
    result = _with_idle_luns(result, san, names)
    result = with_reboots(result, san.nodes.rebooting(parts, san.graph), names)
    result = guest_moves.with_destinations(san, result, parts)
    return replace(result, limits=tuple(_limits(san, result, parts)))


def _verdict(san: SanState, parts: Sequence[Part]) -> Impact:
    """Return whether these parts can be taken out together, with the reason and the losses of LUNs.

    The current paths give a first answer. Old reports, silent nodes in maintenance and the store can only worsen it.
    """
    by_paths = _by_current_paths(san, parts)
    with_old_reports = san.last_known().added_to(by_paths, parts)  # can become "no"
    with_silent_nodes = san.silent_in_maintenance().doubted(with_old_reports, parts)  # can become "cannot-tell"
    store_doubt = _store_doubt(san, parts)

    was_needed = with_old_reports.answer == "no"
    has_node_doubt = with_silent_nodes.answer == "cannot-tell"
    answer = decide(by_paths.answer, was_needed=was_needed, has_doubt=has_node_doubt or bool(store_doubt))

    result = replace(with_silent_nodes, answer=answer)
    if answer != "cannot-tell" or not store_doubt:
        return result
    # Both nodes and the store can be in doubt. A lost store makes nodes seem silent, so then it is the real reason.
    if has_node_doubt and san.store_lost_at is None:
        return result
    return replace(result, reason=store_doubt)


def _by_current_paths(san: SanState, parts: Sequence[Part]) -> Impact:
    """Return the effect on the paths that nodes report now. Its reason names a multipathd that does not work."""
    result = impact(san.graph, parts, san.seen.causes, _nodes_in_doubt(san))
    has_broken_daemon = any(san.nodes.broken_daemon(node) for node in result.unknown)
    if result.answer == "cannot-tell" and has_broken_daemon:
        return replace(result, reason="; ".join(san.nodes.why_unknown(result.unknown)))
    return result


def _nodes_in_doubt(san: SanState) -> tuple[str, ...]:
    """Return the nodes that may depend on any shared part, because their paths are unknown."""
    forgotten_but_not_off = [node for node, is_online in san.inputs.forgotten.items() if is_online is not False]
    return (*san.nodes.unknown, *forgotten_but_not_off)


def _store_doubt(san: SanState, parts: Sequence[Part]) -> str | None:
    """Return the failure of the store or of its files that forbids calling these parts safe, None without one."""
    if reason := san.store_failure:
        return reason
    # without the stored notes, the id of a part that belongs to no node may mean another part
    has_shared_part = any(not part.node for part in parts)
    return san.notes_trouble if has_shared_part else None


def _limits(san: SanState, result: Impact, parts: Iterable[Part]) -> Iterator[str]:
    """Yield a sentence for each thing that an answer leaves out.

    A forgotten node is one that an admin has removed from the store. Guests may still run there.
    """
    for warning in (*_guests_of_silent_nodes(san, result), *san.forgotten_warnings()):
        yield f"{warning}."
    removed_nodes = san.inputs.last_users.keys() - san.nodes.columns.keys()
    for node in in_order(removed_nodes):
        users = listed(san.inputs.last_users[node])
        yield f"This leaves out {users} on the forgotten node {node}. Verify that it is off."
    if any(_may_share_hardware(san, part) for part in parts):
        yield "Virtual arrays on the same hardware count as separate ones until `pathfleet fabric join` joins them."
    yield from result.limits
    if san.notes_trouble:
        yield f"pathfleet {san.notes_trouble}"


def _may_share_hardware(san: SanState, part: Part) -> bool:
    """Return whether a part belongs to an array, and another array can be of the same vendor."""
    if part.kind not in ("array", "controller", "array-port"):
        return False
    array = san.graph.array_of[part.name] if part.kind == "array-port" else part.of or part.name
    vendor = _vendor(san, array)
    others = {_vendor(san, other) for other in set(san.graph.array_of.values()) - {array}}
    return bool(others) if vendor is None else not others.isdisjoint((vendor, None))


def _vendor(san: SanState, array: str) -> str | None:
    model = san.names.arrays.get(array)
    if not model or array.startswith("nqn."):  # a vendor can have another name over NVMe
        return None
    return model.partition(" ")[0].casefold()


def _guests_of_silent_nodes(san: SanState, result: Impact) -> tuple[str, ...]:
    """Return warnings that guests may run on the silent nodes that are taken out."""
    silent_ids = {ids.node_id(node) for node in san.nodes.unknown}
    return guest_moves.guest_warnings(san, (part_id for part_id in result.components if part_id in silent_ids))


def summed_up(
    san: SanState, result: Impact, causes: Iterable[CauseEntry], open_windows: Sequence[MaintenanceWindow]
) -> Impact:
    """Return an `effect` with its summary. A safe one also gets the recent failures that are a reason for caution."""
    # imported late, because an idle agent needs neither
    from pathfleet.core.fabric.answers.impact_summary import Summarizer  # noqa: PLC0415
    from pathfleet.core.fabric.answers.recent_failures import recent_failures  # noqa: PLC0415

    if result.is_safe:
        parts = [san.graph.parts[part_id] for part_id in result.components if part_id in san.graph.parts]
        result = replace(result, recent_failures=recent_failures(san, parts, san.names))
    return Summarizer(
        result,
        san.graph,
        san.names,
        last_users=san.nodes.last_reported_users(),
        causes_to_repair=[cause for cause in causes if cause.id in result.repair_first],
        open_windows=open_windows,
        unknown_nodes=_nodes_in_doubt(san),
        unknown_node_reasons=san.nodes.why_unknown(result.unknown),
        store_failure=san.store_failure,
        guest_warnings=_guests_of_silent_nodes(san, result),
    ).result()


def _with_idle_luns(impact: Impact, san: SanState, names: Names) -> Impact:
    """Return an answer with what needs its lost LUNs, if none is in use. It stays a "no": a user can come."""
    evidence = UseEvidence(
        san.nodes.columns, san.inputs.expectations, san.graph.notes, names.blocking, storages=san.inputs.storages
    )
    lost = ((node, loss.luns) for loss in impact.lost for node in loss.nodes)
    sentence = idle_sentence(lost, evidence, names.lun)
    if not sentence:
        return impact
    return replace(impact, affected=(*impact.affected, sentence), cautions=(*impact.cautions, sentence))
