"""Query the executors of nodes that are taken out for the users of their LUNs. This reaches no disk."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.client.node_tasks import Nodes, asked, named
from pathfleet.core.fabric.impact.answer import Impact
from pathfleet.core.fabric.impact.residents import last_users
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.storage.holders import is_machine
from pathfleet.core.storage.tasks import AllOpeners, Holder, UsersByLun
from pathfleet.core.text.words import listed
from pathfleet.errors import CannotTell, PathfleetError, Refused

#: The answer of `impact` does not depend on the list of users, so it waits no longer than this.
_LISTING_SECONDS: Final = 5.0
_CHECK_SECONDS: Final = 60.0


class NodeUsers(Struct, frozen=True):
    """What has LUNs open right now, which reports show only later.

    `users`: by node and WWID. `errors`: by node, why its users are unknown.
    `boot_changed`: by node, when its executor last noticed a change of the files for the next boot.
    """

    users: Mapping[tuple[str, str], tuple[Holder, ...]]
    errors: Mapping[str, PathfleetError]
    boot_changed: Mapping[str, int] = {}

    @property
    def machines(self) -> tuple[str, ...]:
        """A sentence for each node on which a virtual machine uses a LUN."""
        sentences: dict[str, str] = {}
        for (node, _wwid), users in self.users.items():
            for user in users:
                if is_machine(user):
                    sentences.setdefault(node, f"{user.name} still runs on {node}")
        return tuple(sentences.values())

    @property
    def warnings(self) -> tuple[str, ...]:
        """A sentence for each LUN whose user is hidden, and for each node whose admin turned its tasks off."""
        sentences = []
        for (node, wwid), users in self.users.items():
            if any(user.kind == "opened" for user in users):
                sentences.append(f"LUN {wwid} is still open on {node}; cannot tell whether that is a guest")
        for node, error in self.errors.items():
            if isinstance(error, Refused):
                sentences.append(f"only the report of {node} shows its guests: {error}")
        return tuple(sentences)

    @property
    def unchecked(self) -> tuple[str, ...]:
        """A sentence for each node on which the check failed or did not finish."""
        return tuple(
            f"cannot check whether guests still use LUNs: {named(node, error)}"
            for node, error in self.errors.items()
            if not isinstance(error, Refused)
        )


async def node_users(
    impact: Impact, nodes: Nodes, *, without_executor: Collection[str] = (), seconds: float = _CHECK_SECONDS
) -> NodeUsers:
    """Return the users of the LUNs that go offline, with one request to each node.

    A node that does not report, for example because it is off, has no such LUNs and gets no request.
    """
    luns_by_node: dict[str, list[str]] = {}
    for loss in impact.leaving:
        for node in loss.nodes:
            luns_by_node.setdefault(node, []).extend(loss.luns)

    async def query(node: str) -> UsersByLun:
        if node in without_executor:
            raise Refused("its executor is disabled")
        try:
            async with asyncio.timeout(seconds):
                return await nodes.do(node, AllOpeners())
        except TimeoutError:
            raise CannotTell(f"it takes more than {seconds:g} s") from None

    replies, errors = await asked(luns_by_node, query)
    users = {}
    for node, reply in replies.items():
        for wwid in luns_by_node[node]:
            if reply.users.get(wwid):
                users[node, wwid] = reply.users[wwid]
    boot_changed = {node: reply.boot_changed for node, reply in replies.items() if reply.boot_changed}
    return NodeUsers(users, errors, boot_changed)


async def with_use(impact: Impact, san: Fabric, nodes: Nodes) -> Impact:
    """Add the current users of its LUNs to an impact, which predicts what happens if parts go offline.

    `in_use` gets a line for the disks without a map, for each LUN, and for each error. `further_use` omits the lines
    that tell nothing beyond the reports, which the impact shows already.
    """
    check = await node_users(impact, nodes, seconds=_LISTING_SECONDS)
    lines = list(san.use_without_maps(impact.components))
    redundant = set()
    for (node, wwid), users in check.users.items():
        line = f"{san.names.lun(wwid)} on {node}: {listed([f'{user.kind} {user.name}' for user in users])}"
        lines.append(line)
        is_reported = any(wwid in user.luns for user in last_users(san.host(node)) or ())
        has_program = any(user.kind == "process" and not is_machine(user) for user in users)  # no report has these
        has_only_idle_volumes = all(user.kind == "volume" for user in users)
        if has_only_idle_volumes or (is_reported and not has_program):
            redundant.add(line)
    lines += (f"cannot list all that uses them: {named(node, error)}" for node, error in check.errors.items())
    return replace(impact, in_use=tuple(lines), further_use=tuple(line for line in lines if line not in redundant))
