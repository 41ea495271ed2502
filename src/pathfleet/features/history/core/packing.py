"""An episode in the file. Its long lists are apart, so that equal ones are stored once, however often a port flaps."""

from __future__ import annotations

import zlib
from collections import defaultdict
from collections.abc import Iterable
from hashlib import blake2b
from typing import Final, NamedTuple

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.features.history.core.availability import DAMAGED
from pathfleet.features.history.core.document import Outage
from pathfleet.features.history.core.episodes import Episode
from pathfleet.features.history.core.hits import Hit, Reach, Share

#: What reading damaged contents raises.
DAMAGE: Final = (zlib.error, ValueError, KeyError, msgspec.DecodeError)
#: The kind of the rows with the LUNs of the episode, and then of each state.
ONLY_LUNS: Final = ""


class Times(Struct, frozen=True, omit_defaults=True):
    """A share without its reach. `guests_unknown` are those of its episode."""

    share: Share
    guests_unknown: frozenset[str] = frozenset()


class Row(NamedTuple):
    """A reach of an episode, with its number. Those of a harm have `times`."""

    kind: str
    number: int
    reach: bytes
    times: bytes | None


decode_times: Final = msgspec.json.Decoder(Times).decode


def packed(episode: Episode) -> tuple[bytes, list[Row]]:
    """Return an episode without its lists, and their rows."""
    lists = (tuple(sorted(episode.luns)), *(state.luns for state in episode.states))
    rows = [_row(ONLY_LUNS, Reach(luns, {}, {})) for luns in lists]
    for kind, hit in episode.hits.items():
        for reach, share in hit.parts:
            is_planned = share.is_planned or (share.is_upper_bound and episode.severity == "info")
            times = Times(replace(share, is_planned=is_planned, reach=None), episode.guests_unknown)
            rows.append(_row(kind, reach, msgspec.json.encode(times)))
    if episode.is_damaged and not episode.is_bare:
        times = Times(Share(((episode.start, episode.end),)))
        rows.append(_row(DAMAGED, Reach((), {}, {}), msgspec.json.encode(times)))
    states = tuple(replace(state, luns=()) for state in episode.states)
    rest = replace(episode, luns=frozenset(), hits={}, states=states)
    return zlib.compress(msgspec.json.encode(rest), 1), rows


def _row(kind: str, reach: Reach, times: bytes | None = None) -> Row:
    text = msgspec.json.encode(reach, order="deterministic")
    number = int.from_bytes(blake2b(text, digest_size=8).digest(), "big", signed=True)
    return Row(kind, number, zlib.compress(text, 1), times)


def decode_reach(content: bytes) -> Reach:
    """Return the reach of a row. Raises one of DAMAGE."""
    return msgspec.json.decode(zlib.decompress(content), type=Reach)


def unpacked(rest: bytes, rows: Iterable[Row]) -> Episode:
    """Return the episode that was packed. Raises one of DAMAGE."""
    episode = msgspec.json.decode(zlib.decompress(rest), type=Episode)
    reaches: dict[int, Reach] = {}
    by_kind = defaultdict[str, list[Row]](list)
    for row in rows:
        by_kind[row.kind].append(row)
        if row.number not in reaches:
            reaches[row.number] = decode_reach(row.reach)
    luns, *of_states = (reaches[row.number].luns for row in by_kind.pop(ONLY_LUNS))
    by_kind.pop(DAMAGED, None)
    hits = {}
    for kind, shares in by_kind.items():
        parts = [(reaches[row.number], decode_times(row.times or b"").share) for row in shares]
        hits[kind] = Hit.of_parts(parts)
    states = tuple(replace(state, luns=own) for state, own in zip(episode.states, of_states, strict=True))
    return replace(episode, luns=frozenset(luns), hits=hits, states=states)


def decode_brief(brief: bytes | None) -> Outage | None:
    """Return the short form of an episode, None if it is damaged."""
    try:
        return msgspec.json.decode(brief or b"", type=Outage)
    except DAMAGE:
        return None


def salvaged(problem: str, start: int, end: int | None, brief: bytes | None, *, is_cause: bool) -> Episode:
    """Return what the other columns have of a damaged episode."""
    episode = Episode(problem, is_cause, problem, "warning", problem, start, end, is_damaged=True)
    outage = decode_brief(brief)
    if outage is None:
        return episode
    return replace(
        episode,
        title=outage.title,
        severity=outage.severity or episode.severity,
        alert=outage.alert,
        nodes=frozenset(outage.nodes),
        muted=outage.muted,
        over=outage.end if outage.first_over else None,
        first_over=outage.first_over,
    )
