"""What `cluster.storage.guard` asks and answers: the possible users of a LUN, a volume or the name of a map."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from msgspec import Struct

from pathfleet.core.report.users import GUEST, User
from pathfleet.core.storage.tasks import Holder, MapUse
from pathfleet.core.text.quantities import duration_text
from pathfleet.core.text.words import listed
from pathfleet.core.use.guests.last_known import UNNAMED, title
from pathfleet.core.use.guests.references import Reference
from pathfleet.core.use.states import Need
from pathfleet.errors import PathfleetError


class Target(Struct, frozen=True):
    """The object of a change: one LUN, the `map_name` of one LUN, or the `volume` `GROUP/NAME` on the group's LUNs.

    `nodes`: only users on these nodes count. None stands for all, including forgotten ones. `keeping`: a volume group
    that stays on the LUN, so that its users do not count.
    """

    luns: tuple[str, ...]
    nodes: tuple[str, ...] | None = None
    map_name: str | None = None
    volume: str | None = None
    keeping: str | None = None

    def includes(self, node: str) -> bool:
        """Return whether the users on a node count."""
        return self.nodes is None or node in self.nodes


class LastSeen(Struct, frozen=True):
    """Users in the last report of a node that gave no reply."""

    node: str
    users: tuple[User, ...]
    age_seconds: int | None = None
    is_forgotten: bool = False

    @property
    def named(self) -> list[User]:
        """The users that the report names."""
        return [user for user in self.users if user.kind != UNNAMED]

    @property
    def report(self) -> str:
        """The report as the subject of a sentence."""
        node = f"the forgotten node {self.node}" if self.is_forgotten else self.node
        age = "" if self.age_seconds is None else f", {duration_text(self.age_seconds)} ago,"
        return f"the last report of {node}{age}"

    def __str__(self) -> str:
        if not self.named:
            return f"{self.report} has the LUN, but does not name all its guests and mounts"
        names = listed(map(title, self.named), 5)
        if all(user.kind == GUEST for user in self.named):
            return f"{self.report} shows that {names} {'run' if self.named[1:] else 'runs'} there"
        return f"{self.report} shows {names} on the LUN"


class Usage(Struct, frozen=True):
    """The possible users of a target."""

    target: Target
    #: The replies about its first LUN, and the errors of the nodes that gave none.
    uses: Mapping[str, MapUse] = {}
    silent: Mapping[str, PathfleetError] = {}
    #: By node, the current holders, and the users of a namespace that is gone.
    holders: Mapping[str, tuple[Holder, ...]] = {}
    lost: Mapping[str, tuple[User, ...]] = {}
    #: The guests whose configuration refers to it, and those with a disk that may be on any LUN.
    configured: tuple[Reference, ...] = ()
    unplaced: tuple[Reference, ...] = ()
    #: Its users on silent, left-out and forgotten nodes, and the other users of its LUNs there.
    last_seen: tuple[LastSeen, ...] = ()
    nearby: tuple[LastSeen, ...] = ()
    #: The storages of Proxmox VE that offer the LUN to guests.
    offering: tuple[str, ...] = ()
    #: The errors of files that may name further users.
    unread: tuple[str, ...] = ()
    #: By node, what needs the LUN without holding it.
    needs: Mapping[str, tuple[Need, ...]] = {}
    #: The shared storages that were last seen on the LUN, and their guests that are not among `configured`.
    last_storages: tuple[str, ...] = ()
    last_configured: tuple[Reference, ...] = ()
    #: The nodes that were not queried, and those of them that have just announced their shutdown.
    left_out: tuple[str, ...] = ()
    shut_down: tuple[str, ...] = ()

    @property
    def users(self) -> tuple[str, ...]:
        """All known users in words, each with its node."""
        texts = [f"node {node}: {', '.join(map(str, held))}" for node, held in self.holders.items()]
        texts += (f"node {node}: {', '.join(map(title, users))}" for node, users in self.lost.items())
        texts += map(str, (*self.configured, *self.last_configured))
        texts += (str(seen) for seen in self.last_seen if seen.named)
        return tuple(texts)

    @property
    def doubts(self) -> tuple[str, ...]:
        """The reasons why there may be further users."""
        silent = (f"cannot check node {node}: {error}" for node, error in self.silent.items())
        return *silent, *(str(seen) for seen in self.last_seen if not seen.named), *self.unread, *self.unplaced_disks

    @property
    def unplaced_disks(self) -> Iterator[str]:
        """The doubt about the disks that may be on any LUN."""
        disks = (f"{found.disks[0].source} of {found.guest.title} on {found.guest.node}" for found in self.unplaced)
        if names := listed(disks, 10):
            yield (
                f"cannot check whether LUN {self.target.luns[0]} holds {names}; `pvesm path VOLUME` on the guest's"
                " node shows the device of a volume"
            )
