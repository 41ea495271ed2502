"""The rules about I/O that failed under a user, or soon will. They are about the past, because its harm can last.

A *user* is a guest, mount, pool or volume group. A failure is *recent*, an error, for 15 minutes. Its users then stay
*unchecked*, which is a warning, until they are restarted or an admin acknowledges it. A node keeps its failures in
*series* of one reason and array, and an *incident* joins such series of several nodes into one problem. A *mark*
identifies the failures of a node or a series in an acknowledgment, and changes with each further failure.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.doctor.findings import Examined, FailedIoDetails, Match, MatchEvidence, Wording, rule
from pathfleet.core.doctor.io_errors.unchecked_users import (
    acknowledged_marks,
    identity,
    is_covered,
    node_mark,
    series_mark,
    without,
)
from pathfleet.core.doctor.mutes import Mute
from pathfleet.core.doctor.problems.outputs import ALL_FAILED_IO, Concerned, concerned, listed
from pathfleet.core.doctor.problems.outputs import IO_FAILED as IO_FAILED  # noqa: PLC0414 - also a name of this module
from pathfleet.core.logs.kinds import ABOVE_LUN, MOST_EVENTS, as_evidence, is_answer
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.cause_users import NodeUser, by_name, summary
from pathfleet.core.report.failed_io import SHOWN_SECONDS, STAND_INS, UNKNOWN_USER, FailedIo, both, with_one_stand_in
from pathfleet.core.report.log_events import KEPT_SECONDS, Event
from pathfleet.core.report.users import GROUP
from pathfleet.core.text.remedy import step
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import and_more, count
from pathfleet.core.wire.wire import utc

if TYPE_CHECKING:
    from pathfleet.core.doctor.io_errors.incidents import Incident, NodeSeries

POOL_NEARLY_FULL: Final = "pool-nearly-full"
#: An audit ignores older notices of a pool.
_NOTICE_SECONDS: Final = 7 * 86_400
_EARLIER: Final = "io-failed-earlier"
_USERS_NAMED: Final = 200
_UNDATED: Final = "at an unknown time"
_CONSEQUENCES: Final = "may have stopped, lost writes, or made their file systems read-only."
_OF_LOST_PATHS: Final = (
    "A LUN in use had no path, and its I/O failed instead of waiting. "
    f"It has a path again, but its guests and mounts {_CONSEQUENCES}"
)
_TITLE: Final = "I/O to {luns} in use failed on {nodes}"
_POOL_FULL: Final = "pool-full"
_REMEDY: Final = (
    "Look for I/O errors in the logs of the guests and the node. Then check their file systems. "
    f"After {SHOWN_SECONDS // 60} minutes, the error becomes a warning. That ends when they were "
    "restarted, or after `pathfleet accept {id} --acknowledge`. "
    "A longer `no_path_retry`, or for NVMe `ctrl_loss_tmo` without `fast_io_fail_tmo`, queues I/O for longer."
)


class NodeFailure(Struct, frozen=True):
    """Failed I/O on a node. `is_recent`: it is still an error. `is_accepted`: an admin has acknowledged it.

    `parts`: the failures that tell when its users were hit.
    """

    node: str
    io: FailedIo
    is_recent: bool
    is_accepted: bool
    parts: tuple[FailedIo, ...] = ()

    def by_user(self) -> Iterator[NodeFailure]:
        """Split the failure by its `parts`, so that each guest or mount is shown with the time at which it was hit."""
        rest = self.io
        for part in self.parts:
            hit = set(map(identity, part.users))
            if own := tuple(user for user in rest.users if identity(user) in hit):
                yield replace(self, io=replace(rest, start=part.start, end=part.end, users=own, cut=0), parts=())
                rest = replace(rest, users=tuple(user for user in rest.users if identity(user) not in hit))
        if rest.users or rest.cut:
            yield replace(self, io=rest, parts=())

    @property
    def may_go_on(self) -> bool:
        """Whether it may have later errors than the known ones. Nodes report those within minutes."""
        return self.is_recent and bool(self.io.events) and not self.is_accepted


def failures(examined: Examined) -> dict[str, FailedIo]:
    """Return the failures that are still errors, as one for each node."""
    shown = {}
    for node, column in examined.columns.items():
        whole = column.published.failed_io
        if whole and whole.is_shown(examined.now):
            shown[node] = replace(whole, unchecked=None, failure_series=())
    return {node: shown[node] for node in in_order(shown)}


def open_failures(examined: Examined) -> list[NodeFailure]:
    """Return the recent failures of all incidents, then the earlier ones. Each has the times of its users."""
    return [piece for failure in failures_of(examined.io_incidents, examined) for piece in failure.by_user()]


def failed_cells(examined: Examined) -> frozenset[tuple[str, str]]:
    """Return the node and the WWID of each LUN with a recent failure that is not acknowledged, logged or not."""
    errors = (failure for failure in open_failures(examined) if failure.is_recent and not failure.is_accepted)
    return frozenset((failure.node, wwid) for failure in errors for wwid in failure.io.luns)


def failures_of(incidents: Iterable[Incident], examined: Examined) -> list[NodeFailure]:
    """Return the failures of some incidents on each node: the recent ones, then earlier ones with unchecked users.

    A user that a series hit both recently and earlier is only in the recent failure.
    """
    acknowledged = acknowledged_marks(examined.mutes)
    recent = []
    earlier = []
    for series in _open_series(incidents):
        accepted = not acknowledged.isdisjoint(series.marks)
        if series.recent:
            known = filter(None, (*series.unchecked, series.recent.last))  # `last` also has restarted users
            # the single failures within the recent one give each user its own time
            parts = tuple(part for part in known if part.start >= series.recent.start)
            recent.append(NodeFailure(series.node, series.recent, is_recent=True, is_accepted=accepted, parts=parts))
        unchecked = _before(series.recent, series.unchecked) if series.recent else series.unchecked
        earlier += [NodeFailure(series.node, io, is_recent=False, is_accepted=accepted) for io in unchecked]
    return recent + earlier


def _open_series(incidents: Iterable[Incident]) -> list[NodeSeries]:
    return [series for incident in incidents for series in incident.failure_series]


def _by_node(failed: Iterable[tuple[str, FailedIo]]) -> dict[str, FailedIo]:
    """Return one failure for each node."""
    by_node: dict[str, FailedIo] = {}
    for node, io in failed:
        old = by_node.get(node)
        by_node[node] = replace(both(old, io), cut=old.cut + io.cut) if old else io
    return {node: by_node[node] for node in in_order(by_node)}


def _io_by_node(failed: Iterable[NodeFailure]) -> dict[str, FailedIo]:
    return _by_node((failure.node, failure.io) for failure in failed)


def off_clock_failures(examined: Examined) -> dict[str, FailedIo]:
    """Return by node the failures that their node calls recent, although they are not by the reader's clock.

    The problem lists them as earlier failures, but alerts must still treat them as news.
    """
    recent = failures(examined)
    off_clock = {}
    for series in _open_series(examined.io_incidents):
        if not series.value.users or series.node in recent or is_covered(series.marks, examined.mutes):
            continue
        if whole := examined.columns[series.node].published.failed_io:
            off_clock[series.node] = replace(whole, unchecked=None, failure_series=())
    return off_clock


def _before(recent: FailedIo, unchecked: Iterable[FailedIo]) -> tuple[FailedIo, ...]:
    """Return the unchecked failures from before the recent one, without its users, so that no user is listed twice."""
    named = {identity(user) for user in recent.users}
    earlier = (io for io in unchecked if not _is_counted_in(recent, io))
    return without(earlier, lambda user: identity(user) in named)


def _is_counted_in(recent: FailedIo, unchecked: FailedIo) -> bool:
    """Return whether the recent failure already includes an unchecked one, which is then no earlier failure."""
    if unchecked.start < recent.start:
        return False
    # `recent` sums up several failures, and a list of users is cut, so names cannot show which users both have
    if recent.times > 1 and (recent.cut or unchecked.cut):
        return True
    return unchecked.end >= recent.end  # a short failure can begin and end during a long one


def is_accepted(node: str, serial: str, mutes: Iterable[Mute]) -> bool:
    """Return whether the failures of a node are acknowledged, with or without a date."""
    return is_covered([node_mark(node, serial)], mutes)


def luns_with_errors(node: str, failure: FailedIo | None, mutes: Iterable[Mute], now: float) -> frozenset[str]:
    """Return the LUNs of a node with recent logged errors that are not acknowledged."""
    marked = _logged_series(node, failure, [mute for mute in mutes if now < mute.until], now)
    return frozenset[str]().union(*(series.luns for series in marked))


def marked_failures(columns: Mapping[str, Column], mutes: Collection[Mute], now: float) -> dict[str, FailedIo]:
    """Return one failure for each node with recent, unacknowledged errors in its log. Views mark the LUNs of these."""
    return _by_node(marked_series(columns, mutes, now))


def marked_series(columns: Mapping[str, Column], mutes: Collection[Mute], now: float) -> list[tuple[str, FailedIo]]:
    """Return each series with recent, unacknowledged errors in the log, with its node. Views mark their LUNs."""
    active = [mute for mute in mutes if now < mute.until]
    published = {node: column.published.failed_io for node, column in columns.items()}
    return [(node, series) for node, io in published.items() for series in _logged_series(node, io, active, now)]


def _logged_series(node: str, whole: FailedIo | None, mutes: Collection[Mute], now: float) -> list[FailedIo]:
    """Return the series in a node's `whole` report of failed I/O that have recent, unacknowledged logged errors."""
    if whole is None or is_accepted(node, whole.serial, mutes):
        return []
    logged = (series for series in whole.all_series if series.events and series.is_shown(now))
    return [series for series in logged if not is_covered([series_mark(node, series)], mutes)]


