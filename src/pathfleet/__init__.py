"""Multipath health and configuration for your whole cluster."""

from importlib import import_module
from typing import TYPE_CHECKING

from pathfleet.__about__ import __version__ as __version__

if TYPE_CHECKING:
    from pathfleet.core.maps.listing import Answer
    from pathfleet.core.view.status import Status
    from pathfleet.errors import PathfleetError
    from pathfleet.features.audit.audit import Audit
    from pathfleet.library import read_captures, read_cluster, read_node

__all__ = ["Answer", "Audit", "PathfleetError", "Status", "read_captures", "read_cluster", "read_node"]

_MODULES = {
    "Answer": "core.maps.listing",
    "Audit": "features.audit.audit",
    "PathfleetError": "errors",
    "Status": "core.view.status",
}

if not TYPE_CHECKING:  # else a type checker would accept any name

    def __getattr__(name: str) -> object:
        """Import a name of the Python API at its first use, because every command imports this module."""
        if name not in __all__:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(import_module(f"{__name__}.{_MODULES.get(name, 'library')}"), name)
