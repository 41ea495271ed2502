"""Notice when a guest or LUN of this node stays slow, ask why, and publish that for the histories of all nodes."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Collection, Mapping
from contextlib import suppress

from pathfleet.core.report.slow_times import KEY
from pathfleet.core.traffic.document import INTERVAL
from pathfleet.errors import CannotTell, PathfleetError
from pathfleet.features.load.agent.recorder import LoadRecorder
from pathfleet.features.load.core.diagnosis import notable_subjects
from pathfleet.features.load.core.node_load import NodeLoad
from pathfleet.features.load.core.slow_times import SlowTime
from pathfleet.features.load.core.slow_watch import KEPT_SECONDS, ROUND_SECONDS, SlowWatch
from pathfleet.store import Store

#: Returns the diagnoses of some subjects in this node's load at a time.
Diagnose = Callable[[NodeLoad, Collection[str], int], Awaitable[list[SlowTime]]]


class SlowPublisher:
    """`follow` goes on while `publish` waits for the store. Other nodes are asked only while something is slow."""

    def __init__(self, loads: LoadRecorder, diagnose: Diagnose) -> None:
        self._loads = loads
        self._diagnose = diagnose
        self._watch = SlowWatch()
        self._has_news = asyncio.Event()
        self._stored: bytes | None = None

    async def follow(self) -> None:
        """Look at each sample until cancelled."""
        while True:
            await asyncio.sleep(INTERVAL)
            try:
                load, subjects = await asyncio.to_thread(self._notable)
            except CannotTell:
                self._watch.see(None, int(time.time()))
            else:
                now = int(time.time())
                stalled = {subject for subject, verdict in subjects.items() if verdict == "stalled"}
                self._watch.see(subjects, now, stalled)
                if due := self._watch.due(now):
                    self._watch.explain(await self._diagnose(load, due, now), now)
                    self._has_news.set()

    def _notable(self) -> tuple[NodeLoad, Mapping[str, str]]:
        needs_look = self._loads.may_be_slow() or self._watch.has_suspects
        load = self._loads.load() if needs_look else NodeLoad()
        return load, notable_subjects(load)

    def check(self, stored: Mapping[str, bytes]) -> None:
        """Take this node's values in the store, which can lose them."""
        self._stored = stored.get(KEY)

    async def publish(self, store: Store, agent_start: int) -> None:
        """Write a changed value after each diagnosis or round, until cancelled."""
        self._stored = None
        failed_at = time.monotonic()
        while True:
            with suppress(TimeoutError):
                await asyncio.wait_for(self._has_news.wait(), ROUND_SECONDS)
            self._has_news.clear()
            if time.monotonic() - failed_at > KEPT_SECONDS:
                self._watch.forget_ended(int(time.time()))
            value = self._watch.value(agent_start)
            if value == self._stored:
                continue
            try:
                await store.put(KEY, value)
                self._stored = value
            except PathfleetError:  # the publisher of the report logs the errors of the store
                failed_at = time.monotonic()
