"""The names that release 0.1 exported from this module."""

from pathfleet.core._config.properties import (
    BY_NAME,
    OLDEST,
    PROPERTIES,
    Property,
    check,
    check_together,
    check_wwid,
    settable,
    unknown_to,
)
from pathfleet.errors import BadValue

__all__ = [
    "BY_NAME",
    "OLDEST",
    "PROPERTIES",
    "BadValue",
    "Property",
    "check",
    "check_together",
    "check_wwid",
    "settable",
    "unknown_to",
]
