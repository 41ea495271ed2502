"""A reader who types the commands of a page in their order, and a demo in simulated time for them."""

from __future__ import annotations

import asyncio
import email
import email.policy
import re
import shlex
import threading
import time
import warnings
from contextlib import asynccontextmanager, suppress
from importlib import import_module
from pathlib import Path

import pytest
from aiosmtpd.smtp import SMTP

from pathfleet.cli.terminal import render
from pathfleet.system.alerts.deliver import Letter, NotDelivered
from pathfleet.system.alerts.delivery_process import delivered
from tests.manual.pages import matches, steps
from tests.truth import timelapse

#: The processor time of a process that only polls, in one step of simulated time.
_IDLE_SECONDS = 0.003


class Reader:
    """The place in a page. `types` runs a command line, and `real` has what the reader uses instead of examples."""

    def __init__(self, page, types=None):
        self.text = page.read_text()
        self.steps = steps(self.text)
        self.real = {}
        self.types = types
        self._wrong = []

    async def runs(self, words, code=0, **options):
        """Run the next command that starts with these words, and expect this exit code. Earlier ones must succeed."""
        wanted = tuple(words.split())
        while self.steps[0].arguments[: len(wanted)] != wanted:
            await self._next()
        return await self._next(code, **options)

    async def finishes(self):
        """Run the remaining commands."""
        while self.steps:
            await self._next()

    def check(self):
        """Fail if an exit code or an output differed from the page."""
        if self._wrong:
            pytest.fail("\n\n".join(self._wrong), pytrace=False)

    def received(self, mail):
        """Compare a mail with the next one that the page shows."""
        found = re.search(r"^```\n(Subject: .*?)^```", self.text, re.MULTILINE | re.DOTALL)
        self.text = self.text[found.end() :]
        self._compare("mail", found[1], mail)

    async def _next(self, code=0, **options):
        arguments, shown = self.steps.pop(0)
        line = written = shlex.join(arguments)
        for example, real in self.real.items():
            line = line.replace(example, real)
        assert not re.search(r"--hosts|://(?!127\.)", line), f"{line} would connect to another machine"
        with pytest.MonkeyPatch.context() as patch:
            if any(text in (shown or "") for text in ("\n       action ", " INITIATOR ")):  # only on a terminal
                patch.setattr(render, "terminal_width", lambda **_: 400)
                patch.setattr(render, "terminal_height", lambda: 400)
            ran = await self.types(line, **options)
        printed = ran.both
        for example, real in self.real.items():
            printed = printed.replace(real, example)
        if ran.code != code:
            self._wrong.append(f"pathfleet {written} exited with {ran.code}, not {code}:\n{printed}")
        self._compare(f"pathfleet {written}", shown, printed)
        return ran

    def _compare(self, source, shown, printed):
        if shown is not None and not matches(shown, printed):
            self._wrong.append(f"The page shows:\n{shown}But {source} gave:\n{printed}")


def skip_pauses(patch):
    """Let simulated time jump while a command pauses. Otherwise it passes at normal speed during a command."""
    loop, sleep = asyncio.get_running_loop(), asyncio.sleep

    async def pause(seconds, result=None):
        if asyncio.get_running_loop() is loop or seconds < 1:
            return await sleep(seconds, result)
        over = threading.Event()

        def begin():
            loop.beside -= 1
            loop.call_later(seconds, end)

        def end():
            loop.beside += 1
            over.set()

        loop.call_soon_threadsafe(begin)
        over.wait()
        return result

    patch.setattr(asyncio, "sleep", pause)


def ignore_load(patch):
    """Stop simulated time while a command computes or waits for a core, so that a busy machine changes no output."""
    loop = asyncio.get_running_loop()
    select = loop._selector.select

    def selected(timeout):
        if not loop.beside:
            return select(timeout)
        now, used = loop.now, time.process_time()
        ready = select(timeout)
        if not ready and timeout != 0 and (time.process_time() - used > _IDLE_SECONDS or _has_runnable_thread()):
            loop.now = now
        return ready

    patch.setattr(loop._selector, "select", selected)


def _has_runnable_thread():
    for thread in {*threading.enumerate()} - {threading.current_thread()}:
        with suppress(OSError):
            if Path(f"/proc/self/task/{thread.native_id}/stat").read_text().rpartition(") ")[2][0] in "RD":
                return True
    return False


class Mailbox:
    """The mails that a server on loopback accepted. `address` is its HOST:PORT."""

    def __init__(self):
        self.address = ""
        self._mails = asyncio.Queue()

    async def next(self):
        """Wait for a mail, and return its subject and text."""
        async with asyncio.timeout(300):
            return await self._mails.get()

    async def handle_DATA(self, _, __, envelope):  # noqa: N802 - aiosmtpd's name
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        self._mails.put_nowait(f"Subject: {mail['subject']}\n\n{mail.get_content()}")
        return "250 OK"


@asynccontextmanager
async def mailbox(patch):
    """Run a mail server. Agents deliver in a thread, because simulated time does not wait for another process."""

    async def deliver(route, message):
        letter = Letter(route.url, message)
        if error := await timelapse.beside(lambda: delivered(letter)) if message else delivered(letter):
            raise NotDelivered(error)

    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
        import_module("apprise.plugins.email.base")
    patch.setattr("pathfleet.system.alerts.deliver.deliver", deliver)
    box = Mailbox()
    serving = asyncio.get_running_loop().create_server(lambda: SMTP(box, hostname="localhost"), "127.0.0.1", 0)
    async with await serving as server:
        box.address = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
        yield box
