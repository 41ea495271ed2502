"""Judge this node alone by the usual rules, and follow its impact over time. Nothing here needs the store."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Final

from msgspec.structs import replace

from pathfleet.cluster.alerts.node_state import Unsent
from pathfleet.core.alerts import node_handover, node_impact
from pathfleet.core.alerts.conditions import Condition, harm_of, problems_of
from pathfleet.core.alerts.from_problems import of_problems
from pathfleet.core.alerts.impact import LastMaps
from pathfleet.core.alerts.onsets import Onsets
from pathfleet.core.alerts.record import Record
from pathfleet.core.alerts.routes import Route
from pathfleet.core.doctor.acknowledged_guests import covers_guests
from pathfleet.core.doctor.impacts import queue_of
from pathfleet.core.doctor.problems.examined import Examined
from pathfleet.core.doctor.problems.outputs import IO_FAILED, Harm, ProblemImpact
from pathfleet.core.view.status import Status
from pathfleet.core.view.view import Source, View

#: A shorter loss of paths sends no alert, as with the store.
_BRIEF_SECONDS: Final = 10
#: Until then, the cluster gets the chance to send an alert with a cause, because the store may just be restarting.
_HEAD_START_SECONDS: Final = 20
#: If the cluster has sent nothing after this time, its senders are stuck or do not get this node's reports.
_OVERDUE_SECONDS: Final = 45
#: An impact that has ended is kept for this time, because it takes a while to notice that the store fails.
_KEPT_SECONDS: Final = 30
#: If the cluster has seen an impact for this time, it has announced it, or an admin has muted it.
_DECIDED_SECONDS: Final = 120
#: An impact that was overdue at a restart waits this long, so that the agent can read what the cluster has sent.
_RESUMED_SECONDS: Final = 4


@dataclass
class OwnImpact:
    """Lost LUNs or failed I/O on this node, which may need an alert of its own. Its times are monotonic."""

    condition: Condition
    first_seen: float
    last_seen: float
    #: Since when the cluster can have seen all of it: the store has worked, and it has not grown.
    visible_to_cluster_since: float
    #: Since when it has a part that the cluster has yet to announce. This node steps in `_OVERDUE_SECONDS` later.
    deadline_start: float
    is_handed_over: bool = False  # the cluster's record has this node's alert about it
    is_present: bool = True
    is_decided: bool = False  # the cluster has announced it, or an admin has muted it
    #: Whether the store has worked during it. If not, the cluster's alerts may be about an earlier impact.
    has_had_store: bool = False
    #: The cluster's record of alerts, as last read during this impact.
    cluster_record: Record = field(default_factory=Record)
    #: Whether it is possible that no node steps in for a sender that hangs. Its end then does not stop its deadline.
    may_lack_standby: bool = False

    def is_due(self, clock: float) -> bool:
        """Return whether it has lasted long enough for a message."""
        return self.last_seen - self.first_seen >= _BRIEF_SECONDS and clock - self.first_seen >= _HEAD_START_SECONDS

    def is_gathering(self, clock: float) -> bool:
        """Return whether further failed I/O is so new that it may lack LUNs, which return one after the other."""
        return self.condition.kind == IO_FAILED and clock - self.deadline_start < _HEAD_START_SECONDS

    def is_overdue(self, clock: float) -> bool:
        """Return whether this node must step in, because the cluster should have announced its users by now."""
        if self.is_handed_over or not node_impact.users_of(self.condition):
            return False
        has_lasted = self.last_seen - self.first_seen >= _HEAD_START_SECONDS
        # an impact that is over needs no message from this node, unless a hung sender may have missed it
        keeps_deadline = self.is_present or (self.may_lack_standby and has_lasted)
        return keeps_deadline and clock - self.deadline_start >= _OVERDUE_SECONDS

    def informed(self, routes: Mapping[str, Route]) -> set[str]:
        """Return the routes that are known to have the cluster's message about it."""
        if self.is_decided:  # the cluster has had enough time, so only a route with a waiting message lacks it
            return routes.keys() - node_handover.waiting_routes(self.cluster_record, self.condition)
        return node_handover.informed_routes(self.cluster_record, self.condition)

    def is_announced(self, routes: Mapping[str, Route]) -> bool:
        """Return whether the cluster has sent it, or holds this node's own alert until a cause has settled."""
        return node_handover.is_in_cluster_record(self.cluster_record, self.condition) or bool(self.informed(routes))

    def uninformed(self, routes: Mapping[str, Route]) -> set[str]:
        """Return the routes that need a message. One that fails is no reason to repeat it to the others."""
        informed = self.informed(routes)
        if not informed:
            return {*routes}
        return routes.keys() - informed - node_handover.failing_routes(self.cluster_record)

    @property
    def is_covered_by_cluster(self) -> bool:
        """Whether the cluster's open errors have all of it."""
        return bool(node_handover.announcements(self.cluster_record, self.condition))

    @property
    def has_unannounced_users(self) -> bool:
        """Whether it has users that the cluster has yet to announce."""
        return bool(node_impact.users_of(self.condition)) and not self.is_decided and not self.is_covered_by_cluster

    def grow(self, clock: float) -> None:
        """Note that further LUNs or users are affected, so that the cluster must announce the impact again.

        The wait for the cluster starts over, unless earlier users still wait for their message, which must not be
        delayed.
        """
        if not self.has_unannounced_users:
            self.deadline_start = clock
        self.visible_to_cluster_since = clock
        self.is_decided = self.is_handed_over = False

    def note_store(self, clock: float, *, works: bool) -> None:
        """Note whether the store works. Once the cluster has seen the impact for long enough, it counts as decided."""
        if works:
            self.has_had_store = True
        else:  # the cluster cannot see it, so this time does not count
            self.visible_to_cluster_since = clock
        if clock - self.visible_to_cluster_since >= _DECIDED_SECONDS:
            self.is_decided = True


