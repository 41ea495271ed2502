"""Whether the SAN or the new configuration cost a node its paths, and when the node may try again."""

from msgspec.structs import replace

from pathfleet.core.config.rollout.stages import Repair
from pathfleet.core.fabric.rollout_faults import fault_during, is_repaired
from tests.core.fabric.failures import with_ports
from tests.core.fabric.reports import NOW, fc, iscsi, node
from tests.core.fabric.work import outage
from tests.core.tables import table

FIRST, SECOND, THIRD = (0,), (1,), (2,)


def report(*outages, pairs=None):
    """Return the report of a node whose apply began at `NOW`. The times of outages count from then."""
    return node("n1", pairs or fc(), outages=outages).report


@table(
    ("outages", "transport", "since"),
    {
        "no connection was lost": ([], "fc", None),
        "one fails during the apply": ([outage(FIRST, 5)], "fc", 5),
        "one fails and returns": ([outage(FIRST, 5, 8)], "fc", 5),
        "multipathd notices a loss late": ([outage(FIRST, -60)], "fc", -60),
        "it had noticed that loss before": ([outage(FIRST, -61)], "fc", None),
        "it was back before the apply": ([outage(FIRST, -30, -1)], "fc", None),
        "it returned during the apply": ([outage(FIRST, -30, 2)], "fc", -30),
        "a connection is new": ([outage(FIRST, 0, 8, found=True)], "fc", None),
        "the first of two losses": ([outage(FIRST, 9), outage(THIRD, 3)], "fc", 3),
        "SAS returns with the rollback": ([outage(FIRST, 5, 8)], "sas", None),
        "SAS stays down after the rollback": ([outage(FIRST, 5)], "sas", 5),
    },
)
def test_only_a_lost_connection_at_that_time_clears_the_configuration(outages, transport, since):
    fault = fault_during(report(*outages, pairs=with_ports(transport=transport)), NOW)
    assert (fault and fault.since - NOW) == since


def test_a_fault_names_the_link_or_the_target_port():
    fault = fault_during(report(outage((0, 1), 5, unlinked=True), outage(THIRD, 5)), NOW)

    assert fault.connections == (("a", "array-a1"), ("a", "array-a2"), ("b", "array-b1"))
    assert fault.text == "the node lost target port array-b1 and the link of port a"


def test_an_iscsi_connection_is_awaited_by_its_portal():
    assert fault_during(report(outage(FIRST, 5), pairs=iscsi()), NOW).connections == (("10.1.0.9", "10.1.0.1:3260"),)


@table(
    ("outages", "report_age", "may_retry"),
    {
        "still down": ([outage(FIRST, 5)], 0, False),
        "back for 59 s": ([outage(FIRST, 5, 241)], 0, False),
        "back for a minute": ([outage(FIRST, 5, 240)], 0, True),
        "down again": ([outage(FIRST, 5, 20), outage(FIRST, 290)], 0, False),
        "down again with others": ([outage(FIRST, 5, 20), outage((0, 1), 280, 290)], 0, False),
        "another connection is down": ([outage(FIRST, 5, 20), outage(SECOND, 100)], 0, True),
        "the report is stale": ([outage(FIRST, 5, 20)], 181, False),
    },
)
def test_a_retry_waits_until_the_lost_connections_have_worked_for_a_while(outages, report_age, may_retry):
    now = NOW + 300
    published = replace(report(*outages), time=now - report_age)
    assert is_repaired(published, Repair(NOW + 5, 60, (("a", "array-a1"),)), now) == may_retry
