"""The current problems of the cluster that alerts report."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Sequence

from msgspec.structs import replace

from pathfleet.cluster.view.live import Live
from pathfleet.core.alerts.aftermath import Aftermath, aftermath_of
from pathfleet.core.alerts.conditions import Condition, expected_of, harm_of, problems_of
from pathfleet.core.alerts.deadline import ImpactClock
from pathfleet.core.alerts.from_problems import of_problems
from pathfleet.core.alerts.impact import LastMaps
from pathfleet.core.alerts.onsets import Onsets
from pathfleet.core.alerts.record import Expected, Interruption, Item
from pathfleet.core.alerts.senders import report_lag
from pathfleet.core.alerts.text.subjects import subjects
from pathfleet.core.doctor.impacts import queue_of
from pathfleet.core.doctor.problems.outputs import Harm, ProblemImpact
from pathfleet.core.wire.wire import REFRESH


class Conditions:
    """The problems that one node sees."""

    def __init__(self, live: Live, *, wall_clock: Callable[[], float] = time.time) -> None:
        self._live = live
        self._wall_clock = wall_clock
        self._impact_clock = ImpactClock()
        self._last_maps = LastMaps()
        self.onsets = Onsets()

    def current(self) -> tuple[Condition, ...]:
        """Return the current problems as conditions, with the times that decide when their alerts are due.

        Each call also notes these times: when an outage began, and how long it has waited for its cause.
        """
        self._live.review()
        view, now = self._live.view, self._wall_clock()
        examined = replace(view.examined(now), noticed=view.noticed)
        earlier = self._last_maps.follow(examined.columns)
        conditions = of_problems(view.problems(now), examined, view.for_alerts(now), earlier)
        # a warning about one node waits for its `lag` too, because late reports can show a wider cause
        age_of_view = max(0, int(now - (view.fabric.pinned_at or now)))
        measured_lag = report_lag(examined.columns, view.fabric.clock_offsets)
        dated = []
        for condition in conditions:
            # when many nodes write at once, their news waits for the store, and no report that has arrived shows that
            assumed_lag = REFRESH if view.fabric.is_common_loss(condition.id) else 0
            lag = max(measured_lag, assumed_lag) + age_of_view
            dated.append(replace(condition, appeared=view.fabric.appeared(condition.id), lag=lag))
        with_onsets = self.onsets.dated(dated, examined.columns, int(now))
        return self._impact_clock.timed(with_onsets, time.monotonic())

    def harm(self, conditions: Collection[Condition]) -> tuple[Harm, ...]:
        """Return the harm of some of the `current` problems."""
        view, now = self._live.view, self._wall_clock()
        return harm_of(conditions, replace(view.examined(now), noticed=view.noticed))

    def queue(self, conditions: Collection[Condition]) -> ProblemImpact:
        """Return what happens to the I/O of some of the `current` problems."""
        view, now = self._live.view, self._wall_clock()
        examined = replace(view.examined(now), noticed=view.noticed)
        return queue_of(problems_of(conditions), examined)

    def aftermath(self, interruption: Interruption) -> Aftermath:
        """Return what the nodes have reported about the I/O of an outage that is over."""
        view = self._live.view
        return aftermath_of(interruption, view.matrix.columns, view.fabric.clock_offsets)

    def subjects(self, conditions: Sequence[Condition]) -> dict[str, str]:
        """Return by id the subjects of some of the `current` problems, the worst first."""
        view, now = self._live.view, self._wall_clock()
        return subjects(conditions, view.examined(now), view.fabric.parts, view.fabric.own_names)

    def expected(self, item: Item) -> Expected:
        """Return what the nodes of an alert expect of its LUNs now."""
        return expected_of(item, self._live.view.examined(self._wall_clock()))
