"""The view of a few nodes, written out by the letters of their paths."""

import msgspec

from pathfleet.core.report import detail, examination, failed_io, node, report, users
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.examination import MOUNTS, Examination, trait
from pathfleet.core.report.failed_io import FailedIo
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.users import GUEST, User
from pathfleet.core.storage import storagecfg
from pathfleet.core.use.guests import configs
from pathfleet.core.use.guests.stopped import Stopped
from pathfleet.core.wire.wire import VALUE_LIMIT, stamp
from tests.core.fabric.reports import NOW, fc
from tests.core.fabric.small_cluster import column
from tests.core.views import view_of

DB, WEB = "36001405" + "d" * 25, "36001405" + "e" * 25
ERP, WIKI = User(GUEST, "VM 100 (erp)", frozenset({DB})), User(GUEST, "VM 101 (wiki)", frozenset({WEB}))
QUEUEING = MapDetail(("queueing",), endless=True)


def host(*running, db="uuuu", web="uuuu", of_db=None, failed=None, age=0, states=users.GuestStates()):  # noqa: B008 - it is frozen
    """Return the values of a node with these users. A LUN with None has no map. `of_db` is a `MapDetail`."""
    luns = {wwid: letters for wwid, letters in {DB: db, WEB: web}.items() if letters}
    published = column(luns=luns, pairs=fc()).published
    contents = {
        **report.contents(published.report.maps, limit=VALUE_LIMIT),
        node.KEY: {"multipathd": "running", "start": 1, "versions": {}},
        detail.KEY: {"maps": {DB: of_db} if of_db else {}},
        report.FABRIC_KEY: _content(published.fabric),
    }
    if failed:
        contents[failed_io.KEY] = failed_io.content(failed)
    values = {key: stamp(content, NOW - age) for key, content in contents.items()}
    values[users.KEY] = users.encode_report(users.Users(1, running, by_open_devices=True, states=states))
    values[examination.KEY] = examination.encode(Examination(1, traits={MOUNTS: trait({})}))
    return values


def _content(fabric):
    return {key: value for key, value in msgspec.to_builtins(fabric).items() if key != "time"}


def stuck(*guests, reason=users.PAUSED, since=NOW - 30):
    """Return the states of a node on which these guests do no I/O."""
    return users.GuestStates(tuple(users.Stuck(guest.name, reason, since) for guest in guests))


def failure(*of, lost_paths=True):
    """Return I/O of these users that failed a minute ago. Without lost paths, the array has refused it."""
    events = () if lost_paths else (Event("pool-full", "sda", first=NOW - 90, last=NOW - 60, luns=(DB,)),)
    return FailedIo(NOW - 90, NOW - 60, 1, of, until=NOW + 840, events=events, lost_paths=lost_paths)


def cluster(storages="", guests=None, files=None, **nodes):
    """Return the view of these nodes. `guests` has their configurations by path, such as `n1/qemu-server/100`."""
    view = view_of(nodes, NOW, {storagecfg.FILE: storages.encode(), **(files or {})})
    if guests:
        texts = {f"nodes/{path}.conf": text.encode() for path, text in guests.items()}
        view.fabric.take_guests(Stopped(configs.parse(texts), storagecfg.parse(storages).storages))
        view.update(NOW)
    return view
