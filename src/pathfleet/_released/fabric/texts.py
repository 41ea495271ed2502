"""The released names of `core.fabric.texts`."""

from pathfleet.core._fabric.causes import texts
from pathfleet.core._fabric.causes.causes import Cause
from pathfleet.core._fabric.causes.document import REMOVE_DELETED
from pathfleet.core._fabric.causes.effects import Affected, affected
from pathfleet.core._fabric.causes.entries import ports
from pathfleet.core._fabric.causes.remedies import remedy
from pathfleet.core._fabric.causes.titles import down_part as down
from pathfleet.core._fabric.causes.titles import title
from pathfleet.core._fabric.model.naming import Names

__all__ = ["REMOVE_DELETED", "Affected", "affected", "down", "effect", "lost", "ports", "remedy", "title"]


def effect(cause: Cause, found: Affected, names: Names) -> str:
    """Return the effect of a cause on LUNs, the worst first."""
    return texts.effect(cause, found, names)


def lost(found: Affected, names: Names) -> str:
    """Return the clause with which the effect begins if LUNs have no path. Else it is empty."""
    return texts.no_path_clause(found, names)
