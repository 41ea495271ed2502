"""The names that release 0.1 exported from this module."""

from pathfleet.core._config.language.lint import FINDINGS_LIMIT, SIZE_LIMIT, lint
from pathfleet.core._config.language.syntax import Diagnostic, Severity

__all__ = ["FINDINGS_LIMIT", "SIZE_LIMIT", "Diagnostic", "Severity", "lint"]