def at_one_time(by_node: Mapping[str, FailedIo]) -> list[dict[str, FailedIo]]:
    """Group the failures of nodes whose times overlap, the oldest first, so that one outage of many counts once."""
    groups: list[dict[str, FailedIo]] = []
    end = -1
    for node, io in sorted(by_node.items(), key=lambda pair: pair[1].start):
        if io.start > end:
            groups.append({})
        groups[-1][node] = io
        end = max(end, io.end)
    return groups


def unaccepted(examined: Examined) -> dict[str, FailedIo]:
    """Return by node the recent failures that are not acknowledged, or else all."""
    return _io_by_node(_unaccepted(failures_of(examined.io_incidents, examined)))


def _unaccepted(failed: Iterable[NodeFailure]) -> list[NodeFailure]:
    """Return the recent failures that are not acknowledged, or else all recent ones."""
    recent = [failure for failure in failed if failure.is_recent]
    return [failure for failure in recent if not failure.is_accepted] or recent


def marks_of(by_node: Mapping[str, FailedIo]) -> tuple[str, ...]:
    """Return a mark for each node, which changes with a further failure."""
    return tuple(node_mark(node, io.serial) for node, io in by_node.items())


def to_check(by_node: Mapping[str, FailedIo]) -> str:
    """Return the sentence with the users, guests first."""
    return f"Check {_user_names(by_node.items())}."


