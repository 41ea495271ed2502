"""The table of release 0.3 that told how outputs treat each problem. Rules have these values now."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, Literal

from msgspec import Struct

from pathfleet.core._doctor.findings import Severity
from pathfleet.core._doctor.rules import RULES
from pathfleet.core._problems.outputs import Plugin


class Handling(Struct, frozen=True):
    """How all outputs treat the problems with one code. `severity` is the `ceiling` of its rule."""

    title: str = ""
    severity: Severity = "error"
    plugin: Plugin | None = None
    delay: int | None = None
    cause: Literal["node", "store"] | None = None


HANDLING: Final[Mapping[str, Handling]] = {
    rule.code: Handling(rule.title, rule.ceiling, rule.plugin, rule.delay, rule.cause)
    for rule in RULES
    if not rule.is_advice
}
