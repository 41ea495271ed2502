"""The released names of `core.fabric.causes`."""

from pathfleet.core._fabric.causes.causes import Cause, State, causes
from pathfleet.core._fabric.causes.lun_failures import awaiting_failover, failing_alone
from pathfleet.core._fabric.model.ids import LOGIN, Mode

__all__ = ["LOGIN", "STALLED", "UNSTEADY", "Cause", "State", "awaiting_failover", "causes", "failing_alone"]

STALLED = Mode.STALLED.value
UNSTEADY = Mode.UNSTEADY.value
