"""From the counters of a map, its path and its volumes to the figures of a node."""

from collections import Counter

import pytest

from pathfleet.agent.traffic.path_samples import PathSamples
from pathfleet.core.fabric.measured import Measured
from pathfleet.core.report.users import GuestDisk, Users
from pathfleet.errors import CannotTell
from pathfleet.features.load.agent.recorder import NAME, LoadRecorder
from pathfleet.features.load.core.diagnosis import notable_subjects
from tests.core.tables import table
from tests.lab.bench import SMALL, Bench


class Host:
    def __init__(self, directory):
        self.now, self.counters, self.reads = 1_800_000_000, Counter(), Counter()
        maps = Bench(SMALL).maps("pve1")
        self.wwid, self.map, self.path = maps[0].uuid, maps[0].sysfs, maps[0].path_groups[0].paths[0].dev
        self.paths = PathSamples(self.stat)
        self.paths.assume(maps, {})
        clocks = {"clock": lambda: self.now, "wall_clock": lambda: self.now}
        self.recorder = LoadRecorder(self.stat, Measured, directory, **clocks)
        disks = GuestDisk("VM 101", "vg/a", (self.wwid,), "dm-91"), GuestDisk("VM 102", "/srv", (self.wwid,))
        self.recorder.see_users(Users((), guest_disks=disks))

    def stat(self, device):
        self.reads[device] += 1
        requests, milliseconds = self.counters[device, "requests"], self.counters[device, "ms"]
        busy_ms = self.counters[device, "busy"]
        return f"{requests} 0 {requests * 8} {milliseconds} 0 0 0 0 {int(busy_ms > 0)} {busy_ms} 0\n".encode()

    def sample(self, requests=0, *, ms=1, queue_ms=0):
        self.now += 10
        for device, latency in {self.path: ms, self.map: ms + queue_ms, "dm-91": ms + queue_ms}.items():
            self.counters.update({(device, "requests"): requests, (device, "ms"): requests * latency})
        self.paths.read(self.now)
        self.recorder.sample(self.paths.luns, self.now)

    def of_guest(self, name="VM 101"):
        io = self.recorder.load().guest(name).io
        return io and (io.read.iops, io.read.latency_ms)


@pytest.fixture
def host(tmp_path):
    sampled = Host(tmp_path)
    sampled.sample()
    return sampled


def test_figures_are_the_mean_of_three_samples(host):
    assert host.of_guest() is None
    assert not any(host.recorder.history(("lun", host.wwid), "hour").points)
    for requests, ms in ((9000, 50), (1000, 2), (1000, 2), (4000, 5)):
        host.sample(requests, ms=ms, queue_ms=10)
    assert host.of_guest() == host.of_guest("VM 102") == (200, 14)
    assert host.recorder.load().by_wwid[host.wwid].queue_ms("read") == pytest.approx(10)
    for _ in range(3):
        host.sample()
    assert host.of_guest() == (0, None)


@table("idle_samples", {"a short pause": 2, "a long pause": 12})
def test_a_pause_before_the_last_three_samples_does_not_lower_the_figures(host, idle_samples):
    for _ in range(idle_samples):
        host.sample()
    for _ in range(3):
        host.sample(1000)
    assert host.of_guest() == host.of_guest("VM 102") == (100, 1)


def test_too_few_requests_give_no_latency(host):
    host.sample(3, ms=40)
    assert host.of_guest() == (0.3, None)


def test_maps_and_volumes_without_io_are_not_read(host):
    host.reads.clear()
    host.sample()
    assert not [device for device in host.reads if device.startswith("dm-")]


def test_a_volume_on_luns_that_take_turns_is_idle(host, monkeypatch):
    monkeypatch.setattr("pathfleet.agent.traffic.path_samples.QUIET_PATHS", 1)
    host.recorder.see_users(Users((), guest_disks=(GuestDisk("VM 101", "vg/a", tuple(host.paths.luns), "dm-92"),)))
    for _ in range(2 * len(host.paths.luns)):
        host.sample()
    assert host.of_guest() == (0, None)


def test_counters_that_were_reset_give_no_figure(host):
    host.sample(9000)
    host.counters["dm-91", "requests"] = 0
    host.sample(100)
    assert host.of_guest() is None


def test_requests_that_hang_above_the_map_are_a_stall(host):
    host.sample(1000)
    host.counters["dm-91", "busy"] = 9000
    assert not host.recorder.load().guest("VM 101").disks[0].is_stalled
    assert not host.recorder.may_be_slow()
    host.counters["dm-91", "busy"] = 11_000
    assert host.recorder.load().guest("VM 101").disks[0].is_stalled
    assert host.recorder.may_be_slow()


@pytest.mark.parametrize(("ms", "is_notable"), [(5, False), (200, True)])
def test_a_long_latency_from_the_first_request_is_notable(host, ms, is_notable):
    for _ in range(12):
        host.sample(1000, ms=ms)
        assert host.recorder.may_be_slow() == ("VM 101" in notable_subjects(host.recorder.load())) == is_notable


def test_a_node_tells_the_usual_load_of_a_guest_that_has_left(host):
    for _ in range(10):
        host.sample(1000)
    assert host.recorder.load().former_guests == {}
    host.recorder.see_users(Users((), guest_disks=(GuestDisk("VM 102", "/srv", (host.wwid,)),)))
    host.sample()
    usual_iops = {key: usual.iops for key, usual in host.recorder.load().former_guests.items()}
    assert usual_iops == {"101": pytest.approx(100, rel=0.01)}


def test_old_samples_are_not_current(host):
    host.now += 100
    with pytest.raises(CannotTell):
        host.recorder.load()


async def test_the_past_outlasts_a_restart_but_not_a_damaged_file(host, tmp_path):
    host.sample(1000)
    await host.recorder.file.keep()
    assert Host(tmp_path).recorder.history(("guest", "101"), "day").has_series
    (tmp_path / NAME).write_bytes(b"pathfleet-load 1\nx")
    assert not Host(tmp_path).recorder.history(("guest", "101"), "day").has_series
