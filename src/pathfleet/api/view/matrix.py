"""The cluster: its nodes, and the matrix of LUNs and nodes."""

from __future__ import annotations

import asyncio
import time
import zlib
from collections.abc import AsyncIterator, Iterator
from dataclasses import replace
from weakref import WeakKeyDictionary

import msgspec
from msgspec import Struct
from starlette.responses import Response, StreamingResponse

from pathfleet.__about__ import __version__
from pathfleet.api.server.envelope import JSONResponse, envelope
from pathfleet.api.server.operation import Call, operation
from pathfleet.cluster.store.tokens import Role
from pathfleet.cluster.view.live import Live
from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.matrix.matrix import is_calm
from pathfleet.core.text import typed_names
from pathfleet.core.view.guest_status import FoundGuests
from pathfleet.core.view.lun_status import LunStatus
from pathfleet.core.view.status import Status
from pathfleet.core.wire.wire import STALE
from pathfleet.errors import StoreUnavailable
from pathfleet.store import Member

# The status can change every second, so speed counts more than size.
_GZIP_LEVEL = 1
_GZIP_FORMAT = 16 + zlib.MAX_WBITS
#: The status of 1,000 nodes has 40 MB, so it is encoded and sent in pieces of about this number of cells.
_PIECE_CELLS = 2000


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


class LunQuery(Struct, frozen=True):
    """The `name` of a LUN: its WWID or a piece of it, its alias, its given name, or its storage."""

    name: str


class GuestQuery(Struct, frozen=True):
    """The `name` or ID of a guest. `partly`: if no guest has it, a part of a name is enough."""

    name: str
    partly: bool = False


@operation("GET", "/version", needs=None, summary="Show the version of pathfleet", tag="cluster")
async def version(call: Call) -> VersionDocument:  # noqa: ARG001 - every operation has its call
    """Return the version. This needs no token."""
    return VersionDocument(__version__, ".".join(__version__.split(".")[:2]))


@operation("GET", "/cluster/status", needs=Role.AUDITOR, summary="Show the cluster and its nodes", tag="cluster")
async def members(call: Call) -> list[ClusterEntry | MemberEntry]:
    """Return the cluster, then its nodes by name, in the format of Proxmox VE."""
    found = await call.service.store.members()
    names = typed_names.in_order(found.nodes)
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

    While the cluster store cannot be read, the first of the `warnings` says since when.
    """
    live = call.service.live
    if not live.ready and (own := call.service.own_status()):
        return narrowed(StatusDocument(**msgspec.structs.asdict(own), event=live.journal.latest), query)
    ready(live)
    live.review()
    call.version(f'W/"{live.journal.latest}"')
    call.headers["cache-control"] = "no-cache"
    matrix = await _matrices.setdefault(live, _Matrix(live)).current()
    if query != StatusQuery():
        matrix = await asyncio.to_thread(_encoded, narrowed(matrix.document, query))
    return matrix.response(call)


# The whole matrix is encoded only once for all clients, so the function returns a Response.
status = replace(status, returns=StatusDocument)


@operation("GET", "/cluster/multipath/lun", needs=Role.AUDITOR, summary="Show one LUN on all nodes", tag="cluster")
async def one_lun(call: Call, query: LunQuery) -> LunStatus:
    """Return a LUN with its paths, ports, guests, mounts and problems, as `pathfleet status LUN` prints it."""
    ready(call.service.live)
    return await call.service.live.lun_status(query.name)


@operation("GET", "/cluster/multipath/guests", needs=Role.AUDITOR, summary="Find guests by name or ID", tag="cluster")
async def guests(call: Call, query: GuestQuery) -> FoundGuests:
    """Return guests with their LUNs, paths and problems, as `pathfleet status GUEST` prints them."""
    ready(call.service.live)
    return await call.service.live.find_guests(query.name, partly=query.partly)


def ready(live: Live) -> None:
    """Raise StoreUnavailable until the store was read, and while the view stands still. Both can look healthy."""
    _ = live.view  # raises NoView on a node without one
    if not live.ready:
        raise StoreUnavailable(f"the cluster store is still being read: {live.trouble or 'try again in a moment'}")
    if (updated := live.fabric.pinned_at) is not None and time.time() - updated > STALE:
        raise StoreUnavailable(f"the view has not been updated for {time.time() - updated:.0f} s; try again")


def narrowed(document: StatusDocument, query: StatusQuery) -> StatusDocument:
    """Return the part of the matrix that the query selects."""
    luns, nodes, problems = document.luns, document.nodes, document.problems
    if query.node is not None:
        known = [row.node for row in nodes]
        node = typed_names.node(query.node, known)
        if node not in known:
            unknown = f"the cluster has no node {node[:127]!r}{typed_names.hint(node, known)}"
            document = msgspec.structs.replace(document, warnings=(*document.warnings, unknown))
        problems = tuple(each for each in problems if node in each.nodes or not each.nodes)
        nodes = [row for row in nodes if row.node == node]
        luns = [msgspec.structs.replace(lun, nodes={node: lun.nodes[node]}) for lun in luns if node in lun.nodes]
    if query.problems:
        luns = [lun for lun in luns if not is_calm(lun)]
    return msgspec.structs.replace(document, luns=luns, nodes=nodes, problems=problems)


class _Encoded(Struct, frozen=True):
    document: StatusDocument
    length: int
    compressed: list[bytes]

    def response(self, call: Call) -> Response:
        """Return the matrix. It is kept compressed, and `GZipMiddleware` passes that on as it is."""
        if "gzip" in call.request.headers.get("accept-encoding", ""):
            headers = {"content-encoding": "gzip", "vary": "Accept-Encoding"}
            return JSONResponse(b"".join(self.compressed), headers=headers)
        return StreamingResponse(self._plain(), 200, {"content-length": str(self.length)}, JSONResponse.media_type)

    async def _plain(self) -> AsyncIterator[bytes]:
        unpacking = zlib.decompressobj(_GZIP_FORMAT)
        for piece in self.compressed:
            yield unpacking.decompress(piece)
            await asyncio.sleep(0)


def _encoded(document: StatusDocument) -> _Encoded:
    packing, length, compressed = zlib.compressobj(_GZIP_LEVEL, wbits=_GZIP_FORMAT), 0, []
    for piece in _pieces(document):
        length += len(piece)
        compressed.append(packing.compress(piece) + packing.flush(zlib.Z_SYNC_FLUSH))
    return _Encoded(document, length, [*compressed, packing.flush()])


def _pieces(document: StatusDocument) -> Iterator[bytes]:
    # the LUNs contain no booleans, so `envelope` need not search them
    head, key, tail = envelope(msgspec.structs.replace(document, luns=[])).partition(b'"luns":[')
    yield head + key
    rows = 1 + _PIECE_CELLS // max(1, len(document.nodes))
    for start in range(0, len(document.luns), rows):
        yield (b"," if start else b"") + msgspec.json.encode(document.luns[start : start + rows])[1:-1]
    yield tail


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
                self._made_for = self._encoded.document.event, int(time.time())
            return self._encoded

    async def _make(self) -> _Encoded:
        found = self._live.document()
        document = StatusDocument(**msgspec.structs.asdict(found), event=self._live.journal.latest)
        return await asyncio.to_thread(_encoded, document)


_matrices: WeakKeyDictionary[Live, _Matrix] = WeakKeyDictionary()

OPERATIONS = (version, members, status, one_lun, guests)
