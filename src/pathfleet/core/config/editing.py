"""Set properties in the text of the overrides, and keep all its other lines."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from pathfleet.core.config import properties
from pathfleet.core.config.language import syntax
from pathfleet.core.config.language.keywords import places_of
from pathfleet.core.config.properties import BY_NAME
from pathfleet.errors import BadValue

_OVERRIDES = "overrides"


def above_devices(text: str, changes: Mapping[str, str], delete: Collection[str] = ()) -> str:
    """Return the text with a changed section `overrides`, which outranks all device entries. Raises BadValue."""
    for name in (*changes, *delete):
        row = properties.settable(name, per_lun=False)
        if (_OVERRIDES,) not in places_of(row.keyword):
            allowed = "a property that a device entry can have; set this one without `--overrides`"
            raise BadValue(name, changes.get(name, ""), allowed)
    checked = {name: properties.check_typed(name, value) for name, value in changes.items()}
    return with_properties(text, _OVERRIDES, checked, delete)


def with_properties(text: str, name: str, changes: Mapping[str, str], delete: Collection[str] = ()) -> str:
    """Return the text with changed properties in the section of that name, and without it if it becomes empty."""
    sections = [section for section in syntax.parse(text).sections if section.name == name]
    keywords = {BY_NAME[changed].keyword for changed in (*changes, *delete)}
    old = [entry for section in sections for entry in section.assignments if entry.keyword in keywords]
    wanted = {BY_NAME[changed].keyword: value for changed, value in changes.items()}
    if {entry.keyword: entry.value for entry in old} == wanted:
        return text
    gone = {entry.line for entry in old}
    lines = [line for number, line in enumerate(text.split("\n"), start=1) if number not in gone]
    added = [f"\t{keyword} {_value(value)}" for keyword, value in wanted.items()]
    return "\n".join(_with_lines_in_section(lines, name, added))


def _with_lines_in_section(lines: list[str], name: str, added: list[str]) -> list[str]:
    """Add lines to the last section of a name, or to a new one. Remove that section if it stays empty."""
    heads = [at for at, line in enumerate(lines) if line.partition("#")[0].replace("{", " {").split() == [name, "{"]]
    if not heads:
        return [f"{name} {{", *added, "}", *lines] if added else lines
    body = heads[-1] + 1
    if not added and body < len(lines) and lines[body].strip() == "}":
        return lines[: body - 1] + lines[body + 1 :]
    return [*lines[:body], *added, *lines[body:]]


def _value(value: str) -> str:
    return value if value.replace("_", "").isalnum() else syntax.quoted(value)
