"""Say in words which values a parameter accepts. A type with a pattern has its words in `Meta(extra=…)`."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import Any, Final

from msgspec import inspect

_STEP: Final = re.compile(r"[^.\[\]]+")
_LISTS: Final = (inspect.ListType, inspect.VarTupleType)


def allowed(type_: Any, where: str = "") -> str:  # noqa: ANN401 - any annotation
    """Return the values of a type, or of its part at a place such as `wwids[2]`."""
    parts = [inspect.type_info(type_)]
    for step in _STEP.findall(where):
        parts = [inner for part in parts for inner in _inside(part, step)]
    return _either(map(_words, parts)) or "another value"


def alternatives(type_: inspect.Type) -> Iterator[inspect.Type]:
    """Yield the types of a union, or the one type, without their metadata."""
    match type_:
        case inspect.Metadata():
            yield from alternatives(type_.type)
        case inspect.UnionType():
            for kind in type_.types:
                yield from alternatives(kind)
        case _:
            yield type_


def _inside(type_: inspect.Type, step: str) -> Iterator[inspect.Type]:
    for kind in alternatives(type_):
        if isinstance(kind, _LISTS):
            yield kind.item_type
        elif isinstance(kind, inspect.DictType):
            yield kind.value_type
        elif isinstance(kind, inspect.StructType):
            yield from (field.type for field in kind.fields if field.encode_name == step)


def _words(type_: inspect.Type) -> str:
    match type_:
        case inspect.Metadata():
            return str((type_.extra or {}).get("allowed") or _words(type_.type))
        case inspect.UnionType():
            return _either(map(_words, type_.types))
        case _:
            return _of_plain_type(type_)


def _of_plain_type(type_: inspect.Type) -> str:
    match type_:
        case inspect.LiteralType():
            return ", ".join(map(str, type_.values))
        case inspect.EnumType():
            return ", ".join(str(member.value) for member in type_.cls)
        case inspect.BoolType():
            return "1 or 0"
        case inspect.IntType():
            highest = type_.le if type_.lt is None else type_.lt - 1
            return "a whole number" + _bounds(type_.ge, highest)
        case inspect.FloatType():
            return "a number" + _bounds(type_.ge, type_.le)
        case inspect.StrType():
            return "a text" + _length(type_.min_length, type_.max_length, "characters")
        case inspect.ListType() | inspect.VarTupleType():
            return "a list" + _length(type_.min_length, type_.max_length, "values")
        case inspect.StructType() | inspect.DictType():
            return "an object"
        case _:
            return ""


def _either(choices: Iterable[str]) -> str:
    return ", or ".join(dict.fromkeys(filter(None, choices)))


def _bounds(lowest: float | None, highest: float | None) -> str:
    if lowest is None:
        return "" if highest is None else f" up to {highest}"
    return f" from {lowest}" if highest is None else f" from {lowest} to {highest}"


def _length(least: int | None, most: int | None, unit: str) -> str:
    if most is None:
        return f" of {least} or more {unit}" if least else ""
    return f" of {least} to {most} {unit}" if least else f" of up to {most} {unit}"
