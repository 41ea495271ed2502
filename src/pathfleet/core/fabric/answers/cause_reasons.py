"""Give a cause the reason from the logs of its nodes. Only its words change, so it stays the same problem."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.answers.cause_events import Failure, failed_connections, failed_luns
from pathfleet.core.fabric.causes import remedies, titles
from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.model.ids import LOGIN, LUN_KINDS, Mode
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.fabric.state.san_state import SanState
from pathfleet.core.logs import reasons
from pathfleet.core.logs.kinds import MOST_EVENTS, UNMAPPED, as_evidence, rank
from pathfleet.core.matrix.causes import CauseEntry, without_io
from pathfleet.core.report.cause_users import name_or_count
from pathfleet.core.report.fabric import GONE
from pathfleet.core.report.log_events import Event, LogEvent
from pathfleet.core.report.notes import port_name
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed

_MOST_REASONS: Final = 3


class _Group(Struct, frozen=True):
    """The failures with one kind of reason. `reason` is that of the first."""

    reason: Event
    failures: list[Failure]

    @property
    def nodes(self) -> list[str]:
        return in_order({failure.node for failure in self.failures})


def with_reason(entry: CauseEntry, cause: Cause | None, san: SanState, names: Names, now: float) -> CauseEntry:
    """Return an entry with its events and their steps. Its title has a reason only if all its failures share that."""
    columns = san.nodes.columns
    if not any(columns[node].published.log for node in entry.nodes if node in columns):
        return entry
    if cause and (cause.hangs or cause.kind not in LUN_KINDS):
        cause = _without_other_failures(cause, san, now)
        failures = list(failed_connections(cause, san, now))
    else:
        failures = list(failed_luns(entry, cause, san, now))
    return _reworded(entry, cause, failures, san, names)


def _reworded(
    entry: CauseEntry, cause: Cause | None, failures: Sequence[Failure], san: SanState, names: Names
) -> CauseEntry:
    """Return an entry with the events of its failures, and with a title and steps by the reasons among these."""
    groups = _grouped(failures)
    entry = replace(entry, events=_events(groups, failures))
    is_explained = all(failure.reason for failure in failures) and entry.kind != LOGIN
    has_one_reason = is_explained and len(groups) == 1
    if cause and cause.access:
        if not has_one_reason:
            return entry
        # either can be outdated: the kernel keeps the last ALUA state of a LUN that fails, and the state has no time
        return replace(entry, title=f"{entry.title}; by the log, {reasons.clause(groups[0].reason)}")
    if all(group.reason.kind == UNMAPPED for group in groups):
        return entry  # the usual steps are those for an unmapped LUN
    if cause and remedies.is_replaced(cause, san.graph):
        return entry  # no log shows whether replaced paths left on purpose

    if has_one_reason:
        entry = replace(entry, title=_title(entry, cause, groups[0], san, names), down="")
        steps = list(_steps(groups[0], san))
    else:
        steps = []
        for group in groups[:_MOST_REASONS]:
            steps += [f"{_where(group, entry, san, names)}, {reasons.clause(group.reason)}.", *_steps(group, san)]
    best = groups[0].reason
    if not is_explained:
        return replace(entry, remedy=" ".join((*steps, f"For the rest: {entry.remedy}")), reason=best.kind)
    if cause and cause.kind not in LUN_KINDS:
        quicker_way = remedies.rescan_empty_paths(cause, san.graph) if entry.lost else ()
        steps = [*quicker_way, *steps, *remedies.after_reason(cause, san.graph, names)]
        steps += remedies.port_address(cause.part, san.graph, names)
    return replace(entry, remedy=" ".join(steps), action=reasons.words_for(best).action, reason=best.kind)


def _without_other_failures(cause: Cause, san: SanState, now: float) -> Cause:
    """Return a cause without the connections that another failed part has too, if the logs explain all the rest.

    For example, one controller is down, and the other one rejects the login of a node.
    """
    own = cause.through
    for other in san.seen.causes:
        if other is not cause and other.mode is Mode.DOWN and not other.luns:
            own &= ~other.through
    if own in (0, cause.through) or cause.mode is not Mode.DOWN:
        return cause
    narrowed = replace(cause, through=own)
    return narrowed if all(failure.reason for failure in failed_connections(narrowed, san, now)) else cause


def _grouped(failures: Iterable[Failure]) -> list[_Group]:
    """Return the failures that have a reason, the best explanation first."""
    by_kind: dict[str, _Group] = {}
    for failure in failures:
        if failure.reason:
            by_kind.setdefault(failure.reason.kind, _Group(failure.reason, [])).failures.append(failure)
    return sorted(by_kind.values(), key=lambda group: rank(group.reason))


def _events(groups: Iterable[_Group], failures: Sequence[Failure]) -> tuple[LogEvent, ...]:
    """Return the deciding events, beginning with one for each reason."""
    deciding = [(group.failures[0].node, group.reason) for group in groups]
    deciding += [(failure.node, failure.reason) for failure in failures if failure.reason]
    deciding += [(failure.node, failure.shows) for failure in failures if failure.shows]
    return tuple(as_evidence(node, event) for node, event in islice(dict.fromkeys(deciding), MOST_EVENTS))


def _title(entry: CauseEntry, cause: Cause | None, group: _Group, san: SanState, names: Names) -> str:
    why = reasons.clause(group.reason)
    if cause and cause.kind in LUN_KINDS:
        return f"{titles.title(cause, san.graph, names, is_mapped=True)}: {why}"
    if cause is None and without_io(entry.cells):
        return f"{titles.failing_paths(names.luns(entry.luns), entry)}: {why}"
    if cause is None or cause.hangs or group.reason.kind not in (*reasons.LOGIN_REASONS, *reasons.LOOPS):
        return f"{entry.title}: {why}"
    nodes = name_or_count(group.nodes)
    portals = titles.portal_names(cause.through, san.graph, names)
    if group.reason.kind in reasons.LOGIN_REASONS:
        repeats = f" (lost {len(entry.losses)} times)" if entry.losses else ""
        return f"{nodes} cannot log in to {portals}: {why}{repeats}"
    state = "are flapping" if cause.state == "unsteady" else "have failed again"
    return f"The sessions of {nodes} to {portals} {state}: {why}"


def _where(group: _Group, entry: CauseEntry, san: SanState, names: Names) -> str:
    places = in_order({failure.place for failure in group.failures})
    if places[0] in entry.luns:
        return f"For {names.luns(places)} on {listed(group.nodes)}"
    ports = listed(port_name(place, san.graph.notes.target_name(place)) for place in places)
    return f"For {listed(group.nodes)} at {ports}".replace("`", "'")  # backticks would mark a command


def _steps(group: _Group, san: SanState) -> Iterator[str]:
    """Yield the steps against one reason. Their commands are those for its first failure."""
    first = group.failures[0]
    examination = san.nodes.columns[first.node].published.examination
    yield reasons.first_step(group.reason, reasons.mtu_of(group.reason, examination.networks if examination else ()))
    if first.session is None or group.reason.kind not in reasons.LOGIN_REASONS:
        return
    if login := reasons.login_again(group.reason, has_session=first.session != GONE):
        yield login
        if len(group.failures) > 1:
            yield f"That is for one session of {first.node}, so do the same for the others."
