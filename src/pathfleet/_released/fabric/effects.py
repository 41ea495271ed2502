"""The released names of `core.fabric.effects`."""

from pathfleet.core._fabric.causes.document import Cells, Effect
from pathfleet.core._fabric.causes.effects import Affected, Left, affected

__all__ = ["Affected", "Cells", "Effect", "Left", "affected"]
