"""Read and change the state of the rollout in the store, which nodes use to decide whether they apply."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Collection, Mapping

import msgspec
from msgspec import Struct

from pathfleet.core.config import configuration, renames
from pathfleet.core.config.renames import Confirmed, Rename
from pathfleet.core.config.rollout import applied, stages
from pathfleet.core.config.rollout.applied import Applied
from pathfleet.core.config.rollout.stages import Repair, Roll
from pathfleet.core.wire.wire import STALE
from pathfleet.errors import Malformed
from pathfleet.store import Member, Members, Store, change_file, checked_content
from pathfleet.store.common.extras import extras


class Cluster(Struct, frozen=True):
    """The content of the store that a node needs for one decision.

    `renames` are the confirmed ones.
    `is_large`: `members` and `values` can be limited to this node and the canary node.
    """

    members: Members
    content: bytes
    overrides: bytes
    roll: Roll | None
    values: Mapping[str, Mapping[str, bytes]]
    renames: Confirmed
    is_large: bool = False

    def applied(self, now: float) -> dict[str, Applied]:
        """Return the reports of online nodes at the time `now`, in epoch seconds.

        Ignores invalid reports and stale ones, because such a node may have crashed after it applied.
        """
        reports = {}
        for node, values in self.values.items():
            member = self.members.nodes.get(node)
            if applied.KEY in values and member is not None and member.online:
                with contextlib.suppress(Malformed):
                    reports[node] = applied.decode(values[applied.KEY])
        return {node: report for node, report in reports.items() if abs(now - report.time) <= STALE}


async def look(store: Store, *, all_nodes: bool = True) -> Cluster:
    """Return the state that a node needs for its decision. Raises StoreError.

    Without `all_nodes`, a node of a large cluster reads only its own report and that of the canary node.
    """
    names = (configuration.FILE, configuration.OVERRIDES_FILE, renames.FILE, stages.FILE)
    files = await extras(store).read_each(names)
    content, overrides, confirmed, roll_content = [file.content if file else b"" for file in map(files.get, names)]
    roll = stages.decode(roll_content or None)
    is_large = bool(await extras(store).seats())  # only a large cluster has seats
    if is_large:
        members = await store.members() if all_nodes else await _own_and_canary_node(store, roll)
        values = await extras(store).values_of({*members.nodes, store.node or ""}, applied.KEY)
    else:
        members = await store.members()
        values = await store.all_values()
    return Cluster(members, content, overrides, roll, values, renames=renames.decode(confirmed), is_large=is_large)


async def _own_and_canary_node(store: Store, roll: Roll | None) -> Members:
    """Return only these two members. They count as quorate, because the reads fail without quorum."""
    nodes = filter(None, (store.node, roll.first if roll else None))
    return Members({node: Member(await extras(store).is_online(node)) for node in nodes})


async def confirm(store: Store, fresh: Collection[Rename], aliases: Mapping[str, str]) -> None:
    """Save confirmed renames, and drop those to an alias that is not in `aliases` anymore. Raises StoreError."""

    def change(content: bytes | None) -> bytes | None:
        before = renames.decode(content)
        after = renames.with_more(before, fresh, aliases)
        return content if after == before else checked_content(renames.encode(after))

    await change_file(store, renames.FILE, change, form=renames.FORM)


async def read(store: Store) -> Roll | None:
    """Return the rollout, None without a valid file. Raises StoreError."""
    file = await store.read(stages.FILE)
    return stages.decode(file.content if file else None)


async def begin(store: Store, digest: str | None, *, no_canary: bool = False) -> None:
    """Start the rollout of a configuration, None to remove it from the nodes. Raises StoreError.

    If its rollout has started already, its canary node and failures stay.
    """

    def begun(known: Roll | None) -> Roll:
        same = known if known is not None and known.digest == digest else Roll(digest)
        return msgspec.structs.replace(same, no_canary=no_canary)

    await _change(store, begun)


async def note_first(store: Store, digest: str | None, node: str) -> None:
    """Save the canary node, before it changes anything. Raises StoreError."""
    await _change(store, lambda known: stages.begun(known, digest, node))


async def give_back(store: Store, digest: str | None, node: str) -> None:
    """Give up the role of the canary node, so that another node can take it. Raises StoreError."""
    await _change(store, lambda known: stages.given_back(known, digest, node))


async def note_failure(store: Store, digest: str | None, node: str, error: str, repair: Repair | None = None) -> None:
    """Save the failure of a node, which stops the rollout, or pauses it until a `repair`. Raises StoreError."""
    await _change(store, lambda known: stages.failed(known, digest, node, error, repair))


async def resume(store: Store, digest: str | None, node: str) -> None:
    """Clear the failure of a node whose awaited repair is done. Raises StoreError."""
    await _change(store, lambda known: stages.resumed(known, digest, node))


async def retry(store: Store, digest: str | None, *, no_canary: bool = False) -> None:
    """Clear the failures of a configuration, so that nodes try it again. Raises StoreError."""
    await _change(store, lambda _: Roll(digest, no_canary))


async def _change(store: Store, change: Callable[[Roll | None], Roll]) -> None:
    await change_file(
        store, stages.FILE, lambda content: stages.encode(change(stages.decode(content))), form=stages.FORM
    )
