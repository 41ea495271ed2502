"""The samples of a node's ports: in their rings, in their file, and merged with those of other nodes."""

import asyncio
import errno
import zlib

import pytest

from pathfleet.core.fabric.model.parts import Connection
from pathfleet.core.traffic.rates import IDLE, Rates
from pathfleet.features.load.agent.port_recorder import NAME, IoRecorder
from pathfleet.features.load.core.port_history import SCALES, merged, port_ids
from pathfleet.features.load.core.port_rings import Rings
from tests.patience import until

NOW = 1_800_000_000
ONE, TWO = ("hba", "one"), ("hba", "two")
FAST, SLOW = Rates(300, 3000, 600, 1), Rates(100, 1000, 200, 5)


@pytest.mark.parametrize("span", SCALES)
@pytest.mark.parametrize(
    ("samples", "rates", "state"),
    [
        ([({ONE: FAST, TWO: SLOW}, [])], Rates(400, 4000, 800, 2), "up"),
        ([({ONE: FAST}, []), ({ONE: SLOW}, [])], Rates(200, 2000, 400, 2), "up"),
        ([({ONE: IDLE}, [])], Rates(0, 0, 0, None), "up"),
        ([({ONE: FAST}, [TWO])], FAST, "degraded"),
        ([({}, [ONE, TWO])], None, "down"),
        ([({}, [ONE]), ({ONE: FAST}, [])], FAST, "down"),
    ],
)
def test_a_point_has_the_mean_rates_and_the_worst_state(span, samples, rates, state):
    rings = Rings()
    for load, failed in samples:
        rings.add(NOW, load, failed)
    hba = rings.history(span, NOW).ports[0]
    assert (hba.series[-2:], hba.states[-2:]) == ((None, rates), (None, state))


@pytest.mark.parametrize("jump", [86_400, -86_400, 86_400_000, -NOW])
def test_a_wrong_clock_neither_moves_nor_expires_samples(jump):
    rings = Rings()
    rings.add(NOW, {ONE: FAST})
    before = rings.history("day", NOW)
    rings.add(NOW + jump - 300, {ONE: SLOW})
    assert {*rings.history("day", NOW + jump).ports[0].series} == {None, SLOW}
    assert rings.history("day", NOW) == before


def test_the_size_is_limited_and_new_ports_displace_only_those_that_are_gone():
    rings = Rings()
    rings.add(NOW, {ONE: FAST, TWO: FAST})
    rings.add(NOW, {ONE: FAST} | {(f"{number:x>256}",) * 2: FAST for number in range(1000)})
    assert {port.address for port in rings.history("hour", NOW).ports} & {*ONE, *TWO} == {*ONE}
    assert rings.left_out == 2002 - 192
    assert 2 * len(zlib.decompress(rings.content().partition(b"\n")[2])) < 5 * 2**20
    assert Rings(rings.content()).content() == rings.content()


def recorder_in(directory):
    return IoRecorder(directory, lambda: NOW)


async def test_the_file_is_written_after_a_failure_and_at_the_exit(tmp_path, monkeypatch):
    async def is_written():
        return (tmp_path / NAME).exists()

    monkeypatch.setattr("pathfleet.features.load.agent.sample_file._EXIT_SECONDS", 60)
    recorder = recorder_in(tmp_path)
    running = asyncio.create_task(recorder.run())
    recorder.add({ONE: FAST}, [TWO])
    await until(is_written)
    recorder.add({ONE: SLOW}, [TWO])
    running.cancel()
    await asyncio.wait([running])
    assert recorder_in(tmp_path).history("day") == recorder.history("day")


@pytest.mark.parametrize(
    "damage",
    [
        lambda _: b"",
        lambda content: content[:-2],
        lambda content: content[:40] + b"damage" + content[46:],
        lambda content: content.replace(b" 1\n", b" 2\n"),
    ],
)
async def test_an_unusable_file_is_replaced(tmp_path, damage):
    rings = Rings()
    rings.add(NOW, {ONE: FAST})
    (tmp_path / NAME).write_bytes(damage(rings.content()))
    recorder = recorder_in(tmp_path)
    recorder.add({ONE: SLOW}, [])
    await recorder.keep()
    assert recorder_in(tmp_path).history("hour").ports[0].series[-1] == SLOW


async def test_samples_outlast_a_full_disk(tmp_path, monkeypatch):
    def full(_file):
        raise OSError(errno.ENOSPC, "No space left on device")

    recorder = recorder_in(tmp_path)
    recorder.add({ONE: FAST}, [])
    with monkeypatch.context() as patch:
        patch.setattr("os.fsync", full)
        await recorder.keep()
    assert "the disk is full" in recorder.history("hour").warning
    await recorder.keep()
    assert recorder_in(tmp_path).history("hour") == recorder.history("hour")


@pytest.mark.parametrize(("clock_offset", "delay"), [(0, 0), (0, 20), (7200, 0), (-7200, 0)])
def test_a_target_port_has_the_sum_of_its_nodes(clock_offset, delay):
    first, second = Rings(), Rings()
    first.add(NOW, {ONE: FAST, TWO: FAST})
    second.add(NOW + clock_offset, {ONE: SLOW}, [ONE])
    nodes = {"a": first.history("hour", NOW), "b": second.history("hour", NOW + clock_offset + delay)}
    wanted = [Connection(node, "hba", "iqn@one", "up", "up") for node in nodes]
    ids = port_ids(wanted, [*wanted, Connection("a", *TWO, "up", "up")])
    ports = merged(nodes, ids, nodes["a"].start, SCALES["hour"])
    assert {port.id: (port.series[-1], port.states[-1]) for port in ports} == {
        "array-port:iqn@one": (Rates(400, 4000, 800, 2), "degraded"),
        "host-port:b/hba": (SLOW, "down"),
    }
