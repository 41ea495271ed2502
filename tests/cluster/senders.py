"""The sender of a cluster, which here also reports a failure of the store."""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path

from pathfleet.cluster.alerts.sender import ClusterSender
from pathfleet.cluster.alerts.store_failure import Ask, Elsewhere, StoreFailureAlert
from pathfleet.cluster.view.live import Live
from pathfleet.store import Store
from pathfleet.system.alerts.deliver import Deliver


async def _alone() -> Elsewhere:
    return Elsewhere()


class Alerts(ClusterSender):
    """`ask` returns the answers of other nodes about a failure of the store. `directory` keeps what it sent."""

    def __init__(
        self,
        store: Store,
        live: Live,
        deliver: Deliver,
        *,
        ask: Ask = _alone,
        directory: Path | None = None,
        clock: Callable[[], float] = lambda: time.monotonic(),  # noqa: PLW0108 - simulated later
        wall_clock: Callable[[], float] = lambda: time.time(),  # noqa: PLW0108
        senders: Callable[[], list[str] | None] = lambda: None,
    ) -> None:
        store_failure = StoreFailureAlert(store.node or "", deliver, ask, directory)
        super().__init__(store, live, deliver, store_failure, clock=clock, wall_clock=wall_clock, senders=senders)

    async def step(self) -> None:
        """Send what is due, if it is this node's turn."""
        why = self._live.outage
        await super().step()
        if why:
            nodes = sorted({*self.sender_names(), self._store.node or ""})
            await self.store_failure.step(why, self._now(()), nodes, self.record)
