"""Multipath health and configuration for your whole cluster."""

import sys
from importlib import import_module
from typing import TYPE_CHECKING

from pathfleet.__about__ import __version__ as __version__
from pathfleet._released import OldModules

if TYPE_CHECKING:
    from pathfleet.capture._audit.audit import Audit
    from pathfleet.core._maps.listing import Answer
    from pathfleet.core._view.view import Status
    from pathfleet.errors import PathfleetError
    from pathfleet.library import read_captures, read_cluster, read_node

__all__ = ["Answer", "Audit", "PathfleetError", "Status", "read_captures", "read_cluster", "read_node"]

sys.meta_path.insert(0, OldModules())

_MODULES = {
    "Answer": "core._maps.listing",
    "Audit": "capture._audit.audit",
    "PathfleetError": "errors",
    "Status": "core._view.view",
}

if not TYPE_CHECKING:  # else a type checker would accept any name

    def __getattr__(name: str) -> object:
        """Import a name of the Python API at its first use, because every command imports this module."""
        if name not in __all__:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(import_module(f"{__name__}.{_MODULES.get(name, 'library')}"), name)
