"""The report of one LUN in two states."""

from __future__ import annotations

from pathfleet.core.report.report import MapReport

WWID = "3600a098038314c6c6e3f4b6f4c6c5a30"
OPTIMAL, FAILED = {WWID: MapReport("optimal", 2, 2)}, {WWID: MapReport("failed", 0, 2)}