def covered(incident: Incident, examined: Examined) -> str:
    """Return the sentence with the time and all users of an incident, for its acknowledgment."""
    failed = failures_of([incident], examined)
    users = _user_names([(failure.node, failure.io) for failure in failed])
    return f"It covers the I/O errors {period(failed, examined.now)} of {users}."


def array_in_title(incident: Incident, examined: Examined) -> str:
    """Return the name of an incident's array if the cluster has several, else an empty text."""
    has_several = len(set(examined.lun_arrays.values())) > 1
    return listed(incident.arrays.values()) if has_several else ""


def _user_names(by_node: Collection[tuple[str, FailedIo]]) -> str:
    """Return the users of failures with their nodes, and the number of those that are left out."""
    nodes = [node for node, io in by_node for _ in io.users]
    users = with_one_stand_in(user for _, io in by_node for user in io.users)
    names = by_name(NodeUser(node, user.kind, user.name) for node, user in zip(nodes, users, strict=True))
    more = len(names[_USERS_NAMED:]) + sum(io.cut for _, io in by_node)
    return f"{', '.join(names[:_USERS_NAMED])}{and_more(more)}"


def users_in_short(failed: Iterable[NodeFailure]) -> str:
    """Return the users of failures for a title: a few by name, and the others counted."""
    users = set()
    is_cut = False
    for failure in failed:
        is_cut |= failure.io.cut > 0
        # nodes share volume groups
        users |= {("" if user.kind == GROUP else failure.node, user.kind, user.name) for user in failure.io.users}
    # a stand-in is a phrase for users that are not known, such as "whatever uses the LUN"; the widest one is enough
    named = {(node, kind, name) for node, kind, name in users if (kind, name) not in STAND_INS}
    stand_ins = {name for _, _, name in users - named}
    if len(stand_ins) > 1:
        stand_ins = {UNKNOWN_USER[1]}
    parts = [summary(named), *stand_ins, "unlisted guests and mounts" if is_cut else ""]
    return ", ".join(filter(None, parts))


