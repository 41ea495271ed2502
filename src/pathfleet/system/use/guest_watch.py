"""Follow whether the guests of this node run. Needs no privilege. `core.use.guests.observation` has the rules."""

from __future__ import annotations

import asyncio
import logging
import threading
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.report.users import GuestStates
from pathfleet.core.storage.tasks import GuestSample, GuestSamples, ReadGuestSamples
from pathfleet.core.use.guests.observation import Observed, states_of, with_disks, with_sample
from pathfleet.errors import PathfleetError
from pathfleet.system.process import deadlines
from pathfleet.system.process.state_file import KeptFile

log = logging.getLogger(__name__)

_STEP_SECONDS: Final = 2.0
#: A pause can show this long after its cause has ended.
_AFTER_TROUBLE_SECONDS: Final = 60.0
#: The pause after an error, because an executor that hangs would delay each reading, and one that rejects logs that.
_RETRY_SECONDS: Final = 10.0


class _Content(Struct, frozen=True):
    """The id of a boot, and its stuck guests by process id."""

    boot: str = ""
    stuck: Mapping[str, Observed] = {}
    version: int = 1


class GuestWatch:
    """The states of the QEMU processes. `ask` runs the task in the executor, blocks, and raises PathfleetError.

    With a `directory`, a guest stays stuck across a restart of the agent.
    """

    def __init__(
        self, ask: Callable[[ReadGuestSamples], GuestSamples], directory: Path | None = None, boot: str = ""
    ) -> None:
        self._ask = ask
        self._boot = boot
        self._file = KeptFile(directory, "stuck-guests", _Content(boot), if_damaged="replace")
        self._guests = self._file.content.stuck if self._file.content.boot == boot else {}
        self._states = GuestStates()
        #: The processes in the last answer. A guest that stops leaves them.
        self._sampled = set[str]()
        self._trouble_until = self._retry_at = 0.0
        self._lock = threading.Lock()

    def read(self, names: Mapping[str, str], has_dead_disk: Mapping[str, bool]) -> GuestStates:
        """Return the states of exactly these guests. Both are by process id, and the second lacks unscanned ones."""
        with self._lock:
            guests = {}
            for pid, name in names.items():
                known = self._guests.get(pid)
                guests[pid] = known if known and known.guest == name else Observed(name)
                if pid in has_dead_disk:
                    guests[pid] = with_disks(guests[pid], int(time.time()), has_dead_disk=has_dead_disk[pid])
            self._sample(guests)
            return self._states

    async def follow(self, has_trouble: Callable[[], bool], wake: Callable[[], None], looked: asyncio.Event) -> None:
        """Take samples often while I/O can fail or a guest is stuck, until cancelled. `wake` asks for a `read`.

        Otherwise it rests until the agent has `looked` at its maps again.
        """
        while True:
            looked.clear()
            if has_trouble():
                self._trouble_until = time.monotonic() + _AFTER_TROUBLE_SECONDS
            is_due = self._states.stuck or time.monotonic() < self._trouble_until
            if self._guests and is_due and await deadlines.begun(self._has_news):
                wake()
            stuck = {pid: replace(guest, sampled_at=None) for pid, guest in self._guests.items() if guest.stuck_since}
            if stuck or self._file.content.stuck:
                await self._file.keep(_Content(self._boot, stuck))
            await (asyncio.sleep(_STEP_SECONDS) if is_due else looked.wait())

    def _has_news(self) -> bool:
        with self._lock:
            before = self._states, self._sampled
            self._sample(self._guests)
            return (self._states, self._sampled) != before

    def _sample(self, guests: Mapping[str, Observed]) -> None:
        samples = self._samples() if guests else {}
        self._sampled = set(samples)
        self._guests = {
            pid: with_sample(guest, samples[pid]) if pid in samples else guest for pid, guest in guests.items()
        }
        is_in_trouble = time.monotonic() < self._trouble_until
        self._states = states_of(self._guests.values(), int(time.time()), is_in_trouble=is_in_trouble)

    def _samples(self) -> Mapping[str, GuestSample]:
        if time.monotonic() >= self._retry_at:
            try:
                return self._ask(ReadGuestSamples()).by_process
            except PathfleetError as error:
                log.debug("guest-states-unknown error=%s", error)
                self._retry_at = time.monotonic() + _RETRY_SECONDS
        return {}
