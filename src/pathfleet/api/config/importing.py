"""Import the multipath files of a node, as `pathfleet config import` does there."""

from __future__ import annotations

from contextlib import suppress

from msgspec import field
from msgspec.structs import asdict

from pathfleet.api.client.tasks import Executors
from pathfleet.api.config.change import Change, carried_out
from pathfleet.api.server.operation import Call, operation
from pathfleet.cluster.config import importing
from pathfleet.cluster.config.effects import Changed
from pathfleet.cluster.config.plan import Plan
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.config.drift import Difference
from pathfleet.core.config.importing.proposal import Left, NodeFiles
from pathfleet.core.storage.tasks import ReadFiles
from pathfleet.errors import Conflict, PathfleetError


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
    files = await _files(nodes, body.node)
    made = await importing.plan(store, files, without=body.without, nodes=nodes, digest=body.digest)

    async def checked() -> Plan:
        if body.previewed not in (None, made.plan.after.combined_digest):
            raise Conflict(f"the files of {body.node} have changed since the preview; preview the import again")
        return made.plan

    changed = await carried_out(call, checked(), body)
    return ImportedFiles(**asdict(changed), left=made.left, effective=changed.review.differences)


async def _files(nodes: Executors, node: str) -> NodeFiles:
    files = await nodes.do(node, ReadFiles())
    with suppress(PathfleetError):  # the preview tells that the effective values are unknown
        files = importing.with_policy(files, (await nodes.effective(node)).text)
    return files


OPERATIONS = (import_files,)
