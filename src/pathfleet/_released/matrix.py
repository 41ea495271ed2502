"""What release 0.2 derived from the matrix, before there was a list of problems."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core._fabric.causes.document import CauseEntry
from pathfleet.core._matrix.matrix import AgedCell, Document
from pathfleet.core._view.view import status_of


class Remark(Struct, frozen=True):
    """A problem as one sentence. `word` is a state, a flag or a subject."""

    word: str
    text: str


def remarks(document: Document) -> list[Remark]:
    """Return the problems that are no causes."""
    return [
        Remark(each.code.removeprefix("luns-") if each.cells else each.kind, f"{each.title}: {each.detail}")
        for each in status_of(document).problems
        if not each.cause
    ]


class Explained:
    """The `cells` of causes as a set."""

    def __init__(self, causes: Iterable[CauseEntry]) -> None:
        self._cells = [cells for cause in causes if cause.state != "unsteady" for cells in cause.cells or (cause,)]

    def __contains__(self, cell: tuple[str, str]) -> bool:
        """Return whether there is a cause for a LUN (its WWID) on a node."""
        return any(cell[0] in each.luns and cell[1] in each.nodes for each in self._cells)


def without_explained_flags(document: Document) -> Document:
    """Return the matrix without flags that follow from a cause."""
    explained, following = Explained(document.causes), ("single-domain", "below-expected", "marginal", "queueing")

    def plain(wwid: str, node: str, cell: AgedCell) -> AgedCell:
        flags = tuple(flag for flag in cell.flags if flag not in following or (wwid, node) not in explained)
        return replace(cell, flags=flags)

    rows = ((lun, {node: plain(lun.wwid, node, cell) for node, cell in lun.nodes.items()}) for lun in document.luns)
    return replace(document, luns=[replace(lun, nodes=nodes) for lun, nodes in rows])
