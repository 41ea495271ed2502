"""Decide how the history of a peer fills a gap in this node's.

Nodes see one change at slightly different times. So the peer's entries replace this node's in a *window* that is wider
than the gap, and whose edges are at quiet moments.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from typing import Final, Literal

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.features.history.core.changes import Copy
from pathfleet.features.history.core.episodes import STORE, Episode
from pathfleet.features.history.core.hits import retimed
from pathfleet.features.history.core.spans import Span, uncovered, within

#: A window reaches at most this far beyond its gap.
MARGIN_SECONDS: Final = 60
#: A node that crashes has not written the causes of this time, because they had not settled.
_UNSETTLED_SECONDS: Final = 30
#: Two nodes see the same change within this time.
_SKEW_SECONDS: Final = 5


class Gap(Struct, frozen=True):
    """A time in which this node did not see the cluster."""

    start: int
    end: int
    kind: Literal["before-first-entry", "not-recorded", "without-store"]


def covered_by(copy: Copy, gap: Gap) -> list[Span]:
    """Return the times that a peer recorded without a break, and that reach into a gap."""
    without_store = [(episode.start, episode.end or copy.until) for episode in copy.episodes if episode.id == STORE]
    if gap.kind == "without-store" and within(without_store, gap.start, gap.end):
        return []
    breaks = [(entry.time - entry.change.missed, entry.time) for entry in copy.entries if entry.change.missed]
    # a failed store is worth copying only where this node has nothing
    breaks += within(without_store, 0, gap.start) + within(without_store, gap.end, copy.until)
    spans = [span for start, end in copy.watched for span in uncovered(breaks, start, end)]
    # the nodes of a new cluster start one after the other
    latest_start = gap.end - MARGIN_SECONDS if gap.kind == "before-first-entry" else gap.end
    return [(start, end) for start, end in spans if start < latest_start and end > gap.start]


def shared_failure(copy: Copy, gap: Gap) -> Episode | None:
    """Return the peer's last failure of the store during this node's."""
    if gap.kind != "without-store":
        return None
    failures = (episode for episode in copy.episodes if episode.id == STORE and episode.start < gap.end)
    shared = (episode for episode in failures if (episode.end or copy.until) > gap.start)
    return max(shared, key=lambda episode: episode.start, default=None)


def witnessed(copy: Copy, peer: str) -> Copy:
    """Return what a peer knows best even without the store: faults of its ports and adapters, and its failed I/O."""
    own_parts = f"host-port:{peer}/", f"adapter:{peer}/"
    entries = [entry for entry in copy.entries if (entry.change.cause or "").startswith(own_parts)]
    of_parts = [episode for episode in copy.episodes if episode.id.startswith(own_parts)]
    failed_io = [episode for episode in copy.episodes if episode.over and peer in episode.nodes]
    return replace(copy, entries=entries, episodes=of_parts + failed_io)


def with_harm_of(own: Episode, of_peer: Episode) -> Episode:
    """Return an ended episode with the harm that a peer saw in its time."""
    if own.end is None:
        return own
    both = own.continued(_since(_until(of_peer, own.end), own.start))
    return replace(own, hits=both.hits, guests_unknown=both.guests_unknown)


def window_for(gap: Gap, covered: Span, entry_times: Collection[int], written_until: int) -> Span | None:
    """Return the first and the last second to copy, None if both nodes must record for longer first."""

    def quiet_seconds(moment: int) -> int:
        return min(abs(moment - time) for time in (*entry_times, written_until))

    first, last = covered
    starts = range(max(first, gap.start - MARGIN_SECONDS), gap.start - _UNSETTLED_SECONDS)
    start = max(starts, key=quiet_seconds, default=first)
    latest_end = min(last, gap.end + MARGIN_SECONDS)
    ends = range(gap.end + _SKEW_SECONDS, min(latest_end, written_until))
    end = max(ends, key=quiet_seconds, default=latest_end)
    is_quiet = bool(ends) and quiet_seconds(end) >= _SKEW_SECONDS
    return (start, end) if is_quiet or latest_end < written_until else None


def seen_episodes(copy: Copy, covered: Span, window: Span) -> list[Episode]:
    """Return the peer's episodes that reach into a window, without the parts in gaps of its own."""
    (first, last), (covered_from, covered_until) = window, covered
    episodes = []
    for episode in copy.episodes:
        end = episode.end or copy.until
        if episode.start > last or end < first:
            continue
        seen = episode
        if not episode.over and end > covered_until:
            seen = _until(seen, covered_until)
        if not episode.over and covered_from >= first:  # else the copy may only lack the earlier times
            seen = _since(seen, covered_from)
        episodes.append(seen)
    return episodes


def merged_episodes(own: Sequence[Episode], of_peer: Iterable[Episode], window: Span, resumed: int) -> list[Episode]:
    """Return the episodes of one problem from both nodes. Only one that this node still follows stays open.

    `resumed`: when the gap ended, which is after a window that fills only its first part.
    """
    episodes = [*of_peer]
    for episode in own:
        same_time = sorted((other for other in episodes if _overlap(episode, other)), key=lambda other: other.start)
        episodes = [other for other in episodes if other not in same_time]
        episodes += _extended(same_time, episode, window, resumed) if same_time else [episode]
    if any(episode.end is None for episode in own):
        return episodes
    return [episode if episode.end else _until(episode, window[1]) for episode in episodes]


def _extended(of_peer: Sequence[Episode], own: Episode, window: Span, resumed: int) -> list[Episode]:
    """Return the peer's episodes with the parts of an own one that lie outside the window."""
    first, last = window
    episodes = [*of_peer]
    has_more_harm = not own.hits.keys() <= {kind for episode in of_peer for kind in episode.hits}
    if has_more_harm or own.start < min(first, episodes[0].start - _SKEW_SECONDS):
        episodes[0] = own.continued(episodes[0])
    elif own.start < first:  # the peer can lack earlier times, or know them less exactly
        episodes[0] = replace(episodes[0], hits=_until(own, first).continued(_since(episodes[0], first)).hits)
    if own.end is not None and own.end <= last:
        return episodes
    latest = episodes[-1]
    if latest.end is not None and latest.end < last:
        was_found_gone = own.end is not None and own.end <= resumed + _SKEW_SECONDS
        return episodes if was_found_gone else [*episodes, _since(own, max(last, resumed))]
    return [*episodes[:-1], latest.continued(_since(own, last))]


def _overlap(one: Episode, other: Episode) -> bool:
    later_start = max(one.start, other.start)
    return all(episode.end is None or episode.end >= later_start for episode in (one, other))


def _since(episode: Episode, start: int) -> Episode:
    hits = retimed(episode.hits, lambda first, last: [(first, last)] if last is None or last >= start else [])
    earlier = [state for state in episode.states if state.since <= start]
    states = (*earlier[-1:], *episode.states[len(earlier) :])
    return replace(episode, hits=hits, states=states).with_corrected_times(lambda time: max(time, start))


def _until(episode: Episode, end: int) -> Episode:
    hits = retimed(episode.hits, lambda first, last: [(first, last)] if first <= end else [])
    states = (*episode.states[:1], *(state for state in episode.states[1:] if state.since <= end))
    cut = replace(episode, hits=hits, states=states, is_end_unseen=True, unresolved="unseen")
    return cut.with_corrected_times(lambda time: min(time, end)).ended(end)
