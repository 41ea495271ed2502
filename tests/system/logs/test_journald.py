import pytest

from pathfleet.core.logs.journal import Entry
from pathfleet.system.logs.journalctl import JournaldWatch

MAIN, VENDOR = "etc/systemd/journald.conf", "usr/lib/systemd/journald.conf.d/a.conf"


def write(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


@pytest.mark.parametrize(
    ("files", "setting"),
    [
        ({MAIN: "#Storage=none\nMaxLevelStore=warning"}, None),
        ({"proc/cmdline": "ro systemd.journald.max_level_store=crit"}, "MaxLevelStore=crit"),
        ({"proc/cmdline": "systemd.journald.max-level-store=info", MAIN: "MaxLevelStore=crit"}, None),
        ({MAIN: "Storage = none"}, "Storage=none"),
        ({MAIN: "ReadKMsg=yes", VENDOR: "ReadKMsg=No"}, "ReadKMsg=No"),
        ({VENDOR: "ReadKMsg=no", f"{MAIN}.d/a.conf": ""}, None),
    ],
)
def test_settings_that_drop_messages(tmp_path, files, setting):
    write(tmp_path, files)
    obstacle = JournaldWatch(tmp_path).obstacle(None, 0)
    assert (obstacle and obstacle.split()[-1]) == setting


@pytest.mark.parametrize(
    ("state", "waits", "hangs"), [("D", 5, True), ("T", 5, True), ("D", 6, False), ("S", 5, False)]
)
def test_a_reader_hangs_if_it_is_blocked_and_has_not_run(tmp_path, state, waits, hangs):
    watch = JournaldWatch(tmp_path)
    for count, expected in (5, False), (waits, hangs):
        write(tmp_path, {"proc/7/status": f"State:\t{state}\nPid:\t7\nvoluntary_ctxt_switches:\t{count}\n"})
        assert bool(watch.obstacle(7, 0)) == expected


@pytest.mark.parametrize(("booted", "time"), [(999.9, 1010), (5000, 5010), (500, 510)])
def test_the_time_of_an_entry_follows_a_step_of_the_clock(booted, time):
    assert Entry(1_010_000_000, uptime_microseconds=10_000_000).by_clock(booted).message.time == time


@pytest.mark.parametrize(("level", "drops_info"), [("warning", True), ("5", True), ("info", False), ("", False)])
def test_a_level_that_drops_the_messages_of_thin_pools(tmp_path, level, drops_info):
    write(tmp_path, {MAIN: f"MaxLevelStore={level}"})
    watch = JournaldWatch(tmp_path)
    assert (watch.obstacle(None, 0), watch.drops_info) == (None, drops_info)
