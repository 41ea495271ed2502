"""A message is the reason of a problem only if it is recent, and can be about the same paths."""

from pathfleet.core.doctor import logged_reasons
from pathfleet.core.doctor.findings import Match
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.core.logs.kinds import OFFLINED, as_evidence
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.report import MapReport, Report
from tests.core.doctor.logged import audit, log, message
from tests.core.doctor.published import cause
from tests.core.fabric.reports import NOW
from tests.core.fabric.small_cluster import column
from tests.core.tables import table

DEGRADED = BY_CODE["luns-degraded"]
CHAP = message("chap-rejected", "session2")
LUN = ("lun",)


def listing(*events, transport="iscsi", wwid="lun"):
    """Return a capture with a degraded LUN, and without any port."""
    report = Report({wwid: MapReport("degraded", 1, 2, transport=transport)}, NOW)
    return column(report=report, fabric=None, log=log(*events))


def reasons(node):
    examined = audit(node)
    (match,) = DEGRADED.find(examined)
    return [event.kind for event in logged_reasons.with_path_reasons(match, DEGRADED, examined).evidence.events]


@table(
    ("node", "expected"),
    {
        "a login fails": (listing(CHAP), ["chap-rejected"]),
        "it last failed three minutes ago": (
            listing(message("chap-rejected", "session2", ago=180)),
            ["chap-rejected"],
        ),
        "it has stopped failing": (listing(message("chap-rejected", "session2", ago=181)), []),
        "it has succeeded since": (listing(message("chap-rejected", "session2", is_over=True)), []),
        "the LUN is on Fibre Channel": (listing(CHAP, transport="fc"), []),
        "the LUN is a namespace": (listing(CHAP, transport=None, wwid="eui.0025385b71b07e2f"), []),
        "the login is that of NVMe": (listing(message("nvme-key-rejected", "nvme0")), []),
        "the session has other LUNs": (listing(message("chap-rejected", "session2", luns=("other",))), []),
        "the array has unmapped it": (listing(message("lun-unmapped", "sdb", luns=LUN)), ["lun-unmapped"]),
        "the array has unmapped another": (listing(message("lun-unmapped", "sdb", luns=("other",))), []),
        "a full pool fails no path": (listing(message("pool-full", "sdb", luns=LUN)), []),
        "a new answer outranks a login": (listing(CHAP, message("lun-unmapped", "sdb", luns=LUN)), ["lun-unmapped"]),
        "an older one does not": (listing(CHAP, message("lun-unmapped", "sdb", luns=LUN, ago=600)), ["chap-rejected"]),
        "an answer from long ago": (listing(message("lun-unmapped", "sdb", luns=LUN, ago=901)), []),
        "a disk stays offline for days": (
            listing(message("command-timeout", "sdb", code=OFFLINED, luns=LUN, ago=200_000)),
            ["command-timeout"],
        ),
    },
)
def test_the_reason_of_failed_paths_in_an_audit(node, expected):
    assert reasons(node) == expected


def repeated(kind, count, ago=0):
    return Event(kind, "session2", count=count, first=NOW - ago - 100, last=NOW - ago)


PINGS = repeated("ping-timeout", 3)


@table(
    ("events", "causes", "is_dropping"),
    {
        "three pings timed out": ([PINGS], (), True),
        "two, as in a failover and its return": ([repeated("ping-timeout", 2)], (), False),
        "that has stopped": ([repeated("ping-timeout", 3, ago=181)], (), False),
        "the target closes it after each login": (
            [repeated("connection-closed", 3), repeated("logged-in", 3)],
            (),
            True,
        ),
        "the target rejects each login": ([repeated("connection-closed", 3), repeated("chap-rejected", 3)], (), False),
        "a cause has these messages": ([PINGS], (cause("array-port:x", events=(as_evidence("n1", PINGS),)),), False),
    },
)
def test_whether_a_session_keeps_dropping(events, causes, is_dropping):
    assert bool([*BY_CODE["sessions-dropping"].matches(audit(listing(*events), causes=causes))]) == is_dropping


@table(
    ("event", "is_evidence"),
    {
        "about its disk": (message("wwid-changed", "sdb"), True),
        "about its LUN": (message("wwid-changed", "sdc", luns=LUN), True),
        "about no device": (message("wwid-changed"), True),
        "about another disk": (message("wwid-changed", "sdc", luns=("other",)), False),
        "about an earlier disk of its name": (message("wwid-changed", "sdb", is_former=True), False),
        "of another kind": (message("path-failed", "sdb"), False),
    },
)
def test_whether_a_message_is_evidence_of_a_match(event, is_evidence):
    match = Match("lun", "lun", "", ("n1",), {"DEV": "sdb"})
    assert bool(logged_reasons.events_about(match, ["wwid-changed"], audit(listing(event)))) == is_evidence
