"""Restart a task when it fails, until a signal stops the process."""

from __future__ import annotations

import asyncio
import logging
import signal
from collections.abc import Awaitable, Callable, Iterator

from pathfleet.errors import PathfleetError
from pathfleet.system.services.sd_notify import Notifier

log = logging.getLogger(__name__)

Body = Callable[[], Awaitable[None]]

_HELD_SECONDS = 60.0
_BACK_OFF_SECONDS = (1.0, 2.0, 5.0, 15.0, 30.0)


async def until_signalled(serve: Body, notifier: Notifier) -> None:
    """Run `serve` until SIGTERM, SIGINT or cancellation, and notify systemd. Cancellation raises an error.

    The service counts as started at once, because it also runs while its store does not respond.
    """
    loop = asyncio.get_running_loop()
    this = asyncio.current_task()
    assert this is not None  # noqa: S101 - a coroutine runs in a task
    signalled = False

    def end() -> None:
        nonlocal signalled
        signalled = True
        this.cancel()

    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, end)
    notifier.ready()
    try:
        await serve()
    except asyncio.CancelledError:
        notifier.stopping()
        if not signalled:
            raise
    finally:
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.remove_signal_handler(number)


async def for_ever(name: str, body: Body, on_trouble: Callable[[str], None] = lambda _: None) -> None:
    """Run `body` until it returns. When it fails, log the reasons, pass them to `on_trouble`, and run it again.

    Each pause is longer than the previous one, until the body runs for a minute.
    """
    loop = asyncio.get_running_loop()
    failures = 0
    while True:
        began = loop.time()
        reasons: list[str] = []
        try:
            await _isolated(body)
        except* (PathfleetError, OSError) as troubles:
            reasons += map(str, _single(troubles))
            log.warning("trouble task=%s error=%s", name, ", ".join(reasons))
        except* Exception as defects:  # a defect must not stop the node's reports
            for defect in _single(defects):
                reasons.append(str(defect))
                log.exception("defect task=%s", name, exc_info=defect)
        else:
            return
        failures = 0 if loop.time() - began > _HELD_SECONDS else failures
        on_trouble(", ".join(reasons))
        await asyncio.sleep(_BACK_OFF_SECONDS[min(failures, len(_BACK_OFF_SECONDS) - 1)])
        failures += 1


async def _isolated(body: Body) -> None:
    """Run `body` in its own task, so that only a requested cancellation stops the caller.

    Before Python 3.13, a TaskGroup with a failed child leaves its task marked as cancelled. Up to 3.11.2, deadlines in
    such a task raise no TimeoutError.
    """
    this = asyncio.current_task()
    assert this is not None  # noqa: S101 - a coroutine runs in a task
    try:
        await asyncio.ensure_future(body())
    except asyncio.CancelledError as stray:
        if this.cancelling():
            raise
        raise RuntimeError("cancelled without a request") from stray
    except Exception as error:
        if this.cancelling():  # the body failed while it was stopped
            raise asyncio.CancelledError from error
        raise


def _single(error: Exception) -> Iterator[Exception]:
    """Yield the errors of a group, including nested groups."""
    if isinstance(error, ExceptionGroup):
        for each in error.exceptions:
            yield from _single(each)
    else:
        yield error
