"""The released names of `core.fabric.outlook`."""

from pathfleet.core._fabric.maintenance.outlook import ports, warnings

__all__ = ["ports", "warnings"]
