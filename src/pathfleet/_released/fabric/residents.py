"""The released names of `core.fabric.residents`."""

from pathfleet.core._fabric.impact.residents import SilentNodeLuns as Silent
from pathfleet.core._fabric.impact.residents import guests_on, last_users, runs_guests

__all__ = ["Silent", "guests_on", "last_users", "runs_guests"]
