"""What counts as the outage that `maintenance end` waits for."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.maintenance import downtime, records
from pathfleet.core.report.boot import Boot
from tests.core.fabric.reports import NOW, fc, node
from tests.core.fabric.work import bonded, host, n1, n2, new_adapter, outage, progress, silent, started, with_sessions
from tests.core.tables import table

A, B = (0, 1), (2, 3)
REBOOTED = host(start=NOW + 100, boot=Boot("second", NOW + 100))


@table(
    ("part", "outages", "was_down"),
    {
        "both cables together": ("fabric:A", (outage(A, 10, 20),), True),
        "one after the other": ("fabric:A", (outage((0,), 10, 20), outage((1,), 21, 30)), False),
        "together for a moment": ("fabric:A", (outage((0,), 10, 20), outage((1,), 20, 30)), True),
        "the other fabric": ("fabric:A", (outage(B, 10, 20),), False),
        "with a clock set back": ("fabric:A", (outage(A, -90, -80),), True),
        "a node loses its array": ("node:n1", (outage(A + B, 10, 20),), False),
        "a node loses one link": ("node:n1", (outage(A, 10, 20, unlinked=True),), False),
        "a node loses all links": ("node:n1", (outage(A + B, 10, 20, unlinked=True),), True),
        "a port loses its sessions": ("host-port:n1/a", (outage(A, 10, 20),), True),
    },
)
def test_all_connections_must_be_down_at_one_time(part, outages, was_down):
    assert progress(started([n1()], part), [n1(outages=outages)]).was_down == was_down


@table(
    ("before", "part", "now", "was_down"),
    {
        "down from the start": (n1(down=A), "fabric:A", n1(down=A), True),
        "down and silent": (n1(down=A), "fabric:A", silent(n1(down=A)), False),
        "without LUNs": (n1("--uu"), "fabric:A", n1("--uu", outages=(outage(A, 10, 20),)), True),
        "a connection that shows nothing": (
            n1("u-uu"),
            "fabric:A",
            with_sessions(n1("d-uu", outages=(outage((0,), 10),)), "?", "?", "up", "up"),
            True,
        ),
        "only a path shows that it is up": (
            n1(),
            "fabric:A",
            with_sessions(n1("duuu"), "down", "?", "up", "up"),
            False,
        ),
        "a replaced port": (n1(), "host-port:n1/a", node("n1", new_adapter()), True),
        "a replaced port of a silent node": (n1(), "host-port:n1/a", silent(node("n1", new_adapter())), False),
        "a fabric behind a new port": (n1(), "fabric:A", node("n1", new_adapter()), False),
        "a failed fabric behind a new port": (n1(), "fabric:A", node("n1", new_adapter(), down=A), True),
        "a bond member with link": (bonded(), "interface:n1/eth0", bonded(), False),
        "a bond member without link": (bonded(), "interface:n1/eth0", bonded("down"), True),
        "a bond member of a silent node": (bonded(), "interface:n1/eth0", silent(bonded("down")), False),
        "the only cable of a node": (
            node("n1", fc()[:2]),
            "node:n1",
            node("n1", fc()[:2], outages=(outage(A, 10, 20, unlinked=True),)),
            False,
        ),
    },
)
def test_parts_whose_paths_show_no_ordinary_outage(before, part, now, was_down):
    assert progress(started([before], part), [now]).was_down == was_down


@pytest.mark.parametrize("count", [1, 200, 201])
def test_outages_before_the_window_do_not_count(count):
    nodes = [n1(outages=tuple(outage(A, -10 * age - 5, -10 * age) for age in range(count, 0, -1)))]
    assert not progress(started(nodes, "fabric:A"), nodes).was_down


@pytest.mark.parametrize(("end", "was_down"), [(-1, False), (0, True)])
def test_a_window_of_an_old_release_compares_times(end, was_down):
    window = started([n1()], "fabric:A", past=None)
    assert progress(window, [n1(outages=(outage(A, -10, end),))]).was_down == was_down


def test_each_part_needs_an_outage_which_the_window_then_remembers():
    window = started([n1()], "fabric:A", "fabric:B")
    window = records.with_outages(window, progress(window, [n1(down=A)]))
    assert progress(window, [n1()]).no_outage == "fabric:B has not been down yet"
    assert progress(window, [n1(down=B)]).was_down


@pytest.mark.parametrize(("part", "was_down"), [("node:n1", True), ("host-port:n1/a", True), ("fabric:A", False)])
def test_a_reboot_is_an_outage_of_the_node_and_its_ports(part, was_down):
    assert progress(started([n1()], part), [n1()], hosts=[REBOOTED]).was_down == was_down


@table(
    ("boots", "start", "boot", "rebooted"),
    {
        "only the agent restarted": ((("n1", "first"),), NOW + 1, Boot("first", NOW + 1), False),
        "the id is no longer reported": ((("n1", "first"),), NOW + 1, None, False),
        "an old agent restarted": ((), NOW + 1, None, True),
        "an old agent still runs": ((), NOW, None, False),
        "an upgrade": ((), NOW + 1, Boot("first", NOW + 1), False),
        "an upgrade with a boot": ((), NOW + 1, Boot("second", NOW + 1, new=True), True),
        "a boot before the window": ((), 1, Boot("first", 1, new=True), False),
        "a downgrade": ((), NOW + 1, Boot("first", 1), True),
    },
)
def test_a_restart_of_the_agent_counts_only_without_a_boot_id(boots, start, boot, rebooted):
    assert downtime.has_rebooted(started([n1()], "node:n1", boots=boots), host(start=start, boot=boot)) == rebooted


@table(
    ("before", "now", "has_window", "end", "was_down"),
    {
        "it fell silent unplanned": (n1(), silent(n1()), False, 200, False),
        "it was off before": (silent(n1()), silent(n1()), False, 200, True),
        "it is off for maintenance": (n1(), silent(n1()), True, 200, True),
        "it had not missed a report yet": (n1(), silent(n1()), True, 100, False),
        "it runs despite its window": (n1(), n1(), True, 200, False),
        "it saw only an earlier loss": (n1(), silent(n1(down=A, outages=(outage(A, -5),))), False, 200, False),
    },
)
def test_a_node_that_did_not_see_the_outage(before, now, has_window, end, was_down):
    others = [started([before, n2()], "node:n1", id=2)] if has_window else []
    window = started([before, n2()], "fabric:A")
    assert progress(window, [now, n2(outages=(outage(A, 10, end),))], others=others).was_down == was_down


def test_a_silent_node_after_one_that_reports_is_excused_too():
    window = started([n1(), silent(n2())], "fabric:A")
    assert progress(window, [n1(down=A), silent(n2())]).was_down


@pytest.mark.parametrize(
    ("boot_id", "end", "was_down"), [("second", 95, True), ("second", 50, False), ("first", 95, False)]
)
def test_a_node_cannot_see_an_outage_during_its_boot(boot_id, end, was_down):
    nodes = [n1(), n2()]
    restarted = replace(REBOOTED, boot=Boot(boot_id, NOW + 100))
    now = [n1(), n2(outages=(outage(A, 10, end),))]
    state = progress(started(nodes, "fabric:A"), now, hosts=[restarted], others=[started(nodes, "node:n1", id=2)])
    assert state.was_down == was_down


@table(
    ("part", "lost", "ended", "was_down"),
    {
        "the array went": ("fabric:A", A + B, None, False),
        "only the fabric went": ("fabric:A", A, None, True),
        "the other window had ended": ("fabric:A", A + B, NOW + 5, True),
        "an array port": ("array-port:array-a1", A + B, None, True),
        "a host port": ("host-port:n1/a", A + B, None, True),
    },
)
def test_work_on_the_array_is_no_outage_of_a_fabric(part, lost, ended, was_down):
    other = started([n1()], "array:array", id=2, ended=ended)
    now = n1(outages=tuple(outage((place,), 10, 20) for place in lost))
    assert progress(started([n1()], part), [now], others=[other]).was_down == was_down


@table(
    ("part", "now", "since"),
    {
        "the last return": (
            "fabric:A",
            n1(outages=(outage(A, 10, 20), outage(A, 30, 40), outage(B, 50, 60))),
            NOW + 40,
        ),
        "a clock that is ahead": ("fabric:A", n1(outages=(outage(A, 10, 900),)), NOW + 300),
        "a restarted node": ("node:n1", n1(watched=NOW + 50), NOW + 50),
        "no restart": ("node:n1", n1(watched=NOW), 0),
        "a path is missing": ("fabric:A", n1(down=A), None),
    },
)
def test_paths_are_steady_from_their_last_return(part, now, since):
    assert progress(started([n1()], part), [now]).steady_since == since
