"""The connections that a node publishes: those that the kernel lists, and those that its LUNs had before."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Final, TypeVar

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.measured import UNMEASURED, Measured
from pathfleet.core.fabric.outage_log import Entry, Log
from pathfleet.core.fabric.replaced import Stage, unusable
from pathfleet.core.maps import nvme
from pathfleet.core.maps.health import STANDBY_CHECKS, Verdict, ends_of, has_two_luns, usable
from pathfleet.core.maps.maps import Path
from pathfleet.core.maps.ports import Port
from pathfleet.core.maps.reuse import Reused, by_object
from pathfleet.core.report import fabric as report
from pathfleet.core.report.examination import marks
from pathfleet.core.report.fabric import (
    DOWN,
    GONE,
    NO_PATH,
    NO_ROOM,
    REFUSED,
    RETURNING,
    UNNAMED,
    UNTOLD,
    UP,
    USABLE,
    BareDisk,
    Initiator,
    Omission,
    Pair,
    Target,
    portal_of,
)
from pathfleet.core.wire.wire import Content

AnyPort = TypeVar("AnyPort", Initiator, Target)


#: The connections of a LUN's optimized paths, and those of its other usable ones.
AluaStates = tuple[frozenset[Pair], frozenset[Pair]]

#: Whether a path is optimized, by its priority. A preferred port adds 80 (libmultipath, prioritizers/alua.c).
_IS_OPTIMIZED: Final = {50: True, 130: True, 10: False, 90: False, 1: False, 81: False}
#: The room for different ALUA states of LUNs. An array has one for each controller.
_ALUA_STATES: Final = 16
#: Path checkers need up to 20 s to find all paths usable after a connection or a LUN returned.
_RETURN_SECONDS: Final = 30.0
#: A port is online before the kernel has scanned it, and udev and multipathd have added its disks.
_SCAN_SECONDS: Final = 120.0

#: Letters of report.py from the best to the worst: of two paths over one connection the better one counts.
_BEST_FIRST: Final = "usmtbadg"
_LETTER_OF: Final = {state: letter for letter, state in REFUSED.items()}
#: The room for disks without a map: their number, the users of each, and the characters of a user.
_DISKS, _USERS, _USER_LENGTH = 32, 3, 80


class Session(Struct, frozen=True):
    """A connection as the kernel lists it; `state` is a word of report.py."""

    initiator: Initiator
    target: Target
    state: str

    @property
    def pair(self) -> Pair:
        """The names of its ports."""
        return self.initiator.name, self.target.name


class Unmapped(Struct, frozen=True):
    """A SAN disk that is in use outside of a map. `omitted`: the reason why it is only counted."""

    device: str
    port: Port
    wwid: str | None = None
    users: tuple[str, ...] = ()
    omitted: str | None = None


class Portals:
    """One name for each iSCSI portal, that of its first target. Some arrays have a target for each volume."""

    def __init__(self, targets: Iterable[str] = ()) -> None:
        self._names: dict[str, str] = {}
        for target in targets:
            self.name(target)

    def name(self, target: str) -> str:
        """Return the name under which a target port is published."""
        return self._names.setdefault(portal_of(target), target) if "@" in target else target

    def pair(self, initiator: str | None, target: str | None) -> Pair | None:
        """Return the connection between two ports, None if one has no name."""
        return (initiator, self.name(target)) if initiator and target else None

    def merged(self, sessions: Iterable[Session]) -> tuple[Session, ...]:
        """Return one session for each initiator port and portal."""
        return distinct(
            session if name == session.target.name else replace(session, target=Target(name, name.rpartition("@")[0]))
            for session in sessions
            for name in [self.name(session.target.name)]
        )


def distinct(sessions: Iterable[Session]) -> tuple[Session, ...]:
    """Return one session for each pair of ports, in their order. It is up if any of the pair's sessions is."""
    found: dict[Pair, Session] = {}
    for session in sessions:
        if (before := found.setdefault(session.pair, session)) is not session:
            best, other = (session, before) if session.state == UP else (before, session)
            found[session.pair] = replace(best, target=_completed(best.target, other.target))
    return tuple(found[pair] for pair in sorted(found))


