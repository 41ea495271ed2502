"""Find the gaps in the tables of the history, and fill one with the copy from a peer."""

from __future__ import annotations

from collections import defaultdict
from sqlite3 import Connection

from msgspec.structs import replace

from pathfleet.features.history.agent import faults, labels, node_events, slow_times, tables
from pathfleet.features.history.core import merge
from pathfleet.features.history.core.changes import CLOCK, REBOOT, CopiedEntry, Copy
from pathfleet.features.history.core.episodes import STORE, Episode
from pathfleet.features.history.core.merge import MARGIN_SECONDS, Gap
from pathfleet.features.history.core.spans import Span, uncovered


def find(db: Connection) -> list[Gap]:
    """Return the gaps that are over, the latest first."""
    gaps = [*_recorded_gaps(db).values()]
    copied = db.execute("SELECT start, end FROM copied_1").fetchall()
    for failure in faults.past_spans(db, STORE):
        gaps += (Gap(start, end, "without-store") for start, end in uncovered(copied, *failure))
    return sorted(gaps, key=lambda gap: -gap.end)


def _recorded_gaps(db: Connection) -> dict[int, Gap]:
    """Return the gaps that have an entry, by its id."""
    gaps: dict[int, Gap] = {}
    for number, entry in tables.gap_entries(db).items():
        if entry.change.tag == CLOCK:
            continue
        if entry.change.missed is not None:
            gaps[number] = Gap(entry.time - entry.change.missed, entry.time, "not-recorded")
        elif not gaps:
            gaps[number] = Gap(0, entry.time, "before-first-entry")
    return gaps


def fill(db: Connection, gap: Gap, copy: Copy, written_until: int) -> bool:
    """Take what a copy has of a gap. Return False if that must wait until both nodes have written later changes."""
    slow_times.add(db, copy.slow)
    labels.add_missing(db, copy.labels)
    own = tables.entries_between(db, gap.start - MARGIN_SECONDS, gap.end + 2 * MARGIN_SECONDS)
    entry_times = {entry.time for entry in (*own.values(), *copy.entries)}
    for covered in merge.covered_by(copy, gap):
        window = merge.window_for(gap, covered, entry_times, written_until)
        if window is None:
            return False
        _shorten_gaps(db, window)
        _replace_changes(db, copy, window)
        _merge_episodes(db, merge.seen_episodes(copy, covered, window), window, copy.until, gap.end)
        faults.add_watched(db, window)
        if gap.kind == "without-store":
            db.execute("INSERT INTO copied_1 VALUES (?, ?)", window)
    return True


def add_witnessed(db: Connection, gap: Gap, copy: Copy, peer: str, written_until: int) -> bool:
    """Take what a peer saw of itself while neither node had the store. Return False as `fill` does.

    `fill` takes nothing from that time, because the peer did not see the cluster either. But it knows the faults of
    its own parts, and its harm is added to this node's episode about the store.
    """
    peer_failure = merge.shared_failure(copy, gap)
    if peer_failure is None:
        return True
    # nodes notice the return of the store at different times
    peer_resumed = min(peer_failure.end or copy.until, gap.end + MARGIN_SECONDS // 2)
    unseen = replace(gap, end=max(gap.end, peer_resumed))
    witnessed = merge.witnessed(copy, peer)
    own = tables.entries_between(db, unseen.start - MARGIN_SECONDS, unseen.end + 2 * MARGIN_SECONDS)
    entry_times = {entry.time for entry in (*own.values(), *witnessed.entries)}
    # `covered_by` would leave out the times of the peer's episodes about the store, which are the ones wanted here
    for covered in merge.covered_by(replace(copy, episodes=[]), unseen):
        window = merge.window_for(unseen, covered, entry_times, written_until)
        if window is None:
            return False
        _merge_episodes(db, merge.seen_episodes(witnessed, covered, window), window, copy.until, gap.end)
    own_failures = faults.during(db, STORE, gap.start, gap.end)
    faults.exchange(db, own_failures, [merge.with_harm_of(episode, peer_failure) for episode in own_failures])
    return True


def _shorten_gaps(db: Connection, window: Span) -> None:
    first, last = window
    entries = tables.gap_entries(db)
    for number, gap in _recorded_gaps(db).items():
        if gap.end < first or gap.start > last:
            continue
        remains = []
        for start, end in uncovered([window], gap.start, gap.end):
            change = tables.not_recorded(end - start, is_exact=False) if start else entries[number].change
            remains.append(replace(entries[number], time=end, change=change))
        tables.replace_entries(db, [number], remains)


def _replace_changes(db: Connection, copy: Copy, window: Span) -> None:
    """Replace the entries about LUNs and nodes, and add the reboots that this node missed."""

    def is_replaced(entry: CopiedEntry) -> bool:
        return entry.change.kind in ("lun", "node") and entry.change.tag != REBOOT

    first, last = window
    own = [number for number, entry in tables.entries_between(db, first, last).items() if is_replaced(entry)]
    of_peer = [entry for entry in copy.entries if first <= entry.time <= last]
    tables.replace_entries(db, own, filter(is_replaced, of_peer))
    node_events.add_reboots(db, [entry for entry in of_peer if entry.change.tag == REBOOT])


def _merge_episodes(db: Connection, copied: list[Episode], window: Span, copied_until: int, gap_end: int) -> None:
    """Join a peer's episodes in a window with this node's of the same problems, so that no fault is listed twice."""
    failed_io = []
    by_problem = defaultdict[str, list[Episode]](list)
    for episode in copied:
        if episode.over:
            failed_io.append(episode)
        else:
            by_problem[episode.id].append(episode)
    faults.add(db, failed_io, ())  # which joins them by their times
    for problem, of_peer in by_problem.items():
        start = min(episode.start for episode in of_peer)
        end = max(episode.end or copied_until for episode in of_peer)
        own = faults.during(db, problem, start, end)
        faults.exchange(db, own, merge.merged_episodes(own, of_peer, window, resumed=gap_end))
