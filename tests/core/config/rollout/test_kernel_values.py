"""Values that outlast their setting, and the step that removes each."""

from pathfleet.core.config.rollout.applied import Leftover
from pathfleet.core.config.rollout.kernel_values import Reading, Trace, in_daemon, in_kernel, is_left, traced
from pathfleet.core.config.rollout.leftover_texts import remark
from tests.core.tables import table


@table(
    ("keyword", "readings", "default", "expected"),
    {
        "never set": ("dev_loss_tmo", ["60"], "30", False),
        "still set": ("dev_loss_tmo", ["30", "600 set applied"], None, False),
        "unset, and the value stays": ("dev_loss_tmo", ["30", "600 set applied", "600 applied"], None, True),
        "set by a local file, and unset": ("dev_loss_tmo", ["30", "600 set", "600"], None, True),
        "set and unset between two readings": ("dev_loss_tmo", ["30", "600 applied"], None, True),
        "the admin restores it": ("dev_loss_tmo", ["30", "600 set applied", "600", "30"], None, False),
        "the admin writes a third value": ("dev_loss_tmo", ["30", "600 set applied", "600", "45"], None, False),
        "only the default is known": ("dev_loss_tmo", ["600 set", "600"], "30", True),
        "the value is the default": ("dev_loss_tmo", ["30 set", "30"], "30", False),
        "iscsid may have chosen it": ("recovery_tmo", ["5 set", "5"], None, False),
        "a map keeps its limit": ("max_sectors_kb", ["512 set", "512"], None, True),
        "a reload takes the limit of the paths": ("max_sectors_kb", ["1280", "4096 applied"], None, False),
        "a map keeps queueing": ("no_path_retry", ["fail", "queue set applied", "queue"], None, True),
        "after Proxmox VE set and unset it": ("no_path_retry", ["fail", "queue proxmox"], None, True),
        "a map that fails I/O has nothing left": ("no_path_retry", ["queue", "fail set", "fail"], None, False),
    },
)
def test_a_value_is_left_only_if_a_setting_that_is_gone_brought_it(keyword, readings, default, expected):
    trace = None
    for value, *facts in map(str.split, readings):
        reading = Reading(keyword, "device", value, "set" in facts, default)
        trace = traced(trace, reading, has_applied="applied" in facts, has_proxmox_applied="proxmox" in facts)
    assert is_left(reading, trace) == expected


def test_only_the_steps_that_can_fail_queued_io_wait_for_a_path():
    readings = [Reading("no_path_retry", name, "queue", False, wwid=f"w-{name}") for name in ("web", "lost", "db")]
    readings.append(Reading("dev_loss_tmo", "rport-1:0-1", "600", False, "30"))
    traces = {f"no_path_retry w-{name}": Trace("queue", "fail") for name in ("web", "lost", "db")}
    traces["dev_loss_tmo rport-1:0-1"] = Trace("600")

    assert in_kernel(readings, traces, pathless={"lost"}) == [
        Leftover("no_path_retry", "queue", "fail", ("db", "web"), 2),
        Leftover("no_path_retry", "queue", "fail", ("lost",), 1, waits=True),
        Leftover("dev_loss_tmo", "600", "30", ("rport-1:0-1",), 1, waits=True),
    ]
    assert not any(leftover.waits for leftover in in_kernel(readings, traces, pathless=()))


@table(
    ("keyword", "running", "in_files", "is_of_cluster", "needs_restart"),
    {
        "to fpin": ("marginal_pathgroups", "off", "fpin", True, True),
        "from fpin": ("marginal_pathgroups", "fpin", None, False, True),
        "from fpin to a local value": ("marginal_pathgroups", "fpin", "on", False, True),
        "a reconfigure turns it on": ("marginal_pathgroups", "off", "on", True, False),
        "only a local file wants fpin": ("marginal_pathgroups", "off", "fpin", False, False),
        "new uid_attrs": ("uid_attrs", None, "sd:ID_SERIAL", True, True),
        "the same uid_attrs": ("uid_attrs", "sd:ID_SERIAL", "sd:ID_SERIAL", True, False),
    },
)
def test_multipathd_keeps_some_values_until_it_restarts(keyword, running, in_files, is_of_cluster, needs_restart):
    effective, files = ({("defaults", keyword): value} if value else {} for value in (running, in_files))
    leftovers = in_daemon(effective, files, files if is_of_cluster else {}, waits=False)
    assert [leftover.keyword for leftover in leftovers] == ([keyword] if needs_restart else [])


@table(
    ("leftover", "step"),
    {
        "queueing": (Leftover("no_path_retry", "queue", "fail", ("db",), 1), "`multipathd reload map db`"),
        "a timeout": (
            Leftover("dev_loss_tmo", "600", "30", ("rport-1:0-1",), 1),
            "`echo 30 > /sys/class/fc_remote_ports/rport-1:0-1/dev_loss_tmo`",
        ),
        "a limit of a map": (Leftover("max_sectors_kb", "512", None, ("db",), 1), "reboot"),
        "a value of multipathd": (Leftover("uid_attrs", "unset", "sd:ID_SERIAL"), "`systemctl restart multipathd`"),
        "more maps than are listed": (Leftover("no_path_retry", "queue", "fail", ("db",), 21), "check again"),
    },
)
def test_each_leftover_has_its_step(leftover, step):
    assert step in remark([leftover])


def test_no_command_is_offered_while_it_can_fail_queued_io():
    assert "`" not in remark([Leftover("no_path_retry", "queue", "fail", ("db",), 1, waits=True)])
