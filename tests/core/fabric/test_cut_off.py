"""What will happen to the I/O of a LUN whose connections have all failed, before its paths do."""

from pathfleet.core.fabric.cut_off import cut_off_luns
from pathfleet.core.maps.health import Facts, Health, Verdict, judge
from pathfleet.core.maps.maps import decode
from pathfleet.core.maps.nvme import Association, Controller, Namespace, Subsystem
from tests.core.tables import table
from tests.replies import group, map_, path, reply

A, B = ("hba0", "port0"), ("hba1", "port1")


def lun(**fields):
    (decoded,) = decode(reply(map_("w", group(path("sda"), path("sdb")), **fields)))
    return judge(decoded, Facts())


def controller(transport="tcp", ctrl_loss="off", fast_io_fail="off", dev_loss=None):
    return Controller("nvme0", Association(transport, "nqn.x"), ctrl_loss, fast_io_fail, dev_loss)


def fate(verdict, facts=None):
    (field,) = cut_off_luns([verdict], facts or Facts(), {"w": {A: "u", B: "u"}}, {A, B}) or [None]
    return field


@table(
    ("letters", "failing", "is_cut_off"),
    {
        "nothing fails": ("uu", (), False),
        "one connection is left": ("uu", (A,), False),
        "both fail": ("uu", (A, B), True),
        "the other path was down before": ("ud", (A,), True),
        "a standby path is left": ("us", (A,), False),
        "a marginal path is left": ("um", (A,), False),
        "its paths have failed already, so its state tells": ("dd", (A, B), False),
    },
)
def test_a_lun_is_cut_off_if_all_its_usable_paths_are_on_failing_connections(letters, failing, is_cut_off):
    paths = {"w": dict(zip((A, B), letters, strict=True))}
    assert cut_off_luns([lun(queueing="on")], Facts(), paths, failing) == ({"will_queue": ["w"]} if is_cut_off else {})


@table(
    ("settings", "has_kernel_timer", "field"),
    {
        "no_path_retry queue": ({"queueing": "on"}, False, "will_queue"),
        "no_path_retry 12": ({"queueing": "12 chk"}, False, "will_expire"),
        "no_path_retry fail": ({"queueing": "off"}, False, "will_fail"),
        "unset": ({}, False, "will_fail"),
        "unset, but the feature is left": ({"features": "1 queue_if_no_path"}, False, "will_queue"),
        "dmsetup has removed the feature": ({"queueing": "on", "features": "0"}, False, "will_fail"),
        "the kernel's timer can end the queue at any time": ({"queueing": "on"}, True, None),
        "that timer does not matter without a queue": ({"queueing": "off"}, True, "will_fail"),
        "a suspended map holds its I/O anyway": ({"queueing": "off", "dm_st": "suspend"}, False, None),
    },
)
def test_the_settings_of_a_map_predict_its_io(settings, has_kernel_timer, field):
    assert fate(lun(**settings), Facts(is_queue_limited=has_kernel_timer)) == field


@table(
    ("controllers", "field"),
    {
        "it reconnects without end": ([controller()], "will_queue"),
        "ctrl_loss_tmo": ([controller(ctrl_loss="600")], "will_expire"),
        "fast_io_fail_tmo": ([controller(fast_io_fail="30")], "will_expire"),
        "one of two never gives up": ([controller(ctrl_loss="600"), controller()], "will_queue"),
        "dev_loss_tmo of Fibre Channel": ([controller("fc", dev_loss="60")], "will_expire"),
        "Fibre Channel without any limit": ([controller("fc", dev_loss="off")], "will_queue"),
        "unknown timers promise nothing": ([controller(ctrl_loss=None)], "will_expire"),
    },
)
def test_a_namespace_queues_as_long_as_one_controller_reconnects(controllers, field):
    namespace = Namespace(uuid="w", subsystem=Subsystem("nqn.x", None, tuple(controllers)))
    assert fate(Verdict(namespace, Health.OPTIMAL, 2, 2)) == field
