"""What operators read when a part of the SAN breaks, and when causes change."""

from collections.abc import Iterable

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.causes import entries, watch
from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.report.notes import port_name
from tests.core.fabric.san import Fault, San, topology


def named(san: San) -> Names:
    luns = {lun.wwid: lun.alias or lun.name for lun in san.topology.luns}
    return Names(luns.get, {array.node: f"{array.vendor} {array.product}" for array in san.topology.arrays})


def causes(name: str, *faults: Fault) -> tuple[CauseEntry, ...]:
    san = San(topology(name), faults)
    graph = san.graph()
    return entries.entries(watch.follow(None, graph, 1.0), graph, named(san), 1.0)


@pytest.mark.parametrize(
    ("fault", "severity", "title", "effect"),
    [
        (
            Fault("break", "switch-a"),
            "warning",
            "Switch 1 of fabric A is down",
            "12 LUNs on 4 nodes run on half their paths.",
        ),
        (
            Fault("break", "pve1-hba0"),
            "warning",
            "pve1 host1 (fabric A): link is down",
            "12 LUNs on pve1 run on half their paths.",
        ),
        (
            Fault("logout", "pve1-hba0"),
            "warning",
            "pve1 host1 (fabric A) has link but reaches no array",
            "12 LUNs on pve1 run on half their paths.",
        ),
        (
            Fault("break", "cable:array1-ct0-p0"),
            "warning",
            "Target port PORT of array EXAMPLE ARRAY is down",
            "12 LUNs on 4 nodes run on fewer paths.",
        ),
        (
            Fault("break", "array1-ct1"),
            "warning",
            "Controller 2 of array EXAMPLE ARRAY is down",
            "12 LUNs on 4 nodes run on half their paths.",
        ),
        (
            Fault("break", "array1"),
            "error",
            "Array EXAMPLE ARRAY is down",
            "12 LUNs on pve1, pve2 and 2 more have no path: I/O fails or is queued.",
        ),
        (
            Fault("marginal", "array1-ct0-p0"),
            "warning",
            "Target port PORT of array EXAMPLE ARRAY is flapping",
            "12 LUNs on 4 nodes use it, and their I/O is delayed each time.",
        ),
        (
            Fault("unmap", "pve1", "vm1"),
            "error",
            "LUN vm-prod is not presented to pve1",
            "LUN vm-prod on pve1 has no path: I/O fails or is queued.",
        ),
        (
            Fault("offline", "pve1-hba0>array1-ct0-p0", "vm1"),
            "warning",
            "One path of LUN vm-prod on pve1 fails alone",
            "1 LUN on pve1 runs on fewer paths.",
        ),
    ],
    ids=str,
)
def test_one_break_is_one_cause_with_its_effect(fault: Fault, severity: str, title: str, effect: str) -> None:
    (cause,) = causes("demo", fault)
    text = cause.title.replace(port_name(cause.ports[0]), "PORT") if "PORT" in title else cause.title
    assert (cause.severity, text, cause.effect) == (severity, title, effect)
    assert cause.remedy


def test_the_other_fabric_is_to_be_left_alone_unless_it_failed_too() -> None:
    (alone,) = causes("demo", Fault("break", "switch-a"))
    assert alone.remedy == "Check its power and its log. Leave the other fabric alone."
    both = causes("demo", Fault("break", "switch-a"), Fault("break", "switch-b"))
    assert {cause.remedy for cause in both} == {"Check its power and its log."}


def test_a_lun_that_fails_alone_is_no_loss_by_another_cause() -> None:
    lun, switch = causes("demo", Fault("break", "switch-a"), Fault("unmap", "", "vm1"))
    assert lun.effect == "LUN vm-prod on pve1, pve2 and 2 more has no path: I/O fails or is queued."
    assert (switch.severity, switch.effect) == ("warning", "11 LUNs on 4 nodes run on half their paths.")


def test_a_cause_lists_only_the_cells_that_it_explains() -> None:
    lun, port = causes("demo", Fault("break", "array1-ct0-p0"), Fault("unmap", "pve1", "vm1"))
    assert [(each.effect, each.nodes, each.luns) for each in lun.cells] == [("no-path", ("pve1",), lun.luns)]
    assert {each.effect for each in port.cells} == {"fewer-paths"}
    assert {node for each in port.cells if lun.luns[0] in each.luns for node in each.nodes} == {"pve2", "pve3", "pve4"}


