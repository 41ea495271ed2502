"""The history of a cluster: what counts as a change of a LUN, a node or a cause, and how it reads."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from functools import lru_cache
from typing import Final, TypeVar

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.model.ids import CauseId
from pathfleet.core.maps.health import Flag
from pathfleet.core.matrix.matrix import Cell, NodeHead, State
from pathfleet.core.text.words import SHORT_DIGEST
from pathfleet.core.wire.wire import Time
from pathfleet.features.history.core.document import Change
from pathfleet.features.history.core.episodes import Episode
from pathfleet.features.history.core.last_labels import LastLabels
from pathfleet.features.history.core.spans import Span
from pathfleet.features.load.core.slow_times import SlowRecord

K = TypeVar("K")

#: While changes continue, they are written after this time.
HELD_SECONDS: Final = 60
#: The tags of a jump of the clock and of a reboot, and the name that all reboots concern.
CLOCK: Final = "clock"
REBOOT: Final = "reboot"
REBOOTS: Final = "(reboot)"
#: The tag of the past with which a demo starts.
SIMULATED: Final = "simulated"

#: Names with their times, by the number of the group and by what they have in common.
_Groups = dict[tuple[int, K], dict[str, int]]


class CopiedEntry(Struct, frozen=True):
    """A change with its nodes, its LUNs and other names."""

    time: Time
    change: Change
    about: list[list[str]]


class Present(Struct, frozen=True):
    """The last recorded facts about some LUNs on some nodes."""

    facts: bytes
    luns: list[str]
    nodes: list[str]


class Copy(Struct, frozen=True, rename="kebab"):
    """A page of a history, `until` a time. Only the last one has `present`. `is_current`: the node is recording.

    `episodes`: all that reach into it. `written_until`: later changes may not be in its file yet.
    """

    until: Time
    entries: list[CopiedEntry]
    present: list[Present] | None = None
    is_current: bool = False
    episodes: list[Episode] = []
    watched: list[Span] = []
    written_until: Time | None = None
    slow: SlowRecord = SlowRecord()
    labels: LastLabels = LastLabels()


#: Returns a page of another node's history after a time. Raises PathfleetError.
Source = Callable[[int], Awaitable[Copy]]


class Query(Struct, frozen=True):
    """Changes since a time that concern all of up to three `names`: WWIDs, nodes, ports, and ids of causes.

    `limit`: the number of changes to read. `each`: return repeated changes one by one. `any_of` takes the place
    of the third name: a change concerns one of these.
    """

    since: int
    names: tuple[str, ...] = ()
    limit: int = 2000
    each: bool = False
    any_of: tuple[str, ...] = ()
    until: int | None = None


class Group(Struct, frozen=True):
    """A change with all nodes and LUNs that it concerns."""

    time: int
    change: Change
    nodes: tuple[str, ...] = ()
    luns: tuple[str, ...] = ()


#: A time with the facts of then, None if there were none.
Point = tuple[int, bytes | None]


class _Lun(Struct, frozen=True, array_like=True):
    """The recorded facts of a LUN on a node."""

    state: str
    active: int | None = None
    total: int | None = None
    flags: tuple[str, ...] = ()


class _Node(Struct, frozen=True, array_like=True):
    """The recorded facts of a node. `digest` and `error` are those of its configuration."""

    online: bool | None
    daemon: str
    digest: str | None = None
    error: str | None = None
    pathfleet: str | None = None
    multipath_tools: str | None = None


_luns = msgspec.json.Decoder(_Lun)
_nodes = msgspec.json.Decoder(_Node)
#: Changes of the same kind within this time are one.
_SOON_SECONDS: Final = 10
#: Flags that follow from the number of paths.
_FOLLOWING = frozenset((Flag.SINGLE_DOMAIN, Flag.BELOW_EXPECTED))
_ONLINE = {True: "online", False: "offline", None: "unknown"}


@lru_cache(maxsize=4096)  # most cells are alike
def of_cell(cell: Cell | None) -> bytes | None:
    """Return the facts that the history keeps of a LUN on a node."""
    if cell is None:
        return None
    flags = tuple(flag for flag in cell.flags if flag not in _FOLLOWING)
    return _encoded(_Lun(cell.state.value, cell.paths_active, cell.paths_total, flags))


@lru_cache(maxsize=256)  # one write can have 200,000 cells, and most are alike
def _encoded(lun: _Lun) -> bytes:
    return msgspec.json.encode(lun)


def of_head(head: NodeHead | None) -> bytes | None:
    """Return the facts that the history keeps of a node."""
    if head is None:
        return None
    digest, error = (head.apply.digest, head.apply.error) if head.apply else (None, None)
    versions = head.versions
    return msgspec.json.encode(
        _Node(head.online, head.daemon, digest, error, versions.pathfleet, versions.multipath_tools)
    )


@lru_cache(maxsize=256)  # many LUNs change alike
def lun_changes(before: bytes | None, after: bytes | None) -> tuple[Change, ...]:
    """Return the changes of a LUN on a node, from its facts."""
    old, new = (_luns.decode(facts) if facts else None for facts in (before, after))
    if old == new:
        return ()
    flags = [*_flags(old, new)]
    details = [_paths(old, new), *flags]
    words = old.state if old else None, new.state if new else None
    return (Change("lun", "; ".join(filter(None, details)), *words, tag="flags" if flags else ""),)


def _paths(old: _Lun | None, new: _Lun | None) -> str:
    if new is None or new.total is None or new.active is None:
        return ""
    was = f", before {old.active} of {old.total}" if old and old.state == new.state else ""
    same = old is not None and (old.active, old.total) == (new.active, new.total)
    return "" if same else f"{new.active} of {new.total} paths{was}"


def _flags(old: _Lun | None, new: _Lun | None) -> Iterator[str]:
    had, has = (lun.flags if lun else () for lun in (old, new))
    yield from (f"now {flag}" for flag in has if flag not in had)
    if new and new.state != "unknown":
        yield from (f"no longer {flag}" for flag in had if flag not in has)


def node_changes(before: bytes | None, after: bytes | None) -> Iterator[Change]:
    """Yield what changed on a node, from its facts."""
    old, new = (_nodes.decode(facts) if facts else None for facts in (before, after))
    if old is None or new is None:
        words = _ONLINE[old.online] if old else None, _ONLINE[new.online] if new else None
        yield Change("node", "", *words, tag="presence")
        return
    for text, was, now, tag in (
        ("", _ONLINE[old.online], _ONLINE[new.online], "presence"),
        ("multipathd", old.daemon, new.daemon, "presence"),
        ("configuration", _applied(old), _applied(new), ""),
        ("pathfleet", old.pathfleet, new.pathfleet, ""),
        ("multipath-tools", old.multipath_tools, new.multipath_tools, ""),
    ):
        if was != now:
            yield Change("node", text, was, now, tag=tag)


def completed(before: bytes | None, after: bytes | None) -> bytes | None:
    """Return the facts of a node with its last release of multipath-tools, which only a running multipathd reports."""
    old, new = (_nodes.decode(facts) if facts else None for facts in (before, after))
    if old is None or new is None or new.multipath_tools or not old.multipath_tools:
        return after
    return msgspec.json.encode(replace(new, multipath_tools=old.multipath_tools))


def _applied(node: _Node) -> str | None:
    return node.error or (node.digest and f"{node.digest[:SHORT_DIGEST]} applied")


def entries_of(episode: Episode) -> list[CopiedEntry]:
    """Return the changes of a cause: its beginning, each later state, and its end. Other problems have none."""
    entries = []
    before = None
    for state in episode.states:
        time = state.since if before else episode.start
        change = Change("cause", state.title, before, state.word, episode.id, tag=state.tag)
        names = [episode.id, CauseId.parse(episode.id).subject, *state.ports]
        entries.append(CopiedEntry(time, change, [list(state.nodes), list(state.luns), names]))
        before = state.word
    if entries and episode.end is not None:
        last = entries[-1]
        change = replace(last.change, before=before, after=None, unresolved=episode.unresolved)
        entries.append(CopiedEntry(episode.end, change, last.about))
    return entries


def steps(before: bytes | None, seen: Sequence[Point]) -> list[Point]:
    """Return the times at which a LUN on a node began to lose paths, or to get them back, each with the outcome.

    Path checkers find the paths of one failure one after the other, which is one change if it is soon. A short time
    without any report does not count. The loss of the last path keeps its own time, because it can have a later cause.
    """
    found: list[Point] = []
    level, way = _level(before), 0
    for place, (time, facts) in enumerate(seen):
        now = _level(facts)
        if now is None and place < len(seen) - 1:
            continue
        turn = 0 if now is None or level is None else (now > level) - (now < level)
        is_same = turn == 0 or (turn == way and time - found[-1][0] <= _SOON_SECONDS)
        if found and is_same and now is not None:
            found[-1] = time if now <= 0 < (level or 0) else found[-1][0], facts
        else:
            found.append((time, facts))
        level, way = now, turn or way
    return found


@lru_cache(maxsize=256)
def _level(facts: bytes | None) -> int | None:
    """Return the number of usable paths, -1 without a map, None if it is unknown."""
    lun = _luns.decode(facts) if facts else None
    if lun is None or lun.state == State.UNKNOWN:
        return None
    return -1 if lun.active is None else lun.active


def grouped(found: Iterable[tuple[int, str, str, Change]]) -> list[Group]:
    """Return each change once, with its first time, its nodes and its LUNs. `found` has (time, LUN, node, change).

    LUNs that changed alike on a node soon after each other are together, and so are nodes on which the same LUNs did.
    """
    luns: _Groups[tuple[Change, str]] = {}
    for time, lun, node, change in found:
        _add(luns, (change, node), lun, time)
    nodes: _Groups[tuple[Change, tuple[str, ...]]] = {}
    for (_, (change, node)), times in luns.items():
        _add(nodes, (change, tuple(sorted({*times} - {""}))), node, min(times.values()))
    return [
        Group(min(times.values()), change, tuple(sorted(times)), wwids)
        for (_, (change, wwids)), times in nodes.items()
    ]


def _add(groups: _Groups[K], key: K, name: str, time: int) -> None:
    """Add a name to a group with this key, unless all of them have it or are of another time."""
    number = 0
    while (group := groups.setdefault((number, key), {})) and (
        name in group or abs(time - next(iter(group.values()))) > _SOON_SECONDS
    ):
        number += 1
    group[name] = time
