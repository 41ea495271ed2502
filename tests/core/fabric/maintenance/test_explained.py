"""Which losses a maintenance window excuses. All others must alert."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.impact.impact import impact
from pathfleet.core.fabric.maintenance import records
from pathfleet.core.fabric.maintenance.maintenance import Maintenance
from pathfleet.core.fabric.model.building import build
from pathfleet.core.matrix.causes import CauseEntry, Cells
from pathfleet.core.report.cause_users import AffectedUser, UsedDisk
from pathfleet.core.report.users import GROUP, GUEST
from tests.core.fabric.reports import NOW, fc, node
from tests.core.fabric.work import NAMES, ON_DEMAND, n1, outage, started
from tests.core.tables import table

ENTRY = CauseEntry("id", "fabric", "down", True, "warning", "It is down", "", "Repair it.", nodes=("n1",))
NO_PATH = replace(
    ENTRY, severity="error", cells=(Cells("no-path", ("n1",), ("lun",)), Cells("fewer-paths", ("n2",), ("lun",)))
)


def marked(window, graph, failed_id, entry=ENTRY, were_down=(), **fields):
    part = graph.parts[failed_id]
    cause = replace(Cause(part.id, part.kind, "down", part.through, part), **fields)
    return Maintenance([window], graph, NOW).marked(entry, cause, were_down=were_down)


@table(
    ("before", "failed", "fields", "is_planned"),
    {
        "the part": ("uuuu", "fabric:A", {}, True),
        "the part was down before": ("dduu", "fabric:A", {}, True),
        "one of its ports": ("uuuu", "array-port:array-a1", {}, True),
        "a port that was down before": ("duuu", "array-port:array-a1", {}, False),
        "another part": ("uuuu", "fabric:B", {}, False),
        "a wider part": ("uuuu", "controller:array/1", {}, False),
        "it comes and goes": ("uuuu", "fabric:A", {"state": "unsteady"}, False),
        "a LUN that worked": ("uuuu", "fabric:A", {"luns": ("lun",)}, True),
        "a LUN that did not": ("uuuu", "fabric:A", {"luns": ("other",)}, False),
    },
)
def test_only_expected_losses_are_planned(before, failed, fields, is_planned):
    entry = marked(started([n1(before)], "fabric:A"), build([n1(down=(0, 1))]), failed, **fields)
    expected = ("info", 1, "This is planned") if is_planned else ("warning", None, "Repair it")
    assert (entry.severity, entry.maintenance, entry.remedy.partition(".")[0]) == expected


@pytest.mark.parametrize(("down_before", "severity"), [((), "info"), ((0,), "warning")])
def test_a_connection_for_luns_on_demand_is_planned_if_it_was_up(down_before, severity):
    window = started([n1("--uu", down=down_before)], "fabric:A")
    assert marked(window, build([n1("--uu", down=(0,))], ON_DEMAND), "array-port:array-a1").severity == severity


def test_a_controller_may_take_the_ports_whose_controller_is_unknown():
    nodes = [node("n1", fc(groups=(1, 2, None)))]
    graph = build(nodes)
    part = graph.parts["controller:array/1"]
    with_unknown = part.through | graph.parts["array-port:array-a3"].through
    assert marked(started(nodes, part.id), graph, part.id, through=with_unknown).severity == "info"
    ports = started(nodes, "array-port:array-a1", "array-port:array-b1")
    assert marked(ports, graph, part.id, through=with_unknown).severity == "warning"


@table(
    ("part", "fields", "is_planned"),
    {
        "unused": ("node:n1", {}, True),
        "a volume group": ("node:n1", {"users": (AffectedUser("n1", GROUP, "vg", "no-path"),)}, True),
        "a guest with other paths": ("node:n1", {"users": (AffectedUser("n2", GUEST, "VM 1", "fewer-paths"),)}, True),
        "a guest": ("node:n1", {"users": (AffectedUser("n1", GUEST, "VM 1", "no-path"),)}, False),
        "a disk without a map": ("node:n1", {"disks": (UsedDisk("n1", "sda"),)}, False),
        "unknown users": ("node:n1", {"users_unknown": ("n1",)}, False),
        "another kind of error": ("node:n1", {"cells": ()}, False),
        "another LUN is stalled": ("node:n1", {"cells": (*NO_PATH.cells, Cells("stalled", ("n1",), ("db",)))}, False),
        "a node in service": ("fabric:A", {}, False),
    },
)
def test_the_loss_of_a_last_path_alerts_unless_nothing_uses_it(part, fields, is_planned):
    entry = marked(started([n1()], part), build([n1()]), part, replace(NO_PATH, **fields))
    assert entry.severity == ("info" if is_planned else "error")
    assert entry.remedy.startswith("This is planned." if is_planned else "It is in maintenance.")
    assert entry.note == "firmware (by an unknown author)"


@table(
    ("part", "failed", "is_in_window"),
    {
        "the switch": ("switch:A/1", "switch:A/1", True),
        "a switch of the fabric": ("fabric:A", "switch:A/1", True),
        "a switch of the other fabric": ("fabric:A", "switch:B/1", False),
        "a port in the fabric": ("fabric:A", "array-port:array-a1", False),
    },
)
def test_an_outage_says_to_stop_the_work_on_a_part_in_maintenance(part, failed, is_in_window):
    entry = marked(started([n1()], part), build([n1(down=(0, 1, 2, 3))]), failed, NO_PATH)
    assert entry.severity == "error"
    assert entry.in_window == entry.action.startswith("stop its maintenance") == is_in_window


@table(
    ("failed", "down", "were_down", "not_back"),
    {
        "before the outage": ("array-port:array-a1", (0,), (), False),
        "during it": ("array-port:array-a1", (0, 1), ("fabric:A",), False),
        "after it": ("array-port:array-a1", (0,), ("fabric:A",), True),
        "the part itself": ("fabric:A", (0,), ("fabric:A",), False),
        "a port of the next part": ("array-port:array-b1", (2,), ("fabric:A",), False),
    },
)
def test_a_port_that_stays_down_has_not_come_back(failed, down, were_down, not_back):
    entry = marked(started([n1()], "fabric:A", "fabric:B"), build([n1(down=down)]), failed, were_down=were_down)
    assert entry.not_back == entry.remedy.startswith("It has not come back.") == not_back


@table(
    ("kind", "name", "cut_off", "seconds", "severity"),
    {
        "no report": ("report", "n1", (), 0, "info"),
        "no multipathd": ("daemon", "n1", (), 0, "info"),
        "another problem": ("clock", "n1", (), 0, "warning"),
        "another node": ("report", "n2", (), 0, "warning"),
        "guests without a path": ("report", "n1", ("n1",), 0, "warning"),
        "overdue": ("report", "n1", (), 600, "warning"),
    },
)
def test_a_node_in_maintenance_need_not_report(kind, name, cut_off, seconds, severity):
    maintenance = Maintenance([started([n1()], "node:n1")], build([n1()]), NOW + seconds)
    assert maintenance.marked(replace(ENTRY, kind=kind, nodes=(name,)), None, cut_off).severity == severity


@pytest.mark.parametrize(
    ("part", "pattern", "effects"),
    [
        ("fabric:A", "rruu", ["fewer-paths"]),
        ("fabric:A", "ddmu", []),
        ("fabric:A", "dd--", []),
        ("node:n1", "dddd", ["no-path"]),
    ],
)
def test_the_state_of_a_lun_is_planned_if_it_has_no_other_fault(part, pattern, effects):
    now = node("n1", fc(), {"healthy": "uuuu", "marginal": "dumu", "lun": pattern})
    planned = Maintenance([started([n1()], part)], build([now]), NOW).planned(NAMES, ["n1"], ())
    assert [cells.effect for cells in planned.cells] == effects


@pytest.mark.parametrize(
    ("start", "ended", "is_excused"),
    [(-1, None, False), (0, None, True), (600, None, True), (601, None, False), (50, 50, True), (51, 50, False)],
)
def test_a_loss_during_the_window_does_not_count_as_flapping(start, ended, is_excused):
    window = started([n1()], "fabric:B")
    if ended:
        window = records.closed(window, NOW + ended, "root")
    graph = Maintenance([window], build([n1(outages=(outage((0, 3), start, 700),))]), NOW + 800).applied()
    shares = [(share.over, share.found) for share in graph.outages]
    assert shares == ([(0b1000, True), (0b0001, False)] if is_excused else [(0b1001, False)])


@table(
    ("part", "fields", "answer"),
    {
        "the other fabric": ("fabric:A", {}, "no"),
        "overdue": ("fabric:A", {"until": NOW}, "no"),
        "with another id by now": ("fabric:A", {"parts": ("fabric:X",)}, "no"),
        "ended": ("fabric:A", {"ended": NOW}, "without-spare"),
        "a node keeps its paths": ("node:n1", {}, "without-spare"),
    },
)
def test_the_parts_of_an_open_window_count_as_gone(part, fields, answer):
    graph = Maintenance([started([n1()], part, **fields)], build([n1()]), NOW).applied()
    assert impact(graph, [graph.parts["fabric:B"]]).answer == answer
