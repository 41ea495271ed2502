import threading

import pytest

from pathfleet.errors import CannotTell
from pathfleet.system.maps.queueing import may_queue


@pytest.fixture
def completes_io():
    released = threading.Event()
    yield lambda device: released.wait() if device == "silent" else device == "ready"
    released.set()


async def test_a_silent_path_concerns_only_a_map_without_another(completes_io):
    paths = {"a": ["silent", "ready"], "b": ["silent"], "c": ["denied"], "d": [], "e": ["ready", "silent"]}
    assert await may_queue(paths, completes_io) == ["b", "c", "d"]


async def test_a_silent_fabric_does_not_take_all_threads(completes_io):
    before = threading.active_count()
    with pytest.raises(CannotTell, match="do not respond"):
        await may_queue({str(number): ["silent"] for number in range(1000)}, completes_io, 0.05)
    assert threading.active_count() - before < 16


async def test_paths_that_reply_at_once_share_a_thread_and_are_asked_once():
    threads = []

    def completes_io(_):
        threads.append(threading.current_thread())
        return True

    assert await may_queue({f"quick{number}": ["first", "second"] for number in range(100)}, completes_io) == []
    assert (len(threads), len(set(threads))) == (100, 1)


async def test_repeated_checks_leave_one_command_each_in_a_silent_path(completes_io):
    asked = []

    def noted(device):
        asked.append(device)
        return completes_io(device)

    for _ in range(10):
        assert await may_queue({"twice": ["silent", "ready"]}, noted, 0.2) == []
    assert asked.count("silent") <= 11


async def test_an_error_of_the_probe_is_raised():
    def fails(device):
        raise ValueError(device)

    with pytest.raises(ValueError, match="sda"):
        await may_queue({"a": ["sda"]}, fails)
