"""An error in the last report of a node stays while the state of the node is unknown."""

from msgspec.structs import replace

from pathfleet.core.doctor import acknowledged_guests
from pathfleet.core.doctor.mutes import Mute, grouped
from pathfleet.core.doctor.rules.current.last_report import last_report_failed, lost_by_last_report
from pathfleet.core.fabric.maintenance.window_status import Planned
from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.examination import mark
from pathfleet.core.report.fabric import Outage
from pathfleet.core.report.report import MapReport, Report
from pathfleet.core.report.users import GROUP, GUEST, HIDEPID, MOUNT, User, Users
from tests.core.doctor.logged import with_agents
from tests.core.fabric.reports import NOW
from tests.core.fabric.small_cluster import INFO, column, running
from tests.core.matrix.reports import NVME
from tests.core.tables import table

LUN = frozenset(["lun"])
VM = running("VM 101")
READER = Users(users=(User(MOUNT, "/srv", LUN, only_reads=LUN),))
GROUP_ONLY = running("vg", kind=GROUP)
ALL = (0, 1, 2, 3)


def offline(letters="uuuu", *flags, users=VM, brief=False, **more):
    details = {"lun": MapDetail(flags, brief=brief)}
    return column(luns={"lun": letters}, online=False, details=details, users=users, **more)


