"""The guests that a problem affects, and the sentence of its alert that names them."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition, is_of_paths, makes_luns_unusable
from pathfleet.core.alerts.impact import impact_of, may_turn_out_unused
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.harmed import Harmed
from pathfleet.core.doctor.problems.assembly import why_not_forgotten
from pathfleet.core.doctor.problems.outputs import IO_FAILED, LAST_REPORT_FAILED
from pathfleet.core.doctor.rules.failed_io import unaccepted
from pathfleet.core.doctor.rules.guests import STUCK_CODES
from pathfleet.core.logs.kinds import THIN_POOL_FAILED, THIN_POOL_FULL
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.cause_users import LISTED, NodeUser, by_kind_and_node
from pathfleet.core.report.examination import mark
from pathfleet.core.report.users import GUEST
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed
from pathfleet.core.use.reports import last_reported
from pathfleet.core.use.texts import idle_sentence


def with_victims(condition: Condition, examined: Examined, earlier: Mapping[str, Column]) -> Condition:
    """Return a condition with the sentence that names its guests, so that the admin sees who is affected.

    An error also gets its `impact`, which decides when it pages, and its `victims`, whose states its end reports.
    """
    harmed = Harmed(condition.problem, examined)
    if condition.problem.silent:  # its node does not report, so the current guests are unknown
        last = last_reported(examined.columns.get(condition.nodes[0]))
        names = tuple(user.name for user in last.users if user.kind == GUEST)
        return replace(condition, guests=_sentence("Guests in its last report", names), guest_names=names)
    if condition.severity != "error":
        if condition.kind == IO_FAILED:
            return replace(condition, guests=_probable_guests(harmed))
        # the only other warning that names guests is about a withdrawn NVMe namespace that may hold their disks
        return replace(condition, guests=why_not_forgotten(condition.problem, examined))

    impact = impact_of(harmed, examined, earlier)
    settled = condition.settled and not may_turn_out_unused(harmed, examined)  # it still pages when overdue
    victims = tuple((user.node, user.name) for user in _guests_without_io(condition, harmed, examined, earlier))
    condition = replace(condition, impact=impact, settled=settled, victims=victims)
    if condition.kind in STUCK_CODES:  # each guest has a mark, so that a further one is sent too
        stuck = _guest_labels(harmed.stuck)
        names = tuple(name for _, name in victims)
        return replace(condition, guests=_sentence("Guests", stuck), guest_names=names, marks=tuple(map(mark, stuck)))
    if condition.kind in (THIN_POOL_FULL, THIN_POOL_FAILED):  # their paths work, so no line of harm has the guests
        return replace(condition, guests=_sentence("Guests in the pool", _guest_labels(harmed.pool_users)))
    return _with_guests_on_luns(condition, harmed, examined, earlier)


def _with_guests_on_luns(
    condition: Condition, harmed: Harmed, examined: Examined, earlier: Mapping[str, Column]
) -> Condition:
    """Return an error with the sentence that names the guests on its LUNs.

    It uses the best evidence: the guests that run without a path, or else those that may use the LUNs, or else what
    needs the idle LUNs. The probable guests of silent nodes follow.
    """
    is_last_report = condition.kind == LAST_REPORT_FAILED
    probable = "" if is_last_report else _probable_guests(harmed)
    if condition.impact and not probable:  # a message omits the sentence if its summary has all these names
        condition = replace(condition, guest_names=tuple(in_order(condition.impact.guests)))
    pathless = harmed.cut_off if condition.cause else harmed.everyone  # a cause can include LUNs that still have paths
    if is_of_paths(condition) and (running := _guest_labels(by_kind_and_node(pathless.running))):
        sentence = _sentence("Guests without a path", running)
        # each guest has a mark, so that a further one is sent too
        condition = replace(condition, marks=tuple(map(mark, running[:LISTED])))
    elif condition.impact and condition.impact.guests:
        possible = harmed.cut_off.possible(earlier) | harmed.stalled.possible(earlier)
        # `probable` already names the guests of nodes that do not report
        others = (user for user in possible if not (probable and user.node in harmed.silent.luns))
        label = "Last known guests on these LUNs" if is_last_report else "Guests on these LUNs"
        sentence = _sentence(label, _guest_labels(others))
    elif probable or harmed.stalled.luns:  # guests matter more than what else needs the LUNs
        sentence = ""
    else:
        sentence = idle_sentence(harmed.cut_off.luns.items(), examined.evidence_of_use, examined.label)
    return replace(condition, guests=f"{sentence} {probable}".strip())


def _guests_without_io(
    condition: Condition, harmed: Harmed, examined: Examined, earlier: Mapping[str, Column]
) -> list[NodeUser]:
    """Return the guests whose I/O an error stops, so that its end can say whether they run again."""
    users: Iterable[NodeUser] = harmed.stuck | harmed.pool_users
    if condition.kind == IO_FAILED:
        failures = unaccepted(examined).items()
        users = (NodeUser(node, user.kind, user.name) for node, failure in failures for user in failure.users)
    elif condition.cause or condition.kind == LAST_REPORT_FAILED:
        users = harmed.cut_off.possible(earlier) | harmed.stalled.possible(earlier)
    elif makes_luns_unusable(condition):
        users = harmed.everyone.possible(earlier)
    return [user for user in users if user.kind == GUEST]


def _probable_guests(harmed: Harmed) -> str:
    label = "Probably also these last known guests of nodes in an unknown state"
    return _sentence(label, _guest_labels(harmed.silent.last_known))


def _guest_labels(users: Iterable[NodeUser]) -> list[str]:
    """Return a label such as `VM 101 on pve1` for each guest among some users."""
    return [f"{user.name} on {user.node}" for user in users if user.kind == GUEST]


def _sentence(label: str, names: Collection[str]) -> str:
    return f"{label}: {listed(names, LISTED)}." if names else ""