def period(failed: Collection[NodeFailure], now: int) -> str:
    """Return the time of failures, such as `from 08:06 to 08:07 UTC`. It has the dates unless it began today."""
    dated = [failure.io for failure in failed if failure.io.end]
    if not dated:
        return _as_logged(failed)
    times = _from_to(min(io.start for io in dated), max(io.latest for io in dated), now)
    may_go_on = any(failure.may_go_on for failure in failed)
    return f"{times} (may be ongoing)" if may_go_on else times


def _as_logged(failed: Iterable[NodeFailure]) -> str:
    """Return the time of failures whose log has no dates."""
    from pathfleet.core.logs.clock import undated_period  # noqa: PLC0415 - only an audit needs it

    return undated_period(event for failure in failed for event in failure.io.events) or _UNDATED


def _from_to(start: int, end: int, now: int) -> str:
    form = "%H:%M" if utc(start).date() == utc(now).date() else "%Y-%m-%d %H:%M"
    first = utc(start).strftime(form)
    last = utc(end).strftime(form)
    return f"at {first} UTC" if first == last else f"from {first} to {last} UTC"


@rule(
    IO_FAILED,
    "error",
    "I/O to a LUN in use has failed: it had no path and did not queue I/O, the array refused requests, or a file "
    f"system on it stopped. Its guests and mounts {_CONSEQUENCES}",
    _REMEDY.format(id=ALL_FAILED_IO),
    title=_TITLE,
    action="check their guests and mounts",
    delay=20,
    error_if="failed-io",
)
def io_failed(examined: Examined) -> Iterator[Match]:
    for incident in examined.io_incidents:
        yield _incident_match(incident, examined)


def _incident_match(incident: Incident, examined: Examined) -> Match:
    """Return an error if an incident has recent failures, and otherwise a warning about its unchecked users."""
    failed = failures_of([incident], examined)
    recent = _unaccepted(failed)
    earlier = [failure for failure in failed if not (failure.is_recent or failure.is_accepted)]
    match = _without_words(incident, failed, examined)
    # the title names the array only if that has refused requests
    array = array_in_title(incident, examined) if match.failed_io and match.failed_io.arrays else ""
    if not recent:
        shown = earlier or failed
        return _explained(_as_warning(match, shown, array, examined), shown, examined)
    if not any(failure.io.events for failure in recent):
        return _as_lost_paths_error(match, recent, earlier, array, examined)
    error = _explained(_as_logged_error(match, recent, earlier, array, examined), recent, examined)
    if incident.reasons == {_POOL_FULL} and len(incident.arrays) == 1 and not examined.is_audit:
        return error.with_wording(title=_full_array_title(incident, recent, examined))
    return error


def _without_words(incident: Incident, failed: Collection[NodeFailure], examined: Examined) -> Match:
    """Return the match of an incident with its nodes, LUNs and mute. The caller adds the title and the evidence."""
    nodes = tuple(in_order({failure.node for failure in failed}))
    cells = _cells(failed)
    is_refused = any(is_answer(event) for failure in failed for event in failure.io.events)
    pathless = [(failure.node, failure.io) for failure in failed if failure.io.lost_paths]
    went_down = examined.went_down(pathless) if pathless and examined.went_down else ""
    details = FailedIoDetails(incident.id, tuple(incident.arrays) if is_refused else (), went_down)
    match = Match(
        "cluster",
        "cluster",
        "",
        nodes,
        mute=_acknowledgment(incident, examined.mutes),
        luns=tuple(sorted({wwid for group in cells for wwid in group.luns})),
        cells=cells,
        failed_io=details,
        wording=Wording(meaning=_OF_LOST_PATHS),
    )
    if len(examined.io_incidents) == 1:
        return match  # its id is `io-failed:cluster`; each of several needs an id of its own, also in the remedy
    return replace(match, key=incident.id.removeprefix(f"{IO_FAILED}:")).with_wording(
        steps=(step(_REMEDY.format(id=incident.id)),)
    )


