"""Nodes with guests, and causes that harm their LUNs."""

from msgspec.structs import replace

from pathfleet.core.alerts.from_problems import of_problems
from pathfleet.core.doctor.diagnosis import problems
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.maps.health import health_of
from pathfleet.core.matrix.causes import CauseEntry, Cells
from pathfleet.core.report.failed_io import FailedIo
from pathfleet.core.report.report import MapReport, Report
from pathfleet.core.report.users import GUEST, User, Users
from tests.core.examined import NOW, SIZE, column

VM = User(GUEST, "VM 1", frozenset(["w"]))
OTHER_VM = User(GUEST, "VM 2", frozenset(["x"]))
MOUNT = User("mount", "/data", frozenset(["w"]))
FAILED_IO = FailedIo(NOW - 60, NOW - 30, 1, (VM,), until=NOW + 600)
OFFLINE = {"online": False, "doubt": "offline"}


def report(**usable):
    """Return a report of LUNs with four paths, of which these numbers work."""
    return Report({wwid: MapReport(health_of(paths, 4), paths, 4, SIZE) for wwid, paths in usable.items()}, NOW - 5)


def node(*users, name="a", w=4, x=4, **more):
    """Return a node with the LUNs `w` and `x`. Each has this number of usable paths, or no map for None."""
    usable = {wwid: paths for wwid, paths in (("w", w), ("x", x)) if paths is not None}
    return column(name, **{"report": report(**usable), "users": Users(users=users), **more})


def cause(effect, **more):
    """Return a cause with an effect on the LUN `w` of the node `a`."""
    severity = "error" if effect in ("no-path", "stalled") else "warning"
    port = CauseEntry("array-port:1", "array-port", "down", True, severity, "Port 1 is down", "Harm.", "Check.", NOW)
    port = replace(port, nodes=("a",), luns=("w",), cells=(Cells(effect, ("a",), ("w",)),), down="Port 1")
    return replace(port, **more)


def cluster(*parts, **more):
    """Return a cluster with these nodes and causes."""
    causes = tuple(part for part in parts if isinstance(part, CauseEntry))
    return Examined(NOW, columns={part.node: part for part in parts if part not in causes}, causes=causes, **more)


def alerts(examined, **more):
    """Return the conditions of a cluster by id."""
    return {condition.id: condition for condition in of_problems(problems(examined), examined, **more)}
