"""What may still run on a node in maintenance."""

from msgspec.structs import replace

from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.impact.answer import Impact
from pathfleet.core.fabric.impact.residents import SilentNodeLuns, guests_on, runs_guests
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.fabric import BareDisk
from pathfleet.core.report.users import GROUP, MOUNT, Users
from tests.core.fabric.reports import fc, node
from tests.core.fabric.work import VM, host, in_maintenance, n1, silent
from tests.core.tables import table

RUNNING = Users(users=(VM, replace(VM, name="VM 200", luns=frozenset({"other"}))))
MOUNTED = (replace(VM, kind=MOUNT),)
CANNOT_TELL = "n1 cannot tell which guests run there"
AT_RISK = "on n1, which does not report, {} may still run and lose the last path"


@table(
    ("is_silent", "users", "text"),
    {
        "nothing": (False, Users(), None),
        "a mount": (False, Users(users=MOUNTED), None),
        "a guest": (False, Users(users=(VM,)), "VM 100 still runs on n1"),
        "two guests": (False, RUNNING, "VM 100 and VM 200 still run on n1"),
        "no list": (False, None, CANNOT_TELL),
        "a truncated list": (False, Users(cut=1), CANNOT_TELL),
        "hidden processes": (False, Users(users=MOUNTED, unseen="hidepid"), CANNOT_TELL),
        "silent": (True, Users(), "n1 does not report, so guests may run there"),
        "silent with a guest": (
            True,
            Users(users=(VM,)),
            "n1 does not report, so guests may run there; its last report has VM 100",
        ),
    },
)
def test_the_check_for_guests(is_silent, users, text):
    reported = host(is_silent=is_silent, users=users)
    assert guests_on(reported) == text
    assert runs_guests(reported) == ("still run" in (text or ""))


@table(
    ("report", "fields", "reason"),
    {
        "a guest": (n1("uudd"), {"users": RUNNING}, AT_RISK.format("VM 100")),
        "unknown users": (n1("uudd"), {"users": None}, AT_RISK.format("guests")),
        "unknown paths in one fabric": (
            node("n1", fc()[:2], {}),
            {"users": Users(users=(VM,))},
            AT_RISK.format("VM 100"),
        ),
        "a disk without a map": (n1(), {"bare": (BareDisk("sda", 1, users=("/srv",)),)}, "/srv"),
        "such a disk elsewhere": (n1(), {"bare": (BareDisk("sda", 2, users=("/srv",)),)}, ""),
        "only a volume group": (n1("uudd"), {"users": Users(users=(replace(VM, kind=GROUP),))}, ""),
    },
)
def test_a_risk_on_a_silent_node_turns_yes_into_cannot_tell(report, fields, reason):
    graph = in_maintenance([node("n0", fc()), silent(report)], "node:n1")
    residents = SilentNodeLuns(graph, [host(is_silent=True, **fields)], ())
    parts = [graph.parts["fabric:A"]]
    answer = residents.doubted(Impact((), "yes"), parts)
    assert answer.answer == ("cannot-tell" if reason else "yes")
    assert reason in answer.reason
    assert residents.doubted(Impact((), "no"), parts) == Impact((), "no", doubts=answer.doubts)


def test_a_guest_that_loses_only_a_spare_is_mentioned():
    graph = in_maintenance([silent(n1())], "node:n1")
    residents = SilentNodeLuns(graph, [host(users=Users(users=(VM,)), broken_daemon=Daemon.NOT_RUNNING)], ())
    [limit] = residents.doubted(Impact((), "yes"), [graph.parts["fabric:A"]]).limits
    assert limit.startswith("VM 100 may still run on n1, whose multipathd does not work.")


@table(
    ("pattern", "fields", "cut_off"),
    {
        "the spare is down": ("uuuu", {}, {"n1"}),
        "it comes and goes": ("uuuu", {"state": "unsteady"}, set()),
        "it fails for one LUN": ("uuuu", {"luns": ("other",)}, set()),
        "the window takes none of its paths": ("--uu", {}, set()),
    },
)
def test_a_failure_that_others_see_also_hits_the_silent_node(pattern, fields, cut_off):
    graph = in_maintenance([silent(n1(pattern))], "node:n1", "fabric:A")
    spare = graph.parts["fabric:B"]
    cause = replace(Cause(spare.id, spare.kind, "down", spare.through, spare), **fields)
    assert SilentNodeLuns(graph, [host(users=RUNNING)], [cause]).cut_off() == cut_off
