"""A running lab."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.clock import Clock
from pathfleet.lab.fabric.san import San
from tests.lab.bench import SMALL


@pytest.fixture
async def san(tmp_path: Path) -> AsyncIterator[San]:
    """A small lab with sockets and files, at 100 times the normal speed."""
    lab = San(
        san_file.load(SMALL),
        sockets=lambda host: str(tmp_path / f"{host}.socket"),
        files=tmp_path / "files",
        clock=Clock(speed=100),
    )
    async with lab.running():
        yield lab
