"""The released names of `core.fabric.reboot`."""

from pathfleet.core._fabric.impact.reboot import LossSinceBoot as Standing
from pathfleet.core._fabric.impact.reboot import RebootingNode as Rebooting
from pathfleet.core._fabric.impact.reboot import with_reboots

__all__ = ["Rebooting", "Standing", "with_reboots"]
