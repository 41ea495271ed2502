"""LUNs and ports in tables."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from pathfleet.core.maps.listing import MapRow
    from pathfleet.features.lookup.core.answer import MatchLun

IO_ERRORS: Final = "I/O errors"


def port_cell(port: str, given: str | None = None, device: str | None = None) -> str:
    """Return the address of a port with the name that an admin gave to it, or else with its device."""
    from pathfleet.core.report.notes import labeled, port_name  # noqa: PLC0415 - a list of maps needs neither

    return labeled(port_name(port), given or device)


def flags_cell(flags: Iterable[str]) -> str:
    """Return the flags of a map. `single-domain` is replaced by its meaning, because it reads as a domain of FC."""
    return ", ".join("single point of failure" if flag == "single-domain" else flag for flag in flags)


def io_marks(lun: MapRow | MatchLun) -> list[str]:
    """Return the words for faults of a LUN's I/O, which its paths do not show."""
    marks = {"stalled": lun.stalled, IO_ERRORS: lun.io_errors, "size-zero": lun.size_zero}
    return [word for word, applies in marks.items() if applies]


def lun_cell(wwid: str, *names: str | None) -> str | None:
    """Return the first of the names that a LUN has, None if it has only its WWID."""
    return next((name for name in names if name and name != wwid), None)
