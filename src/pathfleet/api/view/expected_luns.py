"""The LUNs that are expected on a node because it had them."""

from __future__ import annotations

import logging
from collections.abc import Iterable
from typing import Annotated, Final

import msgspec
from msgspec import Meta, Struct

from pathfleet.api.server.operation import Call, DryRun, operation
from pathfleet.api.view.nodes import forwarded
from pathfleet.cluster.config import record as config_record
from pathfleet.cluster.doctor.accept import cover_following, not_covered
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.doctor.baseline_plan import plan_baseline
from pathfleet.core.report.fabric import TARGETS
from pathfleet.core.report.node_luns import ExpectedLun
from pathfleet.core.storage.volumes import Wwid
from pathfleet.core.text import typed_names
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.words import listed
from pathfleet.errors import BadRequest, PathfleetError, StoreError

log = logging.getLogger(__name__)

#: The node writes to its disk before it responds.
_DEADLINE_SECONDS: Final = 15.0

_Port = Annotated[str, Meta(max_length=256)]


class Accepted(Struct, frozen=True, rename="kebab", forbid_unknown_fields=True):
    """The LUNs to accept. Null means all LUNs, and also forgets removed ones.

    `ports`: accept no LUN, but stop reporting these target ports of a retired array, until one works or has a disk.
    """

    wwids: Annotated[tuple[Wwid, ...], Meta(min_length=1, max_length=10_000)] | None = None
    dry_run: DryRun = False
    ports: Annotated[tuple[_Port, ...], Meta(min_length=1, max_length=TARGETS)] | None = None


@operation(
    "GET",
    "/nodes/{node}/multipath/expected",
    needs=Role.AUDITOR,
    summary="List the LUNs and paths that are expected on a node because it had them",
    tag="nodes",
)
async def of_node(call: Call, node: str) -> tuple[ExpectedLun, ...]:
    """Return the LUNs. One with `missing-since` has no map on the node since that time."""
    return await _expected(call, node)


async def _expected(call: Call, node: str) -> tuple[ExpectedLun, ...]:
    if node != call.service.node:
        return await forwarded(call, node, ("multipath", "expected"), tuple[ExpectedLun, ...])
    return call.service.expected.expected()


@operation(
    "POST",
    "/nodes/{node}/multipath/expected/accept",
    needs=Role.OPERATOR,
    summary="Make the current maps and paths of LUNs the baseline of a node",
    tag="nodes",
)
async def accept(call: Call, node: str, body: Accepted) -> tuple[ExpectedLun, ...]:
    """Return the accepted LUNs as they were expected before. A missing LUN is no longer expected on the node.

    That the LUNs then have fewer paths than on other nodes, or a single point of failure, is acknowledged too.
    """
    if body.ports and body.wwids:
        raise BadRequest({"ports": "enter either `ports` or `wwids`"})
    if body.ports:
        if call.consent.allows(ChangePlan(changes=(f"{node}: forget the target ports {listed(body.ports)}",))):
            await forget_on(call, node, body.ports)
        return ()
    chosen = await _expected(call, node)
    if body.wwids:
        wwids = _meant(body.wwids, chosen)
        chosen = tuple(lun for lun in chosen if lun.wwid in wwids)
    if not call.consent.allows(plan_baseline(node, chosen)):
        return chosen
    accepted = await accept_on(call, node, body.wwids)
    names_of = {lun.wwid: lun.name for lun in accepted}
    if unknown := [each for each in typed_names.luns(body.wwids or (), names_of.items()) if each not in names_of]:
        call.warnings.append(f"not accepted, because node {node} has no such LUN: {listed(unknown)}")
    if not call.principal.is_node:  # else the first node does it
        await record(call, node, accepted)
        try:
            await cover_following(call.service.store, node, accepted)
        except PathfleetError as error:
            call.warnings.append(not_covered(node, error))
    return accepted


async def record(call: Call, node: str, accepted: Iterable[ExpectedLun]) -> None:
    """Record who accepted a loss. An error becomes a warning."""
    if lost := [lun.name or lun.wwid for lun in accepted if lun.differs]:
        names = listed(lost)
        try:
            await config_record.note(call.service.store, f"accepted the paths of {names} on {node}")
        except StoreError as error:
            log.warning("accepted-without-record node=%s luns=%s error=%s", node, names, error)
            call.warnings.append(f"accepted, but not recorded: {error}")


async def accept_on(call: Call, node: str, wwids: tuple[str, ...] | None) -> tuple[ExpectedLun, ...]:
    """Accept these LUNs on a node, or all. Raises PathfleetError."""
    if node == call.service.node:
        expected = call.service.expected
        return await expected.accept(wwids and _meant(wwids, expected.expected()))
    path, content = ("multipath", "expected", "accept"), msgspec.json.encode({"wwids": wwids})
    return await forwarded(
        call, node, path, tuple[ExpectedLun, ...], content=content, deadline_seconds=_DEADLINE_SECONDS
    )


async def forget_on(call: Call, node: str, ports: tuple[str, ...]) -> None:
    """Have a node stop reporting the target ports of a retired array. Raises PathfleetError."""
    if node == call.service.node:
        await call.service.expected.forget_ports(ports)
        return
    path = ("multipath", "expected", "accept")
    content = msgspec.json.encode({"ports": ports})
    await forwarded(call, node, path, tuple[ExpectedLun, ...], content=content, deadline_seconds=_DEADLINE_SECONDS)


def _meant(texts: tuple[str, ...], luns: Iterable[ExpectedLun]) -> tuple[str, ...]:
    names = {lun.wwid: lun.name for lun in luns}
    return tuple(typed_names.luns(texts, names.items(), parameter="wwids"))


OPERATIONS = (of_node, accept)
