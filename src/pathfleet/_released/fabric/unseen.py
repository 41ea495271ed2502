"""The released names of `core.fabric.unseen`."""

from pathfleet.core._fabric.model.unseen import UnseenCables

__all__ = ["UnseenCables"]
