"""The steps for LUNs that may have left on purpose: for good, or on demand."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from itertools import islice
from typing import Final

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.problems.outputs import Concerned
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.report.users import GUEST, Users
from pathfleet.core.storage.storagecfg import base_lun
from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.remedy import Steps, is_plain, step, verbatim
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.use.reports import current_users

#: The last sentence of such a remedy in the catalog. A problem has that of `if_gone` instead.
RETIRE: Final = "If the LUN is gone for good and nothing uses it, run `pathfleet storage retire WWID`."


def is_used(examined: Examined, wwid: str, node: str) -> bool:
    """Return whether a guest, a mount, a volume group or a storage is known to need a LUN on a node."""
    from pathfleet.core.use.states import use_of  # noqa: PLC0415 - not needed while no LUN is lost

    return use_of(wwid, node, examined.evidence_of_use).is_protected


def may_be_deleted(cause: CauseEntry, examined: Examined) -> bool:
    """Return whether an array may only have deleted the last LUN of these nodes. SAS shows ports only in paths."""
    if cause.kind not in ("access", "array") or cause.state != "down":
        return False
    reports = (examined.columns[node].published.fabric for node in cause.nodes if node in examined.columns)
    return any(port.transport == "sas" for each in reports if each for port in each.initiators)


def command(examined: Examined, wwid: str, nodes: Iterable[str]) -> str:
    """Return the command that removes a LUN from these nodes, and from no other node that has or misses it."""
    names = in_order({*nodes})
    having = {node for node, each in examined.columns.items() if wwid in each.maps or wwid in each.had}
    only = "" if having.issubset(names) else f" --node {','.join(names) if all(map(is_plain, names)) else 'NAMES'}"
    return f"pathfleet storage retire {wwid if is_plain(wwid) else 'WWID'}{only}"


def if_gone(cells: Iterable[tuple[str, str]], examined: Examined) -> Steps:
    """Return the step that retires the first unused LUN, if any. `cells` are WWIDs with nodes that have no path."""
    nodes: dict[str, list[str]] = {}
    for wwid, node in cells if examined.captures is None else ():
        nodes.setdefault(wwid, []).append(node)
    for wwid in sorted(nodes):
        if any(examined.columns[node].hangs(wwid) for node in nodes[wwid] if node in examined.columns):
            continue
        # only the array can remove a namespace that a node still has
        stays = any(wwid in each.nvme.maps for node, each in examined.columns.items() if node in nodes[wwid])
        if not (stays or any(is_used(examined, wwid, node) for node in nodes[wwid])):
            which, verb = ("the LUN", "run") if len(nodes) == 1 else ("a LUN", "remove it as with")
            return (verbatim(f"If {which} is gone for good, {verb} `{command(examined, wwid, nodes[wwid])}`."),)
    return ()


def if_on_demand(problem_id: str, cells: Iterable[Concerned], examined: Examined) -> Steps:
    """Return the step that ends a problem if its LUNs were detached on purpose. None if they cannot have been."""
    places = [(node, group.luns) for group in cells for node in group.nodes]
    if places and all(_may_be_unplugged(examined, node, luns) for node, luns in places):
        accept = f"pathfleet accept {argument(problem_id, 'ID')} --decommission"
        text = f"If it was detached from a running guest on purpose, which pathfleet cannot see, run `{accept}`."
        return (verbatim(text),)
    if places and all(_have_left_unused(examined, node, luns) for node, luns in places):
        declare = "pathfleet fabric on-demand cluster"
        return (step(f"If a plug-in attaches LUNs on demand, run `{declare}`, or name one array there."),)
    return ()


def _may_be_unplugged(examined: Examined, node: str, luns: Collection[str]) -> bool:
    """Return whether these are lost namespaces on demand that only guests had, which may have closed them."""
    column = examined.columns.get(node)
    if column is None or any(wwid in column.maps or wwid not in column.nvme.had for wwid in luns):
        return False
    report = current_users([column]).get(node, Users())
    if report.by_open_devices:
        return False
    kinds = {user.kind for user in report.users if not user.luns.isdisjoint(luns)}
    return kinds == {GUEST} and all(examined.is_on_demand(node, wwid) for wwid in luns)


def _have_left_unused(examined: Examined, node: str, luns: Collection[str]) -> bool:
    """Return whether these LUNs have no users, and are missing only because the node had them."""
    column, expected = examined.columns.get(node), examined.expectations
    if column is None or column.doubt or column.proxmox_reports:
        return False
    for wwid in luns:
        is_expected = wwid in expected and expected[wwid].on(node)
        if is_expected or wwid in column.maps or wwid not in column.had:
            return False
    storages = examined.storages.storages
    bases = (base_lun(storages, storage.base) for storage in storages.values() if not storage.disabled)
    if any(base and base.wwid in luns for base in bases):
        return False
    known = current_users([column]).get(node, Users())
    is_unsure = (known.unseen or known.cut) and not column.nvme.had.keys().isdisjoint(luns)  # a gone map had none
    is_used = is_unsure or any(not user.luns.isdisjoint(luns) for user in known.users)
    return not (is_used or any(examined.is_on_demand(node, wwid) for wwid in islice(luns, 1)))
