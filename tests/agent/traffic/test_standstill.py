"""Stalls by the counters of a real kernel, and by variations of them."""

import csv
import pathlib
from itertools import groupby

import msgspec
import pytest

from pathfleet.agent.traffic.path_samples import PathSamples
from pathfleet.agent.traffic.standstill import StallEvidence, Standstill
from pathfleet.core.maps import nvme
from pathfleet.core.maps.health import Facts, judge
from pathfleet.core.maps.maps import Map, Path, PathGroup
from pathfleet.core.maps.ports import Port

A1, A2 = ("ha", "a1"), ("ha", "a2")
PORTS = {disk: Port("fc", *pair) for disk, pair in {"sda": A1, "sdc": A1, "sde": A2, "sdg": A2}.items()}
MAPS = [
    judge(Map(uuid=wwid, sysfs=dm, path_groups=(PathGroup(paths=paths),)), Facts())
    for wwid, dm, *disks in (("one", "dm-1", "sdc", "sdg"), ("two", "dm-0", "sda", "sde"))
    for paths in [tuple(Path(disk, "active", "running", "ready") for disk in disks)]
]


def followed(series, pause=5, maps=MAPS, restart_at=None):
    """Yield the time and the verdicts of each sample. `series` has the files of each disk, and new `maps`, by time."""
    disks = {}

    def file(disk, name):
        return str(disks.get(disk, {}).get(name, "")).encode() or None

    paths, still = PathSamples(lambda disk: file(disk, "stat")), Standstill(file)
    for now in series:
        disks = series[now]
        if now == restart_at:
            stored = msgspec.json.encode(still.evidence(), order="sorted")
            paths, still = PathSamples(lambda disk: file(disk, "stat")), Standstill(file)
            still.resume(msgspec.json.decode(stored, type=StallEvidence))
        paths.arrange(disks.get("maps", maps), PORTS)
        paths.read(now)
        still.follow(paths, {A1: pause}, now, disks.get("unmapped", {}))
        yield now, still


def judged(series, pause=5, maps=MAPS):
    """Return the stalls and the silent connections by time."""
    stalled, silent = {}, {}
    for now, still in followed(series, pause, maps):
        stalled |= {now: still.stalled} if still.stalled else {}
        silent |= {now: still.silent} if still.silent else {}
    return stalled, silent


def recorded():
    rows = csv.DictReader(
        (pathlib.Path(__file__).parents[2] / "data/counters/fc-drop.txt").read_text().splitlines()[1:], delimiter="|"
    )
    return {int(now): {row["disk"]: row for row in of} for now, of in groupby(rows, lambda row: row["time"])}


def disk(inflight="1 0", done=0, discarded=0, flushes=0, **device):
    files = {"stat": f"9 0 72 0 0 0 0 0 1 0 0 0 0 {discarded} 0 {flushes} 0", "inflight": inflight}
    device = {"state": "running", "device_busy": 1, "iodone_cnt": hex(done or 0)} | device
    scsi = {f"device/{name}": value for name, value in device.items()}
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


@pytest.mark.parametrize(
    ("states", "waiting"), [("active active", (A1, A2)), ("active failed", (A1, A2)), ("failed failed", (A1,))]
)
def test_a_lun_in_transition_waits_on_all_paths_in_that_state(states, waiting):
    paths = tuple(
        Path(name, state, "running", "ready") for name, state in zip(("sdc", "sdg"), states.split(), strict=True)
    )
    maps = [judge(Map(uuid="one", sysfs="dm-1", path_groups=(PathGroup(paths=paths),)), Facts())]
    idle = disk("0 0", device_busy=0, access_state="transitioning") | {"stat": "0 " * 17}
    series = {now: {"sdc": idle | disk(done=now), "sdg": idle, "dm-1": disk(done=None)} for now in range(0, 40, 10)}
    assert judged(series, maps=maps) == ({30: {pair: {"one"} for pair in waiting}}, {})


