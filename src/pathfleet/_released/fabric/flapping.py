"""The released names of `core.fabric.flapping`."""

from pathfleet.core._fabric.causes.blame import Blame
from pathfleet.core._fabric.causes.flapping import KEPT_SECONDS, Flapping, flapping

__all__ = ["KEPT_SECONDS", "Blame", "Flapping", "flapping"]
