"""Columns and SANs of a few nodes, written out by the letters of their paths."""

from msgspec.structs import replace

from pathfleet.core.fabric.san import Fabric
from pathfleet.core.fabric.state.inputs import SanInputs
from pathfleet.core.fabric.windows import Window
from pathfleet.core.maps.health import health_of
from pathfleet.core.matrix.column import Published, judge
from pathfleet.core.report.fabric import USABLE, digest
from pathfleet.core.report.node import PublishedNodeInfo, Versions
from pathfleet.core.report.report import MapReport, Report
from pathfleet.core.report.users import GUEST, User, Users
from pathfleet.core.view.view import Source, View
from tests.core.fabric.reports import NOW, fc, node

INFO = PublishedNodeInfo("running", 7, Versions("0.5.0", None), time=NOW)
PORT_A, PORT_B = "host-port:n1/a", "host-port:n1/b"
HAD_LUN = Report({"lun": MapReport("optimal", 4, 4)}, NOW)


def column(name="n1", luns=None, *, pairs=None, online=True, reported=None, **published):
    """Return a node with the ports of `fc`. `luns` has patterns by WWID, `reported` fields of its connections."""
    luns = {"lun": "uuuu"} if luns is None else dict(sorted(luns.items()))
    connections = replace(node(name, pairs or fc(), luns, of=digest(luns)).report, **(reported or {}))
    maps = {}
    for wwid, letters in luns.items():
        usable = sum(letter in USABLE for letter in letters)
        maps[wwid] = MapReport(health_of(usable, len(letters)), usable, len(letters))
    values = {"report": Report(maps, NOW), "fabric": connections, "info": INFO} | published
    return judge(name, online, Published(**values), NOW)


def unplugged(name="n1", **options):
    """Return a node whose port `a` has no link."""
    return column(name, {"lun": "dduu"}, pairs=fc("down"), **options)


def running(*names, kind=GUEST):
    """Return users of the LUN `lun`."""
    return Users(INFO.start, tuple(User(kind, name, frozenset(["lun"])) for name in names))


def view_with(*columns, files=None, source=None):
    view = View()
    view.online = {column.node: column.online for column in columns}
    view.source = source or Source()
    view.take_files(files or {}, NOW)
    view._published = {column.node: column.published for column in columns}
    view.update(NOW)
    return view


def by_name(*columns):
    return {column.node: column for column in columns}


def followed(*columns, work_on=(), windows_file=None, **inputs):
    """Return the SAN of these nodes, with a window of ten minutes for each part in `work_on`."""
    fabric = Fabric()
    fabric.plan(windows_file)
    fabric.follow(by_name(*columns), NOW, SanInputs(**inputs))
    windows = (Window(number, (part,), "", NOW, NOW + 600, "work") for number, part in enumerate(work_on, 1))
    return fabric.under(tuple(map(fabric.completed, windows)), NOW) if work_on else fabric
