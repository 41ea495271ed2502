"""Follow when causes begin and end, and write those that have settled."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Mapping
from sqlite3 import Connection
from typing import Final

from msgspec.structs import replace

from pathfleet.cluster.view.live import Live
from pathfleet.core.fabric.model import ids as san_ids
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.features.history.agent import faults
from pathfleet.features.history.core.episodes import PASSING_SECONDS, STORE, CauseState

#: Recording starts after this time at the latest, while the agents start.
STARTING_SECONDS: Final = 5
#: A cause that is found this long after its beginning is what a repair left. It counts once it has settled.
FOUND_SECONDS: Final = 2


class Causes:
    """The causes in a view. `has_store_failed` returns whether the problem of the store lasts."""

    def __init__(self, live: Live, has_store_failed: Callable[[], bool], quiet_seconds: float) -> None:
        self._live = live
        self._has_store_failed = has_store_failed
        self._quiet_seconds = quiet_seconds
        #: The current causes as `_joined` returns them.
        self._current: dict[str, CauseEntry] = {}
        #: The causes that a repair may have left for a moment, each with the time from which an outage counts anyway.
        self._leftovers: dict[str, int] = {}
        self._viewed: float | None = None
        #: The causes that ended, each with the time and its `unresolved`, until the file has them.
        self.ended: list[tuple[CauseEntry, int, str | None]] = []
        #: When recording began or went on, and the causes that the last write left for the next one.
        self.began = 0
        self.later: set[str] = set()

    def look(self, now: int, *, is_alone: bool) -> None:
        """Take the causes of a moment. A node that `is_alone` finds no new one but that of the store."""
        before = self._current
        in_view = self._in_view(now, is_alone=is_alone)
        new = {name: cause for name, cause in in_view.items() if name not in before and cause.state != "unsteady"}
        leftovers_before = self._still_leftovers(now)
        # a repair ends a cause; without one, such as after a start of the agent, an outage counts at once
        has_cause_gone = not before.keys() <= in_view.keys()
        counts_from = now + PASSING_SECONDS["error"] if has_cause_gone else now
        leftovers = dict.fromkeys(self._found_late(new.values(), now), counts_from) | leftovers_before
        self._leftovers = {
            name: time for name, time in leftovers.items() if name in in_view and not in_view[name].settled
        }
        self._viewed = self._live.fabric.pinned_at

        # a cause that is now unknown or part of a larger one has not ended
        hidden = {name: cause for name, cause in before.items() if cause.settled and self._goes_on(name)}
        self._current = hidden | in_view
        # one that gave way to another before it settled was an error, because not all nodes had reported
        has_real_new_cause = not new.keys() <= self._leftovers.keys()
        self._note_ended(before, now, mistaken=before if has_real_new_cause else leftovers_before)

    def _in_view(self, now: int, *, is_alone: bool) -> dict[str, CauseEntry]:
        """Return by id the causes that the view has now, each joined with its earlier state."""
        causes = {}
        for cause in self._live.fabric.causes(now).causes:
            before = self._current.get(cause.id)
            if is_alone and before is None and cause.id != STORE:
                continue
            causes[cause.id] = _joined(cause, before)
        return causes

    def _still_leftovers(self, now: int) -> dict[str, int]:
        """Return the leftovers without the outages that have lasted long enough to count."""
        return {
            name: counts_from
            for name, counts_from in self._leftovers.items()
            if now < counts_from or not _is_outage(self._current[name])
        }

    def _found_late(self, new: Iterable[CauseEntry], now: int) -> list[str]:
        """Return the ids of the new causes that began so long ago that a repair may have left them."""
        # an update in a large cluster takes seconds, so there a cause is late only if the last view could have had it
        late_before = min(now - FOUND_SECONDS, self._viewed or now)
        return [cause.id for cause in new if self._since(cause) < late_before]

    def _note_ended(self, before: Mapping[str, CauseEntry], now: int, *, mistaken: Container[str]) -> None:
        """Add the causes that are over to `ended`, without the `mistaken` ones that never settled."""
        for name, cause in before.items():
            if name in self._current:
                continue
            if cause.settled or name not in mistaken:
                self.ended.append((cause, now, self._live.fabric.unresolved(name)))

    def waiting(self) -> list[int]:
        """Return the beginnings of the causes that the last write left for the next one."""
        causes = (*self._current.values(), *(cause for cause, *_ in self.ended))
        return [self._since(cause) for cause in causes if cause.id in self.later]

    def unsettled(self, now: int) -> set[str]:
        """Return the causes that began just now."""
        recent = now - self._quiet_seconds  # a clock that was set back must not delay anything for long
        return {each.id for each in self._current.values() if not each.settled or recent < self._since(each) <= now}

    def _since(self, cause: CauseEntry) -> int:
        """Return when a cause began, or was found after a gap."""
        return max(cause.since or 0, self.began)

    def _is_late_report(self, cause: CauseEntry, end: int) -> bool:
        """Return whether a node only seemed silent, because its report arrived just after this node first looked."""
        return cause.kind == "report" and end <= max(self.began + STARTING_SECONDS, self._since(cause))

    def _goes_on(self, name: str) -> bool:
        """Return whether a former cause is hidden or has a successor. A stall ends when its part is down."""
        former = san_ids.CauseId.parse(name)
        if former.kind == STORE:
            return self._has_store_failed()
        if former.kind in ("report", "daemon"):
            column = self._live.columns.get(former.name)
            return column is not None and column.is_unheard
        successor = self._live.fabric.successor(name)
        return successor is not None and (
            san_ids.mode_of(successor) is san_ids.Mode.STALLED or former.mode is not san_ids.Mode.STALLED
        )

    def record(self, db: Connection, ended: Iterable[tuple[CauseEntry, int, str | None]], now: int) -> None:
        """Write when causes began and ended. That of the store is written with its problem."""
        for cause, end, unresolved in ended:
            if cause.id == STORE:
                continue
            if not self._is_late_report(cause, end):
                faults.add_cause(db, cause.id, CauseState.of(cause, min(self._since(cause), end)), end)
            faults.end_cause(db, cause.id, end, unresolved)
        self.later = self.unsettled(now)
        for cause in self._current.values():
            if cause.id != STORE and cause.id not in self.later:
                faults.add_cause(db, cause.id, CauseState.of(cause, min(self._since(cause), now)), now)
        for cause_id in faults.open_causes(db):  # those that ended during a gap
            if cause_id not in self._current and not self._goes_on(cause_id):
                faults.end_cause(db, cause_id, now, self._live.fabric.unresolved(cause_id))


def _is_outage(cause: CauseEntry) -> bool:
    """Return whether a cause has stopped the I/O of a known user."""
    return cause.severity == "error" and bool(cause.users)


def _joined(cause: CauseEntry, before: CauseEntry | None) -> CauseEntry:
    """Return a cause with the most LUNs that it had, because they return one by one. It needs to settle only once."""
    if before is None:
        return cause
    widest = before if len(before.luns) > len(cause.luns) else cause
    return replace(widest, settled=before.settled or cause.settled)
