"""Plan to start the rollout of the configuration again."""

from __future__ import annotations

from pathfleet.cluster.config import record as config_record
from pathfleet.cluster.storage.bad_time import cautions
from pathfleet.core.text.plan import ChangePlan
from pathfleet.store import Store


async def plan_restart(store: Store, *, no_canary: bool) -> ChangePlan:
    """Return the plan to start the rollout again. Each node waits itself while that would harm. Raises StoreError."""
    bad_time = await cautions(store)
    order = "on all nodes in parallel" if no_canary else "on a canary node, then on the others"
    return ChangePlan(
        changes=(f"apply the cluster configuration {order}",),
        warnings=bad_time.warnings,
        reasons=bad_time.reasons,
        question="Apply the configuration now?" if bad_time.reasons else None,
        identity=((await config_record.files(store)).digest,),
    )
