"""The name under which release 0.2 offered `core.fabric.san`."""

from pathfleet.core.fabric.san import Fabric

__all__ = ["Fabric"]
