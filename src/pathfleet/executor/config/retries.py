"""Decide by the report of this node's agent whether a failed apply is tried again, and when."""

from __future__ import annotations

import asyncio
import time
from typing import Final

from msgspec.structs import replace

from pathfleet.cluster.config import rollout_state
from pathfleet.core.config.rollout.stages import Repair
from pathfleet.core.fabric.rollout_faults import QUIET_SECONDS, fault_during, is_repaired
from pathfleet.core.report import fabric as report
from pathfleet.core.report import nvme
from pathfleet.core.report.fabric import FabricReport, protocol_of
from pathfleet.errors import Malformed, StoreError
from pathfleet.store import Store

#: A slow store must not use up the lock of the canary node. Without its answer, the failure is final.
_STORE_SECONDS: Final = 2.0


async def explained(store: Store, digest: str | None, error: str, began: float) -> tuple[str, Repair | None]:
    """Check whether a fault of the SAN coincided with a failed apply, so that the node can retry after the repair.

    Returns the error, which then names the fault, and the repair to await. That is None without a fault, and after the
    last retry. `began` is the start of the apply.
    """
    try:
        async with asyncio.timeout(_STORE_SECONDS):
            own, roll = await _own_report(store), await rollout_state.read(store)
    except (StoreError, TimeoutError):
        return error, None
    fault = fault_during(own, began) if own else None
    if fault is None:
        return error, None
    retries = roll.retries.get(store.node or "", 0) if roll and roll.digest == digest else 0
    cause = f"{fault.text} during the change"
    if retries >= len(QUIET_SECONDS):
        return f"{cause}; run `pathfleet config apply --retry` after the repair ({error})", None
    repair = Repair(since=fault.since, quiet_seconds=QUIET_SECONDS[retries], connections=fault.connections)
    return f"{cause}; it tries again after the repair ({error})", repair


async def is_due(store: Store, repair: Repair) -> bool:
    """Return whether an awaited repair is done. Raises StoreError."""
    own = await _own_report(store)
    return own is not None and is_repaired(own, repair, time.time())


async def _own_report(store: Store) -> FabricReport | None:
    """Return the report of this node's agent about the connections of its maps, None without a valid one."""
    values = await store.values(store.node or "")
    try:
        if value := values.get(report.KEY):  # the agent clears it while the node has namespaces
            return report.decode(value)
        if value := values.get(nvme.FABRIC_KEY):
            return _without_nvme(report.decode(value))
    except Malformed:
        return None
    return None


def _without_nvme(own: FabricReport) -> FabricReport:
    """Return the report without the outages of namespaces' connections, which cost a map no path."""
    protocols = [protocol_of(own.initiators[initiator], own.targets[target]) for initiator, target, _ in own.nexuses]
    outages = (
        replace(outage, over=tuple(index for index in outage.over if protocols[index] != "nvme"))
        for outage in own.outages
    )
    return replace(own, outages=tuple(outage for outage in outages if outage.over))
