"""What is only untidy is one piece of advice, and becomes a problem with the evidence of harm."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from pathfleet.core.alerts import routes
from pathfleet.core.alerts.from_problems import of_problems
from pathfleet.core.doctor import local, mutes
from pathfleet.core.doctor.diagnosis import problems
from pathfleet.core.facts.node_facts import ConfFile
from pathfleet.core.report.report import MapReport, Report
from pathfleet.core.report.users import GROUP, GUEST, MOUNT, User, Users
from tests.core.doctor.clusters import alerts, on_a
from tests.core.examined import NOW, OTHER, SIZE, WWID, advice, column, disk, facts, healthy, info, map_


def rows(examined):
    """Return the code of each row of `status` with its result for `--one-line`, which is OK for advice."""
    return [(row.code, row.plugin) for row in (*problems(examined), *advice(examined))]


def named(on_first, on_second, *by_guests):
    def node(name, names):
        return facts(name, maps=(map_(WWID, names[0]), map_(OTHER, names[1], "sdc", "sdd")), wwids=(WWID, OTHER))

    return healthy(facts={"a": node("a", on_first), "b": node("b", on_second)}, named_by_guests=frozenset(by_guests))


@pytest.mark.parametrize(
    ("examined", "row"),
    [
        (named(("mpatha", "mpathb"), ("mpathb", "mpatha")), ("friendly-names", "OK")),
        (named(("mpatha", "mpathb"), ("mpathb", "mpatha"), WWID), ("friendly-names", "OK")),
        (named(("mpatha", "mpathb"), ("mpatha", "mpathb"), "mpatha"), ("friendly-names", "OK")),
        (named(("mpatha", "mpathb"), ("mpathb", "mpatha"), "mpatha"), ("alias-conflict", "CRITICAL")),
        (named(("mpatha", "web"), ("mpathb", "web"), "mpatha"), ("alias-differs", "WARNING")),
        (named(("db", "web"), ("web", "db")), ("alias-conflict", "OK")),
        (named(("db", "web"), ("data", "web")), ("alias-differs", "OK")),
    ],
)
def test_names_are_one_row_and_alert_only_if_a_guest_uses_them(examined, row):
    assert rows(examined) == [row]


@pytest.mark.parametrize(
    ("text", "result"),
    [
        ("defaults {\n udev_dir /dev\n}\n", "OK"),
        ('devices {\n device {\n vendor "A"\n product "B"\n polling_interval 5\n }\n}\n', "OK"),
        ('defaults {\n udev_dir /dev\n}\nblacklist {\n wwid "("\n}\n', "WARNING"),
    ],
)
def test_a_line_warns_only_if_it_stops_multipathd(text, result):
    assert rows(on_a(files=(ConfFile("/etc/multipath.conf", text),))) == [("config-lint", result)]


@pytest.mark.parametrize(
    ("array", "row"),
    [
        ("EXAMPLE LUN", ("serial-differs", "OK")),
        ("EXAMPLE", ("serial-differs", "OK")),
        ("OTHER LUN", ("duplicate-wwid", "CRITICAL")),
    ],
)
def test_nodes_see_two_luns_only_if_more_than_the_serial_number_differs(array, row):
    def reporting(node, model):
        result = local.examination(facts(node, disks=(disk("sda", serial=node), disk("sdb", serial=node))))
        return column(node, examination=result, info=replace(info(), arrays={WWID[:8]: model}))

    assert rows(healthy(facts={}, columns={"a": reporting("a", "EXAMPLE LUN"), "b": reporting("b", array)})) == [row]


def test_a_mount_on_one_path_is_an_error_beside_a_map():
    examined = on_a(disks=(disk("sda", mounts=("/srv",)), disk("sdb")))
    assert rows(examined) == [("component-device-in-use", "CRITICAL")]


@pytest.mark.parametrize("file", [routes.FILE, mutes.FILE, "multipath-changes.json"])
def test_a_damaged_file_is_an_error(file):
    assert rows(healthy(damaged=(file,))) == [("store-file-damaged", "CRITICAL")]


def test_swapped_names_send_no_alert():
    examined = named(("mpatha", "mpathb"), ("mpathb", "mpatha"))
    assert alerts(examined) == {}


def test_another_size_is_a_warning():
    examined = on_a(maps=(map_(size=2 * SIZE),), disks=())
    assert (rows(examined), alerts(examined)) == ([("size-differs", "WARNING")], {"size-differs": "warning"})


@pytest.mark.parametrize(
    ("kinds", "names", "row"),
    [
        ([GUEST], {"by_map_name": frozenset([OTHER])}, ("alias-conflict", "CRITICAL")),
        ([GUEST], {}, ("alias-conflict", "WARNING")),
        ([GUEST], {"by_other_name": frozenset([OTHER])}, ("friendly-names", "OK")),
        ([GUEST, GROUP], {}, ("friendly-names", "OK")),
        ([GUEST, MOUNT], {}, ("friendly-names", "OK")),
    ],
)
def test_without_configurations_the_running_guests_tell_whether_a_name_matters(kinds, names, row):
    examined = named(("mpatha", "mpathb"), ("mpathb", "mpatha"))
    users = Users(users=tuple(User(kind, "web", frozenset([OTHER])) for kind in kinds), **names)
    assert rows(replace(examined, columns={**examined.columns, "a": column("a", users=users)})) == [row]


@pytest.mark.parametrize(
    ("serials", "luns", "alert"),
    [
        pytest.param(["11", "22"], [WWID], ("duplicate-wwid", "error"), id="two LUNs"),
        pytest.param(["11", "22"], [WWID, OTHER], ("size-differs", "warning"), id="controllers"),
        pytest.param(["12", "12"], [WWID], ("size-differs", "warning"), id="each node sees both arrays"),
        pytest.param(["11", "11", "22"], [WWID], ("size-differs", "warning"), id="one array has both sizes"),
    ],
)
def test_nodes_with_another_serial_number_and_size_alert_after_the_time_to_grow_a_lun(serials, luns, alert):
    def reporting(node, of_paths):
        size = 2 * SIZE if node == "a" else SIZE
        disks = [
            disk(name, wwid, serial=serial, size=size)
            for wwid in luns
            for name, serial in zip(("sda", "sdb"), of_paths, strict=True)
        ]
        result = replace(local.examination(facts(node, disks=tuple(disks))), matches=())
        return column(node, examination=result, report=Report({WWID: MapReport("optimal", 2, 2, size, "iscsi")}, NOW))

    examined = healthy(
        facts={}, columns={node: reporting(node, own) for node, own in zip("abc", serials, strict=False)}
    )
    (condition,) = of_problems(problems(examined), examined)
    assert (condition.kind, condition.severity, condition.delay, condition.impact) == (*alert, 600, None)


_REFUSED = disk("sdc", serial="2", size=2 * SIZE, map=None, holders=())


@pytest.mark.parametrize(
    ("disks", "is_duplicate"),
    [
        pytest.param([disk("sdb"), _REFUSED], True, id="two LUNs"),
        pytest.param([disk("sdb"), replace(_REFUSED, size=0)], False, id="no size"),
        pytest.param([disk("sdb"), _REFUSED, disk("sdd", OTHER, serial="2")], False, id="a controller"),
        pytest.param([disk("sdb", serial="2", size=2 * SIZE)], False, id="grown path by path"),
    ],
)
def test_a_disk_with_another_serial_number_and_size_is_another_lun(disks, is_duplicate):
    assert (("duplicate-wwid", "CRITICAL") in rows(on_a(disks=(disk("sda"), *disks)))) == is_duplicate
