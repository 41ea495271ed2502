"""The cluster: its nodes, and the matrix of LUNs and nodes."""

from __future__ import annotations

import asyncio
import gzip
import time
from dataclasses import replace
from weakref import WeakKeyDictionary

import msgspec
from msgspec import Struct
from starlette.responses import Response

from pathfleet import __version__
from pathfleet.api.envelope import JSONResponse, envelope, takes_gzip
from pathfleet.api.operation import Call, operation
from pathfleet.cluster.access import Role
from pathfleet.cluster.live import Live
from pathfleet.core import typed
from pathfleet.core.doctor.problems import Problem
from pathfleet.core.matrix.matrix import is_calm
from pathfleet.core.view import Status
from pathfleet.errors import StoreUnavailable
from pathfleet.store import Member

# The status can change every second, so speed counts more than size.
_GZIP_LEVEL = 1


class VersionDocument(Struct, frozen=True):
    """The version of pathfleet. `release` has its first two numbers."""

    version: str
    release: str


class ClusterEntry(Struct, frozen=True, tag_field="type", tag="cluster"):
    """The cluster. Without a quorum (`quorate` 0), the states of other nodes may be out of date."""

    id: str
    name: str
    nodes: int
    quorate: bool


class MemberEntry(Struct, frozen=True, tag_field="type", tag="node"):
    """A node. `online` is null if unknown. `local`: the node that responds. Only Proxmox VE has `nodeid` and `ip`."""

    id: str
    name: str
    local: bool
    online: bool | None
    nodeid: int | None
    ip: str | None


class StatusDocument(Status, frozen=True, kw_only=True, rename="kebab"):
    """The matrix. To follow its changes, pass `event` to /cluster/multipath/events."""

    event: str
    problems: tuple[Problem, ...] = ()


class StatusQuery(Struct, frozen=True):
    """`problems`: only LUNs that are not optimal, or have flags or warnings. `node`: only this node and its LUNs."""

    problems: bool = False
    node: str | None = None


@operation("GET", "/version", needs=None, summary="Show the version of pathfleet", tag="cluster")
async def version(call: Call) -> VersionDocument:  # noqa: ARG001 - every operation has its call
    """Return the version. This needs no token."""
    return VersionDocument(__version__, ".".join(__version__.split(".")[:2]))


@operation("GET", "/cluster/status", needs=Role.AUDITOR, summary="Show the cluster and its nodes", tag="cluster")
async def members(call: Call) -> list[ClusterEntry | MemberEntry]:
    """Return the cluster, then its nodes by name, in the format of Proxmox VE."""
    found = await call.service.store.members()
    names = typed.in_order(found.nodes)
    return [
        ClusterEntry("cluster", found.name or "pathfleet", len(names), found.quorate),
        *(_entry(name, found.nodes[name], local=name == call.asked_node) for name in names),
    ]


def _entry(name: str, member: Member, *, local: bool) -> MemberEntry:
    return MemberEntry(f"node/{name}", name, local, member.online, member.number, member.address)


@operation(
    "GET",
    "/cluster/multipath/status",
    needs=Role.AUDITOR,
    summary="Show the state of every LUN on every node, the worst first",
    tag="cluster",
)
async def status(call: Call, query: StatusQuery) -> Response | StatusDocument:
    """Return the matrix. Its ETag changes with each event, but not with the ages.

    While the store cannot be read, the first of the `warnings` says since when.
    """
    live = call.service.live
    ready(live)
    live.review()
    call.version(f'W/"{live.journal.latest}"')
    call.headers["cache-control"] = "no-cache"
    matrix = await _matrices.setdefault(live, _Matrix(live)).current()
    if query == StatusQuery():
        return matrix.response(call)
    return narrowed(matrix.document, query)


# The whole matrix is encoded only once for all clients, so the function returns a Response.
status = replace(status, returns=StatusDocument)


def ready(live: Live) -> None:
    """Raise StoreUnavailable until the store was read, because an empty matrix would look healthy."""
    _ = live.view  # raises NoView on a node without one
    if not live.ready:
        raise StoreUnavailable(f"the store is still being read: {live.trouble or 'try again in a moment'}")


def narrowed(document: StatusDocument, query: StatusQuery) -> StatusDocument:
    """Return the part of the matrix that the query selects."""
    luns, nodes, problems = document.luns, document.nodes, document.problems
    if query.node is not None:
        known = [row.node for row in nodes]
        node = typed.node(query.node, known)
        if node not in known:
            unknown = f"the cluster has no node {node[:127]!r}{typed.hint(node, known)}"
            document = msgspec.structs.replace(document, warnings=(*document.warnings, unknown))
        problems = tuple(each for each in problems if node in each.nodes or not each.nodes)
        nodes = [row for row in nodes if row.node == node]
        luns = [msgspec.structs.replace(lun, nodes={node: lun.nodes[node]}) for lun in luns if node in lun.nodes]
    if query.problems:
        luns = [lun for lun in luns if not is_calm(lun)]
    return msgspec.structs.replace(document, luns=luns, nodes=nodes, problems=problems)


class _Encoded(Struct, frozen=True):
    document: StatusDocument
    plain: bytes
    compressed: bytes

    def response(self, call: Call) -> Response:
        call.headers["vary"] = "accept-encoding"
        if takes_gzip(call.request.headers.get("accept-encoding", "")):
            return JSONResponse(self.compressed, headers={"content-encoding": "gzip"})
        return JSONResponse(self.plain)


class _Matrix:
    """The encoded matrix. It is reused for up to a second while nothing changes."""

    def __init__(self, live: Live) -> None:
        self._live = live
        self._made_for: tuple[str, int] | None = None
        self._encoded: _Encoded | None = None
        self._making = asyncio.Lock()

    async def current(self) -> _Encoded:
        async with self._making:
            wanted = (self._live.journal.latest, int(time.time()))
            if self._encoded is None or wanted != self._made_for:
                self._encoded = await self._make()
                # making it can find changes, which it then has
                self._made_for = self._encoded.document.event, wanted[1]
            return self._encoded

    async def _make(self) -> _Encoded:
        found = self._live.document()
        document = StatusDocument(**msgspec.structs.asdict(found), event=self._live.journal.latest)
        # the LUNs may have megabytes and contain no booleans, so `envelope` need not search them
        rest = envelope(msgspec.structs.replace(document, luns=[]))
        plain = rest.replace(b'"luns":[]', b'"luns":' + msgspec.json.encode(found.luns), 1)
        return _Encoded(document, plain, await asyncio.to_thread(gzip.compress, plain, _GZIP_LEVEL, mtime=0))


_matrices: WeakKeyDictionary[Live, _Matrix] = WeakKeyDictionary()

OPERATIONS = (version, members, status)
