"""Load pages of the web UI in Chromium, which starts with the first of them."""

from __future__ import annotations

import os
import time
from contextlib import ExitStack
from functools import cached_property

from playwright.sync_api import BrowserContext, Request, sync_playwright

from bench.sweep.shape import Facts
from tests.ui.pages import CHROMIUM

_DEADLINE_SECONDS = 300
#: A page is complete if it starts no new request in this time.
_QUIET_MS = 300


class Browser:
    def __init__(self, facts: Facts, stack: ExitStack) -> None:
        self._facts = facts
        self._stack = stack

    @cached_property
    def _context(self) -> BrowserContext:
        """A session that has signed in."""
        playwright = self._stack.enter_context(sync_playwright())
        arguments = ["--no-sandbox"] if os.geteuid() == 0 else []
        browser = self._stack.enter_context(playwright.chromium.launch(executable_path=CHROMIUM, args=arguments))
        context = browser.new_context()
        context.set_default_timeout(_DEADLINE_SECONDS * 1000)
        with context.new_page() as page:
            page.goto(f"{self._facts.address}/#/settings")
            page.get_by_label("Token").fill(self._facts.token)
            page.get_by_role("button", name="Sign in").click()
            page.get_by_text("Live", exact=True).wait_for()
        return context

    def open_tab(self) -> None:
        """Open the tab for the next `load`."""
        self._context.new_page()

    def load(self, address: str) -> tuple[float, str, str]:
        """Load a page and close it. Return the CPU time of its process, its first error, and its text."""
        errors: list[str] = []
        #: By address and body, whether the first such request has ended. The page repeats some.
        ended: dict[tuple[str, str | None], bool] = {}

        def begin(request: Request) -> None:
            if "/multipath/events" not in request.url:
                ended.setdefault((request.url, request.post_data), False)

        def end(request: Request) -> None:
            ended[request.url, request.post_data] = True

        with self._context.pages[0] as page:
            page.on("request", begin)
            page.on("requestfinished", end)
            page.on("requestfailed", end)
            page.on(
                "response", lambda reply: reply.status < 400 or errors.append(f"status {reply.status}: {reply.url}")
            )
            page.on("pageerror", lambda error: errors.append(str(error)))
            page.goto(f"{self._facts.address}/{address}")
            page.get_by_text("Live", exact=True).wait_for()
            deadline, known = time.monotonic() + _DEADLINE_SECONDS, 0
            while len(ended) > known or not all(ended.values()):
                if time.monotonic() > deadline:
                    errors.append(f"still loading after {_DEADLINE_SECONDS} s")
                    break
                known = len(ended)
                page.wait_for_timeout(_QUIET_MS)
            devtools = self._context.new_cdp_session(page)
            devtools.send("Performance.enable")
            metrics = {
                metric["name"]: metric["value"] for metric in devtools.send("Performance.getMetrics")["metrics"]
            }
            return metrics["ProcessTime"], next(iter(errors), ""), page.inner_text("body")
