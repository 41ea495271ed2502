"""Read YAML into mappings, lists and texts that know their lines.

No text becomes a number or a boolean, so `no`, `010` and a WWID of digits stay as they were typed.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final, TypeAlias

import yaml

from pathfleet.errors import BadRequest, Refused

#: The parser in C is ten times as fast, but PyYAML can be built without it.
_LOADER: Final = yaml.CBaseLoader if yaml.__with_libyaml__ else yaml.BaseLoader
_DEPTH_LIMIT: Final = 8


class Text(str):
    """A key or a value with its `line`. `style` is its quote, `|` or `>`, or empty."""

    __slots__ = ("line", "style")
    line: int
    style: str


Value: TypeAlias = "Text | list[Value] | dict[Text, Value]"


class BadLine(BadRequest):
    """A line of a file is invalid."""

    def __init__(self, line: int, why: str) -> None:
        super().__init__({"file": f"line {line}: {why}"}, f"line {line}: {why}")


def line_of(text: str) -> int:
    """Return the line of a text that `read` has returned."""
    return text.line if isinstance(text, Text) else 1


@contextmanager
def at(text: str) -> Iterator[None]:
    """Raise a refusal of the body as BadLine, with the line of a text."""
    try:
        yield
    except Refused as error:
        raise BadLine(line_of(text), str(error)) from error


def read(content: str) -> Value | None:
    """Return the only document in a text, None if it has none. Raises BadLine."""
    if control := yaml.reader.Reader.NON_PRINTABLE.search(content):
        raise BadLine(content.count("\n", 0, control.start()) + 1, f"remove the character {control[0]!r}")
    events = yaml.parse(content, _LOADER)
    document = None
    try:
        for event in events:
            if isinstance(event, yaml.DocumentStartEvent) and document is not None:
                raise BadLine(_line(event), "a second document begins here; a file can have only one")
            if isinstance(event, yaml.NodeEvent):
                document = _value(event, events, depth=0)
    except yaml.MarkedYAMLError as error:
        raise _not_yaml(error, content) from None
    return document


def _not_yaml(error: Any, content: str) -> BadLine:  # noqa: ANN401 - the stubs make its marks optional
    why = f"invalid YAML: {error.problem}"
    if error.context_mark and error.context_mark.line != error.problem_mark.line:
        why += f" {error.context} from line {error.context_mark.line + 1}"
    remedy = "check the colons and quotes, and indent with spaces"
    if "\N{NO-BREAK SPACE}" in content:  # from a web page; it looks right in an editor
        remedy = "replace each no-break space (U+00A0) with a plain one"
    return BadLine(error.problem_mark.line + 1, f"{why}; {remedy}")


def _line(event: Any) -> int:  # noqa: ANN401 - likewise
    return int(event.start_mark.line) + 1


def _value(event: yaml.Event, following: Iterator[yaml.Event], depth: int) -> Value:
    """Return the value that begins with an event."""
    # a few aliases can stand for billions of values
    if isinstance(event, yaml.AliasEvent) or getattr(event, "tag", None):
        raise BadLine(_line(event), "YAML aliases (`*`) and tags (`!`) are not supported; write the value, in quotes")
    if depth > _DEPTH_LIMIT:
        raise BadLine(_line(event), "the values are nested too deeply")
    if isinstance(event, yaml.ScalarEvent):
        text = Text(event.value)
        text.line = _line(event)
        text.style = event.style or ""
        return text
    items = []
    while not isinstance(inner := next(following), yaml.CollectionEndEvent):
        items.append(_value(inner, following, depth + 1))
    if isinstance(event, yaml.SequenceStartEvent):
        return items
    mapping: dict[Text, Value] = {}
    for key, value in zip(items[::2], items[1::2], strict=True):
        if not isinstance(key, Text):
            raise BadLine(_line(event), "a key must be a text, not a list or a mapping")
        if key in mapping:
            first = next(other for other in mapping if other == key)
            raise BadLine(key.line, f"{key[:127]!r} is already in line {first.line}")
        mapping[key] = value
    return mapping
