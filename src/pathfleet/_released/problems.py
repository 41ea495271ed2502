"""Remedies as release 0.4 edited them: as texts."""

from __future__ import annotations

from collections.abc import Iterable

from pathfleet.core._doctor.findings import Examined
from pathfleet.core._doctor.leaving_steps import RETIRE, if_gone
from pathfleet.core._problems.remedy import verbatim, worded


def with_command(remedy: str, cells: Iterable[tuple[str, str]], examined: Examined) -> str:
    """Return a remedy with the command for the first unused LUN. `cells` are WWIDs with nodes that have no path."""
    return worded((verbatim(remedy.removesuffix(RETIRE).rstrip()), *if_gone(cells, examined)), {})
