"""Change the cluster configuration, import it, or undo a change. The table of properties defines the request bodies.

Every change names the digest of its file. Settings that it does not name stay.
"""

from __future__ import annotations

import asyncio
import logging
import re
from collections.abc import Awaitable
from contextlib import suppress
from typing import TYPE_CHECKING, Annotated, Any

import msgspec
from msgspec import UNSET, Meta, Struct, UnsetType, field
from msgspec.structs import asdict, replace

from pathfleet.api.client.tasks import Executors
from pathfleet.api.server.operation import Call, DryRun, Force, operation
from pathfleet.api.view.nodes import disks
from pathfleet.cluster.client.node_tasks import Step
from pathfleet.cluster.config import config_files, importing, write
from pathfleet.cluster.config import revert as config_revert
from pathfleet.cluster.config.allowlist import plan_addition
from pathfleet.cluster.config.author import COMMENT_LIMIT, written_by
from pathfleet.cluster.config.effects import Changed
from pathfleet.cluster.config.node_lists import resolved
from pathfleet.cluster.config.plan import Plan, check
from pathfleet.cluster.config.revert import Detail
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.config import configuration, record, renames
from pathfleet.core.config.drift import Difference
from pathfleet.core.config.importing.proposal import Left
from pathfleet.core.config.language.syntax import Diagnostic
from pathfleet.core.config.node_setup import NodeFiles
from pathfleet.core.config.properties import BY_NAME, PROPERTIES, Property
from pathfleet.core.storage.tasks import ReadFiles
from pathfleet.errors import Conflict, PathfleetError
from pathfleet.system.process.deadlines import finished

log = logging.getLogger(__name__)

Digest = Annotated[str, Meta(description="The digest of the file as you read it. If the file has changed: 409.")]
Delete = Annotated[
    str | tuple[str, ...],
    Meta(description="Properties to unset: a list, or a text separated by commas, semicolons or spaces."),
]
NoCanary = Annotated[bool, Meta(description="Apply on all nodes in parallel, without a canary node.")]
AtOnce = Annotated[bool, Meta(description="Another name of `no-canary`.", extra_json_schema={"deprecated": True})]
Comment = Annotated[str, Meta(description="Describe the change for others.", max_length=COMMENT_LIMIT)] | None
Renames = Annotated[
    tuple[Annotated[str, Meta(pattern=renames.PATTERN, extra={"allowed": "NODE/WWID/BEFORE/AFTER"})], ...],
    Meta(
        description="Confirmed renames from a dry run, each as NODE/WWID/BEFORE/AFTER. All other maps keep their"
        " names. Proxmox VE 9.3 cannot keep them, so there the change is refused, unless the rename is `implied`."
    ),
]


class Change(Struct, frozen=True, rename="kebab", kw_only=True, forbid_unknown_fields=True):
    """The fields of every change."""

    digest: Digest
    no_canary: NoCanary = False
    dry_run: DryRun = False
    force: Force = False
    renames: Renames = ()
    comment: Comment = None
    at_once: AtOnce | UnsetType = UNSET


class PropertiesChange(Change, frozen=True, rename="kebab", kw_only=True, forbid_unknown_fields=True):
    """Properties to set by name, and properties to `delete`."""

    delete: Delete = ""

    @property
    def values(self) -> dict[str, str]:
        """The properties to set, as text."""
        found: dict[str, object] = msgspec.to_builtins(self)
        return {
            name: {True: "yes", False: "no"}[value] if isinstance(value, bool) else str(value)
            for name, value in found.items()
            if name in BY_NAME
        }

    @property
    def deleted(self) -> tuple[str, ...]:
        """The properties to unset."""
        return tuple(re.findall(r"[^,;\s]+", self.delete)) if isinstance(self.delete, str) else self.delete


class Alias(Change, frozen=True, rename="kebab", kw_only=True, forbid_unknown_fields=True):
    """The name of a map."""

    alias: Annotated[str, Meta(description=BY_NAME["alias"].help)]


class OverridesChange(Change, frozen=True, rename="kebab", kw_only=True, forbid_unknown_fields=True):
    """The new custom configuration. An empty text removes it. `digest` is that of the custom configuration."""

    content: str


class Text(Struct, frozen=True, forbid_unknown_fields=True):
    """A multipath.conf text."""

    content: str


class Removal(Struct, frozen=True, rename="kebab", kw_only=True):
    """The options of a removal."""

    digest: Digest
    force: Force = False
    no_canary: NoCanary = False
    dry_run: DryRun = False
    comment: Comment = None
    at_once: AtOnce = False
    renames: Renames = ()