def without_multipathd(*, down=(), users=VM, details=None, **reported):
    """Return a node whose agent reports, but whose multipathd last responded 100 s ago."""
    nexuses = tuple((place // 2, place, "down" if place in down else "up") for place in ALL)
    return column(
        luns={},
        info=replace(INFO, multipathd="not-running"),
        report=None,
        had=Report({"lun": MapReport("optimal", 4, 4, since=NOW - 100)}, NOW),
        users=users,
        details=details or {},
        reported={"nexuses": nexuses, "last": (("uuuu", mark("lun")),)} | reported,
    )


def outage(start_ago, end_ago, over=ALL):
    return Outage(over, NOW - start_ago, NOW - end_ago)


@table(
    ("node", "is_lost"),
    {
        "healthy": (offline(), False),
        "degraded": (offline("dddu"), False),
        "failed": (offline("dddd"), True),
        "failed, and the node reports": (column(luns={"lun": "dddd"}), False),
        "stalled": (offline(reported={"waiting": mark("lun")}), True),
        "two LUNs had its WWID": (offline("uuuu", "duplicate-wwid"), True),
        "read-only under a guest": (offline("uuuu", "read-only"), True),
        "read-only under a reader": (offline("uuuu", "read-only", users=READER), False),
        "read-only under an idle volume group": (offline("uuuu", "read-only", users=GROUP_ONLY), False),
        "suspended under a guest": (offline("uuuu", "suspended"), True),
        "suspended for a moment": (offline("uuuu", "suspended", brief=True), False),
        "suspended under an idle volume group": (offline("uuuu", "suspended", users=GROUP_ONLY), False),
        "suspended under unknown users": (offline("uuuu", "suspended", users=Users(unseen=HIDEPID)), True),
    },
)
def test_what_an_offline_node_could_not_use(node, is_lost):
    assert lost_by_last_report(node) == (LUN if is_lost else set())


@table(
    ("state", "is_lost"),
    {
        "all connections work": ({}, False),
        "one connection is left": ({"down": (0, 1, 2)}, False),
        "all connections are down": ({"down": ALL}, True),
        "only connections without its paths are left": ({"down": (0, 1), "last": (("uu--", mark("lun")),)}, True),
        "the kernel has failed its last path": ({"pathless": mark("lun")}, True),
        "all were down for 5 s, and nothing reinstates its paths": ({"outages": (outage(50, 45),)}, True),
        "all were down for 4 s": ({"outages": (outage(50, 46),)}, False),
        "all were down, but its map was idle": ({"outages": (outage(50, 40),), "intact": mark("lun")}, False),
        "all were down while multipathd still worked": ({"outages": (outage(200, 150),)}, False),
        "the fabrics were down in turn": ({"outages": (outage(80, 60, (0, 1)), outage(50, 30, (2, 3)))}, False),
        "their outages overlapped": ({"outages": (outage(80, 40, (0, 1)), outage(50, 30, (2, 3)))}, True),
        "read-only under a guest": ({"protected": mark("lun")}, True),
        "suspended under a guest": ({"suspended": mark("lun")}, True),
    },
)
def test_what_the_kernel_alone_shows_as_lost(state, is_lost):
    assert lost_by_last_report(without_multipathd(**state)) == (LUN if is_lost else set())


@table(
    ("state", "connection_first"),
    {"its connections are down": ({"down": ALL}, True), "they are up again": ({"pathless": mark("lun")}, False)},
)
def test_multipathd_is_started_only_once_a_path_can_take_the_queued_io(state, connection_first):
    (match,) = last_report_failed.matches(with_agents(without_multipathd(**state)))
    assert "start multipathd" in match.wording.action
    assert match.wording.action.startswith("restore a connection") == connection_first


EVERYWHERE = Expected(everywhere=True)
SILENT = {"online": False, "report": None, "fabric": None, "info": None}


@table(
    ("node", "expected", "is_error"),
    {
        "its last report lacked the LUN": (column(luns={"other": "uuuu"}, online=False), EVERYWHERE, True),
        "it had the LUN": (offline(), EVERYWHERE, False),
        "only another node needs it": (column(luns={"other": "uuuu"}, online=False), Expected(frozenset("x")), False),
        "it has never reported": (column(**SILENT), EVERYWHERE, False),
        "only its namespaces are left": (column(**SILENT, nvme=NVME), EVERYWHERE, False),
    },
)
def test_a_lun_stays_missing_on_an_offline_node_only_if_a_report_showed_that(node, expected, is_error):
    assert bool([*last_report_failed.matches(with_agents(node, expectations={"lun": expected}))]) == is_error


def failed_at_shutdown(seconds_before, *, found=False):
    """Return a node that lost its connections this long before its agent stopped."""
    outages = (Outage(ALL, NOW - seconds_before, found=found),)
    return offline("dddd", info=replace(INFO, stopped=True), reported={"outages": outages})


FAILED = offline("dddd")
TWO_GUESTS = offline("dddd", users=running("VM 101", "VM 102"))
ACKNOWLEDGED = Mute(
    "luns-failed",
    NOW + 600,
    "",
    affected=grouped({"n1": LUN}),
    accepted="error",
    evidence=acknowledged_guests.evidence({"n1": LUN}, {"n1": FAILED}),
)
OF_CAUSE = replace(ACKNOWLEDGED, code="part-down", subject="switch:A/1")


@table(
    ("node", "mutes", "is_excused"),
    {
        "a guest may still run": (FAILED, [], False),
        "its guests had left": (offline("dddd", users=Users()), [], True),
        "its guests are on another LUN": (
            offline("dddd", users=Users(users=(User(GUEST, "VM 101", frozenset("x")),))),
            [],
            True,
        ),
        "it could not see its guests": (offline("dddd", users=Users(unseen=HIDEPID)), [], False),
        "its shutdown logged out": (failed_at_shutdown(10), [], True),
        "the outage began before its shutdown": (failed_at_shutdown(11), [], False),
        "the start of the outage is unknown": (failed_at_shutdown(1, found=True), [], False),
        "the outage was acknowledged": (FAILED, [ACKNOWLEDGED], True),
        "it was only muted": (FAILED, [replace(ACKNOWLEDGED, accepted=None)], False),
        "it was acknowledged as a warning": (FAILED, [replace(ACKNOWLEDGED, accepted="warning")], False),
        "it has reached a further guest": (TWO_GUESTS, [ACKNOWLEDGED], False),
        "its cause was acknowledged": (FAILED, [OF_CAUSE], True),
        "the LUN still had a path then": (FAILED, [OF_CAUSE.limited_to_outage({})], False),
    },
)
def test_maintenance_of_a_node_excuses_no_outage_of_its_guests(node, mutes, is_excused):
    examined = with_agents(node, planned=Planned(nodes=frozenset(["n1"])), mutes=tuple(mutes))
    (match,) = last_report_failed.matches(examined)
    assert match.is_planned == is_excused
    assert (match.severity or last_report_failed.severity) == ("info" if is_excused else "error")
