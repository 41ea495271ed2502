"""Look up any name: in the view of the cluster, and then among the devices of nodes."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from itertools import islice
from typing import Final, NamedTuple

from msgspec.structs import replace

from pathfleet.cluster.view.live import Live
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.view.luns.health import storage_health
from pathfleet.errors import BadRequest, PathfleetError
from pathfleet.features.lookup.core.answer import LoggedAt, NameMatches, NodeDevice
from pathfleet.features.lookup.core.details import describe
from pathfleet.features.lookup.core.names import Name, read_name
from pathfleet.features.lookup.core.subjects import Subject, Subjects, of_storage, unknown_volume
from pathfleet.features.lookup.core.times import time_of_line

#: Returns the devices of a node that have a name.
AskNode = Callable[[str, str], Awaitable[Sequence[NodeDevice]]]

#: The number of nodes that get a request, and of the matches in an answer.
_LIMIT: Final = 16
#: device-mapper has no longer names.
_DEVICE_LENGTH: Final = 127


async def look_up(live: Live, text: str, ask: AskNode, *, node: str | None, here: str | None) -> NameMatches:
    """Return what a name stands for. Raises NotFound for an unknown node, and BadRequest.

    Unless a `node` is given, the kernel's names mean the node `here`. Without either, they mean any node, and a piece
    of a name is enough.
    """
    await live.read_guests()
    live.review()
    storage = storage_health(live.view, text, time.time())
    if storage is None:
        logged = time_of_line(text, int(time.time()), lambda seconds: time.localtime(seconds).tm_gmtoff)
        answer = await _matches(live, text, ask, node=node, here=here, logged=logged)
        if logged is None:
            return answer
        logging_node = read_name(text, live.columns, node).node or here
        return replace(answer, logged=LoggedAt(logged, logging_node), history_trouble="only an agent has the history")
    answer = NameMatches()
    with suppress(BadRequest):  # it has several LUNs
        answer = await _matches(live, text, _no_devices, node=node, here=here)
    if len(answer.matches) != 1 and all(match.kind == "lun" for match in answer.matches):
        answer = await _described([of_storage(storage)], live)
    return NameMatches(answer.matches, answer.more, storage=storage)


async def _no_devices(_node: str, _name: str) -> Sequence[NodeDevice]:
    """Query no node, so that a silent one does not delay the answer about a storage."""
    return ()


async def _matches(
    live: Live, text: str, ask: AskNode, *, node: str | None, here: str | None, logged: int | None = None
) -> NameMatches:
    """Return the objects of the first kind that has a name: those of the cluster, users of LUNs, or devices."""
    subjects = Subjects(live.view)
    if node is None and (exact := subjects.in_cluster(text) or subjects.problems(text, time.time())):
        return await _described(exact, live)
    name = read_name(text, live.columns, node)
    if not name.text:
        return NameMatches()
    if not name.is_of_kernel and (named := subjects.in_cluster(name.text, name.node)):
        return await _described(named, live, logged)
    only_node = name.node or here
    if users := subjects.users(name):
        return await _described([user for user in users if only_node in user.luns] or users, live, logged)
    name = subjects.with_volume_group(name)
    matches, search = await _search_nodes(live, subjects, name, only_node, ask)
    is_piece_enough = not (only_node or name.is_of_kernel)
    if not matches and is_piece_enough:
        matches = [*islice(subjects.containing(name.text), _LIMIT + 1)]
    answer = await _described(matches, live, logged)
    return replace(answer, asked=search.asked, silent=search.silent, unasked=search.unasked)


class _Search(NamedTuple):
    """The nodes that got a request, why some gave no answer, and those beyond the limit."""

    asked: tuple[str, ...]
    silent: dict[str, str]
    unasked: tuple[str, ...]


async def _search_nodes(
    live: Live, subjects: Subjects, name: Name, only_node: str | None, ask: AskNode
) -> tuple[list[Subject], _Search]:
    """Return the ports and devices that have a name. A node gets a request unless the view has its port."""
    nodes = [only_node] if only_node else _problems_first(live)
    matches = subjects.ports(name.text, {*nodes})
    owners = subjects.owners(name)
    if name.node is None:  # a volume is active where its owner is
        nodes = [*(node for owner in owners for node in owner.luns), *nodes]
    answered = {port.node for port in matches}
    nodes = [node for node in dict.fromkeys(nodes) if node not in answered and node in live.columns]
    devices, silent = await _ask_nodes(ask, nodes[:_LIMIT], name.device)
    for node, device in devices:
        if node in live.columns:  # it can have left during the requests
            matches += subjects.of_device(node, device)
    if owners and not matches:
        matches = [unknown_volume(name.text, owners[0])]
    return matches, _Search(tuple(nodes[:_LIMIT]), silent, tuple(in_order(nodes[_LIMIT:])))


def _problems_first(live: Live) -> list[str]:
    """Return all nodes. A line of a log most likely comes from one with a problem."""
    with_problem = (node for problem in live.view.findings(time.time()).problems for node in problem.nodes)
    return [*with_problem, *in_order(live.columns)]


async def _ask_nodes(ask: AskNode, nodes: list[str], name: str) -> tuple[list[tuple[str, NodeDevice]], dict[str, str]]:
    """Return the devices with their nodes, and why the other nodes gave no answer."""
    if len(name) > _DEVICE_LENGTH or not name.isprintable():
        return [], {}
    devices, silent = list[tuple[str, NodeDevice]](), dict[str, str]()
    replies = await asyncio.gather(*(ask(node, name) for node in nodes), return_exceptions=True)
    for node, reply in zip(nodes, replies, strict=True):
        if isinstance(reply, PathfleetError):
            silent[node] = str(reply)
        elif isinstance(reply, BaseException):
            raise reply
        else:
            devices += [(node, device) for device in reply]
    return devices, silent


async def _described(subjects: Sequence[Subject], live: Live, logged: int | None = None) -> NameMatches:
    matches = []
    for subject in subjects[:_LIMIT]:
        matches.append(describe(subject, live.view, time.time(), logged))
        await asyncio.sleep(0)  # a large view must go on between the matches
    return NameMatches(tuple(matches), more=len(subjects) > _LIMIT)