def _field(row: Property) -> tuple[str, Any, Any]:
    """Return a property as a field of a body. The type is for the documentation; `properties.check` validates."""
    kind: Any = Annotated[str, Meta(extra_json_schema={"enum": [*row.words]} if row.words else {})]
    if row.kind == "number":
        limits = {"minimum": row.minimum, "maximum": row.maximum}
        digits = Annotated[str, Meta(extra_json_schema={"pattern": "^[0-9]+$"})]  # forms send numbers as text
        kind = Annotated[int, Meta(extra_json_schema=limits)] | (kind if row.words else digits)
    elif row.kind == "boolean" and row.fixed is None:
        kind = bool | kind
    elif row.form is not None:
        kind = str
    text = f"{row.help} Allowed: {row.allowed}." + (f" Deprecated: {row.deprecated}." if row.deprecated else "")
    return row.keyword, Annotated[kind, Meta(description=text)] | UnsetType, UNSET


def _body(name: str, about: str, *more: tuple[str, Any] | tuple[str, Any, Any], per_lun: bool) -> type[Any]:
    return msgspec.defstruct(
        name,
        [*more, *(_field(row) for row in PROPERTIES if row.is_for(per_lun=per_lun))],
        bases=(PropertiesChange,),
        namespace={"__doc__": about},
        module=__name__,
        frozen=True,
        rename="kebab",
        kw_only=True,
        forbid_unknown_fields=True,
    )


if TYPE_CHECKING:

    class DefaultsChange(PropertiesChange, frozen=True):
        """Properties for all LUNs."""

    class LunChange(PropertiesChange, frozen=True):
        """Properties of a LUN."""

    class NewLun(LunChange, frozen=True, kw_only=True):
        """A LUN for the allowlist, with its properties."""

        wwid: str
else:
    DefaultsChange = _body("DefaultsChange", "Properties for all LUNs.", per_lun=False)
    LunChange = _body("LunChange", "Properties of a LUN.", per_lun=True)
    NewLun = _body(
        "NewLun",
        "A LUN for the allowlist, with its properties.",
        ("wwid", str),
        per_lun=True,
    )


@operation(
    "PUT", "/cluster/multipath/defaults", needs=Role.ADMIN, summary="Change the defaults for all LUNs", tag="config"
)
async def set_defaults(call: Call, body: DefaultsChange) -> Changed:
    """Set and unset properties. Other properties stay."""

    def edit(text: str) -> str:
        return configuration.set_defaults(text, body.values, body.deleted)

    return await carried_out(call, config_files.plan(call.service.store, edit, digest=body.digest), body)


@operation("POST", "/cluster/multipath/wwid", needs=Role.ADMIN, summary="Add a LUN to the allowlist", tag="config")
async def add_wwid(call: Call, body: NewLun) -> Changed:
    """Add a LUN to the allowlist. Every node that sees the LUN creates its map.

    `wwid` can also be the name of the map. A LUN that no node sees requires `force`. If only some nodes see the LUN,
    and all nodes responded, this sets `nodes` to those.
    """
    planned = plan_addition(
        call.service.store,
        lambda node: disks(call, node, brief=True),
        body.wwid,
        await resolved(call.service.store, body.values),
        digest=body.digest,
        may_be_unseen=True,
    )
    return await carried_out(call, planned, body)


@operation(
    "PUT", "/cluster/multipath/wwid/{wwid}", needs=Role.ADMIN, summary="Change the properties of a LUN", tag="config"
)
async def set_wwid(call: Call, wwid: str, body: LunChange) -> Changed:
    """Set and unset properties. Other properties stay."""
    values = await resolved(call.service.store, body.values)

    def edit(text: str) -> str:
        return configuration.set_wwid(text, wwid, values, body.deleted)

    return await carried_out(call, config_files.plan(call.service.store, edit, digest=body.digest), body)


@operation(
    "DELETE",
    "/cluster/multipath/wwid/{wwid}",
    needs=Role.ADMIN,
    summary="Remove a LUN from the allowlist",
    tag="config",
)
async def remove_wwid(call: Call, wwid: str, query: Removal) -> Changed:
    """Remove a LUN that nothing uses. Nodes remove its map."""
    planned = config_files.plan_removal(call.service.store, wwid, digest=query.digest)
    return await carried_out(call, planned, query)


@operation(
    "POST",
    "/cluster/multipath/wwid/{wwid}/alias",
    needs=Role.ADMIN,
    summary="Name the map of a LUN on all nodes",
    tag="config",
)
async def set_alias(call: Call, wwid: str, body: Alias) -> Changed:
    """Set the alias of a LUN. Its map gets the new name on each node that `renames` confirms."""

    def edit(text: str) -> str:
        return configuration.set_wwid(text, wwid, {"alias": body.alias})

    return await carried_out(call, config_files.plan(call.service.store, edit, digest=body.digest), body, naming=wwid)


@operation(
    "PUT", "/cluster/multipath/overrides", needs=Role.ADMIN, summary="Replace the custom configuration", tag="config"
)
async def set_overrides(call: Call, body: OverridesChange) -> Changed:
    """Write a text without errors. multipath.cfg stays."""
    planned = config_files.plan_overrides(call.service.store, body.content, digest=body.digest)
    return await carried_out(call, planned, body)