def test_a_request_that_fails_on_one_path_after_another_stays_a_stall():
    series = {now: {("sdc", "sdg")[now // 30 % 2]: disk(), "dm-1": disk(done=None)} for now in range(0, 120, 10)}
    assert [*judged(series)[0]] == [*range(30, 120, 10)]


@pytest.mark.parametrize("other", [disk("0 1"), disk("0 0", state="offline", device_busy=0, iotmo_cnt=1)])
def test_a_long_discard_or_an_offline_disk_does_not_silence_a_port_between_two_checks(other):
    series = {now: {"sdc": other, "sda": disk("0 0", now // 20, device_busy=0)} for now in range(0, 120, 10)}
    assert judged(series) == ({}, {})


def test_a_suspended_map_waits_for_no_port():
    files = {"sdc": disk("0 0"), "dm-0": disk("0 0", None) | {"dm/suspended": 1}}
    assert judged(dict.fromkeys(range(0, 120, 10), files))[0] == {}


@pytest.mark.parametrize(("files", "pause", "after"), [
    pytest.param(lambda _: disk(), None, 30, id="a read"),
    pytest.param(lambda _: disk(), 130, 140, id="long timers"),
    pytest.param(lambda _: disk("0 1", device_busy=2), 5, 30, id="a write, and the path checker's command"),
    pytest.param(lambda now: disk("0 1", iotmo_cnt=now // 30), 5, 30, id="a write times out"),
    pytest.param(lambda now: disk("0 1", done=now, ioerr_cnt=now), 5, 30, id="a write is refused again and again"),
    pytest.param(lambda now: disk(iotmo_cnt=now // 30), 600, 30, id="long timers that do not run"),
    pytest.param(lambda now: disk("0 1", done=now // 40), 5, 130, id="one long discard, and rare checks"),
    pytest.param(lambda _: disk("0 1", None), 8, 130, id="one long discard on NVMe"),
    pytest.param(lambda now: disk("0 1", None, flushes=now), 5, None, id="many flushes"),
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


def idle(done=None, **fields):
    files = disk("0 0", done, device_busy=0, **fields)
    return files | {"stat": files["stat"].replace(" 0 1 0 ", " 0 0 0 ", 1)}


def frozen(now, **inflight):
    """Return disks that answer a check every 20 s, while these have requests and the map of LUN `one` waits."""
    disks = {name: disk(inflight[name], now // 20) if name in inflight else idle(now // 20) for name in PORTS}
    return disks | {"dm-1": disk(done=None)}


@pytest.mark.parametrize(("files", "stuck"), [
    pytest.param(lambda now: frozen(now, sdc="1 0", sdg="0 1"), {A1, A2}, id="a reader and a writer"),
    pytest.param(lambda now: frozen(now, sdc="1 0"), None, id="idle siblings prove nothing"),
    pytest.param(lambda now: frozen(now, sdc="1 0") | {"sda": idle(now) | {"stat": f"{now} 0 {now} " + "0 " * 14}},
                 {A1}, id="the port serves another LUN"),
    pytest.param(lambda now: frozen(now, sdc="1 0", sdg="1 0", sda="0 1") | {"dm-0": disk(done=None)},
                 None, id="another LUN waits too"),
    pytest.param(lambda _: frozen(0, sdc="1 0", sdg="1 0"), None, id="no port answers"),
    pytest.param(lambda now: frozen(0) | dict.fromkeys(("sdc", "sdg"), disk(done=now, ioerr_cnt=now)),
                 None, id="commands only fail"),
])  # fmt: skip
def test_a_lun_is_stuck_if_its_ports_work_and_the_verdict_is_steady(files, stuck):
    samples = followed({now: files(now) for now in range(0, 120, 10)})
    first, *later = [(still.stuck, still.stalled, still.silent) for now, still in samples if now >= 30]
    assert first[0] == ({"one": stuck} if stuck else {})
    assert first[1]
    assert later == [first] * len(later)


def test_a_write_stays_a_stall_until_the_map_ends_it():
    series = {now: frozen(now, sdc="0 1") for now in range(0, 70, 10)}
    for now in range(30, 70, 10):
        series[now]["sdc"] = disk("0 1", now // 50 * 3, iotmo_cnt=1)  # a timeout, and later an answered check
    series[70] = frozen(70) | {"dm-1": idle()}  # between two paths, in Linux 6.1
    series |= {now: frozen(now, sdg="0 1") for now in range(80, 120, 10)}
    series[120] = frozen(120) | {"dm-1": idle(discarded=8)}
    verdicts = {now: ({*still.stalled}, bool(still.stuck)) for now, still in followed(series) if still.stalled}
    assert verdicts == dict.fromkeys(range(30, 100, 10), ({A1}, False)) | dict.fromkeys((100, 110), ({A1, A2}, True))


@pytest.mark.parametrize("ports_answer", [True, False])
@pytest.mark.parametrize("inflight", ["1 0", "0 1"], ids=["a read", "only writes"])
def test_only_a_stuck_lun_stays_stalled_without_paths(ports_answer, inflight):
    paths = tuple(Path(name, "failed", "offline", "faulty") for name in ("sdc", "sdg"))
    lost = [judge(Map(uuid="one", sysfs="dm-1", path_groups=(PathGroup(paths=paths),)), Facts())]
    series = {now: frozen(now * ports_answer, sdc=inflight, sdg="0 1") for now in range(0, 80, 10)}
    series |= {now: {"maps": lost, "dm-1": disk("0 0", None)} for now in (80, 90)}
    *_, (_, still) = followed(series)
    assert (bool(still.stalled), bool(still.stuck)) == (ports_answer, ports_answer)


@pytest.mark.parametrize(("later", "last"), [({"device/state": "running"}, 140), ({"device/state": "offline"}, 390)])
def test_a_read_of_the_path_checker_that_hangs_counts_through_error_recovery(later, last):
    failed = Map(
        uuid="one", sysfs="dm-1", path_groups=(PathGroup(paths=(Path("sdc", "failed", "running", "faulty"),)),)
    )
    series = {now: {"sdc": disk() if now <= 30 else later} for now in range(0, 400, 10)}
    times = [now for now, still in followed(series, maps=[judge(failed, Facts())]) if still.unanswered == {"one"}]
    assert times == list(range(10, last + 1, 10))


def first_and_last(series, **options):
    """Return the times of the first and the last stall, which must have no gap, and its last connections."""
    stalled, _ = judged(series, **options)
    if not stalled:
        return None
    assert [*stalled] == [*range(min(stalled), max(stalled) + 1, 10)]
    return min(stalled), max(stalled), {*stalled[max(stalled)]}


def counters(*, is_open=False, ended=0, sectors=0, busy_ms=0, flushes=0):
    """Return a device that only gets writes."""
    stat = f"0 0 0 0 {ended} 0 {sectors} 0 {is_open:d} {busy_ms} 0 0 0 0 0"
    return {"stat": stat if flushes is None else f"{stat} {flushes} 0", "inflight": f"0 {is_open:d}"}


def namespace(first, second=None, state="live"):
    paths = tuple(nvme.path(name, state, "optimized") for name in ("sdc", "sdg"))
    map_ = nvme.Namespace(uuid="one", sysfs="nvme0n1", path_groups=(PathGroup(paths=paths),))
    return {"maps": [judge(map_, Facts())], "sdc": first, "sdg": second or counters()}


def timeouts_in_turn(now):
    if now > 100:
        return namespace(counters(ended=2), counters(ended=2, sectors=8))
    first = counters(is_open=now % 60 < 30, ended=(now + 30) // 60)
    return namespace(first, counters(is_open=now % 60 >= 30, ended=now // 60))


def beside_reads(files, now, *, is_open=False):
    """Add reads that succeed on the first path."""
    fields = files["sdc"]["stat"].split()
    fields[0], fields[2], fields[8] = str(now), str(now * 8), str(int(fields[8]) + is_open)
    return files | {"sdc": {"stat": " ".join(fields), "inflight": f"{is_open:d}{files['sdc']['inflight'][1:]}"}}


def reads_after_a_failed_write(now):
    return beside_reads(namespace(counters(is_open=now < 20, ended=int(now >= 20))), now, is_open=True)


def timeouts_together(now, until=200):
    now = min(now, until)
    is_live = now % 40 < 30
    path = counters(is_open=is_live, ended=(now + 10) // 40)
    return namespace(path, path, "live" if is_live else "connecting")


@pytest.mark.parametrize(("files", "stall"), [
    pytest.param(timeouts_in_turn, (30, 100, {A1, A2}), id="timeouts on one path after another"),
    pytest.param(lambda now: beside_reads(timeouts_in_turn(now), now), (30, 100, {A1, A2}), id="reads work meanwhile"),
    pytest.param(reads_after_a_failed_write, None, id="only reads are left"),
    pytest.param(timeouts_together, (50, 120, {A1, A2}), id="all controllers reconnect at once"),
    pytest.param(lambda now: timeouts_together(now, 70), (50, 90, {A1, A2}), id="then they stay down"),
    pytest.param(lambda now: timeouts_together(now, 30), None, id="they are only down"),
    pytest.param(lambda now: namespace(counters(ended=now)), (40, 120, {A1}), id="ANA errors on an optimized path"),
    pytest.param(lambda now: namespace(counters(ended=now), counters(ended=now, sectors=now)), None, id="failovers"),
    pytest.param(lambda now: namespace(counters(is_open=True, ended=now, sectors=now)), None, id="busy"),
    pytest.param(lambda now: namespace(counters(ended=now, flushes=now)), None, id="only flushes"),
    pytest.param(lambda now: namespace(counters(ended=now, flushes=None)), None, id="only flushes, in Linux 4.18"),
    pytest.param(lambda now: namespace(counters(is_open=not now)), None, id="idle"),
    pytest.param(lambda now: namespace(counters(is_open=True), counters(is_open=now > 20)), None, id="long discards"),
])  # fmt: skip
def test_a_namespace_stalls_while_its_paths_give_its_requests_back(files, stall):
    assert first_and_last({now: files(now) for now in range(0, 130, 10)}) == stall


@pytest.mark.parametrize(("map_", "port_answers", "stall"), [
    pytest.param(lambda now: counters(busy_ms=min(now, 30), sectors=now // 100), False, (50, 90, {A1}), id="queued"),
    pytest.param(lambda _: counters(), False, None, id="idle"),
    pytest.param(lambda now: counters(is_open=now == 20), False, None, id="its last request ends during a reading"),
    pytest.param(lambda now: counters(busy_ms=now, ended=now, flushes=None), False, None, id="only flushes"),
    pytest.param(lambda now: counters(busy_ms=now), True, None, id="no recovery"),
])  # fmt: skip
def test_the_busy_time_shows_that_a_map_waits_for_a_recovery_in_linux_6_1(map_, port_answers, stall):
    series = {
        now: {"sda": idle(now * port_answers) | {"device/device_busy": 1}, "dm-1": map_(now)}
        for now in range(0, 130, 10)
    }
    assert first_and_last(series) == stall


@pytest.mark.parametrize(("inflight", "after"), [("1 0", 30), ("0 1", 130)])
def test_the_map_shows_the_stall_of_paths_without_statistics(inflight, after):
    files = {"sdc": idle() | {"queue/iostats": 0}, "dm-1": disk(inflight, None)}
    assert first_and_last(dict.fromkeys(range(0, 150, 10), files)) == (after, 140, {A1, A2})


@pytest.mark.parametrize(("files", "after"), [
    pytest.param(lambda _: disk(), 30, id="a read"),
    pytest.param(lambda _: disk("0 1"), 130, id="one long discard"),
    pytest.param(lambda now: disk(flushes=now), None, id="busy"),
    pytest.param(lambda _: idle(0), None, id="idle"),
    pytest.param(lambda _: disk(state="blocked"), None, id="its connection is down"),
])  # fmt: skip
def test_the_time_until_a_disk_without_a_map_stalls(files, after):
    series = {now: {"sdx": files(now), "unmapped": {"sdx": A2}} for now in range(0, 150, 10)}
    assert first_and_last(series) == (after and (after, 140, {A2}))


@pytest.mark.parametrize("files", [
    pytest.param(lambda _: frozen(0, sdc="1 0"), id="a silent port"),
    pytest.param(lambda now: frozen(now, sdc="1 0", sdg="0 1"), id="a stuck LUN"),
    pytest.param(lambda now: {"sdc": disk("0 1", iotmo_cnt=int(now > 20))}, id="a write that has timed out"),
    pytest.param(timeouts_in_turn, id="a namespace"),
    pytest.param(lambda _: {"sdx": disk(), "unmapped": {"sdx": A2}}, id="no map"),
])  # fmt: skip
@pytest.mark.parametrize("restart_at", [50, 60])
def test_a_restart_during_a_stall_changes_no_verdict(files, restart_at):
    def verdicts(**options):
        samples = followed({now: files(now) for now in range(0, 130, 10)}, **options)
        return [(still.stalled, still.silent, still.stuck, still.unanswered) for _, still in samples]

    assert verdicts(restart_at=restart_at) == verdicts()
    series = {now: files(now) for now in range(0, 80, 10)}
    ages = {now: set(still.resumed.values()) for now, still in followed(series, restart_at=restart_at)}
    assert ages == {now: {restart_at} if now >= restart_at else set() for now in series}
    found = [still.age_when_found for _, still in followed(series)]
    assert found == [0, 0, 0, 30, 30, 30, 30, 30]


@pytest.mark.parametrize("files", [
    pytest.param(lambda _: frozen(0, sdc="1 0"), id="a silent port"),
    pytest.param(lambda now: frozen(now, sdc="1 0", sdg="0 1"), id="a stuck LUN"),
    pytest.param(timeouts_in_turn, id="a namespace"),
    pytest.param(lambda _: {"sdx": disk(), "unmapped": {"sdx": A2}}, id="no map"),
])  # fmt: skip
def test_a_restart_before_a_wait_counts_as_a_stall_does_not_delay_it(files):
    def stalls(**options):
        return [still.stalled for _, still in followed({now: files(now) for now in range(0, 80, 10)}, **options)]

    assert any(stalls())
    assert stalls(restart_at=20) == stalls()


@pytest.mark.parametrize("seconds", [20, 50])
def test_new_requests_after_a_restart_do_not_continue_a_stall_that_has_ended(seconds):
    series = {now: frozen(0, sdc="1 0") for now in range(0, seconds, 10)}
    series[140] = frozen(140) | {"sdc": disk(done=9, flushes=1), "dm-1": disk(done=None, flushes=1)}
    *_, (_, still) = followed(series, restart_at=140)
    assert (still.stalled, still.silent, still.evidence()) == ({}, set(), None)


def test_a_request_that_changes_its_path_during_a_restart_stays_a_stall_on_the_new_path():
    series = {now: {("sdc", "sdg")[now > 50]: disk(), "dm-1": disk(done=None)} for now in range(0, 100, 10)}
    stalls = [still.stalled for now, still in followed(series, restart_at=60) if now >= 60]
    assert all(stalled[A2] == {"one"} for stalled in stalls)
