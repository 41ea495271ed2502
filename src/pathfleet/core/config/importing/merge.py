"""Add an import to the current cluster configuration, which wins if both have a setting."""

from __future__ import annotations

from collections.abc import Mapping

from pathfleet.core.config import configuration, properties, proxmox
from pathfleet.core.config.configuration import Configuration
from pathfleet.core.config.importing.proposal import Left, Proposal
from pathfleet.errors import BadValue

_CLUSTER = "the cluster"
#: In this order, a lower limit comes before its upper limit.
_PLACES = {row.name: place for place, row in enumerate(properties.PROPERTIES)}


def merge(proposal: Proposal, there: Configuration, overrides: str) -> Proposal:
    """Return the part of a proposal that a configuration does not have yet."""
    left = list(proposal.left)
    defaults = _defaults(proposal.defaults, there.defaults, left)
    names = {properties["alias"]: wwid for wwid, properties in there.wwids.items() if "alias" in properties}
    names |= {wwid: wwid for wwid in there.wwids}
    wwids = {
        wwid: _lun(wwid, properties, there.wwids.get(wwid, {}), names, left)
        for wwid, properties in proposal.wwids.items()
    }
    if overrides and proposal.overrides and overrides != proposal.overrides:
        left.append(_kept("the custom configuration from these files", "another custom configuration"))
    return Proposal(defaults, wwids, overrides or proposal.overrides, tuple(left), proposal.warnings)


def _defaults(proposed: Mapping[str, str], there: Mapping[str, str], left: list[Left]) -> dict[str, str]:
    added: dict[str, str] = {}
    for name in sorted(proposed, key=_PLACES.__getitem__):
        value = proposed[name]
        if value != there.get(name, value):
            left.append(_kept(f"{name} {value!r}", repr(there[name])))
        elif name not in there:
            try:
                properties.check_together({**there, **added, name: value}, {name})
            except BadValue as error:
                left.append(Left(_CLUSTER, None, f"{name} {value!r}", str(error)))
            else:
                added[name] = value
    return added


def _lun(
    wwid: str, proposed: Mapping[str, str], there: Mapping[str, str], names: Mapping[str, str], left: list[Left]
) -> dict[str, str]:
    added: dict[str, str] = {}
    for name, value in proposed.items():
        if name in there:
            if value != there[name]:
                left.append(_kept(f"{name} {value!r} of LUN {wwid}", repr(there[name])))
        elif name == "alias" and configuration.is_partition(value):
            left.append(Left(_CLUSTER, None, f"alias {value!r} of LUN {wwid}", "it ends like the name of a partition"))
        elif name == "alias" and names.get(value, wwid) != wwid:
            left.append(_kept(f"alias {value!r} of LUN {wwid}", f"this name for LUN {names[value]}"))
        else:
            added[name] = value
    return added


def for_proxmox(proposal: Proposal, there: Configuration) -> Proposal:
    """Return a proposal that reports what Proxmox VE cannot add to a configuration as not imported."""
    wwids, left = {wwid: {**values} for wwid, values in proposal.wwids.items()}, [*proposal.left]
    for each in proxmox.ignored(proposal.wwids, there.wwids):
        if each.name == "wwid":
            del wwids[each.wwid]
        else:
            del wwids[each.wwid][each.name]
        left.append(Left(_CLUSTER, None, str(each), "Proxmox VE does not support it; the files of the node keep it"))
    return Proposal(proposal.defaults, wwids, proposal.overrides, tuple(left), proposal.warnings)


def _kept(what: str, ours: str) -> Left:
    return Left(_CLUSTER, None, what, f"it already has {ours}, which stays")


def text(merged: Proposal, there: str) -> str:
    """Return the text of multipath.cfg with a merged proposal added."""
    if merged.defaults:
        there = configuration.set_defaults(there, merged.defaults)
    known = configuration.parse(there).wwids
    for wwid in merged.wwids.keys() & known.keys():
        if merged.wwids[wwid]:
            there = configuration.set_wwid(there, wwid, merged.wwids[wwid])
    fresh = [wwid for wwid in merged.wwids if wwid not in known]
    for wwid in fresh[:1]:
        there = configuration.add_wwid(there, wwid, merged.wwids[wwid])
    # each LUN as a separate text, because adding one parses the whole text, and there can be thousands
    return there + "".join(configuration.add_wwid("", wwid, merged.wwids[wwid]) for wwid in fresh[1:])