@operation(
    "POST",
    "/cluster/multipath/overrides/lint",
    needs=Role.AUDITOR,
    summary="Check multipath.conf text for errors",
    tag="config",
)
async def lint(call: Call, body: Text) -> tuple[Diagnostic, ...]:
    """Check a text like a change of the custom configuration, and write nothing. An `error` would reject it."""
    store = call.service.store
    candidate = replace(await config_files.read(store), overrides_content=body.content.encode())
    return await asyncio.to_thread(check, candidate, await config_files.published(store))


async def carried_out(
    call: Call, prepared: Awaitable[Plan], how: Change | Removal, *, naming: str | None = None
) -> Changed:
    """Preview a change, and write it unless it is a dry run."""
    plan = await prepared
    confirmed = [renames.read(text) for text in how.renames]
    # the client learns the renames from a dry run, whose plan therefore has all that it is meant to confirm
    previews_all = how.dry_run and not confirmed and not plan.is_import
    work = write.carry_out(
        call.service.store, Executors(call), plan, call.consent, _log,
        choose=None if previews_all else lambda _: confirmed,
        no_canary=how.no_canary or how.at_once is True, naming=naming,
    )  # fmt: skip
    # to its end even if the client disconnects, because a trial must be ended
    with written_by(comment=how.comment):
        return await (work if how.dry_run else finished(work))


def _log(step: Step) -> None:
    log.info("config-step node=%s what=%s failed=%s", step.node, step.what, step.failed)


class Revert(Change, frozen=True, kw_only=True, rename="kebab", forbid_unknown_fields=True):
    """The options of a revert. `digest` is the combined one."""


@operation("GET", "/cluster/multipath/changes", needs=Role.AUDITOR, summary="List recorded changes", tag="config")
async def changes(call: Call) -> tuple[record.Change, ...]:
    """Return the latest changes with author, node and comment, the newest first."""
    return await config_revert.changes(call.service.store)


@operation(
    "GET",
    "/cluster/multipath/changes/{number}",
    needs=Role.AUDITOR,
    summary="Show a change",
    tag="config",
)
async def change(call: Call, number: int) -> Detail:
    """Return a change with the difference in the files that nodes render."""
    return await config_revert.detail(call.service.store, number)


@operation(
    "POST", "/cluster/multipath/changes/{number}/revert", needs=Role.ADMIN, summary="Undo a change", tag="config"
)
async def revert(call: Call, number: int, body: Revert) -> Changed:
    """Undo a change and keep later ones. If a later change concerns the same settings, nothing is changed."""
    planned = config_revert.plan(call.service.store, number, digest=body.digest)
    return await carried_out(call, planned, body)


class NewImport(Change, frozen=True, rename="kebab", kw_only=True, forbid_unknown_fields=True):
    """The files of a `node`, `without` some LUNs. `digest` is the combined one.

    `previewed`: the `combined-digest` of a dry run. If the import would have another result: 409.
    """

    node: str
    without: tuple[str, ...] = ()
    previewed: str | None = None


class ImportedFiles(Changed, frozen=True, rename="kebab"):
    """An import with its effects. `left` has what cannot be imported.

    `effective`: by node the values that change for its maps, or why they are unknown.
    """

    left: tuple[Left, ...] = ()
    effective: dict[str, list[Difference] | str] = field(default_factory=dict)


@operation("POST", "/cluster/multipath/import", needs=Role.ADMIN, summary="Import the files of a node", tag="config")
async def import_files(call: Call, body: NewImport) -> ImportedFiles:
    """Import multipath.conf, conf.d, wwids and bindings. The files and existing settings of the cluster stay."""
    store, nodes = call.service.store, Executors(call)
    files = await _files_of_node(nodes, body.node)
    made = await importing.plan(store, files, without=body.without, nodes=nodes, digest=body.digest)

    async def checked() -> Plan:
        if body.previewed not in (None, made.plan.after.combined_digest):
            raise Conflict(f"the files of {body.node} have changed since the preview; preview the import again")
        return made.plan

    changed = await carried_out(call, checked(), body)
    return ImportedFiles(**asdict(changed), left=made.left, effective=changed.review.differences)


async def _files_of_node(nodes: Executors, node: str) -> NodeFiles:
    files = await nodes.do(node, ReadFiles())
    with suppress(PathfleetError):  # the preview tells that the effective values are unknown
        files = importing.with_policy(files, (await nodes.effective(node)).text)
    return files


OPERATIONS = (
    set_defaults,
    add_wwid,
    set_wwid,
    remove_wwid,
    set_alias,
    set_overrides,
    lint,
    changes,
    change,
    revert,
    import_files,
)
