"""Stalls by the counters of a real kernel, and by variations of them."""

import csv
import pathlib
from itertools import groupby

import pytest

from pathfleet.agent.path_samples import PathSamples
from pathfleet.agent.standstill import Standstill
from pathfleet.core.paths.health import Facts, judge
from pathfleet.core.paths.maps import Map, Path, PathGroup
from pathfleet.core.paths.ports import Port

A1, A2 = ("ha", "a1"), ("ha", "a2")
PORTS = {disk: Port("fc", *pair) for disk, pair in {"sda": A1, "sdc": A1, "sde": A2, "sdg": A2}.items()}
MAPS = [
    judge(Map(uuid=wwid, sysfs=dm, path_groups=(PathGroup(paths=paths),)), Facts())
    for wwid, dm, *disks in (("one", "dm-1", "sdc", "sdg"), ("two", "dm-0", "sda", "sde"))
    for paths in [tuple(Path(disk, "active", "running", "ready") for disk in disks)]
]


def judged(series, pause=5):
    """Return the stalls and the silent connections by time. `series` has the files of each disk by time."""
    disks, stalled, silent = {}, {}, {}

    def file(disk, name):
        return str(disks.get(disk, {}).get(name, "")).encode() or None

    paths, still = PathSamples(lambda disk: file(disk, "stat")), Standstill(file)
    paths.arrange(MAPS, PORTS)
    for now in series:
        disks = series[now]
        paths.read(now)
        still.follow(paths, {A1: pause}, now)
        stalled |= {now: still.stalled} if still.stalled else {}
        silent |= {now: still.silent} if still.silent else {}
    return stalled, silent


def recorded():
    rows = csv.DictReader(
        (pathlib.Path(__file__).parents[1] / "data/counters/fc-drop.txt").read_text().splitlines()[1:], delimiter="|"
    )
    return {int(now): {row["disk"]: row for row in of} for now, of in groupby(rows, lambda row: row["time"])}


def disk(inflight="1 0", done=0, discarded=0):
    files = {"stat": f"9 0 72 0 0 0 0 0 1 0 0 0 0 {discarded} 0", "inflight": inflight}
    scsi = {"device/state": "running", "device/device_busy": 1, "device/iodone_cnt": hex(done or 0)}
    return files if done is None else files | scsi


def test_only_the_port_that_drops_frames_and_the_lun_that_waits_are_named():
    stalled, silent = judged(recorded())
    assert stalled == {now: {A1: {"one"}} for now in recorded() if 50 < now < 138}
    assert silent == {now: {A1} for now in recorded() if 30 < now < 150}


def test_a_map_that_is_held_during_the_recovery_waits_for_the_same_port():
    series = {now: disks | {"dm-0": disk("0 0", None)} if now > 55 else disks for now, disks in recorded().items()}
    assert judged(series)[0][112] == {A1: {"one", "two"}}


def test_a_request_that_a_transitioning_array_turns_away_shows_only_in_its_map():
    series = {now: {"sdc": disk("0 0", done=now), "dm-1": disk(done=None)} for now in range(0, 40, 10)}
    assert judged(series) == ({30: {A1: {"one"}}}, {})


@pytest.mark.parametrize(("files", "pause", "after"), [
    pytest.param(lambda _: disk(), None, 30, id="a read"),
    pytest.param(lambda _: disk(), 130, 140, id="long timers"),
    pytest.param(lambda _: disk("0 1"), 5, 30, id="a write"),
    pytest.param(lambda _: disk(done=None), 8, 30, id="NVMe"),
    pytest.param(lambda now: disk(done=now), 5, 30, id="only the path checker gets answers"),
    pytest.param(lambda now: disk("0 1", done=now // 20), 5, 130, id="one long discard"),
    pytest.param(lambda now: disk("0 1", None, discarded=now), 5, None, id="many discards"),
    pytest.param(lambda now: disk("0 0", done=now), 5, None, id="a counter that has leaked"),
    pytest.param(lambda _: disk("many"), 5, None, id="an unknown format"),
])  # fmt: skip
def test_the_time_until_a_stall_is_shown(files, pause, after):
    stalled, _ = judged({now: {"sdc": files(now)} for now in range(0, 200, 10)}, pause)
    assert min(stalled, default=None) == after
