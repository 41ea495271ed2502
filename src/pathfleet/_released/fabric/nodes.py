"""The released names of `core.fabric.nodes`."""

from pathfleet.core._fabric.state.nodes import Nodes

__all__ = ["Nodes"]
