"""Operations on the volumes of a storage on each node."""

from __future__ import annotations

from shlex import quote
from typing import Annotated, Final

from msgspec import UNSET, Meta, Struct, UnsetType
from msgspec.structs import asdict

from pathfleet.api.client.tasks import Executors
from pathfleet.api.server.operation import Call, DryRun, Force, operation
from pathfleet.api.storage.luns import Names
from pathfleet.api.view.nodes import NoMapsKnown, forwarded, own_maps
from pathfleet.cluster.client.node_tasks import Step
from pathfleet.cluster.storage import storages as storages_
from pathfleet.cluster.store.tokens import Role
from pathfleet.cluster.view.live import NoView
from pathfleet.core.config.proxmox_rules import content_allows
from pathfleet.core.maps.listing import MapRow
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.storagecfg import Storage, Unfit
from pathfleet.core.storage.tasks import TASK_SECONDS
from pathfleet.core.storage.volumes import LogicalVolume, SizeText, VolumeName
from pathfleet.core.use.contents import nodes_by_volume, users_in
from pathfleet.errors import CannotTell, PathfleetError
from pathfleet.features.volumes import allocation as volume_allocation
from pathfleet.features.volumes import removal as volume_removal
from pathfleet.features.volumes.allocation import Wanted
from pathfleet.features.volumes.listing import StorageStatus, Volume, Volumes

#: Another node waits for its executor, and only then can it say why a group is unknown.
_QUERY_SECONDS: Final = TASK_SECONDS + 10.0


class NotYet(PathfleetError):
    """A valid request that pathfleet does not support."""

    code = "not-yet"
    status = 501


class ContentQuery(Struct, frozen=True):
    """`content`: return only volumes for this kind of content."""

    content: str | None = None


class NamedStatus(StorageStatus, frozen=True, kw_only=True):
    """The state of a `storage` on a node."""

    storage: str


class UsedVolume(Volume, frozen=True, kw_only=True):
    """A volume on a node. Of a logical volume, the reports of all nodes give `active-on` and its `users`.

    Both can lack nodes, for example in a large cluster, so they never prove that a volume is unused.
    """

    active_on: list[str]
    users: list[str]


class NewVolume(Struct, frozen=True, forbid_unknown_fields=True, rename="kebab"):
    """A new volume: its `size`, such as `32G`, and its name or its guest."""

    size: SizeText
    filename: VolumeName | UnsetType = UNSET
    vmid: Annotated[int, Meta(ge=100, le=999_999_999)] | UnsetType = UNSET
    dry_run: DryRun = False


class NewSize(Struct, frozen=True, forbid_unknown_fields=True, rename="kebab"):
    """The new size of a volume, such as `64G`. It must not be smaller than the current one."""

    size: SizeText
    without: Names | UnsetType = UNSET
    dry_run: DryRun = False


class Resized(LogicalVolume, frozen=True):
    """A logical volume. `warnings` name nodes that are left out, and the command that grows a guest's disk instead."""

    warnings: tuple[str, ...] = ()


class FreeQuery(Struct, frozen=True, rename="kebab"):
    """`without`: nodes to leave out."""

    without: Names = ()
    dry_run: DryRun = False
    force: Force = False


@operation(
    "GET",
    "/nodes/{node}/storage/{storage}/content",
    needs=Role.AUDITOR,
    summary="List the volumes of a storage on a node",
    tag="storage",
)
async def content(call: Call, node: str, storage: str, query: ContentQuery) -> list[UsedVolume]:
    """Return the volumes. Fails with 503 if they are unknown."""
    found = await _on(call, node, storage)
    if query.content is not None and not content_allows([query.content], "vm-vol"):
        return []
    rows = await _content_on(call, node, found)
    try:
        reported = nodes_by_volume(call.service.live.columns.values())
    except NoView:  # a holder of the view would ask this node for its volumes again
        reported = {}
    used = []
    for row in rows:
        nodes = reported.get(f"{found.vgname}/{row.name}", [])
        used.append(UsedVolume(**asdict(row), active_on=[here.node for here in nodes], users=users_in(nodes)))
    return used


async def _content_on(call: Call, node: str, place: Storage) -> list[Volume]:
    if node != call.service.node:
        return await forwarded(
            call, node, ("storage", place.id, "content"), list[Volume], deadline_seconds=_QUERY_SECONDS
        )

    async def maps() -> list[MapRow]:
        return own_maps(call)

    return await _volumes(call, node).content(place, maps)


