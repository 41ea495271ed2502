"""The answer of `pathfleet impact` in words.

With `caller_warns`, the caller prints the ports and the losses by a reboot itself, so they are left out here.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pathfleet.core.fabric.answers.messages import Advised, Sentence
from pathfleet.core.fabric.impact.answer import Impact
from pathfleet.core.fabric.model.graph import Part
from pathfleet.core.fabric.model.naming import PORTS_NAMED, Names, disk_use
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.report.notes import port_name
from pathfleet.core.text.words import count, listed, plural

_USES_IN_BRIEF = 3


class WordedImpact(Advised, frozen=True, rename="kebab"):
    """An answer in words, with the `impact` that it puts into words."""

    impact: Impact


def worded(found: Impact, san: Fabric, now: float, *, has_warnings: bool = False) -> WordedImpact:
    """Return the impact `found` in words, both short and in detail.

    With `has_warnings`, it leaves out the ports and the losses by a reboot, because the caller prints them.
    """
    details = tuple(_details(found, san, now, caller_warns=has_warnings))
    brief = tuple(_brief(found, san, caller_warns=has_warnings))
    return WordedImpact(
        found.answer,
        found.reason,
        found.is_safe,
        details,
        found,
        summary=found.summary,
        brief=brief,
        conditional=found.conditional,
    )


def _details(impact: Impact, san: Fabric, now: float, *, caller_warns: bool) -> Iterator[Sentence]:
    """Yield the lines of the long answer."""
    for failure in impact.recent_failures:
        yield Sentence(f"but {failure.text}", "yellow", indent=2)
    yield from _lun_losses(impact, san.names)
    yield from _effects_on_users(impact)
    yield from _reboot(impact, caller_warns=caller_warns)
    parts = _parts(impact, san)
    if not caller_warns:
        yield from _ports(parts, san)
    yield from _circumstances(impact, san, now)
    for note in (*_fabric_notes(parts, san), *impact.limits):
        yield Sentence(note, "dim", indent=0)


def _brief(impact: Impact, san: Fabric, *, caller_warns: bool) -> Iterator[Sentence]:
    """Yield the lines that follow the summary in the short answer."""
    reboot = [*_reboot(impact, caller_warns=caller_warns)]
    cautions = [*map(Sentence, impact.cautions)]
    yield from reboot + cautions if impact.is_safe else cautions + reboot
    if not caller_warns:
        # without a name from an admin, only its ports tell which controller is meant
        controllers = [part for part in _parts(impact, san) if part.kind == "controller"]
        unnamed = [part for part in controllers if part.id not in san.own_names]
        yield from _ports(unnamed, san)
    if impact.further_use:
        more = len(impact.further_use[_USES_IN_BRIEF:])
        rest = f"; and {more} more (--details shows all)" if more else ""
        yield Sentence(f"In use now: {'; '.join(impact.further_use[:_USES_IN_BRIEF])}{rest}")


def _parts(impact: Impact, san: Fabric) -> list[Part]:
    """Return the parts that are taken out. A node without connections is not among them."""
    return [san.parts[part_id] for part_id in impact.components if part_id in san.parts]


def _lun_losses(impact: Impact, names: Names) -> Iterator[Sentence]:
    """Yield a line for each loss, and below it the parts on which its LUNs then depend."""
    for losses, for_one_lun, for_several in (
        (impact.lost, "loses its last path", "lose their last path"),
        (impact.standby, "keeps only standby paths", "keep only standby paths"),
        (impact.unsteady, "keeps only flapping or faulty paths", "keep only flapping or faulty paths"),
        (impact.pathless, "has no path now", "have no path now"),
        (impact.single, "has a single point of failure", "have a single point of failure"),
        (impact.reduced, "keeps fewer paths", "keep fewer paths"),
        (impact.leaving, "goes offline there", "go offline there"),
    ):
        for loss in losses:
            luns = f"{count(len(loss.luns), 'LUN')} ({names.luns(loss.luns, len(loss.luns))})"
            effect = for_several if len(loss.luns) > 1 else for_one_lun
            yield Sentence(f"  {luns} on {listed(loss.nodes, len(loss.nodes))} {effect}")
            if loss.through:
                yield Sentence(f"    {listed(map(names.labeled, loss.through), len(loss.through))}", "dim")


def _effects_on_users(impact: Impact) -> Iterator[Sentence]:
    """Yield the users of the affected LUNs and disks, and how long their I/O pauses."""
    if impact.in_use is not None:  # None if it was not checked
        for line in impact.in_use or ["nothing uses them"]:
            yield Sentence(f"    {line}")
    for text in impact.affected:
        yield Sentence(text, indent=2)
    for disk in impact.disks:
        yield Sentence(f"  {disk_use(disk)}, without a map")
    if impact.pause is not None:
        yield Sentence(f"  I/O pauses for up to about {impact.pause} s during the failover to another path")


def _reboot(impact: Impact, *, caller_warns: bool) -> Iterator[Sentence]:
    """Yield the prediction for a reboot. With `caller_warns`, the caller shows harm."""
    if impact.after_reboot and not caller_warns:
        for loss in impact.after_reboot:
            yield Sentence(loss.text, "yellow")
            yield Sentence(f"  {loss.remedy}")
    for doubt in impact.after_reboot_unknown:
        text = f"not known whether all paths of {listed(doubt.nodes)} return after a reboot: {doubt.reason}"
        yield Sentence(text, "dim")
    was_checked = impact.after_reboot is not None
    if was_checked and not impact.after_reboot and not impact.after_reboot_unknown:
        yield Sentence("after a reboot, all paths return", "dim")


def _ports(parts: Iterable[Part], san: Fabric) -> Iterator[Sentence]:
    """Yield the ports of controllers and switches, because their numbers may not be those on the hardware."""
    for part in parts:
        if ports := san.ports(part):
            text = f"{san.title(part)} has the {plural(len(ports), 'port')} {listed(ports, PORTS_NAMED)}."
            yield Sentence(text[:1].upper() + text[1:], indent=0)


def _circumstances(impact: Impact, san: Fabric, now: float) -> Iterator[Sentence]:
    """Yield the maintenance windows, failures and doubts that bear on the answer."""
    for window in san.planned.windows:
        yield Sentence(f"in maintenance: {window.subject}, window {window.id}: {window.purpose}", "cyan")
    for outage in impact.past_outages:
        if outage.reason != impact.reason:
            yield Sentence(outage.reason, "yellow")
    if impact.repair_first:
        yield Sentence(f"repair first: {listed(map(san.names.labeled, impact.repair_first))}", "yellow")
        for cause in san.causes(now).causes:
            if cause.id in impact.repair_first:
                yield Sentence(f"  {cause.title}")
    for reason in san.why_unknown(impact.unknown):
        yield Sentence(f"unknown: {reason}", "magenta")
    for doubt in impact.doubts:
        yield Sentence(f"unknown: on {listed(doubt.nodes)}, {doubt.reason}", "magenta")


def _fabric_notes(parts: Iterable[Part], san: Fabric) -> list[str]:
    """Return a sentence for each fabric of these parts, with the WWNs or networks that its letter stands for."""
    notes = set()
    for part in parts:
        if addresses := san.known_as(part):
            letter = part.of or part.name  # a switch belongs to a fabric, and a fabric to nothing
            notes.add(f"Fabric {san.names.fabric(letter)} is {listed(map(port_name, addresses))}.")
    return sorted(notes)
