"""LUNs and ports in tables. In a pipe they have no labels and no colons, because scripts read the columns."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

from pathfleet.cli.terminal import render

if TYPE_CHECKING:
    from pathfleet.core.lookup.answer import MatchLun
    from pathfleet.core.maps.listing import MapRow

IO_ERRORS: Final = "I/O errors"


def port_cell(port: str, given: str | None = None, device: str | None = None) -> str:
    """Return the address of a port with the name that an admin gave to it, or on a terminal with its device."""
    from pathfleet.core.report.notes import labeled, port_name  # noqa: PLC0415 - a list of maps needs neither

    if render.terminal_width() is None:
        return labeled(port, given)
    return labeled(port_name(port), given or device)


def flags_cell(flags: Iterable[str]) -> str:
    """Return the flags of a map. A terminal gets the meaning of `single-domain`, which reads as a domain of FC."""
    meanings = {"single-domain": "single point of failure"} if render.terminal_width() else {}
    return ", ".join(meanings.get(flag, flag) for flag in flags)


def io_marks(lun: MapRow | MatchLun) -> list[str]:
    """Return the words for faults of a LUN's I/O, which its paths do not show."""
    marks = {"stalled": lun.stalled, IO_ERRORS: lun.io_errors, "size-zero": lun.size_zero}
    return [word for word, applies in marks.items() if applies]


def cluster_lun_cell(wwid: str, label: str | None, *names: str | None) -> str | None:
    """Return `lun_cell` for a text about all nodes. The label comes first, because it stands for only one LUN."""
    return lun_cell(wwid, None, label if render.terminal_width() else None, *names)


def lun_cell(wwid: str, label: str | None, *names: str | None) -> str | None:
    """Return the first of the names that a node has for a LUN, or else its label. None if it has only its WWID."""
    shown = names if render.terminal_width() is None else (*names, label)
    return next((name for name in shown if name and name != wwid), None)
