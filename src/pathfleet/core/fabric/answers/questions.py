"""The questions whose answers other answers build on.

Users can override the released members of `Fabric`. A direct call of the function behind one would bypass that. So a
function of this layer reads facts from `san`, the snapshot, and gets other answers from `fabric`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final, Protocol

from pathfleet.core.fabric.answers.lun_paths import LunPath
from pathfleet.core.fabric.impact.answer import Impact
from pathfleet.core.fabric.maintenance.window_status import Planned
from pathfleet.core.fabric.model.graph import Part
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.fabric.state.snapshot import Snapshot
from pathfleet.core.matrix.causes import CausesDocument
from pathfleet.core.report.cause_users import Destinations

_STORE_LOST: Final = (
    "the cluster store is not available, so the reports may be out of date; run `pathfleet store check`"
)


class Questions(Protocol):
    """The members of `Fabric` that answers use. They are described there."""

    parts_command: str

    @property
    def is_store_lost(self) -> bool: ...
    @property
    def names(self) -> Names: ...
    @property
    def parts(self) -> Mapping[str, Part]: ...
    @property
    def planned(self) -> Planned: ...
    @property
    def unknown(self) -> tuple[str, ...]: ...
    def causes(self, now: float) -> CausesDocument: ...
    def destinations(
        self, nodes: Iterable[str], without: Sequence[Part] = (), *, only: Collection[str] = ()
    ) -> tuple[Destinations, ...]: ...
    def effect(self, components: Iterable[str], *, partner_online: bool = False) -> Impact: ...
    def guests(self, components: Iterable[str]) -> tuple[str, ...]: ...
    def is_unmeasured(self, former: str) -> bool: ...
    def named(self, name: str) -> list[Part]: ...
    def paths(self, wwid: str) -> dict[str, tuple[LunPath, ...]]: ...
    def successor(self, former: str) -> str | None: ...
    def summed_up(self, found: Impact) -> Impact: ...
    def why_unknown(self, nodes: Iterable[str]) -> list[str]: ...


def parts_named(fabric: Questions, names: Iterable[str]) -> list[Part]:
    """Return the parts with these ids or names. Raises NotFound."""
    parts = []
    for name in names:
        parts += fabric.named(name)
    return parts


def store_failure(san: Snapshot, fabric: Questions) -> str | None:
    """Return in words that the store is lost or its windows cannot be read, else None. Either forbids a "yes"."""
    return _STORE_LOST if fabric.is_store_lost else san.windows_trouble
