"""Read and change files in Proxmox's SectionConfig format.

    KIND: ID
            PROPERTY VALUE

The reader accepts the same text as Proxmox's reader, and reports lines that Proxmox ignores as a Problem. A change
leaves all other lines as they are, including comments and unknown sections. Proxmox's own writer drops comments.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Mapping

from msgspec import Struct

from pathfleet.errors import PathfleetError

# Perl's \s for bytes. Lines end only at LF, so a CR is a blank at the end of its line.
_BLANKS = " \t\r\f\v"
_WORD = re.compile(r"\S+", re.ASCII)
_KEY_AND_VALUE = re.compile(r"(\S+)\s*(.*)", re.ASCII | re.DOTALL)
_BETWEEN = re.compile(r"[;,\s\0]+", re.ASCII)
_LINE_FEEDS = "save the file with line feeds and without carriage returns"


class Problem(Struct, frozen=True):
    """Text in line `line` (from 1) that Proxmox ignores."""

    line: int
    message: str


class Property(Struct, frozen=True):
    """A line `KEY VALUE` of a section. `value` is None if the line has only a key."""

    key: str
    value: str | None
    line: int


class Section(Struct, frozen=True):
    """A section from its header in line `line` to the empty line `end`, which is not part of it."""

    kind: str
    id: str
    line: int
    end: int
    properties: tuple[Property, ...] = ()

    def first(self, key: str) -> Property | None:
        """Return the first property with a key. Only that one counts."""
        return next((found for found in self.properties if found.key == key), None)


class Sections(Struct, frozen=True):
    """The lines of a file, with its sections and problems. Each change returns new Sections."""

    lines: tuple[str, ...]
    sections: tuple[Section, ...]
    problems: tuple[Problem, ...]
    fold: bool = False

    def render(self) -> str:
        """Return the text."""
        return "\n".join(self.lines)

    def find(self, kind: str, name: str) -> Section | None:
        """Return the last section of this kind and id. Only that one counts."""
        return next((found for found in reversed(self.sections) if (found.kind, found.id) == (kind, name)), None)

    def set(self, kind: str, name: str, key: str, value: str, *, required: Collection[str] = ()) -> Sections:
        """Set a property of an existing section, in its line or in a new one.

        `required` are the mandatory keys of the section's kind, which are written first. Raises ValueError if the
        format does not allow the value, and KeyError if there is no such section.
        """
        section = self._section(kind, name)
        written = _written(key, value)
        lines = list(self.lines)
        if (old := section.first(key)) is not None:
            lines[old.line - 1] = _rewritten(lines[old.line - 1], old, value)
            return _read(lines, self.fold)
        rank = _rank(required)
        place = max((found.line for found in section.properties if rank(found.key) < rank(key)), default=section.line)
        lines.insert(place, written + ("\r" if lines[section.line - 1].endswith("\r") else ""))
        if place == len(lines) - 1:
            lines.append("")
        return _read(lines, self.fold)

    def unset(self, kind: str, name: str, key: str) -> Sections:
        """Remove a property with its duplicates, because the next one would count. Raises KeyError like `set`."""
        gone = {found.line for found in self._section(kind, name).properties if found.key == key}
        return _read([line for number, line in enumerate(self.lines, 1) if number not in gone] or [""], self.fold)

    def add(self, kind: str, name: str, properties: Mapping[str, str], *, required: Collection[str] = ()) -> Sections:
        """Append a section. Raises ValueError if the format does not allow it."""
        header = f"{kind}: {name}"
        if _header(header) != (kind, name) or _is_comment(header) or "\n" in header:
            raise ValueError(f"{header!r} is not a valid section header")
        lines = list(self.lines)
        if lines[-1]:
            lines.append("")
        if len(lines) > 1 and lines[-2]:
            lines.append("")
        keys = sorted(properties, key=_rank(required))
        lines[-1:] = [header, *(_written(key, properties[key]) for key in keys), "", ""]
        return _read(lines, self.fold)

    def remove(self, kind: str, name: str) -> Sections:
        """Remove a section, with its duplicates and the empty line after each. Raises KeyError like `set`."""
        self._section(kind, name)
        lines = list(self.lines)
        for section in reversed(self.sections):
            if (section.kind, section.id) != (kind, name):
                continue
            if section.end > len(lines):
                lines.append("")
            has_empty_line = section.end < len(lines) and not lines[section.end - 1]
            del lines[section.line - 1 : section.end - 1 + has_empty_line]
        return _read(lines, self.fold)

    def _section(self, kind: str, name: str) -> Section:
        section = self.find(kind, name)
        if section is None:
            raise KeyError(f"{kind}: {name}")
        return section


def parse(text: str, *, fold: bool = False) -> Sections:
    """Return the sections of any text.

    `fold` is for storage.cfg: kinds become lower case, and no problem quotes a line, which can hold a password.
    """
    return _read(text.split("\n"), fold)


def _read(lines: list[str], fold: bool) -> Sections:
    sections: list[Section] = []
    problems: list[Problem] = []
    number, quoted = 0, (lambda _: "the line") if fold else _quoted
    while number < len(lines):
        line = lines[number]
        number += 1
        if number == 1 and "\r" in line.rstrip(_BLANKS) and not any(lines[1:]):
            problems.append(Problem(number, f"the whole file counts as one line; {_LINE_FEEDS}"))
        if _ends_section(line) or _is_comment(line):
            continue
        header = _header(line)
        if header is None:
            problems.append(Problem(number, f"{quoted(line)} is outside of any section and ignored"))
            continue
        end = next((at for at in range(number, len(lines)) if _ends_section(lines[at])), len(lines))
        properties, ignored = _body(lines[number:end], number + 1, quoted)
        kind, name = header
        sections.append(Section(kind.lower() if fold else kind, name, number, end + 1, properties))
        problems += ignored
        number = end
    return Sections(tuple(lines), tuple(sections), tuple(problems), fold)


def _body(
    lines: Iterable[str], start: int, quoted: Callable[[str], str]
) -> tuple[tuple[Property, ...], list[Problem]]:
    properties: list[Property] = []
    problems: list[Problem] = []
    for number, line in enumerate(lines, start):
        if _is_comment(line):
            continue
        found = _property(line)
        if found is not None:
            properties.append(Property(*found, number))
        elif line == "\r":
            problems.append(Problem(number, f"this line does not end its section; {_LINE_FEEDS}"))
        elif not line.strip(_BLANKS):
            problems.append(Problem(number, "a line of blanks does not end a section; it must be empty"))
        elif _header(line):
            problems.append(
                Problem(number, f"{quoted(line)} does not start a section without an empty line before it")
            )
        else:
            problems.append(Problem(number, f"{quoted(line)} is not indented and ignored"))
    return tuple(properties), problems


def _ends_section(line: str) -> bool:
    # Perl treats "0" as false, so Proxmox also ends a section there.
    return line in ("", "0")


def _is_comment(line: str) -> bool:
    return line.lstrip(_BLANKS).startswith("#")


def _header(line: str) -> tuple[str, str] | None:
    """Return kind and id of a line `KIND: ID` or `KIND:ID` without indentation."""
    words = _WORD.findall(line)
    if not 1 <= len(words) <= 2 or line[0] in _BLANKS:
        return None
    if len(words) == 2:
        return (words[0][:-1], words[1]) if words[0].endswith(":") and len(words[0]) > 1 else None
    colon = words[0].rfind(":", 1, len(words[0]) - 1)
    return (words[0][:colon], words[0][colon + 1 :]) if colon > 0 else None


def _property(line: str) -> tuple[str, str | None] | None:
    found = _KEY_AND_VALUE.fullmatch(line.strip(_BLANKS)) if line[:1] in tuple(_BLANKS) else None
    return (found[1], found[2] or None) if found else None


def _quoted(line: str) -> str:
    return repr(line if len(line) <= 60 else line[:60] + "…")


def _written(key: str, value: str) -> str:
    """Return the line of a property as Proxmox writes it."""
    line = f"\t{key} {value}"
    if "\n" in line or "\r" in line or _is_comment(line) or _property(line) != (key, value):
        raise ValueError(f"{key!r} with {value!r} is not a valid property")
    return "\tdisable" if (key, value) == ("disable", "1") else line


def _rewritten(line: str, old: Property, value: str) -> str:
    """Return the line with another value and the same blanks."""
    if old.value == value:
        return line
    text = line.rstrip(_BLANKS)
    before = text + " " if old.value is None else text[: len(text) - len(old.value)]
    return before + value + line[len(text) :]


def _rank(required: Collection[str]) -> Callable[[str], tuple[int, str]]:
    first = {"comment": 0, "disable": 1}
    return lambda key: (first.get(key, 2 if key in required else 3), key)


def standing(sections: Collection[Section]) -> tuple[list[Section], list[Problem]]:
    """Return the last section of each id, whatever its kind. Only these count."""
    last = {section.id: section for section in sections}
    problems = [
        Problem(section.line, f"section `{section.id}` is ignored, because line {last[section.id].line} repeats it")
        for section in sections
        if section is not last[section.id]
    ]
    return [section for section in sections if section is last[section.id]], problems


def settle(section: Section, check: Callable[[str, str | None], str]) -> tuple[dict[str, str], list[Problem]]:
    """Return the first valid value of each key. `check` returns its usual form, or raises PathfleetError."""
    values: dict[str, str] = {}
    problems: list[Problem] = []
    for found in section.properties:
        if found.key in values:
            problems.append(Problem(found.line, f"`{found.key}` is repeated; only the first one counts"))
            continue
        try:
            values[found.key] = check(found.key, found.value)
        except PathfleetError as error:
            problems.append(Problem(found.line, str(error)))
    return values, problems


def listed(value: str) -> list[str]:
    """Return the words of a value that is a list, such as `nodes`."""
    return [word for word in _BETWEEN.split(value) if word]
