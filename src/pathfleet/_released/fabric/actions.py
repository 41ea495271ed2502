"""The released names of `core.fabric.actions`."""

from pathfleet.core._fabric.causes.actions import action_of

__all__ = ["action_of"]
