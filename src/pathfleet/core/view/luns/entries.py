"""Fit the entries of multipath.cfg to the nodes that have their LUNs.

Proxmox VE 9.3 expects the LUN of an entry without `nodes` on all nodes. But the wwids file, from which entries are
imported, also has the LUNs that are gone, and those of single nodes.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from typing import Final

from pathfleet.core.config.importing.migration import Fit
from pathfleet.core.config.node_setup import Setup
from pathfleet.core.doctor.problems.examined import Examined
from pathfleet.core.matrix.disagreement import FRIENDLY
from pathfleet.core.report.users import GUEST
from pathfleet.core.storage.plugins import WITHOUT_LUNS
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed, plural
from pathfleet.core.use.guests.configs import Guests
from pathfleet.core.use.guests.references import NAME, marks

_UNSEEN: Final = "no node sees it"
_ON_DEMAND: Final = "it comes on demand"
_MAYBE_ON_DEMAND: Final = "only some nodes see it, and a storage plug-in may move it"


def fit(
    entries: Mapping[str, Mapping[str, str]],
    examined: Examined,
    setups: Mapping[str, Setup],
    *,
    is_final: bool,
    guests: Guests | None = None,
) -> Fit:
    """Return the changes for entries. Their `nodes` stay. `setups` are those of the nodes that responded.

    A silent node counts by its last report. If the result `is_final`, because it takes settings from nodes, a silent
    node keeps every entry instead, except those on demand.
    """
    presence = _Presence(examined, setups, guests or Guests())
    left_out, nodes, is_unsure = {}, {}, False
    for wwid, values in entries.items():
        needing = presence.needing(wwid)
        if presence.is_on_demand(wwid, values):
            left_out[wwid] = _ON_DEMAND
        if wwid in left_out or "nodes" in values or needing >= presence.known:
            continue
        is_unsure = bool(presence.silent)
        if is_unsure and is_final:
            continue
        if not needing:
            left_out[wwid] = _UNSEEN
        elif presence.may_be_of_plugin(wwid, values):
            left_out[wwid] = _MAYBE_ON_DEMAND
        else:
            nodes[wwid] = ",".join(in_order(needing))
    silent = f"{plural(len(presence.silent), 'node')} {listed(in_order(presence.silent))}"
    doubt = f"the current LUNs of {silent} are unknown" if is_unsure else None
    everywhere = (wwid for wwid, values in entries.items() if "nodes" not in values and wwid not in left_out)
    suspects = sorted(wwid for wwid in everywhere if presence.may_be_of_plugin(wwid, entries[wwid]))
    warning = f"if one of these LUNs is a disk of a storage plug-in, it must have no entry: {listed(suspects)}"
    return Fit(left_out, nodes, doubt, (warning,) if suspects else ())


class _Presence:
    """Where each LUN is. All LUNs of the `known` nodes are certain, and the others are `silent`."""

    def __init__(self, examined: Examined, setups: Mapping[str, Setup], guests: Guests) -> None:
        self._examined = examined
        self._members = {*examined.columns, *examined.forgotten, *setups}
        self.known = {
            *setups,
            *(node for node, column in examined.columns.items() if not (column.doubt or column.gap)),
        }
        self.silent = self._members - self.known
        disks = (disk for guest in guests.guests for disk in guest.disks)
        disk_marks = (mark for disk in disks for mark in marks(disk, examined.storages.storages))
        self._named_by_guests = {name for kind, name in disk_marks if kind == NAME}
        self._having = defaultdict[str, set[str]](set)
        self._used_by_hosts = set[str]()
        for node, setup in setups.items():
            for wwid in (*setup.luns, *setup.names.maps):
                self._having[wwid].add(node)
        for node, column in examined.columns.items():
            theirs, report = column.published.proxmox, column.published.users
            # a LUN that is lost right now must keep its entry
            for wwid in (*column.maps, *column.had, *(theirs.missing if theirs else ())):
                self._having[wwid].add(node)
            if report:
                self._used_by_hosts.update(*(user.luns for user in report.users if user.kind != GUEST))

    def needing(self, wwid: str) -> set[str]:
        """Return the nodes that see a LUN, have lost it, or have a storage on it."""
        return self._having[wwid] | self._with_storage(wwid)

    def _with_storage(self, wwid: str) -> set[str]:
        expected = self._examined.expectations.get(wwid)
        if expected is None:
            return set()
        return self._members if expected.nodes is None else self._members & expected.nodes

    def is_on_demand(self, wwid: str, values: Mapping[str, str]) -> bool:
        """Return whether a LUN comes on demand. On a declared array, one that seems to be static does not."""
        demand = self._examined.demand
        if demand.is_of_plugin(wwid):
            return True
        if not demand.notes.on_demand or self._seems_static(wwid, values):
            return False
        return any(demand.attaches(wwid, self._examined.targets(node, wwid)) for node in self._having[wwid])

    def may_be_of_plugin(self, wwid: str, values: Mapping[str, str]) -> bool:
        """Return whether a LUN can be a plug-in's disk that no agent has identified yet."""
        storages = self._examined.storages.storages.values()
        plugins = (storage for storage in storages if storage.is_plugin and not storage.disabled)
        has_plugin = any(not WITHOUT_LUNS.search(plugin.kind) for plugin in plugins)
        return has_plugin and not self._seems_static(wwid, values)

    def _seems_static(self, wwid: str, values: Mapping[str, str]) -> bool:
        has_settings = any(name != "alias" or not FRIENDLY.fullmatch(value) for name, value in values.items())
        is_passed_through = not self._named_by_guests.isdisjoint((wwid, values.get("alias")))
        return has_settings or is_passed_through or wwid in self._used_by_hosts or bool(self._with_storage(wwid))
