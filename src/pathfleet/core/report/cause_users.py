"""The guests, mounts and volume groups that a loss of paths affects."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from typing import Final, Literal, NamedTuple

from msgspec import Struct

from pathfleet.core.report.users import (
    CRASHED,
    FORMER,
    GROUP,
    GUEST,
    HIDEPID,
    MOUNT,
    OLD,
    POOL,
    PROGRAM,
    SERVICE,
    STARTING,
    UNTRUSTED,
    User,
    Users,
    rank,
)
from pathfleet.core.text.typed_names import in_order, natural
from pathfleet.core.text.words import count, listed

Fate = Literal["no-path", "stalled", "offline", "standby", "unsteady", "last-path", "no-spare", "fewer-paths"]
GuestState = Literal["running", "stopped", "unknown"]
#: A fate, a node, and the LUNs that have it there.
Hit = tuple[Fate, str, Collection[str]]


class Predicate(Struct, frozen=True):
    """The words that follow the subject of a sentence, for one subject and for several."""

    singular: str
    plural: str

    def for_count(self, subjects: int) -> str:
        """Return the form for this number of subjects."""
        return self.plural if subjects > 1 else self.singular


#: A cause or an answer lists this number of users.
LISTED: Final = 200
_MOST_NAMED: Final = 4
#: The worst fate comes first.
_PREDICATES: Final[Mapping[Fate, Predicate]] = {
    "no-path": Predicate("has a LUN without a path", "have a LUN without a path"),
    "stalled": Predicate("waits for its I/O", "wait for their I/O"),
    "offline": Predicate("goes offline", "go offline"),
    "standby": Predicate("waits for a failover", "wait for a failover"),
    "unsteady": Predicate("runs on flapping or slow paths", "run on flapping or slow paths"),
    "last-path": Predicate("runs on its last path", "run on their last path"),
    "no-spare": Predicate("has a single point of failure", "have a single point of failure"),
    "fewer-paths": Predicate("runs on fewer paths", "run on fewer paths"),
}
_PREFIXES: Final = {GROUP: "volume group ", POOL: "ZFS pool ", PROGRAM: "program "}
_NOUNS: Final = {
    MOUNT: "mount",
    POOL: "ZFS pool",
    GROUP: "volume group",
    SERVICE: "service",
    PROGRAM: "program",
    FORMER: "former user",
    CRASHED: "crashed guest",
}
_GUESTS_NAMED: Final = 3
_UNSEEN: Final = {
    HIDEPID: "The guests on {} are unknown, because /proc has hidepid.",
    UNTRUSTED: "Guests that ordinary users run on {} are unknown.",
    STARTING: "The guests and mounts on {} are not reported yet.",
    OLD: "The guests and mounts on {} are unknown until pathfleet is upgraded there.",
}
_NOT_REPORTED: Final = "Further guests and mounts on {} are not in the report."


class UsedDisk(Struct, frozen=True):
    """A disk that `users` on a node use without a map, so it has one path. Without any, they are unknown."""

    node: str
    device: str
    users: tuple[str, ...] = ()
    wwid: str | None = None


class NodeUser(NamedTuple):
    """A user of LUNs on a node."""

    node: str
    kind: str
    name: str


#: The WWIDs of each user.
UsedLuns = dict[NodeUser, frozenset[str]]


class AffectedUser(Struct, frozen=True):
    """A `guest`, `mount`, `volume-group`, `zfs-pool`, `service` or `program`, with the worst `effect` on its LUNs."""

    node: str
    kind: str
    name: str
    effect: Fate


class Destinations(Struct, frozen=True):
    """The other nodes that are `able` to reach all LUNs of a guest now, that are `unable` to, and that are `unknown`.

    It covers only multipath. `reasons` has a word by node, such as `no-path`; an able one can have `last-path`
    or `fewer-paths`.
    """

    guest: str
    node: str
    state: GuestState
    able: tuple[str, ...]
    unable: tuple[str, ...]
    unknown: tuple[str, ...]
    reasons: Mapping[str, str]


class Blocked(Struct, frozen=True):
    """The stopped guests that need LUNs without a path. `doubts`: sentences about those that may be missing."""

    guests: tuple[AffectedUser, ...] = ()
    doubts: tuple[str, ...] = ()
    #: The guests that need these LUNs, and may be running or stopped.
    unsure: tuple[AffectedUser, ...] = ()

    def sentences(self, verb: str, most: int = _MOST_NAMED) -> tuple[str, ...]:
        """Return a sentence such as `Stopped VM 104 (erp) on pve3 cannot start.`, followed by the doubts."""
        if not self.guests:
            return self.doubts
        names = listed(_names_with_nodes(self.guests), most)
        return (f"Stopped {names} {verb} start.", *self.doubts)


#: Returns what is blocked without these LUNs, each given with a node.
Blocking = Callable[[Iterable[tuple[str, Collection[str]]]], Blocked]


def users_on(luns: Mapping[str, set[str] | frozenset[str]], users: Mapping[str, Iterable[User]]) -> UsedLuns:
    """Return the users of some LUNs, each with its share of them. Both arguments are by node."""
    used: UsedLuns = {}
    for node, wwids in luns.items():
        for user in users.get(node, ()):
            if share := user.luns & wwids:
                key = NodeUser(node, user.kind, user.name)
                used[key] = share.union(used.get(key, ()))
    return used


def guests_among(used: UsedLuns) -> UsedLuns:
    """Return only the guests."""
    return {user: luns for user, luns in used.items() if user.kind == GUEST}


def affected_users(hits: Iterable[Hit], known: Mapping[str, Users]) -> tuple[AffectedUser, ...]:
    """Return the users of these LUNs, the worst effect first, and guests before others. `known`: users by node."""
    users = {node: report.users for node, report in known.items() if report.users}
    if not users:
        return ()
    luns_by_fate: dict[Fate, dict[str, set[str]]] = {fate: {} for fate in _PREDICATES}
    for fate, node, wwids in hits:
        if node in users:
            luns_by_fate[fate].setdefault(node, set()).update(wwids)
    worst: dict[NodeUser, Fate] = {}
    for fate, luns in luns_by_fate.items():
        for user in by_kind_and_node(users_on(luns, users)):
            worst.setdefault(user, fate)
    return tuple(AffectedUser(*user, fate) for user, fate in worst.items())


def by_kind_and_node(users: Iterable[NodeUser]) -> list[NodeUser]:
    """Return guests before other users, and those of one kind in the order of their nodes."""
    return sorted(users, key=lambda user: (rank(user.kind), natural(user.node)))


def sentences(users: Sequence[AffectedUser], *, would: bool = False, most: int = _MOST_NAMED) -> Iterator[str]:
    """Yield a sentence for each effect, such as `VM 104 (erp) on pve3 runs on its last path.`."""
    for fate, predicate in _PREDICATES.items():
        names = _names_with_nodes([user for user in users if user.effect == fate])
        if not names:
            continue
        ending = f"would {predicate.plural}" if would else predicate.for_count(len(names))
        sentence = f"{listed(names, most)} {ending}."
        yield sentence[0].upper() + sentence[1:]


def incomplete(nodes: Iterable[str], known: Mapping[str, Users]) -> tuple[str, ...]:
    """Return those nodes that cannot see all their users, or whose report has no room for all.

    `known`: the reported users by node. A node without such a report is not returned.
    """
    reporting = {node for node in nodes if node in known}
    return tuple(in_order(node for node in reporting if known[node].unseen or known[node].cut))


def caveats(nodes: Iterable[str], known: Mapping[str, Users]) -> Iterator[str]:
    """Yield a sentence for each reason why these nodes do not report all users. `known`: the users by node."""
    nodes_by_template: dict[str, list[str]] = defaultdict(list)
    for node in nodes:
        reason = known[node].unseen or ""
        template = _UNSEEN.get(reason, _NOT_REPORTED)
        nodes_by_template[template].append(node)
    return (template.format(listed(its_nodes)) for template, its_nodes in nodes_by_template.items())


def used_by(users: Collection[NodeUser], incomplete_nodes: Collection[str]) -> str:
    """Return a clause such as `; in use by VM 104 on pve3`, or an empty text."""
    clause = ""
    if users:
        clause += f"; in use by {listed(_names_with_nodes(by_kind_and_node(users)), _MOST_NAMED)}"
    if incomplete_nodes:
        clause += f"; not all guests and mounts on {listed(incomplete_nodes)} are known"
    return clause


def by_name(users: Iterable[NodeUser]) -> list[str]:
    """Return a text such as `VM 104 on pve3` for each user, guests first."""
    return _names_with_nodes(sorted(users, key=lambda user: (rank(user.kind), natural(user.name))))


def summary(users: Collection[tuple[str, str, str]]) -> str:
    """Return a short list such as `VM 101, VM 102, 4 mounts`. Each user is a node, a kind and a name."""
    names_by_kind: dict[str, list[str]] = defaultdict(list)
    for _node, kind, name in users:
        names_by_kind[kind].append(name)
    kinds = sorted(names_by_kind, key=lambda kind: (rank(kind), kind))
    return ", ".join(_kind_summary(kind, names_by_kind[kind]) for kind in kinds)


def _kind_summary(kind: str, names: Collection[str]) -> str:
    """Return the names of a few users of one kind, or their number if they are many."""
    most_named = _GUESTS_NAMED if kind == GUEST else 1
    if len(names) <= most_named:
        prefix = _PREFIXES.get(kind, "")
        return ", ".join(prefix + name for name in in_order(names))
    if kind in _NOUNS:
        return count(len(names), _NOUNS[kind])
    are_vms = all(name.startswith("VM ") for name in names)
    return count(len(names), "VM" if are_vms else kind)


def named(user: NodeUser | AffectedUser) -> str:
    """Return the name of a user within a sentence, such as `volume group data`."""
    return _PREFIXES.get(user.kind, "") + user.name


def name_or_count(nodes: Collection[str]) -> str:
    """Return the name of a single node, or a count such as `3 nodes`."""
    return count(len(nodes), "node") if len(nodes) > 1 else next(iter(nodes))


def _names_with_nodes(users: Iterable[NodeUser | AffectedUser]) -> list[str]:
    """Return each user once, such as `VM 104 on pve3` or `volume group data on 3 nodes`."""
    nodes_by_name: dict[str, list[str]] = defaultdict(list)
    for user in users:
        nodes_by_name[named(user)].append(user.node)
    return [f"{name} on {name_or_count(nodes)}" for name, nodes in nodes_by_name.items()]