@operation(
    "GET",
    "/nodes/{node}/storage/{storage}/status",
    needs=Role.AUDITOR,
    summary="Show the state of a storage on a node",
    tag="storage",
)
async def status(call: Call, node: str, storage: str) -> StorageStatus:
    """Return the size of the storage, and whether the node can use it."""
    found = await _on(call, node, storage)
    if node != call.service.node:
        path = ("storage", storage, "status")
        return await forwarded(call, node, path, StorageStatus, deadline_seconds=_QUERY_SECONDS)
    return (await _own_statuses(call, [found]))[storage]


@operation(
    "GET",
    "/nodes/{node}/storage",
    needs=Role.AUDITOR,
    summary="Show the state of all storages on a node",
    tag="storage",
)
async def statuses(call: Call, node: str) -> list[NamedStatus]:
    """Return each multipath and lvm storage that is enabled for the node. The node reads its LUNs only once."""
    known = (await storages_.read(call.service.store)).storages.storages.values()
    places = [place for place in known if place.kind in storagecfg.KINDS and place.serves(node)]
    if node != call.service.node:
        return await forwarded(call, node, ("storage",), list[NamedStatus], deadline_seconds=_QUERY_SECONDS)
    found = await _own_statuses(call, places)
    return [NamedStatus(**asdict(each), storage=name) for name, each in found.items()]


async def _own_statuses(call: Call, places: list[Storage]) -> dict[str, StorageStatus]:
    async def maps() -> list[MapRow]:
        try:
            return own_maps(call)
        except NoMapsKnown as error:
            raise CannotTell(f"{error}: {error.errors['multipathd']}") from error

    return await _volumes(call, call.service.node).statuses(places, maps)


async def _on(call: Call, node: str, storage: str) -> Storage:
    """Return a supported storage that is available on a node. Raises NotFound, BadRequest, NotYet."""
    found = await storages_.on_node(call.service.store, storage, node)
    if found.kind not in storagecfg.KINDS:
        raise NotYet(f"storage {storage} has type {found.kind}; pathfleet supports multipath and lvm")
    return found


@operation(
    "POST",
    "/nodes/{node}/storage/{storage}/content",
    needs=Role.OPERATOR,
    summary="Allocate a volume",
    tag="storage",
)
async def allocate(call: Call, node: str, storage: str, body: NewVolume) -> str:
    """Create an inactive volume, and return its volume id. It reads as zeros.

    Writing the zeros can take minutes, and continues if the client disconnects.
    """
    wanted = Wanted(body.size, body.filename or None, body.vmid or None)
    made = await volume_allocation.allocate(_volumes(call, node), storage, wanted, call.consent, _ignore)
    return f"{storage}:{made.name}"


@operation(
    "PUT",
    "/nodes/{node}/storage/{storage}/content/{volume}",
    needs=Role.OPERATOR,
    summary="Grow a volume",
    tag="storage",
)
async def resize(call: Call, node: str, storage: str, volume: str, body: NewSize) -> Resized:
    """Grow a volume, and return its new state. A dry run returns the current one.

    The added space reads as zeros. That can take minutes, and continues if the client disconnects.
    """
    found = await volume_allocation.resize(
        _volumes(call, node), _volid(storage, volume), body.size, call.consent, _ignore, without=body.without or ()
    )
    plan = call.consent.plan
    return Resized(**asdict(found), warnings=plan.warnings if plan else ())


@operation(
    "DELETE",
    "/nodes/{node}/storage/{storage}/content/{volume}",
    needs=Role.ADMIN,
    summary="Free an inactive volume",
    tag="storage",
)
async def free(call: Call, node: str, storage: str, volume: str, query: FreeQuery) -> list[Step]:
    """Free a volume. Refuses a storage with `saferemove`, because overwriting takes longer than a request may."""
    known = (await storages_.read(call.service.store)).storages.storages
    volid = _volid(storage, volume)
    if storage in known and known[storage].properties.get("saferemove") == "1":
        raise Unfit({"storage": f"{storage} overwrites volumes; use `pathfleet storage free {quote(volid)}`"})
    return await volume_removal.free(_volumes(call, node), volid, call.consent, _ignore, without=query.without)


def _volid(storage: str, volume: str) -> str:
    """Return the id of a volume that a path gives by its name or, as its creation returns it, by its id."""
    return f"{storage}:{volume.removeprefix(f'{storage}:')}"


def _ignore(_: Step) -> None:
    """Drop a step, because the response comes only at the end."""


def _volumes(call: Call, node: str) -> Volumes:
    return Volumes(call.service.store, Executors(call), node)


OPERATIONS = (content, status, statuses, allocate, resize, free)
