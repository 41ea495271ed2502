"""Query the executors of nodes that are taken out for the users of their LUNs. This reaches no disk."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from typing import Final

from msgspec.structs import replace

from pathfleet.cluster._client.node_tasks import Nodes
from pathfleet.core._fabric.impact.answer import Impact
from pathfleet.core._fabric.model.naming import Names
from pathfleet.core._storage.tasks import Holder, Holders, Openers
from pathfleet.core._text.words import listed
from pathfleet.errors import Malformed, PathfleetError

#: The answer does not depend on the list, so it waits no longer than this.
_SECONDS: Final = 5.0
_HYPERVISORS: Final = ("kvm", "qemu")


async def _users(nodes: Nodes, node: str, wwid: str) -> tuple[Holder, ...]:
    try:
        return (await nodes.do(node, Openers(wwid))).users
    except Malformed:  # up to release 0.4, there is only the task that also runs LVM
        return (await nodes.do(node, Holders(wwid))).users


async def with_use(found: Impact, names: Names, nodes: Nodes, *, known: Iterable[str] = ()) -> Impact:
    """Return an answer with its `in_use`, which starts with the `known` lines. An error becomes the last line."""
    lines = [*known]
    try:
        async with asyncio.timeout(_SECONDS):
            for node, wwid in ((node, wwid) for loss in found.leaving for node in loss.nodes for wwid in loss.luns):
                if users := [f"{each.kind} {each.name}" for each in await _users(nodes, node, wwid)]:
                    lines.append(f"{names.lun(wwid)} on {node}: {listed(users)}")
    except (PathfleetError, TimeoutError) as error:
        lines.append(f"cannot list all that uses them: {str(error) or f'it takes more than {_SECONDS:g} s'}")
    return replace(found, in_use=tuple(lines))


async def unidentified(found: Impact, nodes: Nodes) -> tuple[str, ...]:
    """Return a warning for each LUN that is open by something unknown, which may be a guest."""
    texts = []
    with suppress(PathfleetError, TimeoutError):
        async with asyncio.timeout(_SECONDS):
            for node, wwid in ((node, wwid) for loss in found.leaving for node in loss.nodes for wwid in loss.luns):
                if any(each.kind == "opened" for each in await _users(nodes, node, wwid)):
                    texts.append(f"LUN {wwid} is still open on {node}; cannot tell whether that is a guest")
    return tuple(texts)


async def machines(found: Impact, nodes: Nodes) -> tuple[str, ...]:
    """Return in words on which nodes virtual machines use LUNs right now, which reports show only later.

    Of a node whose executor does not answer in time, only the report counts.
    """
    texts: dict[str, str] = {}
    with suppress(PathfleetError, TimeoutError):
        async with asyncio.timeout(_SECONDS):
            for node, wwid in ((node, wwid) for loss in found.leaving for node in loss.nodes for wwid in loss.luns):
                for each in () if node in texts else await _users(nodes, node, wwid):
                    if each.kind == "process" and each.name.startswith(_HYPERVISORS):
                        texts[node] = f"{each.name} still runs on {node}"
    return tuple(texts.values())
