"""In the running demo, the history has each failure once with its true time, even a short or a hidden one."""

from __future__ import annotations

import asyncio
import tempfile
from collections.abc import Sequence
from pathlib import Path

import msgspec
import pytest

from pathfleet.core.matrix.causes import CausesDocument
from pathfleet.features.history.core.document import Entry, History
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict, relieve
from tests.cli.commands import run
from tests.truth import timelapse
from tests.truth.timelapse import beside
from tests.truth.topology import san

PORT = "open-hba0"
#: Long enough for a cause to settle.
SECONDS = 20


@pytest.mark.long
def test_a_port_that_comes_and_goes_is_a_cause_while_it_works_and_its_losses_are_counted() -> None:
    causes, history = outputs(*[PORT, ""] * 3)
    (cause,) = causes.causes
    assert (cause.state, cause.severity) == ("unsteady", "warning")
    start, *losses = reversed([entry for entry in history if entry.cause != cause.id])
    assert start.text == "recording starts"
    assert {(entry.kind, entry.after, entry.times) for entry in losses} == {
        ("cause", "down", 3),
        ("cause", None, 3),
        ("lun", "degraded", 3),
        ("lun", "optimal", 3),
    }


@pytest.mark.long
def test_a_port_behind_a_switch_that_fails_later_is_down_until_it_works_itself() -> None:
    _, history = outputs(PORT, f"{PORT} switch-a", PORT, "")
    port, switch, switch_end, port_end = (entry for entry in reversed(history) if entry.kind == "cause")
    assert (port.cause, port.after, port_end.after) == (port_end.cause, "down", None)
    assert (switch.cause, switch.after, switch_end.after) == (switch_end.cause, "down", None)


def outputs(*faults: str) -> tuple[CausesDocument, Sequence[Entry]]:
    """Return the causes and the history after these components were broken in turn, seconds after the start."""
    with tempfile.TemporaryDirectory() as directory:
        return timelapse.run(_outputs(Path(directory, "lab"), faults))


async def _outputs(directory: Path, faults: Sequence[str]) -> tuple[CausesDocument, Sequence[Entry]]:
    demo = Demo.prepared(san_file.load(san()), directory)
    config = str(demo.settings_file(next(iter(demo.san.nodes))))
    async with demo.running():
        await asyncio.sleep(5)
        broken = set[str]()
        for step in faults:
            for name in broken.difference(step.split()):
                relieve(demo.san, "break", name)
            for name in set(step.split()) - broken:
                inflict(demo.san, "break", name)
            broken = {*step.split()}
            await asyncio.sleep(SECONDS)
        await asyncio.sleep(SECONDS)
        causes = await beside(lambda: run("causes", "-o", "json", config=config))
        history = await beside(lambda: run("history", "-o", "json", config=config))
    return msgspec.json.decode(causes.out, type=CausesDocument), msgspec.json.decode(history.out, type=History).entries
