"""How tests wait. The limits suit a busy machine, because `bench/` measures speed."""

import asyncio
import time
from contextlib import suppress
from inspect import isawaitable
from typing import Final

#: How much later than its deadline a call can return on a busy machine.
BUSY_SECONDS: Final = 10.0
#: The limit for a condition that needs several new processes.
PROCESS_SECONDS: Final = 90.0


async def until(ask, is_so=bool, *, seconds=30.0, ignoring=()):
    """Call `ask`, which may be async, until `is_so` accepts its answer, and return that. Raises TimeoutError."""
    began, answer = time.monotonic(), None
    try:
        async with asyncio.timeout(seconds):
            while True:
                with suppress(ignoring):
                    answer = await asked if isawaitable(asked := ask()) else asked
                    if is_so(answer):
                        return answer
                await asyncio.sleep(_pause(began))
    except TimeoutError as error:
        error.add_note(f"the last answer: {answer!r}")
        raise


def block_until(ask, is_so=bool, *, seconds=30.0, every=None, explain=str):
    """Wait like `until` in code without an event loop. `every`: a fixed pause. `explain` adds text to the error."""
    began = time.monotonic()
    while not is_so(answer := ask()):
        if time.monotonic() - began > seconds:
            raise TimeoutError(f"the last answer: {answer!r}\n{explain()[-3000:]}")
        time.sleep(every or _pause(began))
    return answer


def _pause(began):
    """Ask less often in a long wait, which leaves the processor to the work that it waits for."""
    return min(0.005 + (time.monotonic() - began) / 10, 0.3)