def _acknowledgment(incident: Incident, mutes: Iterable[Mute]) -> Mute | None:
    """Return the first mute that acknowledges all series of an incident."""
    # while there are recent failures, only these decide whether the error is muted
    needed = [series for series in incident.failure_series if series.recent] or incident.failure_series
    for mute in mutes:
        acknowledged = acknowledged_marks([mute])
        if not any(acknowledged.isdisjoint(series.marks) for series in needed):
            return mute
    return None


def _cells(failed: Collection[NodeFailure]) -> tuple[Concerned, ...]:
    """Return the LUNs and nodes that failures concern, each with the reason `io-failed` or `io-failed-earlier`."""
    # the matrix marks only recent logged errors, so beside those, earlier failures need another reason
    has_marks = any(failure.is_recent and failure.io.events for failure in failed)
    reasons: dict[tuple[str, str], str] = {}
    for failure in failed:
        reason = _EARLIER if has_marks and not failure.is_recent else IO_FAILED
        for wwid in failure.io.luns:
            reasons.setdefault((wwid, failure.node), reason)
    return concerned((wwid, node, reason) for (wwid, node), reason in reasons.items())


def _explained(match: Match, failed: Collection[NodeFailure], examined: Examined) -> Match:
    """Return a match with the reasons that the logged messages of its failures give, if they have any."""
    if not any(failure.io.events for failure in failed):
        return match
    from pathfleet.core.doctor.rules.logged_io import explained  # noqa: PLC0415 - `status` rarely needs it

    return explained(match, [(failure.node, failure.io) for failure in failed], examined)


def _labels(failed: Iterable[NodeFailure], examined: Examined) -> list[str]:
    return [examined.label(wwid) for wwid in sorted({wwid for failure in failed for wwid in failure.io.luns})]


def _is_above_lun(io: FailedIo) -> bool:
    """Return whether only a file system or volume had errors, and no request to its LUN is known to have failed."""
    return not io.lost_paths and all(event.kind in ABOVE_LUN for event in io.events)


def _since(recent: Collection[NodeFailure], now: int) -> str:
    """Return only the time of the start, because logged errors may go on."""
    start = min((failure.io.start for failure in recent if failure.io.start), default=None)
    return f"first {_from_to(start, start, now)}" if start else _as_logged(recent)


def _nodes(failed: Iterable[NodeFailure]) -> list[str]:
    return list(dict.fromkeys(failure.node for failure in failed))


def _luns_in_short(labels: Collection[str]) -> str:
    return f"LUN {listed(labels)}" if len(labels) == 1 else count(len(labels), "LUN")


def _names_no_user(failed: Iterable[NodeFailure], examined: Examined) -> bool:
    """Return whether an audit knows no user. The titles of agents stay, because all releases must agree on them."""
    return examined.is_audit and users_in_short(failed) == UNKNOWN_USER[1]


def _title(labels: Sequence[str], nodes: Iterable[str]) -> str:
    """Return the title of an error. After the name of one LUN, the words "in use" would read as a part of it."""
    if len(labels) == 1:
        return f"I/O to LUN {listed(labels)} failed on {listed(nodes)}"
    return io_failed.titled(labels, nodes)


def _on_array(title: str, array: str) -> str:
    return f"Array {array}: {title}" if array else title


def _full_array_title(incident: Incident, recent: Collection[NodeFailure], examined: Examined) -> str:
    where = f"{_luns_in_short(_labels(recent, examined))} on {listed(_nodes(recent))} ({users_in_short(recent)})"
    return f"Array {listed(incident.arrays.values())} is full: I/O failed on {where}, {_since(recent, examined.now)}"


def _as_logged_error(
    match: Match, recent: Collection[NodeFailure], earlier: Collection[NodeFailure], array: str, examined: Examined
) -> Match:
    """Return a match with the title and evidence for recent failures that logged messages show."""
    labels = _labels(recent, examined)
    nodes = _nodes(recent)
    names_no_user = _names_no_user(recent, examined)
    if all(_is_above_lun(failure.io) for failure in recent):
        title = f"A volume on {_luns_in_short(labels)} had errors on {listed(nodes)}"
    elif names_no_user:
        title = _on_array(f"I/O to {_luns_in_short(labels)} failed on {listed(nodes)}", array)
    else:
        title = _on_array(_title(labels, nodes), array)
    if not names_no_user:
        title += f" ({users_in_short(recent)})"
    when = _since(recent, examined.now)
    seen = f"I/O failed on {listed(labels)}, {when}. Check {_user_names(_io_by_node(recent).items())}"
    if earlier:
        seen += f". I/O also failed {_to_check_since(earlier, examined.now)}"
    return replace(match, seen=seen).with_wording(title=f"{title}, {when}")


