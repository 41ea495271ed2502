"""The released names of `core.fabric.downtime`."""

from collections.abc import Sequence

from msgspec import Struct

from pathfleet.core._fabric.maintenance import downtime
from pathfleet.core._fabric.maintenance.downtime import boots_of, has_rebooted
from pathfleet.core._fabric.maintenance.stopwatch import Stopwatch
from pathfleet.core._fabric.model.graph import Graph, Outage
from pathfleet.core._fabric.windows import Window

__all__ = [
    "Span",
    "Stopwatch",
    "boots_of",
    "has_rebooted",
    "past_of",
    "since_start",
    "was_unplugged",
    "were_down_together",
]


class Span(Struct, frozen=True):
    """The connections `over`, from the time `start` to `end`."""

    over: int
    start: float
    end: float


def past_of(graph: Graph, over: int) -> tuple[int, ...]:
    """Return the times at which the latest outages of the connections `over` ended."""
    return downtime.past_outage_ends(graph, over)


def since_start(window: Window, graph: Graph, over: int) -> list[Outage]:
    """Return the outages of the connections `over` that had not ended when the window started."""
    return downtime.outages_since_start(window, graph, over)


def was_unplugged(over: int, graph: Graph, window: Window) -> bool:
    """Return whether the node with the connections `over` had lost the links of all its ports at one moment."""
    return downtime.was_unplugged(over, graph, window)


def were_down_together(
    over: int, graph: Graph, window: Window, *, worked: int, away: Sequence[Span], others: Sequence[Span]
) -> bool:
    """Return whether all the connections `over` were down at one moment of a window."""
    return downtime.were_down_together(
        over,
        graph,
        window,
        up_at_start=worked,
        absent_nodes=[downtime.Span(span.over, span.start, span.end) for span in away],
        other_windows=[downtime.Span(span.over, span.start, span.end) for span in others],
    )
