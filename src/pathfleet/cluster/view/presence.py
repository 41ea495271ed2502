"""Which nodes are online. While the store fails, missing heartbeats do not make a node offline."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from pathfleet.store import ONLINE_SECONDS, Members


class Presence:
    """The online state of each node, None if unknown. `own` is this node, which always runs.

    The store is `away` while it cannot be read or rejects heartbeats. After that, nodes have time to send one before
    they count as offline, and they are unknown until their values are current.
    """

    def __init__(self, own: str | None, clock: Callable[[], float]) -> None:
        self._own = own
        self._clock = clock
        self._online: dict[str, bool | None] = {}
        self._behind: set[str] = set()
        self._away_since: float | None = None
        self._back_at = float("-inf")
        self._is_refused = False

    def take(self, members: Members) -> None:
        """Update the nodes. A node that went offline while the store was away is unknown."""
        before, shown, now = self._online, self.now(), self._clock()
        is_settled = self._away_since is None and now - self._back_at > ONLINE_SECONDS
        # an election that this view has not noticed was too short to hide anything
        trusted = {node for node, is_online in shown.items() if is_online and is_settled}
        self._behind = {node for node, member in members.nodes.items() if member.is_behind} - trusted
        self._is_refused = bool(members.refusal)
        self._online = {
            node: None
            if node in self._behind or (member.online is False and not is_settled and before.get(node) is not False)
            else member.online
            for node, member in members.nodes.items()
        }

    def away(self, *, is_away: bool) -> None:
        """Record whether the store is away."""
        if is_away and self._away_since is None:
            self._away_since = self._clock()
        elif not is_away and self._away_since is not None:
            self._away_since, self._back_at = None, self._clock()

    @property
    def is_old(self) -> bool:
        """Whether the last reading is out of date. It is at once if the store says that it takes no writes."""
        is_long = self._away_since is not None and self._clock() - self._away_since > ONLINE_SECONDS
        return is_long or self._is_refused

    def now(self) -> Mapping[str, bool | None]:
        """Return the current online state of each node."""
        found = dict.fromkeys(self._online) if self.is_old else dict(self._online)
        own = None if self._own in self._behind else self._own
        return {node: True if node == own else is_online for node, is_online in found.items()}
