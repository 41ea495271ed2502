"""Read the cluster configuration, and compare the effective values of the nodes with it."""

from __future__ import annotations

from msgspec import Struct

from pathfleet.api.client.tasks import Executors
from pathfleet.api.config import change, lun_settings
from pathfleet.api.server.operation import Call, operation
from pathfleet.cluster.config import config_files, drift
from pathfleet.cluster.config.drift import ClusterDrift
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.config.node_setup import Effective
from pathfleet.core.config.properties import PROPERTIES, Property
from pathfleet.core.text import typed_names
from pathfleet.core.wire.sections import Problem
from pathfleet.errors import NotFound


class Entry(Struct, frozen=True):
    """A resource below this one."""

    name: str


class MultipathIndex(Struct, frozen=True, rename="kebab"):
    """The whole configuration, and the resources below.

    A change must name `digest` or `overrides-digest`, depending on its file. Nodes report `combined-digest` when they
    have applied both files. `problems` are errors: nodes do not apply the file until you correct them. `skipped` are
    settings that this release does not support: nodes apply the rest. `by-proxmox`: Proxmox VE applies the files, and
    the defaults are in the custom configuration.
    """

    subdirs: list[Entry]
    defaults: dict[str, str]
    wwids: dict[str, dict[str, str]]
    problems: tuple[Problem, ...]
    skipped: tuple[Problem, ...]
    digest: str
    overrides_digest: str
    combined_digest: str
    by_proxmox: bool


class Overrides(Struct, frozen=True):
    """Your own multipath.conf text. A change of it must name `digest`."""

    content: str
    digest: str


_NAMES = ("changes", "defaults", "doctor", "drift", "events", "luns", "overrides", "properties", "status", "wwid")
_BELOW = tuple(map(Entry, _NAMES))


@operation("GET", "/cluster/multipath", needs=Role.AUDITOR, summary="Show the whole configuration", tag="config")
async def index(call: Call) -> MultipathIndex:
    """Return the configuration with its digests."""
    current = await config_files.read_to_show(call.service.store)
    found = current.configuration
    return MultipathIndex(
        list(_BELOW),
        current.defaults,
        found.wwids,
        found.problems,
        found.skipped,
        current.digest,
        current.overrides_digest,
        current.combined_digest,
        current.proxmox_configures,
    )


@operation(
    "GET", "/cluster/multipath/defaults", needs=Role.AUDITOR, summary="Show the defaults for all LUNs", tag="config"
)
async def defaults(call: Call) -> dict[str, str]:
    """Return the properties, and the `digest` that a change must name."""
    current = await config_files.read_to_show(call.service.store)
    return {**current.defaults, "digest": current.digest}


@operation("GET", "/cluster/multipath/wwid", needs=Role.AUDITOR, summary="Show the allowlist", tag="config")
async def wwids(call: Call) -> list[dict[str, str]]:
    """Return `wwid`, properties and the `digest` of the file for each LUN."""
    current = await config_files.read_to_show(call.service.store)
    return [_lun(wwid, of, current.digest) for wwid, of in current.configuration.wwids.items()]


@operation("GET", "/cluster/multipath/wwid/{wwid}", needs=Role.AUDITOR, summary="Show one LUN", tag="config")
async def wwid(call: Call, wwid: str) -> dict[str, str]:
    """Return `wwid`, properties and the `digest` of the file."""
    current = await config_files.read_to_show(call.service.store)
    names = [(each, of.get("alias")) for each, of in current.configuration.wwids.items()]
    wwid = typed_names.lun(wwid, names)
    properties = current.configuration.wwids.get(wwid)
    if properties is None:
        hint = typed_names.lun_hint(wwid, names)
        raise NotFound(f"LUN {wwid!r} is not in the configuration{hint}; GET /cluster/multipath/wwid lists all LUNs")
    return _lun(wwid, properties, current.digest)


@operation(
    "GET",
    "/cluster/multipath/overrides",
    needs=Role.AUDITOR,
    summary="Show your own multipath.conf text",
    tag="config",
)
async def overrides(call: Call) -> Overrides:
    """Return the text and its digest."""
    current = await config_files.read_to_show(call.service.store)
    return Overrides(current.overrides, current.overrides_digest)


@operation("GET", "/cluster/multipath/properties", needs=Role.AUDITOR, summary="Show all properties", tag="config")
async def properties(_: Call) -> tuple[Property, ...]:
    """Return the properties with their purpose and accepted values."""
    return PROPERTIES


def _lun(wwid: str, properties: dict[str, str], digest: str) -> dict[str, str]:
    return {"wwid": wwid, **properties, "digest": digest}


@operation(
    "GET",
    "/cluster/multipath/rollout",
    needs=Role.AUDITOR,
    summary="Show which nodes have applied the configuration",
    tag="config",
)
async def rollout(call: Call) -> ClusterDrift:
    """No node is queried, so `differences` is null."""
    return await drift.look(call.service.store)


@operation(
    "GET",
    "/cluster/multipath/drift",
    needs=Role.AUDITOR,
    summary="Compare effective values with the configuration",
    tag="config",
)
async def differing(call: Call) -> ClusterDrift:
    """Query every node. If a node does not respond, `differences` is null and `reason` has the cause."""
    return await drift.look(call.service.store, Executors(call).effective)


@operation(
    "GET",
    "/nodes/{node}/multipath/effective",
    needs=Role.AUDITOR,
    summary="Show the effective configuration of a node",
    tag="nodes",
)
async def effective(call: Call, node: str) -> Effective:
    """Return multipathd's reply to `show config local` without reservation keys."""
    return await Executors(call).effective(node)


OPERATIONS = (
    index,
    defaults,
    wwids,
    wwid,
    overrides,
    properties,
    rollout,
    differing,
    effective,
    *lun_settings.OPERATIONS,
    *change.OPERATIONS,
)
