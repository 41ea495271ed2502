"""Find new LUNs on all nodes after they were mapped on the array. A scan can run again at any time."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from functools import cache
from typing import Final

from msgspec import Struct

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import Nodes, Step, Tell, ask, asked, sentences, stop
from pathfleet.cluster.config import config_files
from pathfleet.cluster.view import live
from pathfleet.core.storage.tasks import Discover, Discovered, SeenLun
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.typed_names import by_array
from pathfleet.core.text.words import count
from pathfleet.errors import Refused
from pathfleet.store import Store

_NOT_SCANNED: Final = "is not scanned, because it is offline or its agent does not run; scan again when it is back"
#: An agent publishes the result of an examination within this time.
_PUBLISH_SECONDS: Final = 2.5


class Found(Struct, frozen=True, rename="kebab"):
    """A LUN without a map, or a new one. `absent`: scanned nodes that do not see it. `allowed`: on the allowlist.

    `retired`: the nodes that give it no map until it is allowed there. `array` is the name of its array, or else its
    model. `numbers` are its LUN numbers, which can differ between nodes.
    """

    wwid: str
    size: int | None
    nodes: tuple[str, ...]
    absent: tuple[str, ...]
    allowed: bool
    retired: tuple[str, ...] = ()
    array: str | None = None
    numbers: tuple[int, ...] = ()

    @property
    def place(self) -> str:
        """Its number and its array in words, empty if both are unknown."""
        number = f"number {' or '.join(map(str, self.numbers))}" if self.numbers else ""
        return f"{number} on array {self.array}".lstrip() if self.array else number


class Scanned(Struct, frozen=True, rename="kebab"):
    """The new LUNs, and those that several nodes see without a map. `offline` nodes were not scanned.

    `warnings` has by node the paths that lead to another LUN, or why they were not checked.
    """

    luns: tuple[Found, ...]
    nodes: tuple[str, ...]
    offline: tuple[str, ...] = ()
    warnings: dict[str, tuple[str, ...]] = {}


async def rescan(
    store: Store, nodes: Nodes, consent: Consent, tell: Tell, *, foresee: Callable[[list[Step]], None] = lambda _: None
) -> Scanned | None:
    """Scan all adapters of all online nodes. Return None in a dry run.

    `foresee` gets the planned steps, among them a failed one for each node that cannot scan. Such a node does not keep
    the others from it. Raises Stopped if one failed, after the others finished; Refused, StoreError.
    """
    where, offline = await _members(store)
    answers, errors = await ask(nodes, where, Discover(dry_run=True))
    steps = [Step(node, f"scan {', '.join(scan.adapters) or 'nothing: no adapter'}") for node, scan in answers.items()]
    steps += (Step(node, _NOT_SCANNED) for node in offline)
    steps += (Step(node, str(error), failed=True) for node, error in errors.items())
    foresee(steps)
    if not consent.allows(ChangePlan(changes=sentences(steps))):
        return None
    return await _scan(store, nodes, tell)


async def _scan(store: Store, nodes: Nodes, tell: Tell) -> Scanned:
    """Scan the online nodes, tell the result of each, and return the new and unused LUNs. Raises Stopped."""
    where, offline = await _members(store)
    answers, errors = await ask(nodes, where, Discover())
    for node, scan in answers.items():
        new = [lun for lun in scan.luns if lun.new]
        for paths in sorted({lun.paths for lun in new}):
            wwids = [lun.wwid for lun in new if lun.paths == paths]
            luns = f"LUN {wwids[0]}" if len(wwids) == 1 else f"{len(wwids)} LUNs, each"
            tell(Step(node, f"found {luns} with {count(paths, 'path')}"))
        if added := [lun.new_paths for lun in scan.luns if lun.new_paths]:
            tell(Step(node, f"found {count(sum(added), 'new path')} to {count(len(added), 'known LUN')}"))
        for warning in scan.warnings:
            tell(Step(node, f"warning: {warning}; run `pathfleet doctor`", failed=True))
        if scan.remarks:
            errors[node] = Refused("; ".join(scan.remarks))
        elif not new and not added:
            tell(Step(node, "found no LUN that it had not seen before"))
    for node in offline:
        tell(Step(node, _NOT_SCANNED))
    view = await live.look(store)
    await _reexamine_stale_disks(view, nodes, answers)
    if errors:
        raise stop("scanning", errors, tell)
    allowed = (await config_files.read(store)).configuration.wwids
    warnings = {node: scan.warnings for node, scan in answers.items() if scan.warnings}
    found = sorted(_new_or_unused_luns(answers, allowed, view), key=_order)
    return Scanned(tuple(found), tuple(answers), tuple(offline), warnings)


def _order(lun: Found) -> tuple[object, ...]:
    return by_array(lun.array, min(lun.numbers, default=None), lun.wwid)


async def _reexamine_stale_disks(view: live.Live, nodes: Nodes, scanned: Collection[str]) -> None:
    """Let the nodes that report stale disks check them again, and wait for their reports.

    The array may present such a LUN again, and no event of the kernel would end the finding.
    """
    stale = []
    for node, column in view.columns.items():
        examination = column.published.examination
        if node in scanned and examination and any(match.code == "stale-disks" for match in examination.matches):
            stale.append(node)
    if stale:
        await asked(stale, nodes.facts)  # a node that fails examines itself later
        await asyncio.sleep(_PUBLISH_SECONDS)


async def _members(store: Store) -> tuple[list[str], list[str]]:
    """Return the nodes that may be online, and those that are offline. Raises Refused if none can be scanned."""
    members = (await store.members()).nodes
    offline = {name for name, member in members.items() if member.online is False}
    if offline == members.keys():
        raise Refused("nothing was scanned, because no node is online; start the service pathfleet-agent on each node")
    return sorted(members.keys() - offline), sorted(offline)


def _new_or_unused_luns(
    answers: Mapping[str, Discovered], allowed: Mapping[str, object], view: live.Live
) -> Iterator[Found]:
    """Yield the LUNs that are new on a node, and the shared ones of which no node has a map."""
    seen: dict[str, dict[str, SeenLun]] = {}
    for node, scan in answers.items():
        for lun in scan.luns:
            seen.setdefault(lun.wwid, {})[node] = lun
    array_name = cache(view.fabric.array_name)
    for wwid, by_node in seen.items():
        # a disk that one node sees may be its own, unless it was retired
        is_shared = len(by_node) > 1 or any(lun.retired for lun in by_node.values())
        is_unused = is_shared and not any(lun.has_map for lun in by_node.values())
        if is_unused or any(lun.new for lun in by_node.values()):
            size = next((lun.size for lun in by_node.values() if lun.size is not None), None)
            absent = tuple(node for node in answers if node not in by_node)
            retired = tuple(node for node, lun in by_node.items() if lun.retired)
            node, lun = next(iter(by_node.items()))
            array = array_name(_mapped_neighbor(lun, answers[node]).wwid) or lun.model
            yield Found(
                wwid=wwid,
                size=size,
                nodes=tuple(by_node),
                absent=absent,
                allowed=wwid in allowed,
                retired=retired,
                array=array,
                numbers=_numbers(by_node.values()),
            )


def _mapped_neighbor(lun: SeenLun, scan: Discovered) -> SeenLun:
    """Return the LUN under which to look up the name of the array of `lun`.

    Only the arrays of maps have names, so this is a LUN with a map behind the same SCSI target, or else `lun`.
    """
    if lun.hctl is None:
        return lun
    target = lun.hctl.rpartition(":")[0] + ":"
    neighbors = (other for other in scan.luns if other.hctl and other.hctl.startswith(target))
    return next((neighbor for neighbor in neighbors if neighbor.has_map), lun)


def _numbers(sightings: Iterable[SeenLun]) -> tuple[int, ...]:
    ends = {lun.hctl.rpartition(":")[2] for lun in sightings if lun.hctl}
    return tuple(sorted(int(end) for end in ends if end.isdecimal()))
