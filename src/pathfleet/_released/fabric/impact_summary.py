"""The released names of `core.fabric.impact_summary`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from msgspec import Struct

from pathfleet.core._fabric.answers.impact_summary import Summarizer
from pathfleet.core._fabric.causes.document import CauseEntry
from pathfleet.core._fabric.impact.answer import Impact
from pathfleet.core._fabric.maintenance.window_status import MaintenanceWindow
from pathfleet.core._fabric.model.graph import Graph
from pathfleet.core._fabric.model.naming import Names
from pathfleet.core._report.users import Users

__all__ = ["Summing"]


class Summing(Struct, frozen=True):
    """A `Summarizer` with the released names of its fields."""

    found: Impact
    graph: Graph
    names: Names
    users: Mapping[str, Users]
    repairs: Sequence[CauseEntry]
    windows: Sequence[MaintenanceWindow]
    in_doubt: Sequence[str]
    silence: Sequence[str]
    distrust: str | None
    unheard: Sequence[str] = ()

    def result(self) -> Impact:
        """Return the answer with its `summary` and all its `cautions`."""
        return Summarizer(
            impact=self.found,
            graph=self.graph,
            names=self.names,
            last_users=self.users,
            causes_to_repair=self.repairs,
            open_windows=self.windows,
            unknown_nodes=self.in_doubt,
            unknown_node_reasons=self.silence,
            store_failure=self.distrust,
            guest_warnings=self.unheard,
        ).result()