def test_a_part_that_works_now_explains_no_absent_path() -> None:
    (port,) = causes("demo", Fault("marginal", "pve1-hba0"))
    assert {each.effect for each in port.cells} == {"marginal"}


def test_many_single_connections_are_said_to_have_nothing_in_common() -> None:
    names = [f"pve{host}-hba0>array1-ct{host % 2}-p0" for host in range(1, 5)]
    found = causes("demo", *[Fault("logout", name) for name in names])
    assert [cause.id.partition(":")[0] for cause in found] == ["scattered"]


def test_a_node_that_does_not_answer_is_no_witness_and_moves_no_letter() -> None:
    san = San(topology("demo"), [Fault("break", "pve1-hba0")])
    known = [*san.reported_connections()]
    silent = [replace(each, current=each.node != "pve1") for each in known]
    assert build(silent).fabric_of == build(known).fabric_of
    assert watch.follow(None, build(silent), 1.0).causes == ()


def seen(*moments: tuple[float, Iterable[Fault]]) -> tuple[watch.Seen, bool]:
    """Return the causes at the last moment, and whether they have settled."""
    found: watch.Seen | None = None
    settled = False
    for now, faults in moments:
        graph = San(topology("demo"), faults).graph()
        found = watch.follow(found, graph, now)
        settled = not found.unsettled(now)
    assert found
    return found, settled


def test_a_cause_settles_once_no_more_connections_fail() -> None:
    port, switch = Fault("break", "pve1-hba0"), Fault("break", "switch-a")
    assert seen((0, []), (1, [port]), (10, [port]))[1] is False
    assert seen((0, []), (1, [port]), (9, [switch]), (12, [switch]))[1] is False
    found, settled = seen((0, []), (1, [port]), (9, [switch]), (20, [switch]))
    assert settled
    assert [*found.since.values()] == [9]


def test_a_cause_that_a_larger_one_hid_began_before_it() -> None:
    port, switch = Fault("break", "pve1-hba0"), Fault("break", "switch-a")
    assert [*seen((0, []), (1, [port]), (9, [port, switch]))[0].since.values()] == [9]
    assert [*seen((0, []), (1, [port]), (9, [port, switch]), (20, [port]))[0].since.values()] == [1]
    assert [*seen((1, [port]), (9, [port, switch]), (20, [port]))[0].since.values()] == [None]


def test_a_cause_on_a_node_that_did_not_report_keeps_its_beginning() -> None:
    known = [*San(topology("demo"), [Fault("break", "pve1-hba0")]).reported_connections()]
    silent = [replace(each, current=False) for each in known]
    found = watch.follow(watch.Seen(), build(known), 5)
    found = watch.follow(found, build(silent), 9)
    assert found.causes == ()
    assert [*watch.follow(found, build(known), 20).since.values()] == [5]


def test_what_is_left_after_a_repair_has_not_settled_while_paths_return() -> None:
    controller = [Fault("break", "array1-ct0")]
    links_are_back = [Fault("unavailable", "array1-ct0", lun.name) for lun in topology("demo").luns]
    assert seen((0, []), (1, controller), (60, controller))[1]
    assert not seen((0, []), (1, controller), (60, links_are_back))[1]


def test_no_lun_is_blamed_while_its_paths_return_after_a_repair() -> None:
    san = San(topology("demo"), [Fault("unavailable", "array1-ct0", lun.name) for lun in topology("demo").luns])
    known = [*san.reported_connections()]
    assert watch.follow(None, build(known), 1.0).causes
    letters = [tuple(pattern.replace("d", "r") for pattern in each.report.profiles) for each in known]
    returning = [
        replace(each, report=replace(each.report, profiles=of)) for each, of in zip(known, letters, strict=True)
    ]
    assert watch.follow(None, build(returning), 1.0).causes == ()


def test_what_was_broken_before_the_watch_began_has_no_beginning() -> None:
    port = Fault("break", "pve1-hba0")
    found, settled = seen((5, [port]), (16, [port]))
    assert settled
    assert [*found.since.values()] == [None]


def test_no_cause_has_settled_when_the_watch_begins() -> None:
    assert not seen((5, [Fault("break", "pve1-hba0")]))[1]
