"""No fault makes a command, the API or the web UI show a failed LUN as healthy or absent, or a usable one as failed.

By default, each fault happens at one component of each kind. With PATHFLEET_TRUTH_PAIRS, it happens at every
component, and this number of pairs of faults happen together. `all` takes hours.
"""

from __future__ import annotations

import logging
import os
import tempfile
from pathlib import Path

import pytest

from pathfleet.lab.demo import demo
from tests.truth import faults, timelapse
from tests.truth.faults import Case
from tests.truth.rehearsal import rehearsal
from tests.truth.topology import san

_PAIRS = os.environ.get("PATHFLEET_TRUTH_PAIRS")
_CASES = [*(faults.alone() if _PAIRS else faults.sample()), *faults.redundant()]
if _PAIRS:
    _CASES += faults.pairs()[: None if _PAIRS == "all" else int(_PAIRS)]
#: Each SAN runs a part of the cases.
_SANS = {
    "0.8.5 iscsi": san("0.8.5", "iscsi"),
    "0.9.4 fc": san("0.9.4", dev_loss_seconds=25),
    "0.11.1 nvme": san("0.11.1", "nvme-tcp"),
    "0.14.3 fc": san("0.14.3", dev_loss_seconds=25),
}
#: The cases of each SAN are split into this number of tests, which can run in parallel.
_PARTS = 3
#: Among many cases, a part would fail three times, and then it is right to warn that it comes and goes.
_CASES_A_CLUSTER = 2
#: A file system in memory, if there is one.
_MEMORY = Path("/dev/shm")


@pytest.mark.long_table
@pytest.mark.parametrize("part", range(_PARTS))
@pytest.mark.parametrize("name", _SANS)
def test_every_reader_shows_the_truth_during_and_after_faults(
    name: str, part: int, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.CRITICAL)  # the assertion has all details
    monkeypatch.setattr(demo, "_POWER_SECONDS", 1.0)
    with tempfile.TemporaryDirectory(dir=_MEMORY if _MEMORY.is_dir() else None) as directory:
        cases = _CASES[[*_SANS].index(name) + part * len(_SANS) :: _PARTS * len(_SANS)]
        size = _CASES_A_CLUSTER if _PAIRS else len(cases)
        errors = [
            error
            for start in range(0, len(cases), size)
            for error in timelapse.run(_lies(Path(directory, f"{start}"), _SANS[name], cases[start : start + size]))
        ]
    assert not errors, "\n".join(errors)


async def _lies(directory: Path, text: str, cases: list[Case]) -> list[str]:
    """Return wrong outputs until a fault remains after its repair."""
    errors: list[str] = []
    async with rehearsal(directory, text) as cluster:
        for case in cases:
            broken, afterward = await cluster.lies(case)
            what = " and ".join(" ".join(filter(None, (each.fault, each.component, each.value))) for each in case)
            errors += [f"{what}: {lie}" for lie in broken]
            errors += [f"{what}, repaired: {lie}" for lie in afterward]
            if afterward:
                break
    return errors
