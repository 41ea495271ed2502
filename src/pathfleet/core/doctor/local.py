"""Run the rules that need the facts of one node, and return what the node publishes."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.core.doctor.diagnosis import run
from pathfleet.core.doctor.findings import FILLED_BY_NODES, SEVERITIES, Examined, Match, Rule
from pathfleet.core.doctor.problems.examined import SUBJECT_LIMIT, lacking
from pathfleet.core.doctor.rules import RULES
from pathfleet.core.doctor.traits import with_paths_still_empty
from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.core.report.examination import (
    EMPTY,
    PHYSICAL_VOLUMES,
    REJECTING,
    TEXT_LIMIT,
    Examination,
    LocalMatch,
    marks,
    trait,
)
from pathfleet.core.storage.lun_sources import shared_group
from pathfleet.core.text.words import shortened
from pathfleet.core.use import fstab, libvirt
from pathfleet.core.wire.reasons import Unread

_UNEXAMINED_LIMIT: Final = 10
#: More LUNs with one match are named by their marks.
_LUNS_ALONE: Final = 3
_BYPASSING: Final = ("lvm-on-component-device", "component-device-in-use")
_BYPASSED_LIMIT: Final = 50


def examination(facts: NodeFacts, context: Examined | None = None, before: Examination | None = None) -> Examination:
    """Return the result of a node. `context` has the files of the cluster.

    A match from `before` stays if the facts that it rests on cannot be read now.
    """
    facts = with_paths_still_empty(facts, context.earlier if context else None)
    # reports have the flags, and are newer
    maps = facts.maps and tuple(replace(map_, flags=()) if map_.flags else map_ for map_ in facts.maps)
    examined = replace(context or Examined(facts.time), facts={facts.node: replace(facts, maps=maps)}, mutes=())
    (found, failed), lacks = run(examined, (rule for rule in RULES if rule.is_local)), lacking(facts)
    evident = _without_lvm(found, examined, facts.node)
    matches = [
        LocalMatch(
            rule.code,
            match.severity or rule.severity,
            match.kind,
            shortened(match.subject, SUBJECT_LIMIT),
            shortened(match.seen, TEXT_LIMIT),
            {key: name for key, name in match.names.items() if key in FILLED_BY_NODES and len(name) <= TEXT_LIMIT},
            _used(rule, lacks | {"lvm"} if (rule.code, match.subject) in evident else lacks),
            advice=rule.is_advice or match.is_advice,
            key=match.key,
        )
        for rule, match in found
        if match.nodes == (facts.node,) and match.kind != "cause"
    ]
    mapped = {map_.wwid for map_ in facts.maps or ()}
    details = {(rule.code, match.subject): match.evidence.detail or match.evidence.common for rule, match in found}
    matches = [*_grouped(matches, mapped, details)]
    new = {(each.code, each.subject) for each in matches}
    earlier = (each for each in (before.matches if before else ()) if not lacks.isdisjoint(each.used))
    matches += [each for each in earlier if (each.code, each.subject) not in new]
    gaps = sorted(facts.unexamined, key=lambda each: not each.counts)[:_UNEXAMINED_LIMIT]
    unexamined = [(each.what, each.why) for each in gaps]
    uncounted = {each.what for each in gaps}.difference(each.what for each in gaps if each.counts)
    unexamined += [(f"rule {rule.code}", f"a defect of pathfleet: {error!r}") for rule, error in failed]
    bypassed = [each.subject for each in matches if each.code in _BYPASSING and each.subject]
    bypassed += examined.earlier.bypassed if examined.earlier else ()
    shared_groups = set(map(shared_group, examined.storages.storages.values()))
    return replace(
        _traits(facts, examined),
        boot=examined.next_boots.get(facts.node),
        bypassed=tuple(sorted([wwid for wwid in dict.fromkeys(bypassed) if wwid not in mapped][:_BYPASSED_LIMIT])),
        matches=tuple(sorted(matches, key=lambda each: (each.advice, SEVERITIES.index(each.severity)))),
        unexamined=tuple((shortened(what), shortened(why, 300)) for what, why in unexamined),
        kinds=(*(gap.kind for gap in gaps), *(Unread.OTHER for _ in failed)),
        uncounted=tuple(sorted(map(shortened, uncounted))),
        group_backups={group: backup for group, backup in facts.group_backups.items() if group in shared_groups},
    )


def _traits(facts: NodeFacts, examined: Examined) -> Examination:
    """Return the traits of a node. While its disks or maps cannot be read, paths that rejected requests stay so."""
    current, earlier = examined.results[facts.node], examined.earlier
    needs = fstab.traits(facts.boot, earlier) | libvirt.traits(facts.boot, earlier)
    current = replace(current, traits=current.traits | needs)
    if examined.notes.on_demand and facts.physical_volumes:
        current = replace(current, traits=current.traits | {PHYSICAL_VOLUMES: trait({"": facts.physical_volumes})})
    has_read_paths = facts.disks is not None and facts.maps is not None
    if has_read_paths or earlier is None:
        return current
    kept = {name: text for name, text in earlier.traits.items() if name in (REJECTING, EMPTY)}
    return replace(current, traits=current.traits | kept)


def _used(rule: Rule, unused: Collection[str]) -> tuple[str, ...]:
    """Return the facts that a match rests on."""
    return tuple(need for need in rule.needs if need not in unused)


def _without_lvm(found: Iterable[tuple[Rule, Match]], examined: Examined, node: str) -> set[tuple[str, str]]:
    """Return code and subject of the matches that need no view of LVM. An examination without it can end those."""
    rules = {rule.code: rule for rule, _ in found if "lvm" in rule.needs}
    blind = replace(examined, facts={node: replace(examined.facts[node], lvm=None)})
    return {(rule.code, match.subject) for rule, match in run(blind, rules.values())[0]}


def _grouped(
    matches: Iterable[LocalMatch], mapped: set[str], details: Mapping[tuple[str, str], str]
) -> Iterator[LocalMatch]:
    """Yield the matches, with one for many maps that have the same evidence. Readers add the nodes to that.

    `details` has the evidence without the node, by code and subject.
    """
    alike: dict[object, list[LocalMatch]] = {}
    for each in matches:
        is_of_map = each.kind == "lun" and each.subject in mapped and not each.names
        alike.setdefault((each.code, each.severity, each.seen) if is_of_map else id(each), []).append(each)
    for of in alike.values():
        if of[_LUNS_ALONE:]:
            seen = shortened(details.get((of[0].code, of[0].subject)) or of[0].seen, TEXT_LIMIT)
            yield replace(of[0], subject="", seen=seen, luns=marks(each.subject for each in of))
        else:
            yield from of