def _as_warning(match: Match, failed: Collection[NodeFailure], array: str, examined: Examined) -> Match:
    """Return a match as a warning, for failures that are no longer recent and whose users still need a check."""
    labels = _labels(failed, examined)
    where = f"on {listed(labels)} " if any(failure.io.events for failure in failed) else ""
    victims = _luns_in_short(labels) if _names_no_user(failed, examined) else users_in_short(failed)
    match = replace(match, severity="warning", seen=f"I/O failed {where}{_to_check_since(failed, examined.now)}")
    return match.with_wording(
        title=_on_array(f"{victims} had I/O errors on {listed(_nodes(failed))}", array),
        action="" if examined.is_audit else "check, then restart or acknowledge",
    )


def _to_check_since(failed: Collection[NodeFailure], now: int) -> str:
    """Return the end of a sentence with the time of failures, and a sentence with their users."""
    return f"{period(failed, now)}. Check {_user_names([(failure.node, failure.io) for failure in failed])}"


def _as_lost_paths_error(
    match: Match, failed: Collection[NodeFailure], earlier: Collection[NodeFailure], array: str, examined: Examined
) -> Match:
    """Return a match with the title and evidence for recent failures of LUNs that had no path, and logged no error."""
    recent = _io_by_node(failed)
    start = utc(min(io.start for io in recent.values()))
    end = utc(max(io.end for io in recent.values()))
    times = sum(max(io.times for io in group.values()) for group in at_one_time(recent))
    how_often = f" {count(times, 'time')}" if times > 1 else ""
    labels = _labels(failed, examined)
    title = _on_array(_title(labels, recent), array)
    if match.key:  # only one of several incidents has a key, and then its users tell the titles apart
        title += f": {users_in_short(failed)}"
    seen = (
        f"I/O failed{how_often} between {start:%H:%M:%S} and {end:%H:%M:%S} UTC on {listed(labels)}. "
        f"Check {_user_names(recent.items())}"
    )
    if earlier:
        seen += f". I/O also failed {_to_check_since(earlier, examined.now)}"
    return replace(match, seen=seen).with_wording(title=title)


@rule(
    POOL_NEARLY_FULL,
    "warning",
    "The array has reported that the thin pool of a LUN is nearly full. Once it is full, writes fail.",
    "Add space to the pool on the array. The array does not report that, so an agent ends the warning an hour after "
    "the last notice.",
    title="The pool of {luns} is nearly full",
    action="add space on the array",
    without_agent="Add space to the pool on the array, unless you have done so since.",
)
def pool_nearly_full(examined: Examined) -> Iterator[Match]:
    notices = []
    for node, column in examined.columns.items():
        notices += [(node, event) for event in _recent_notices(column, examined.now)]
    if not notices:
        return
    luns = tuple(sorted({wwid for _, event in notices for wwid in event.luns}))
    yield Match(
        "cluster",
        "cluster",
        f"the array has reported its warning threshold for {listed(map(examined.label, luns))}",
        tuple(in_order({node for node, _ in notices})),
        luns=luns,
        evidence=MatchEvidence(events=tuple(as_evidence(node, event) for node, event in notices[:MOST_EVENTS])),
    )


def _recent_notices(column: Column, now: int) -> list[Event]:
    """Return the notices of nearly full pools in the log of a node, unless they are too old to count."""
    log = column.published.log
    if log is None:
        return []
    notices = [event for event in log.events if event.kind == POOL_NEARLY_FULL and event.luns]
    if log.as_of is not None:  # the time of the capture in an audit
        earliest = log.as_of - _NOTICE_SECONDS
    elif column.doubt_kind in ("offline", "stopped"):  # no agent runs that would withdraw old notices
        earliest = now - KEPT_SECONDS
    else:  # the agent withdraws them by its own clock, which may be why its report looks stale
        return notices
    return [event for event in notices if event.last is None or event.last >= earliest]
