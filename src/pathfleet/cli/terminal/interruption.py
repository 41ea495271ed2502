"""Run a change so that Ctrl-C, SIGTERM and SIGHUP print what is done, and how to continue."""

from __future__ import annotations

import asyncio
import signal
import threading
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Final, TypeVar

from pathfleet.cli.terminal.render import tell
from pathfleet.cluster.config.progress import Progress, collected
from pathfleet.core.text.typed_names import in_order

_T = TypeVar("_T")
_LABELS: Final = {"done": "done", "unknown": "may be done"}


def run(change: Callable[[], Awaitable[_T]]) -> _T:
    """Return the result of a change. After a signal, the process exits as it would without this function."""
    made, received = Progress(), list[int]()

    async def interruptible() -> _T:
        with collected(made), _cancelled_by_signals(made, received):
            return await change()

    try:
        return asyncio.run(interruptible())
    except (KeyboardInterrupt, asyncio.CancelledError):
        with suppress(OSError):  # the terminal is gone
            tell(*_report(made))
        if received:
            signal.raise_signal(received[0])
        raise


@contextmanager
def _cancelled_by_signals(made: Progress, received: list[int]) -> Iterator[None]:
    """Cancel the current task at the first SIGTERM or SIGHUP, as asyncio does at Ctrl-C. `nohup` keeps its effect."""
    task, loop = asyncio.current_task(), asyncio.get_running_loop()
    is_main = threading.current_thread() is threading.main_thread()
    numbers = [number for number in (signal.SIGTERM, signal.SIGHUP) if signal.getsignal(number) is signal.SIG_DFL]

    def cancel(number: int, _: object) -> None:
        if received and number == signal.SIGHUP:  # both the shell and the kernel send it
            return
        if task and not received and (made.work or made.effects):
            received.append(number)
            loop.call_soon_threadsafe(task.cancel)
        else:  # at once, because a question blocks the loop
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)

    for number in numbers if is_main else ():
        signal.signal(number, cancel)
    try:
        yield
    finally:
        for number in numbers if is_main else ():
            signal.signal(number, signal.SIG_DFL)


def _report(made: Progress) -> Iterator[str]:
    yield ""  # ends the line of `^C`
    if not made.has_changed:
        is_undone = any(effect.state == "undone" for effect in made.effects)
        yield f"pathfleet: interrupted{', and undid the change' * is_undone}; to try again, run the same command"
        return
    yield f"pathfleet: interrupted while {made.work.title}" if made.work else "pathfleet: interrupted"
    places: dict[tuple[str, str], set[str]] = {}
    for effect in made.effects:
        if effect.state in _LABELS:
            places.setdefault((effect.state, effect.what), set()).update([effect.node] if effect.node else ())
    for (state, what), nodes in places.items():
        yield f"  {_LABELS[state]}: {what}" + f" on {', '.join(in_order(nodes))}" * bool(nodes)
    if made.work:
        yield f"to continue, run {f'`{made.work.command}`' if made.work.command else 'the same command again'}"
    else:
        yield "check the result, and run the same command again if a step is missing"
