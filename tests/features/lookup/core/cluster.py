"""A view of two nodes with the LUNs `db` and `web`. Node n1 has a guest on `db`, and a mount on `web`."""

import msgspec
from msgspec.structs import replace

from pathfleet.core.report import fabric, failed_io, lun_contents, node, report, users
from pathfleet.core.report.lun_contents import LunContents
from pathfleet.core.report.users import GROUP, GUEST, MOUNT, User, Users
from pathfleet.core.wire.wire import VALUE_LIMIT, stamp
from tests.core.fabric.reports import NOW, fc
from tests.core.fabric.small_cluster import INFO, column
from tests.core.views import view_of

DB = "36001405aaaaaaaaaaaaaaaaaaaaaaadb"
WEB = "36001405bbbbbbbbbbbbbbbbbbbbbbbeb"
WIKI = User(GUEST, "VM 103 (wiki)", frozenset([DB]))
USERS = (WIKI, User(GROUP, "vmdata", frozenset([DB])), User(MOUNT, "/srv/data", frozenset([WEB])))


def values(name, db="uuuu", web="uuuu", *, link="up", on_luns=(), objects=None, failure=None, **reported):
    """Return what a node publishes. Its HBA ports are `host1` and `host2`."""
    pairs = [(replace(port, host="host1" if port.name == "a" else "host2"), target) for port, target in fc(link)]
    published = column(name, {DB: db, WEB: web}, pairs=pairs, reported=reported).published
    contents = report.contents(published.report.maps, limit=VALUE_LIMIT)
    encoded = {key: stamp(content, NOW) for key, content in contents.items()}
    encoded[node.KEY] = stamp(node.content(INFO), NOW)
    encoded[fabric.KEY] = msgspec.json.encode(published.fabric)
    encoded[users.KEY] = users.encode_report(Users(INFO.start, tuple(on_luns), by_open_devices=True))
    if objects is not None:
        encoded[lun_contents.KEY] = lun_contents.encode(LunContents(INFO.start, NOW, tuple(objects)))
    if failure:
        encoded[failed_io.KEY] = stamp(failed_io.content(failure), NOW)
    return encoded


def cluster(*, offline=(), files=None, n2=None, **n1):
    """Return the view. The options are those of `values` for n1, and `n2` has those of the other node."""
    nodes = {"n1": values("n1", **{"on_luns": USERS} | n1), "n2": values("n2", **n2 or {})}
    view = view_of(nodes, NOW, files or {}, {})
    view.online = {name: name not in offline for name in nodes}
    view.update(NOW)
    return view
