"""Timelines: their syntax, their errors, and the same sequence for the same seed."""

from __future__ import annotations

import asyncio
import re

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pathfleet.errors import SettingsError
from pathfleet.lab.fabric import timeline
from pathfleet.lab.fabric.clock import Clock
from pathfleet.lab.fabric.timeline import Step
from pathfleet.lab.fabric.topology import Applied
from tests.lab.bench import Bench
from tests.patience import until

SCRIPT = """
seed = {seed}

[[steps]]
at = 30
break = "cable:pve1-hba0"
flaps = {{ period = {period}, duty = 0.25, until = 120, jitter = {jitter} }}

[[steps]]
at = 12.5
break = "switch-b"
for = 20

[[steps]]
at = 20
resize = "vm1"
value = "20G"

[[steps]]
at = 40
marginal = "array1-ct0"

[[steps]]
at = 90
mend = "array1-ct0"
end = "marginal"
"""


def script(seed: int = 1, period: float = 8, jitter: float = 0.2) -> str:
    return SCRIPT.format(seed=seed, period=period, jitter=jitter)


def events_of(text: str, seconds: float = 150) -> list[tuple[float, str, tuple[str | None, ...]]]:
    """Return all uevents and the final reply of the first host."""
    bench = Bench()
    events: list[tuple[float, str, tuple[str | None, ...]]] = []
    node = bench.san.nodes["pve1"]
    source = node.uevents()
    node.channel.listeners.append(source)
    timeline.load(text).start(bench.san)
    for second in range(int(seconds)):
        bench.passes(1)
        while source._waiting:
            event = source._waiting.popleft()
            events.append((second, event.action, (event.device, event.dm_action, event.path)))
    return [*events, (seconds, bench.ask("show maps json").decode(), ())]


@settings(max_examples=8)
@given(seed=st.integers(0, 1 << 32), period=st.floats(2, 60), jitter=st.floats(0, 0.9))
def test_the_same_seed_gives_the_same_sequence(seed: int, period: float, jitter: float) -> None:
    text = script(seed, period, jitter)
    assert timeline.load(text) == timeline.load(text)
    assert events_of(text, 60) == events_of(text, 60)


def test_another_seed_gives_other_steps() -> None:
    assert timeline.load(script(1)).steps != timeline.load(script(2)).steps


def test_steps_are_sorted_and_have_an_end() -> None:
    steps = timeline.load(script(jitter=0)).steps
    assert [step.at for step in steps] == sorted(step.at for step in steps)
    assert Step(32.5, "break", "switch-b", ends=True) in steps
    assert Step(90, "marginal", "array1-ct0", ends=True) in steps
    assert [step.at for step in steps if step.component.startswith("cable:")][:4] == [30, 32, 38, 40]


def test_a_flapping_component_is_repaired_at_the_end() -> None:
    bench = Bench()
    timeline.load(script()).start(bench.san)
    bench.passes(200)
    assert bench.san.applied == [Applied("resize", "vm1", "20G")]
    assert bench.verdict().active == 4


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("seed = ", "not TOML"),
        ("sede = 1", "not a timeline"),
        ("[[steps]]\nat = 1", "step 1: name one of"),
        ('[[steps]]\nat = 1\nbreak = "a"\nmend = "b"', "step 1: name one of"),
        ('[[steps]]\nbreak = "a"', "step 1: Object missing required field `at`"),
        ('[[steps]]\nat = 1\nbreak = "a"\nfro = 3', "step 1: Object contains unknown field `fro`"),
        ('[[steps]]\nat = 1\nbreak = "a"\nflaps = { period = 0 }', "step 1: flaps: period > 0"),
        ('[[steps]]\nat = 1\nmend = "a"\nend = "boom"', "step 1: end: there is no fault 'boom'"),
        ('[[steps]]\nat = 1\nbreak = "a"\nflaps = { period = 0.01, until = 1e9 }', "step 1: 100000 steps or more"),
    ],
)
def test_an_error_names_its_step(text: str, reason: str) -> None:
    with pytest.raises(SettingsError, match=re.escape(reason)):
        timeline.load(text)


def test_an_unknown_component_is_rejected_before_the_first_step() -> None:
    with pytest.raises(SettingsError, match="nowhere"):
        timeline.load('[[steps]]\nat = 1\nbreak = "nowhere"').start(Bench().san)


async def test_steps_keep_their_order_if_the_process_was_held_up() -> None:
    clock, done = Clock(speed=1e9), []

    def fault() -> None:
        clock.catch_up()
        done.append("fault")

    clock.at(1, fault)
    clock.at(6, lambda: done.append("repair"))
    running = asyncio.create_task(clock.run())
    await until(lambda: done, lambda found: len(found) == 2)
    running.cancel()
    await asyncio.wait([running])
    assert done == ["fault", "repair"]
