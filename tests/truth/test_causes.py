"""In the running demo, the right cause is named within 2 s of a failure, and the answer never changes afterward.

This is so for failures that links or sessions show, with maps that are open and maps that are closed.
"""

from __future__ import annotations

import asyncio
import tempfile
import time
from pathlib import Path

import pytest

from pathfleet.cluster.view import live
from pathfleet.features.audit.audit import Audited
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.store import open_store
from tests.truth import timelapse
from tests.truth.captured import captures_of
from tests.truth.rehearsal import SEEN_SECONDS
from tests.truth.stepped import stepped
from tests.truth.topology import san

_NAMED_SECONDS = 2.0
_STEPS = 10
#: By broken component, the kind of the cause.
_CAUSES = {
    "switch-a": "switch",
    "open-hba0": "host-port",
    "closed-hba1": "host-port",
    "array1-ct0": "controller",
    "array1": "array",
}


@pytest.mark.long
@pytest.mark.parametrize("transport", ["fc", "iscsi"])
def test_a_cause_is_named_at_once_and_for_good(transport: str) -> None:
    with tempfile.TemporaryDirectory() as directory:
        found = timelapse.run(_answers(Path(directory, "lab"), san(transport=transport)))
    kinds = {**_CAUSES, **({"switch-a": "fabric"} if transport == "iscsi" else {})}
    assert found == {component: {(kind,)} for component, kind in kinds.items()}


async def _answers(directory: Path, text: str) -> dict[str, set[tuple[str, ...]]]:
    """Return for each broken component the kinds of causes that were named until the repair."""
    demo, found = Demo.prepared(san_file.load(text), directory), dict[str, set[tuple[str, ...]]]()
    async with demo.running():
        await asyncio.sleep(SEEN_SECONDS)
        for component in _CAUSES:
            inflict(demo.san, "break", component)
            await asyncio.sleep(_NAMED_SECONDS)
            found[component] = {await _kinds(directory)}
            for _ in range(_STEPS):
                await asyncio.sleep(_NAMED_SECONDS)
                found[component].add(await _kinds(directory))
            relieve(demo.san, "break", component)
            await asyncio.sleep(SEEN_SECONDS)
            assert await _kinds(directory) == (), component
    return found


async def _kinds(directory: Path) -> tuple[str, ...]:
    async with open_store(f"sqlite://{directory}/store/cluster.db") as store:
        causes = (await live.look(store)).fabric.causes(time.time()).causes
    return tuple(cause.kind for cause in causes)


def test_an_audit_blames_no_part_for_a_host_that_it_could_not_read(tmp_path):
    async def captured():
        topology = san_file.load(san(transport="fc"))
        async with stepped(topology, tmp_path) as cluster:
            return captures_of(cluster.san)

    earlier = timelapse.run(captured())
    audit = Audited(earlier[1:], earlier).document(["fabric:A"])
    assert (audit.causes, audit.impact.answer) == ((), "cannot-tell")