def overdue_among(unsent: Mapping[str, Unsent], clock: float) -> set[str]:
    """Return the ids of the impacts whose message a crash loop has held back.

    After a single restart the wait starts over, because another node has probably sent the message meanwhile.
    """
    in_loop = {name: impact for name, impact in unsent.items() if impact.restarts > 1}
    return {name for name, impact in in_loop.items() if clock - impact.since >= _OVERDUE_SECONDS}


def _extent(condition: Condition) -> set[str]:
    """Return all that a condition affects, to notice when it grows."""
    return {*condition.luns, *condition.marks, *node_impact.users_of(condition)}


class OwnView:
    """This node's judgment of itself: a `view` with only this node, and by id the `impacts` that may need alerts."""

    def __init__(self, node: str, now: float) -> None:
        self.view = View(node)
        self.view.update(now)  # so that each cause has a start
        self.view.online = {node: True}
        self.impacts: dict[str, OwnImpact] = {}
        #: The conditions behind the impacts, including those that are not due.
        self.conditions: tuple[Condition, ...] = ()
        self._node = node
        self._files: Mapping[str, bytes] | None = None
        self._last_maps = LastMaps()
        self.onsets = Onsets(is_own=True)
        #: When each condition was first seen.
        self._began: dict[str, float] = {}

    def judge(self, values: Mapping[str, bytes], files: Mapping[str, bytes], now: float) -> None:
        """Run the rules on this node alone, and keep as `conditions` those that it would have to send itself.

        `values` are its readings, and `files` the last known files of the cluster.
        """
        if files != self._files:
            self.view.take_files(files, now)
            self._files = files
        self.view.source = Source(own_values=values, is_unread=True)
        self.view.update(now)
        examined = replace(self.view.examined(now), noticed=self.view.noticed)
        earlier = self._last_maps.follow(examined.columns)
        conditions = of_problems(self.view.problems(now), examined, self.view.for_alerts(now), earlier)
        conditions = self.onsets.dated(conditions, examined.columns, int(now))
        unexplained = (condition for condition in conditions if not condition.is_postponed)  # by routine work
        self.conditions = tuple(condition for condition in unexplained if node_impact.own_id(condition, self._node))
        self._began = {condition.id: self._began.get(condition.id, now) for condition in self.conditions}

    def follow(
        self,
        now: float,
        clock: float,
        *,
        has_store: bool,
        overdue: Collection[str] = (),
        may_lack_standby: bool = False,
    ) -> None:
        """Add, extend and forget impacts, so that they match the conditions that `judge` has found.

        `overdue` has the ids of those that were overdue when the agent restarted. `clock` is a monotonic time.
        """
        present = {condition.id: condition for condition in self._joined(now, overdue, has_store=has_store)}
        for name, condition in present.items():
            if name not in self.impacts:
                self.impacts[name] = self._new_impact(
                    condition, clock, was_overdue=name in overdue, may_lack_standby=may_lack_standby
                )
            impact = self.impacts[name]
            if _extent(condition) - _extent(impact.condition):
                impact.grow(clock)
            impact.condition = replace(condition, since=impact.condition.since or int(now))
            impact.last_seen = clock
        for name, impact in tuple(self.impacts.items()):
            impact.is_present = name in present
            impact.may_lack_standby = may_lack_standby
            impact.note_store(clock, works=has_store)
            if clock - impact.last_seen > _KEPT_SECONDS:
                del self.impacts[name]

    def _new_impact(
        self, condition: Condition, clock: float, *, was_overdue: bool, may_lack_standby: bool
    ) -> OwnImpact:
        """Return an impact that is first seen now, with the start of its wait for a message from the cluster.

        When that wait runs out, this node sends the alert itself. In two cases, a part of the wait has passed already.
        """
        first_seen = clock
        if was_overdue:  # its wait had run out before the agent restarted, so only `_RESUMED_SECONDS` are left
            first_seen = clock - _OVERDUE_SECONDS + _RESUMED_SECONDS
        deadline_start = first_seen
        # Failed I/O shows only when a path returns, so it keeps the deadline of the outage that has caused it.
        # That hurry is only for when no other node may replace a hung sender. Otherwise both would send.
        if condition.kind == IO_FAILED and may_lack_standby:
            outage = self.impacts.get(node_impact.paths_id(self._node))
            if outage and outage.has_unannounced_users:
                deadline_start = min(first_seen, outage.deadline_start or first_seen)
        return OwnImpact(
            condition=condition,
            first_seen=first_seen,
            last_seen=clock,
            visible_to_cluster_since=clock,
            deadline_start=deadline_start,
        )

    def forget_unconfirmed_records(self) -> None:
        """Drop the cluster's record from each impact during which the store has not worked. It may be out of date."""
        for impact in self.impacts.values():
            if not impact.has_had_store:
                impact.cluster_record = Record()

    def _joined(self, now: float, overdue: Collection[str], *, has_store: bool) -> list[Condition]:
        """Return the conditions for the two alerts that a node can send itself: lost LUNs, and failed I/O.

        Each joins the unmuted conditions of its kind that are almost due, or all of them once its impact is known.
        """
        examined = replace(self.view.examined(now), noticed=self.view.noticed)
        groups: dict[str | None, list[Condition]] = {}
        for condition in self.conditions:
            name = node_impact.own_id(condition, self._node)
            lasted = now - (condition.since or self._began[condition.id])
            is_known = name in self.impacts or name in overdue
            # an impact waits `_BRIEF_SECONDS` itself, so it must begin that much before the delay is over
            is_almost_due = lasted + _BRIEF_SECONDS >= node_impact.waiting_seconds(condition)
            if (is_known or is_almost_due) and not self._is_silenced(condition, examined):
                groups.setdefault(name, []).append(condition)
        return [node_impact.joined(group, self._node, examined, has_store=has_store) for group in groups.values()]

    def _is_silenced(self, condition: Condition, examined: Examined) -> bool:
        """Return whether an admin has muted a condition, with all guests that it affects now."""
        outage = {self._node: condition.luns}
        mutes = (mute for mute in examined.mutes if covers_guests(mute, outage, examined.columns))
        return node_impact.is_silenced(condition, self._node, mutes)

    def harm(self, impacts: Collection[Condition], now: float) -> tuple[Harm, ...]:
        """Return the harm of the conditions of some `impacts`."""
        examined = replace(self.view.examined(now), noticed=self.view.noticed)
        return harm_of(self._behind(impacts), examined)

    def queue(self, impacts: Collection[Condition], now: float) -> ProblemImpact:
        """Return what happens to the I/O of the conditions of some `impacts`."""
        return queue_of(problems_of(self._behind(impacts)), self.view.examined(now))

    def _behind(self, impacts: Collection[Condition]) -> list[Condition]:
        """Return the conditions that were joined into some impacts."""
        names = {impact.id for impact in impacts}
        return [condition for condition in self.conditions if node_impact.own_id(condition, self._node) in names]

    def unannounced(self, routes: Mapping[str, Route], now: float) -> set[str]:
        """Return the ids of the current impacts that the cluster is not known to have sent, even if none is due."""
        examined = self.view.examined(now)
        unmuted = (condition for condition in self.conditions if not self._is_silenced(condition, examined))
        current = {name for condition in unmuted if (name := node_impact.own_id(condition, self._node))}
        return current - {name for name, impact in self.impacts.items() if impact.is_announced(routes)}

    def status(self, trouble: str, now: float) -> Status:
        """Return the status of this node, with the trouble of the store as a problem."""
        view = self.view.copy()
        view.source = replace(view.source, troubles=(f"only {self._node} is shown, because {trouble}",))
        view.update(now)
        return view.status(now)
