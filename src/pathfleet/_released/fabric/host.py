"""The released names of `core.fabric.host`."""

from pathfleet.core._fabric.model.host import SILENCE, Host, silence

__all__ = ["SILENCE", "Host", "silence"]
