"""The names that release 0.1 exported from this module."""

from pathfleet.core.config.lint import FINDINGS_LIMIT, SIZE_LIMIT, lint
from pathfleet.core.config.syntax import Diagnostic, Severity

__all__ = ["FINDINGS_LIMIT", "SIZE_LIMIT", "Diagnostic", "Severity", "lint"]
