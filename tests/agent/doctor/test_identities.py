"""When the agent has the identities of paths checked. A function stands for the executor."""

import asyncio

from pathfleet.agent.doctor.identities import TURN_SECONDS, IdentityWatch
from pathfleet.core.storage.identity import Stray
from pathfleet.core.storage.tasks import EVERY_PATH, CheckIdentities, Identities
from pathfleet.errors import Malformed
from pathfleet.system.maps.uevents import Uevent
from tests.truth import timelapse


def watched(seconds, uevents=lambda _: (), results=()):
    """Return the tasks of so many seconds, and how many of them had been sent at each examination."""
    tasks, examinations, results = [], [], list(results)

    async def ask(task):
        tasks.append(task)
        result = results.pop(0) if results else Identities()
        if isinstance(result, Exception):
            raise result
        return result

    async def story():
        watch = IdentityWatch(ask, lambda: examinations.append(len(tasks)))
        running = asyncio.create_task(watch.run())
        for second in range(int(seconds)):
            for event in uevents(second):
                watch.hear(event)
            await asyncio.sleep(1)
        running.cancel()

    timelapse.run(story())
    return tasks, examinations


def test_a_healthy_node_takes_turns_and_is_not_examined():
    assert watched(3.5 * TURN_SECONDS) == ([CheckIdentities(is_turn=True)] * 3, [])


def test_a_returning_path_and_changed_assignments_are_checked_at_once():
    events = (
        Uevent("change", "dm-0", "PATH_FAILED", "sda"),
        Uevent("change", "dm-0", "PATH_REINSTATED", "sdb"),
        Uevent("change", "1:0:0", changed_target="1:0:0"),
    )
    assert watched(1, lambda _: events)[0] == [CheckIdentities(doubts=("1:0:0", "sdb"))]


def test_a_storm_of_uevents_takes_few_small_tasks_and_keeps_the_turns():
    storm = [Uevent("change", "dm-0", "PATH_REINSTATED", f"sd{number}") for number in range(257)]
    tasks, _ = watched(120, lambda _: storm)
    assert len(tasks) <= 120 / 5 + 1
    assert sum(task.is_turn for task in tasks) >= 3
    assert all(EVERY_PATH in task.doubts for task in tasks)


def test_only_a_changed_result_starts_an_examination():
    wrong = Identities((Stray("36a", "sda", "36b"),))
    assert watched(5.5 * TURN_SECONDS, results=[wrong, wrong, Malformed("an unknown task"), wrong])[1] == [1, 5]
