"""Deadlines, and threads for calls that a device can block.

The kernel can block such a thread indefinitely. So their number is limited, and the process exits without them.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
import time
from collections import Counter
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from contextlib import asynccontextmanager, contextmanager
from contextvars import ContextVar
from functools import partial
from threading import Lock, Thread
from typing import Any, Final, TypeVar

from pathfleet.errors import CannotTell, PathfleetError

T = TypeVar("T")

#: Blocked calls in total, and for one LUN or group.
_MOST: Final = 64
_EACH: Final = 16
_running: Counter[str] = Counter()
_counting: Final = Lock()


_end: ContextVar[float] = ContextVar("end", default=math.inf)


@contextmanager
def programs_within(seconds: float) -> Iterator[None]:
    """Limit all programs that the body runs to this time, or to the rest of an enclosing limit."""
    token = _end.set(min(_end.get(), time.monotonic() + seconds))
    try:
        yield
    finally:
        _end.reset(token)


def left(most: float) -> float:
    """Return the remaining seconds for a program, at most `most`. They are 0 or less after the deadline."""
    return min(most, _end.get() - time.monotonic())


@asynccontextmanager
async def deadline(seconds: float, error: PathfleetError) -> AsyncIterator[None]:
    """Cancel the body after this time and raise `error`."""
    try:
        async with asyncio.timeout(seconds):
            yield
    except TimeoutError:
        raise error from None


async def finished(work: Coroutine[None, None, T]) -> T:
    """Await `work` to its end, even when cancelled. It must have its own deadlines."""
    task = asyncio.ensure_future(work)
    try:
        return await asyncio.shield(task)
    except asyncio.CancelledError:
        await asyncio.wait((task,))
        raise


async def waited(where: str, call: Callable[[], T], *, seconds: float) -> T:
    """Return the result of a call that waits for a device. `where` names it, for example `LUN 3600a`.

    Raises CannotTell after `seconds` or if too many calls are blocked, and what the call raises.
    """
    end = begun(partial(counted, where, call))
    done, _ = await asyncio.wait((end,), timeout=seconds)
    if not done:
        raise CannotTell(f"{where} is blocked: it did not respond within {seconds:g} s; see `pathfleet maps`")
    return end.result()


def counted(where: str, call: Callable[[], T], *, most: int = _EACH) -> T:
    """Make a call of `waited` in this thread, without a deadline. Raises CannotTell if `most` wait there already."""
    with _counting:
        if _running[where] >= most or _running.total() >= _MOST:
            raise CannotTell(
                f"{where} is blocked: {_running[where]} calls wait for it, {_running.total()} in total; see"
                " `pathfleet maps` for paths that do not respond"
            )
        _running[where] += 1
    try:
        return call()
    finally:
        with _counting:
            _running.subtract((where,))
            if not _running[where]:
                del _running[where]


def begun(call: Callable[[], T]) -> asyncio.Future[T]:
    """Start a call in its own thread and return its result as a future. Cancelling that does not stop the call."""
    loop = asyncio.get_running_loop()
    end: asyncio.Future[T] = loop.create_future()
    # retrieves the exception: asyncio logs one that no caller waits for
    end.add_done_callback(lambda ended: ended.cancelled() or ended.exception())

    def run() -> None:
        result: T | None = None
        failure: Exception | None = None
        try:
            result = call()
        except Exception as error:  # noqa: BLE001 - the caller handles it
            failure = error
        with contextlib.suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(_finish, end, result, failure)

    Thread(target=run, daemon=True, name="waiting").start()
    return end


def _finish(end: asyncio.Future[Any], result: object, failure: Exception | None) -> None:
    if end.done():
        return
    if failure is not None:
        end.set_exception(failure)
    else:
        end.set_result(result)
