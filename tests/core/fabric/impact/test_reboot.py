"""What `impact NODE` predicts for the next boot."""

from pathfleet.core.fabric.impact.answer import Impact
from pathfleet.core.fabric.impact.reboot import LossSinceBoot, RebootingNode, with_reboots
from pathfleet.core.facts.boot.outlook import Fault, NextBoot, Outcome, Unmounted
from pathfleet.core.report.examination import mark
from tests.core.fabric.work import NAMES
from tests.core.tables import table

LUN = mark("lun")
DISABLED = Fault("disabled", "iscsid.service")
NO_NETDEV = Fault("netdev", "/srv")
UNSTABLE = Fault("name", "/srv", value="/dev/mapper/lun", source="/dev/sda")
EMERGENCY = "the boot ends in emergency mode, because it cannot mount /srv"


def predicted(boot, parts=("node:n1",), luns=("lun", "other"), **fields):
    return with_reboots(Impact(parts, "yes"), [RebootingNode("n1", luns, boot, **fields)], NAMES)


@table(
    ("outcomes", "fields", "texts"),
    {
        "all return": ([Outcome(LUN, 4, 4)], {}, []),
        "all may return": ([Outcome(LUN, 4, 2, 2, map=None)], {}, []),
        "half": ([Outcome(mark("retired"), 4), Outcome(LUN, 4, 2)], {}, ["LUN lun has 2 of 4 paths"]),
        "one is unknown": ([Outcome(LUN, 4, 2, 1)], {}, ["LUN lun has at most 3 of 4 paths"]),
        "one is down": (
            [Outcome(LUN, 4, 2)],
            {"luns_with_failed_path": ["lun"]},
            ["LUN lun has at most 2 of 4 paths"],
        ),
        "two alike": ([Outcome(LUN, 4), Outcome(mark("other"), 4)], {}, ["LUNs lun and other have no path"]),
        "the worst first": (
            [Outcome(LUN, 4, 1), Outcome(mark("other"), 4, 4, map=False)],
            {},
            ["LUN other has no map", "LUN lun has 1 of 4 paths"],
        ),
        "no map already": (
            [],
            {"unmapped": [LossSinceBoot((), ()), LossSinceBoot(("lun",), ())]},
            ["LUN lun has no map, as now"],
        ),
        "no login already": ([], {"left_out": LossSinceBoot(("lun",), ())}, ["LUN lun has paths missing, as now"]),
        "a login without LUNs": ([], {"left_out": LossSinceBoot((), ())}, []),
    },
)
def test_luns_that_do_not_return_whole(outcomes, fields, texts):
    answer = predicted(NextBoot(tuple(outcomes)), **fields)
    assert [loss.text for loss in answer.after_reboot] == [f"after a reboot, {text}" for text in texts]
    assert bool(answer.limits) == (not texts)


@table(
    ("boot", "text", "remedy"),
    {
        "no _netdev": (NextBoot(stops=("/srv",), faults=(NO_NETDEV,)), EMERGENCY, "without _netdev"),
        "a fault of another mount": (
            NextBoot(stops=("/srv",), faults=(Fault("netdev", "/opt"),)),
            EMERGENCY,
            "Repair the maps",
        ),
        "a needed disk name": (NextBoot(stops=("/srv",), faults=(UNSTABLE,)), EMERGENCY, "from /dev/sda"),
        "a needed service": (
            NextBoot(stops=("/srv",), unmounted=(Unmounted("/srv", (DISABLED,)),)),
            EMERGENCY,
            "is disabled",
        ),
        "an optional mount": (
            NextBoot(unmounted=(Unmounted("/srv", (DISABLED,)),)),
            "the node does not mount /srv",
            "is disabled",
        ),
        "no map": (NextBoot(one_path=("/srv",)), "/srv is mounted on a single path", "Repair the maps"),
        "a disk name": (NextBoot(faults=(UNSTABLE,)), "/srv may get another disk, or none", "from /dev/sda"),
        "an old initramfs": (
            NextBoot(faults=(Fault("initramfs", "lun", value="vg"),)),
            "the volumes of vg use a single path",
            "update-initramfs",
        ),
    },
)
def test_mounts_that_suffer(boot, text, remedy):
    [loss] = predicted(boot, parts=("node:n1", "node:n2")).after_reboot
    assert loss.text == f"after a reboot of n1, {text}"
    assert remedy in loss.remedy


@table(
    ("faults", "has_command", "refers_to_doctor"),
    {
        "none": ([], False, True),
        "four": ([Fault("netdev", f"/{name}") for name in "abcd"], True, False),
        "five": ([Fault("netdev", f"/{name}") for name in "abcde"], True, True),
        "one without a command": ([DISABLED, Fault("nompath", "grub")], True, True),
        "a volume group that may be shared": ([DISABLED, Fault("vg_autoactivation", "vg")], False, True),
    },
)
def test_the_doctor_has_the_changes_that_are_not_printed(faults, has_command, refers_to_doctor):
    [loss] = predicted(NextBoot(unmounted=(Unmounted("/srv", tuple(faults)),))).after_reboot
    assert ("On n1" in loss.remedy, "pathfleet doctor" in loss.remedy) == (has_command, refers_to_doctor)
    assert set(loss.codes) == {fault.code for fault in faults}


@table(
    ("boot", "fields", "doubt"),
    {
        "no prediction": (None, {"doubt": "too old"}, "too old"),
        "a failed path": (NextBoot(), {"luns_with_failed_path": ["lun"]}, "LUN lun has a path that is down now"),
        "a newer release": (NextBoot(faults=(Fault("future"),)), {}, "its newer release reports a fault"),
        "about a LUN": (
            NextBoot((Outcome(LUN, 4, 4, doubt="unreadable"), Outcome("", 0, doubt="for old readers"))),
            {},
            "unreadable",
        ),
    },
)
def test_what_is_unknown_is_said(boot, fields, doubt):
    answer = predicted(boot, **fields)
    assert ([entry.reason for entry in answer.after_reboot_unknown], answer.limits) == ([doubt], ())


def test_a_node_without_luns_gets_no_prediction():
    assert predicted(NextBoot(), luns=()).after_reboot is None


def test_a_managed_node_gets_its_map_from_the_allowlist():
    unmapped = [LossSinceBoot(("lun",), [Fault("wwids", "lun", value="strict")])]
    for is_managed, command in (False, "multipath -a"), (True, "pathfleet config lun add"):
        [loss] = predicted(NextBoot(), unmapped=unmapped, is_managed=is_managed).after_reboot
        assert loss.remedy.endswith(f"run `{command} lun`.")


def test_a_command_that_can_hang_has_its_condition():
    [loss] = predicted(NextBoot(faults=(Fault("initramfs", "lun", value="vg"),))).after_reboot
    assert loss.remedy.endswith("first restore it. On n1, run `update-initramfs -u -k all`.")
