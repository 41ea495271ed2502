"""A writer of the store cannot choose the units, paths and options of a command that root pastes."""

import pytest

from pathfleet.core.config.rollout.applied import Kept
from pathfleet.core.doctor.diagnosis import run
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.core.facts.boot.facts import Session
from pathfleet.core.facts.boot.outlook import Fault
from pathfleet.core.maps.health import Health
from pathfleet.core.maps.listing import GroupRow, MapRow, NvmeRow, PathRow, with_known_commands
from pathfleet.core.maps.nvme import Association
from pathfleet.core.matrix.column import Column, Published
from pathfleet.core.report.examination import Examination, LocalMatch

ISCSI = Session("iscsi", "iqn.2026-01.org.example:a", "10.0.0.1", "3260")


@pytest.mark.parametrize(
    "fault",
    [
        Fault("disabled", "/var/lib/pathfleet/multipathd.service"),
        Fault("masked", "debug-shell.service"),
        Fault("wwids", "/dev/sda"),
        Fault("name", "/usr", value="/var/lib/pathfleet/image"),
        Fault("name", "/usr", value="/dev/mapper/../shm/image"),
        Fault("name", "/usr", value="server:/export"),
        Fault("sessions", session=ISCSI, value="1000000"),
        Fault("manual", session=Session("iscsi", "a/../../../tmp", "10.0.0.1", "3260")),
        Fault("unlisted", session=Session("loop", address="10.0.0.1")),
    ],
)
def test_a_forged_fault_of_the_boot_has_no_command(fault):
    assert fault.command == ""


def remedies(code, names):
    match = LocalMatch(code, "warning", "node", "a", "seen", names)
    column = Column("a", True, Published(examination=Examination(1, (match,))))
    found, failed = run(Examined(0, columns={"a": column}), [BY_CODE[code]])
    assert not failed
    return [rule.remedy_of(match) for rule, match in found]


def test_a_node_fills_only_the_placeholders_that_nodes_know():
    (remedy,) = remedies("sbd-timeout-short", {"WATCHDOG": "30", "P": "forged"})
    assert " sbd -1 30 " in remedy
    assert "`-P`" in remedy
    assert "forged" not in remedy
    assert "debug-shell" not in str(remedies("service-not-at-boot", {"UNIT": "debug-shell.service"}))


def test_a_value_adds_no_option_to_a_connect():
    assert "--traddr=VALUE " in Association("tcp", "nqn.a", "10.0.0.1,hostnqn=other").command


def test_the_maps_of_another_node_keep_only_the_commands_of_pathfleet():
    connect, remedy = (
        Association("tcp", "nqn.a:b", "fe80::1%eth0").command,
        "wait; if the path was failed by hand, run `multipathd reinstate path sda`",
    )
    paths = [PathRow("sda", "down", "", "", "", 0, None, None, None, False, "", text) for text in (remedy, "run `id`")]
    nvme = NvmeRow("nqn.a:b", 1, None, [connect, "id", f"{connect}; id", connect.replace("--nqn", "--config")])
    row = MapRow("36", None, Health.FAILED, (), 0, 2, 0, *[None] * 6, [GroupRow("active", 0, paths)], nvme=nvme)
    found = with_known_commands(row)
    assert [path.remedy for path in found.path_groups[0].paths] == [remedy, None]
    assert found.nvme.reconnect == [connect]


def test_a_name_is_neither_an_option_nor_a_command():
    assert "`pathfleet config alias WWID 'a; b'`" in str(Kept("--yes", "old", "a; b"))
    assert "`pathfleet config alias 36 NAME`" in str(Kept("36", "old", "a` and `b"))
