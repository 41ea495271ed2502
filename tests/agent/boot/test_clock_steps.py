"""Several tasks of an agent look for a step of the clock."""

import asyncio

from pathfleet.agent.boot.clock_steps import ClockSteps
from tests.truth.timelapse import in_simulated_time


@in_simulated_time
async def test_the_first_look_hides_a_step_from_no_other():
    steps = ClockSteps()
    assert not steps.has_just_stepped()
    asyncio.get_running_loop().ahead += 300
    assert (steps.has_stepped_recently(), steps.has_just_stepped()) == (True, True)
    await asyncio.sleep(10)
    assert (steps.has_stepped_recently(), steps.has_just_stepped()) == (True, False)
