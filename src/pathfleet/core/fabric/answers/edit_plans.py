"""The plan of an edit of the notes. An edit changes no node, and another edit undoes it."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from pathfleet.core.fabric.model.ids import PartId
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.report.notes import LUN, Notes
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.words import listed


def plan_edit(before: Notes, after: Notes, names: Names, namesakes: Callable[[str, str], str | None]) -> ChangePlan:
    """Return the plan that turns some notes into others.

    `namesakes` takes a name and the WWID of its LUN, and returns a warning if that name stands for other LUNs too.
    """
    changes = tuple(dict.fromkeys(_differences(before, after, names)))
    if not changes:
        return ChangePlan(no_change="that is already so")
    warnings = []
    for owner, name in after.names.items():
        is_new_lun_name = owner.startswith(LUN) and before.names.get(owner) != name
        if is_new_lun_name and (warning := namesakes(name, owner.removeprefix(LUN))):
            warnings.append(warning)
    question = "Set this name anyway?" if warnings else None
    return ChangePlan(changes=changes, warnings=tuple(warnings), question=question)


def _differences(before: Notes, after: Notes, names: Names) -> Iterator[str]:
    if before.letters != after.letters:  # names and replacements only follow the new ids
        for address, letter in after.letters.items():
            if before.letters[address] != letter:
                yield f"fabric {before.letters[address]} becomes fabric {letter}"
        return
    yield from _changed_names(before, after)
    yield from _changed_joins(before, after, names)
    for scope in sorted({*before.on_demand} - {*after.on_demand}):
        yield f"expect the LUNs of {scope} at all times"
    for scope in sorted({*after.on_demand} - {*before.on_demand}):
        yield f"expect the LUNs of {scope} only while something uses them"
    for part, time in after.replaced.items():
        if before.replaced.get(part) != time:
            yield f"stop counting the past losses of {part}"


def _changed_names(before: Notes, after: Notes) -> Iterator[str]:
    for owner in sorted({*before.names, *after.names}):
        if owner not in after.names:
            yield f"remove the name {before.names[owner]} of {owner}"
        elif before.names.get(owner) != after.names[owner]:
            yield f"give {owner} the name {after.names[owner]}"


def _changed_joins(before: Notes, after: Notes, names: Names) -> Iterator[str]:
    for member in sorted({*before.joined, *after.joined}):
        if member not in after.joined:
            yield f"separate array {names.array(member)} from array {names.array(before.joined[member])}"
        elif before.joined.get(member) != after.joined[member]:
            yield f"treat array {names.array(member)} as a part of array {names.array(after.joined[member])}"
    for group in sorted({*before.controllers} - {*after.controllers}):
        yield f"end the group of {listed(_controller(part_id, names) for part_id in group)}"
    for group in sorted({*after.controllers} - {*before.controllers}):
        yield f"treat {listed(_controller(part_id, names) for part_id in group)} as one controller"


def _controller(part_id: str, names: Names) -> str:
    array, _, number = PartId.parse(part_id).name.rpartition("/")
    return f"controller {names.own.get(part_id, number)} of array {names.array(array)}"