class Known(Struct, frozen=True):
    """Ports with the last attributes that could be read, and by WWID the connections over which a LUN had paths."""

    initiators: Mapping[str, Initiator] = {}
    targets: Mapping[str, Target] = {}
    luns: Mapping[str, frozenset[Pair]] = {}


class Observation(Struct, frozen=True):
    """All connections of a node with their state, and each LUN's letters over them.

    `unmapped`: disks with their connection. `unnamed`: the number of usable paths without one.
    `last`: the last letters of the LUNs that cannot be read now.
    `replaced`: the LUNs whose unusable paths have all been replaced by newer ones.
    """

    known: Known
    states: Mapping[Pair, str]
    luns: Mapping[str, Mapping[Pair, str]]
    unmapped: Sequence[tuple[Unmapped, Pair | None]] = ()
    unnamed: int = 0
    measured: Measured = UNMEASURED
    last: Mapping[str, Mapping[Pair, str]] = {}
    replaced: frozenset[str] = frozenset()
    alua: frozenset[AluaStates] = frozenset()

    def failing(self) -> dict[Pair, bool]:
        """Return the connections that carry nothing, and whether the initiator port of each has lost its link."""
        # without the state of its session, only the paths of a connection show a failure
        with_only_failed_paths = self.without_usable_path() if UNTOLD in self.states.values() else set()
        failing = {}
        for pair, state in self.states.items():
            is_unlinked = self.known.initiators[pair[0]].link == DOWN
            is_down = pair in with_only_failed_paths if state == UNTOLD else state != UP
            if is_unlinked or is_down:
                failing[pair] = is_unlinked
        return failing

    def without_usable_path(self) -> set[Pair]:
        """Return the connections whose paths have all failed, whatever the state of their session."""
        failed, working = set[Pair](), set[Pair]()
        for paths in {id(letters): letters for letters in self.luns.values()}.values():  # most LUNs share theirs
            for pair, letter in paths.items():
                (working if letter in USABLE else failed).add(pair)
        return failed - working

    def content(self, returned: Collection[Pair | str] = (), *, limit: int, log: Log | None = None) -> Content:
        """Return the content of `pathfleet-fabric`. `returned`: connections and WWIDs whose paths are returning."""
        room = report.NEXUSES
        while True:
            pairs = _within_bounds(self.states, room)
            body = self._content(pairs, returned, limit, log)
            if not pairs or report.fits(body, limit):
                return body
            room = len(pairs) * 3 // 4

    def _replaced_connections(self) -> set[Pair]:
        """Return the connections that have unusable paths, but only replaced ones."""
        if not self.replaced:
            return set()
        replaced, lost = set[Pair](), set[Pair]()
        for wwid, letters in self.luns.items():
            (replaced if wwid in self.replaced else lost).update(unusable(letters))
        return replaced - lost

    def _further(self, places: Mapping[Pair, int], log: Log | None) -> Content:
        bare: list[BareDisk] = []
        # by reason, the connection of each thing that is left out
        left: dict[str, list[int | None]] = defaultdict(list)
        left[UNNAMED] += [None] * self.unnamed
        left[NO_ROOM] += [None] * (len(self.states) - len(places))
        for disk, pair in self.unmapped:
            place = places.get(pair) if pair else None
            if disk.omitted or place is None or len(bare) == _DISKS:
                left[disk.omitted or (NO_ROOM if pair else UNNAMED)].append(place)
            else:
                users = tuple(user[:_USER_LENGTH] for user in disk.users[:_USERS])
                bare.append(BareDisk(disk.device, place, disk.wwid, users))
        omitted = [_omission(reason, over) for reason, over in left.items() if over]
        lists: Content = {"outages": [*log.outages(places)] if log else [], "bare": bare, "omitted": omitted}
        lists |= self.measured.content(places)
        lists["replaced"] = sorted(places[pair] for pair in self._replaced_connections() if pair in places)
        lists["alua"] = sorted(_alua_places(self.alua, places))[:_ALUA_STATES]
        return {**({"watched": log.watched} if log else {}), **{key: each for key, each in lists.items() if each}}

    def _content(self, pairs: list[Pair], returned: Collection[Pair | str], limit: int, log: Log | None) -> Content:
        initiators = list(dict.fromkeys(initiator for initiator, _ in pairs))
        targets = list(dict.fromkeys(target for _, target in pairs))
        nexuses = [(initiators.index(pair[0]), targets.index(pair[1]), self.states[pair]) for pair in pairs]
        places = {pair: place for place, pair in enumerate(pairs)}
        luns = by_object(lambda letters: _path_pattern(letters, pairs, returned), self.luns)
        back = {wwid: letters for wwid, letters in self.luns.items() if wwid in returned} if returned else {}
        luns |= by_object(lambda letters: _path_pattern(letters, pairs, letters), back)
        return report.content(
            [self.known.initiators[name] for name in initiators],
            [self.known.targets[name] for name in targets],
            nexuses,
            luns,
            limit=limit,
            further=self._further(places, log) | self._last(pairs, limit),
        )

    def _last(self, pairs: list[Pair], limit: int) -> Content:
        """Return the field `last` within a quarter of the value. Where room is short, it has no marks."""
        alike = defaultdict[str, list[str]](list)
        for wwid, path_pattern in by_object(lambda letters: _path_pattern(letters, pairs, ()), self.last).items():
            alike[path_pattern].append(wwid)
        named = sorted((path_pattern, marks(luns)) for path_pattern, luns in alike.items())
        for rows in (named, [(path_pattern, "") for path_pattern, _ in named]):
            if rows and report.fits({"last": rows}, limit // 4):
                return {"last": rows}
        return {}


def _path_pattern(letters: Mapping[Pair, str], pairs: Iterable[Pair], back: Collection[Pair | str]) -> str:
    now = {pair: RETURNING if pair in back and letter not in USABLE else letter for pair, letter in letters.items()}
    return "".join(now.get(pair, NO_PATH) for pair in pairs)


def _alua_places(states: Iterable[AluaStates], places: Mapping[Pair, int]) -> Iterator[tuple[list[int], list[int]]]:
    """Yield the ALUA states of which all connections have a place in the report."""
    for optimized, others in states:
        if places.keys() >= optimized | others:
            yield sorted(places[pair] for pair in optimized), sorted(places[pair] for pair in others)


def _omission(reason: str, places: Sequence[int | None]) -> Omission:
    over = Counter(place for place in places if place is not None)
    # a namespace has a path over each connection of its subsystem
    count = max(over.values()) if reason == report.NAMESPACES and over else len(places)
    return Omission(reason, count, () if None in places else tuple(sorted(over)))


def observe(
    sessions: Iterable[Session],
    letters: Mapping[str, Mapping[Pair, str]],
    expected: Mapping[str, int],
    before: Known,
    ports: Iterable[Initiator] = (),
    *,
    unmapped: Iterable[str] = (),
    unread: Iterable[Pair] = (),
    closed: Collection[Pair] = (),
) -> Observation:
    """Return the current and the lost connections of a node.

    `letters`: by WWID, those of each path, empty for a LUN whose map is gone. A LUN with fewer paths than `expected`
    keeps the connections that it had: over these it is gone. `ports`: the present state of ports without a session.
    `unmapped`: LUNs with disks but no map. They have no paths, but keep the connections whose failure shows without.
    `unread`: the connections of LUNs that cannot be read now. They are kept in the same way.
    `closed`: those of them that are known to have lost their session.
    """
    sessions, ports = [*sessions], [*ports]
    luns = dict(letters)
    shared: dict[tuple[int, frozenset[Pair]], Mapping[Pair, str]] = {}
    for wwid, paths in letters.items():
        if len(paths) < expected.get(wwid, 0) and (gone := before.luns.get(wwid, frozenset()).difference(paths)):
            luns[wwid] = shared.setdefault((id(paths), gone), {**paths, **dict.fromkeys(gone, "g")})
    states = {session.pair: session.state for session in sessions}
    for paths in {id(each): each for each in luns.values()}.values():
        for pair, letter in paths.items():
            if pair not in states:
                states[pair] = GONE if letter == "g" else UNTOLD
    unlinked = {port.name for port in ports if port.link == DOWN}
    for pair in {pair for wwid in unmapped for pair in before.luns.get(wwid, ())}.union(unread).difference(states):
        # over IP, the boot may not have tried the login, and SAS lists no sessions
        port = before.initiators.get(pair[0])
        if pair in closed or pair[0] in unlinked or (port and port.transport == "fc"):
            states[pair] = GONE
    return Observation(_known(sessions, states, luns, before, ports), states, luns)


def _known(
    sessions: Iterable[Session],
    states: Iterable[Pair],
    luns: Mapping[str, Mapping[Pair, str]],
    before: Known,
    ports: Iterable[Initiator],
) -> Known:
    initiators = {name: _without_link(before.initiators.get(name) or Initiator(name, "")) for name, _ in states}
    targets = {name: before.targets.get(name) or Target(name) for _, name in states}
    for session in sessions:
        near, far = session.pair
        initiators[near] = _followed(session.initiator, initiators[near])
        targets[far] = _completed(session.target, targets[far])
    for port in ports:
        if last := initiators.get(port.name):
            initiators[port.name] = _followed(replace(port, transport=last.transport), last)
    for name, port in initiators.items():
        if name in before.initiators and len(port.physical or ()) > 1:
            initiators[name] = _with_lost_members(port, before.initiators[name])
    initiators |= {name: replace(port, fabric=None, switch=None) for name, port in initiators.items() if port.direct}
    return Known(initiators, targets, by_object(frozenset, {wwid: paths for wwid, paths in luns.items() if paths}))


def _with_lost_members(bond: Initiator, before: Initiator) -> Initiator:
    """Return a bond with the members marked that have lost their link. One that never had a cable is no loss."""
    former_members = before.physical or ()
    had_link = {member.name for member in former_members if member.link == UP or member.lost}
    members = (replace(member, lost=member.link != UP and member.name in had_link) for member in bond.physical or ())
    return replace(bond, physical=tuple(members))


def _without_link(port: Initiator) -> Initiator:
    physical, among = (of and tuple(replace(each, link=None) for each in of) for of in (port.physical, port.among))
    return replace(
        port, link=None, physical=physical, among=among, detours=None, fault=None, nvme_targets=None, without_nvme=None
    )


def _followed(now: Initiator, before: Initiator) -> Initiator:
    """Return a port with what was known of it. It keeps its former cables only while it has lost its interface."""
    found = _completed(now, before)
    if now.fabric or now.physical or now.among:
        cables = now.physical, now.among
    else:
        cables = found.physical, before.among if before.fabric or before.physical else found.among
    return found if cables == (found.physical, found.among) else replace(found, physical=cables[0], among=cables[1])


def _completed(now: AnyPort, before: AnyPort) -> AnyPort:
    """Return a port whose unreadable attributes have their last value, except the link."""
    lacking = {}
    for field in now.__struct_fields__:
        is_unreadable = field != "link" and getattr(now, field) is None
        if is_unreadable and (last_value := getattr(before, field)) is not None:
            lacking[field] = last_value
    return replace(now, **lacking) if lacking else now


class Paths(Struct, frozen=True):
    """The paths of all maps by connection.

    `letters`: by WWID. `surplus`: by WWID, the paths that share a connection with another. `devices`: one for each
    connection. `unnamed`: usable paths without a connection.
    """

    letters: dict[str, Mapping[Pair, str]]
    surplus: Counter[str]
    devices: dict[Pair, str]
    unnamed: int
    alua: frozenset[AluaStates] = frozenset()


#: Initiator port, target port, letter and priority of a path. A path in an unknown state has no letter.
_Way = tuple[str | None, str | None, str | None, int]
Ways = tuple[_Way, ...]


def ways(verdict: Verdict, ports: Mapping[str, Port], access: Mapping[str, str | None]) -> Ways:
    """Return the ways of a map's paths, which are equal for most maps."""
    found: list[_Way] = []
    for group in verdict.map.path_groups:
        for path in group.paths:
            # the usual case of `ends_of` and `_letter`, because two calls for each path would double the time
            if path.chk_st == "ready" and path.dm_st == "active" and path.marginal_st != "marginal":
                letter: str | None = "u"
            else:
                letter = _letter(path, access)
            priority = path.pri if path.pri in _IS_OPTIMIZED else 0  # measured priorities would make all maps differ
            port = ports.get(path.dev)
            if port is not None and port.initiator and port.target:
                found.append((port.initiator, port.target, letter, priority))
            else:
                found.append((*ends_of(path, ports), letter, priority))
    return tuple(found)


def paths_of(
    verdicts: Iterable[Verdict],
    ports: Mapping[str, Port],
    portals: Portals,
    access: Mapping[str, str | None],
    ways_of: Reused[Verdict, Ways] | None = None,
) -> Paths:
    """Return the paths of these maps.

    `access`: the ALUA state of failed path devices. `ways_of` is `ways` with the results of the last call.
    """
    verdicts = tuple(verdicts)
    found, unnamed = Paths({}, Counter(), {}, 0), 0
    refusing = {device: state for device, state in access.items() if state in _LETTER_OF}
    of_maps = (ways_of or Reused(ways))(verdicts, ports, refusing)
    idents, wwids = [*map(id, of_maps)], [verdict.map.uuid for verdict in verdicts]
    last = dict(zip(idents, range(len(idents)), strict=True))
    kinds = {ident: _kind(of_maps[number], portals) for ident, number in last.items()}
    found.letters.update({wwid: kinds[ident].letters for wwid, ident in zip(wwids, idents, strict=True) if wwid})
    if any(kind.unnamed or kind.surplus for kind in kinds.values()):
        for wwid, kind in zip(wwids, map(kinds.__getitem__, idents), strict=True):
            unnamed += kind.unnamed
            if kind.surplus:
                found.surplus[wwid] += kind.surplus
    for number in sorted(last.values()):
        devices = [path.dev for group in verdicts[number].map.path_groups for path in group.paths]
        found.devices.update({pair: devices[place] for pair, place in kinds[idents[number]].places.items()})
    # the kernel keeps ALUA states by WWID, so it mixes up those of two LUNs in one map
    of_one_lun = [of_maps[number] for number in last.values() if not has_two_luns(verdicts[number].map, ports)]
    alua = frozenset(filter(all, (_alua_states(its, portals) for its in of_one_lun)))
    return replace(found, unnamed=unnamed, alua=alua)


def _alua_states(its: Ways, portals: Portals) -> AluaStates:
    """Return the ALUA states of a map's usable paths. Both sets are empty unless they are known for all of these."""
    optimized, others = set[Pair](), set[Pair]()
    for initiator, target, letter, priority in its:
        if letter is None or letter not in USABLE:
            continue
        pair = portals.pair(initiator, target)
        if pair is None or priority not in _IS_OPTIMIZED:
            return frozenset(), frozenset()
        (optimized if _IS_OPTIMIZED[priority] else others).add(pair)
    return frozenset(optimized), frozenset(others)


class _Kind(Struct):
    """Maps with the same ways. `places` has the first path over each connection."""

    letters: dict[Pair, str] = {}
    places: dict[Pair, int] = {}
    surplus: int = 0
    unnamed: int = 0


def _kind(its: Ways, portals: Portals) -> _Kind:
    kind = _Kind()
    for place, (initiator, target, letter, _priority) in enumerate(its):
        pair = portals.pair(initiator, target)
        if letter is None:  # it has neither failed nor gone
            kind.unnamed += 1
            kind.surplus += 1
        elif pair is None:
            kind.unnamed += letter in USABLE
        elif pair in kind.letters:
            kind.letters[pair] = min(kind.letters[pair], letter, key=_BEST_FIRST.index)
            kind.surplus += 1
        else:
            kind.letters[pair], kind.places[pair] = letter, place
    return kind


def letters(verdicts: Iterable[Verdict], ports: Mapping[str, Port]) -> dict[str, Mapping[Pair, str]]:
    """Return by WWID the letter of each connection over which a map has a path."""
    return paths_of(verdicts, ports, Portals(), {}).letters


def _letter(path: Path, access: Mapping[str, str | None]) -> str | None:
    if not usable(path):
        if nvme.is_unknown(path):
            return None
        state = nvme.REFUSING.get(path.chk_st) if path.dev_st == nvme.LIVE else access.get(path.dev)
        return _LETTER_OF.get(state or "", "d")
    if path.marginal_st == "marginal":
        return "m"
    return "s" if path.chk_st in STANDBY_CHECKS else "u"


def returned(
    before: Mapping[Pair | str, float],
    old: set[Pair | str],
    new: set[Pair | str],
    now: float,
    diskless: Collection[Pair] = (),
) -> dict[Pair | str, float]:
    """Return the connections and LUNs that began to work recently, each with the time. `old` and `new` work."""
    times = before if new is old else {**before, **dict.fromkeys(new - old, now)}
    recent = {}
    for subject, time in times.items():
        limit_seconds = _SCAN_SECONDS if subject in diskless else _RETURN_SECONDS
        if subject in new and abs(now - time) < limit_seconds:
            recent[subject] = time
    return recent


def diskless(luns: Iterable[Mapping[Pair, str]]) -> set[Pair]:
    """Return the connections over which the paths of all these LUNs are gone."""
    paths = {path for letters in {id(each): each for each in luns}.values() for path in letters.items()}
    return {pair for pair, _ in paths} - {pair for pair, letter in paths if letter != "g"}


def _within_bounds(states: Mapping[Pair, str], room: int) -> list[Pair]:
    """Return as many connections as readers take, in the order of their names. Those that are gone go first."""
    order = sorted(states, key=lambda pair: (states[pair] == GONE, pair))
    ends: tuple[set[str], set[str]] = (set(), set())
    kept = []
    for pair in order[:room]:
        if len(ends[0] | {pair[0]}) <= report.INITIATORS and len(ends[1] | {pair[1]}) <= report.TARGETS:
            ends[0].add(pair[0])
            ends[1].add(pair[1])
            kept.append(pair)
    return sorted(kept)


def _groups(luns: Mapping[str, frozenset[Pair]]) -> Iterator[tuple[list[Pair], list[str]]]:
    by_pairs: dict[frozenset[Pair], list[str]] = {}
    for wwid, pairs in luns.items():
        by_pairs.setdefault(pairs, []).append(wwid)
    for pairs, wwids in by_pairs.items():
        yield sorted(pairs), sorted(wwids)


class Memory(Struct, frozen=True, omit_defaults=True):
    """The state file: `Known`, with one entry for all LUNs that have the same connections, and what the agent saw."""

    initiators: tuple[Initiator, ...] = ()
    targets: tuple[Target, ...] = ()
    luns: tuple[tuple[tuple[Pair, ...], tuple[str, ...]], ...] = ()
    #: A stored file can have it. `outages` has replaced it.
    losses: tuple[tuple[Pair, tuple[float, ...]], ...] = ()
    outages: tuple[Entry, ...] = ()
    unmapped: tuple[Unmapped, ...] = ()
    stages: tuple[Stage, ...] = ()


def memory(known: Known, outages: tuple[Entry, ...] = (), unmapped: tuple[Unmapped, ...] = ()) -> Memory:
    """Return the content of the state file."""
    groups = tuple((tuple(pairs), tuple(wwids)) for pairs, wwids in sorted(_groups(known.luns)))
    return Memory(
        tuple(known.initiators.values()), tuple(known.targets.values()), groups, outages=outages, unmapped=unmapped
    )


def remembered(kept: Memory) -> Known:
    """Return the ports and connections from the state file."""
    portals = Portals(sorted(port.name for port in kept.targets))
    initiators = {port.name: port for port in kept.initiators}
    targets = {port.name: port for port in kept.targets if portals.name(port.name) == port.name}
    luns: dict[str, frozenset[Pair]] = {}
    for stored_pairs, wwids in kept.luns:
        pairs = frozenset((initiator, portals.name(target)) for initiator, target in stored_pairs)
        luns |= dict.fromkeys(wwids, pairs)
    return Known(initiators, targets, luns)
