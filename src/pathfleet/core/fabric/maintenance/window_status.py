"""Maintenance windows as the API returns them."""

from __future__ import annotations

from typing import Final, Literal

from msgspec import Struct

from pathfleet.core.fabric.window_outages import PastOutage, WindowOutage
from pathfleet.core.matrix.causes import Cells
from pathfleet.core.text.words import and_more, listed

#: Paths are steady once their connections have worked for this time.
STEADY_SECONDS: Final = 30
#: Begins the title of a cause that a window explains.
PLANNED: Final = "Maintenance: "
#: The action and the remedy for a window that is no longer safe.
STOP_ACTION: Final = "stop the work"
STOP_REMEDY: Final = "Stop the work, and keep its components up or bring them back. Then repair the other paths."
#: A text names at most this number of missing things.
MISSING_NAMED: Final = 3


class MissingPaths(Struct, frozen=True):
    """The expected paths over one connection of a window that do not work. `text` says this in words.

    Without a `target`, an interface has no link. Without an `initiator` too, the `paths` have no named connection, or
    the node does not report them.
    `reconnect`: the kernel gave up the NVMe controller, so that waiting does not help.
    """

    node: str
    text: str
    initiator: str | None = None
    target: str | None = None
    paths: int = 0
    reconnect: bool = False


class NamedOutage(WindowOutage, frozen=True):
    """An outage during a window. `text` says it in words."""

    text: str = ""

    @property
    def stored(self) -> WindowOutage:
        """The outage without its text, because names can change."""
        return WindowOutage(self.kind, self.nodes, self.luns, self.start, self.end, self.also_down)


def cancel_command(number: int) -> str:
    """Return the command that ends a window whose work does not take place."""
    return f"pathfleet maintenance end {number} --no-outage"


class MaintenanceWindow(Struct, frozen=True, kw_only=True, rename="kebab"):
    """Planned work on `components`, which `subject` names in words. Times are epoch seconds.

    It is `overdue` after `until` if something is `missing` or has not been down. `paths` are expected through its
    components. `steady-since`: when the last connection returned, null while one is missing. `was-down`: each
    component has been down; `never-down` has those that were not. `forced`: the start was not safe. `abandoned`: it
    was ended with paths missing. Only the answer to a start has the `ports` that it covers. `warnings`: what else
    to know. `unverified`: in words, the connections without LUNs that were up at the start and are no longer reported.
    `unchecked-nodes`: the silent nodes whose paths only their own windows check.
    `outages`: the LUNs that lost their last path or failed I/O during it, on nodes without a window.
    `cleared`: when an admin declared that their cause is gone.
    `harmless-losses` are no outages, because nothing needed their LUNs, or they ended within the failover time.
    """

    id: int
    state: Literal["active", "overdue", "ended"]
    components: tuple[str, ...]
    subject: str
    start: int
    until: int
    reason: str
    author: str | None
    forced: bool
    ended: int | None
    ended_by: str | None
    abandoned: bool
    paths: int = 0
    paths_back: int = 0
    missing: tuple[MissingPaths, ...] = ()
    steady_since: int | None = None
    was_down: bool = False
    never_down: tuple[str, ...] = ()
    ports: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    unverified: tuple[str, ...] = ()
    unchecked_nodes: tuple[str, ...] = ()
    outages: tuple[NamedOutage, ...] = ()
    cleared: int | None = None
    harmless_losses: tuple[NamedOutage, ...] = ()

    @property
    def end_command(self) -> str:
        """The command that ends it, or that repeats its end."""
        is_canceled = self.ended is not None and not self.was_down
        return cancel_command(self.id) if is_canceled else f"pathfleet maintenance end {self.id}"

    @property
    def lacks_only_reports(self) -> bool:
        """Whether it waits for nodes that do not report, and no path is known to be missing."""
        return bool(self.missing) and not any(missing.initiator or missing.paths for missing in self.missing)

    @property
    def no_outage(self) -> str:
        """The words for a window whose components have not all been down."""
        concerns_all_components = not self.never_down or len(self.never_down) == len(self.components)
        subject = self.subject if concerns_all_components else listed(self.never_down)
        return f"{subject} has not been down yet" if self.ended is None else f"{subject} was never seen down"

    @property
    def purpose(self) -> str:
        """The reason with the author."""
        return f"{self.reason} (by {self.author or 'an unknown author'})"

    @property
    def summary(self) -> str:
        """The number of working paths, and the nodes that lack some."""
        text = f"{self.paths_back:,} of {self.paths:,} paths work"
        nodes = listed(dict.fromkeys(missing.node for missing in self.missing))
        if nodes:
            text += f", incomplete on {nodes}"
        if any(missing.reconnect for missing in self.missing):
            text += "; NVMe paths need a new `nvme connect`, see `pathfleet doctor`"
        return text

    @property
    def progress(self) -> str:
        """The number of working paths, and what is missing."""
        texts = [missing.text for missing in self.missing[:MISSING_NAMED]]
        return "; ".join([self.summary, *texts]) + and_more(len(self.missing) - MISSING_NAMED, "; ")


class Planned(Struct, frozen=True):
    """The open `windows`. The active ones explain the state of `cells`, and the silence of `nodes`.

    `unsafe`: the windows whose parts must not be down now, each with a warning. Only `Fabric.rechecked` has them.
    `past_outages`: those during ended windows, until an admin clears them.
    `interfaces`: the network interfaces, each with its node, that lose their link in the open windows.
    """

    windows: tuple[MaintenanceWindow, ...] = ()
    cells: tuple[Cells, ...] = ()
    nodes: frozenset[str] = frozenset()
    unsafe: tuple[tuple[int, str], ...] = ()
    past_outages: tuple[PastOutage, ...] = ()
    interfaces: frozenset[tuple[str, str]] = frozenset()


class WindowProgress(Struct, frozen=True, rename="kebab"):
    """A window, and `why` its work is not done, which is null if it is. `is_final`: no waiting changes that.

    `down`: its components that have been down.
    """

    window: MaintenanceWindow
    why: str | None
    is_final: bool
    down: tuple[str, ...]
