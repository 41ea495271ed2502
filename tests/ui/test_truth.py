"""The counts in the web UI while a SAN breaks. `tests/truth` covers all other faults without a browser."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from playwright.async_api import Page, expect

from pathfleet.agent.report import loop
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import faults, san_file
from tests.truth.topology import san


async def counts(page: Page, **wanted: int) -> None:
    """Wait for these numbers of LUNs by state, and 0 for the other states."""
    summary = page.get_by_role("group", name="LUNs by state")
    for state in ("failed", "missing", "degraded", "unknown", "optimal"):
        count = re.compile(rf"^\s*{wanted.get(state, 0)}\s*{state}$")
        await expect(summary.get_by_role("button", name=state)).to_have_text(count)


async def test_the_counts_follow_each_fault_and_its_repair(
    page: Page, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(loop, "POLL_SECONDS", 1.0)
    demo = Demo.prepared(san_file.load(san()), tmp_path / "lab")
    async with demo.running():
        await page.goto(demo.address("both") or "")
        await page.get_by_label("Token").fill(demo.link.token)
        await page.get_by_role("button", name="Sign in").click()
        await counts(page, optimal=4)
        for port in ("closed-hba0", "closed-hba1"):  # the maps of this node are closed, so they disappear
            faults.inflict(demo.san, "logout", port)
        await counts(page, missing=2, optimal=2)
        faults.inflict(demo.san, "dead", "open")
        await counts(page, missing=2, unknown=2)
        faults.inflict(demo.san, "unmap", "db")
        await counts(page, missing=2, failed=1, unknown=1)
        for fault in reversed([*demo.san.applied]):
            faults.relieve(demo.san, fault.fault, fault.component)
        await counts(page, optimal=4)
