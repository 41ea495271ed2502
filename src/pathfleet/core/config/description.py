"""The YAML file of `pathfleet config export` and `load`, which describes the configuration of a cluster."""

from __future__ import annotations

import re
import sys
import textwrap
from collections.abc import Mapping, Sequence
from typing import Final

import yaml
from msgspec import Struct

from pathfleet.core.text import placed_yaml, typed_names
from pathfleet.core.text.placed_yaml import BadLine, Text, Value

VERSION: Final = "1"
#: In bytes. An export of 4,000 LUNs with aliases and names has less than a fifth of this.
SIZE_LIMIT: Final = 4 * 1024 * 1024

_KEYS: Final = ("version", "defaults", "luns", "custom", "names", "on-demand", "joined", "end")
_HEAD: Final = f"# For `pathfleet config load`. It has no reservation keys.\nversion: {VERSION}\n"
_END: Final = "# Keep this line last. It shows that the file is not cut.\nend: true\n"
#: The numbers that every reader of YAML writes back unchanged.
_NUMBER: Final = re.compile(r"0|[1-9][0-9]{0,9}")
#: How other programs write a LUN without properties.
_NOTHING: Final = ("", "~", "null")


class Description(Struct, frozen=True, kw_only=True):
    """The sections of the file. One that is absent is None, and leaves the cluster as it is.

    `joined` has the ids of arrays that are one, the whole one first, and those of controllers that are one.
    """

    defaults: Mapping[str, str] | None = None
    luns: Mapping[str, Mapping[str, str]] | None = None
    custom: str | None = None
    names: Mapping[str, str] | None = None
    on_demand: Sequence[str] | None = None
    joined: Sequence[Sequence[str]] | None = None


class _Dumper(yaml.SafeDumper):
    """Also quotes what only YAML 1.2 reads as a number, such as a WWID of digits and one `e`."""


_Dumper.add_implicit_resolver("!quoted", re.compile(r"[-+.]*[0-9][0-9._eEo+-]*$"), None)
_Dumper.add_representer(type(None), lambda dumper, _: dumper.represent_scalar("tag:yaml.org,2002:null", ""))


def text(described: Description) -> str:
    """Return the file with all sections. Equal configurations give equal files."""
    luns = {wwid: _with_numbers(values) or None for wwid, values in (described.luns or {}).items()}
    sections = (
        _HEAD,
        _section("defaults", _with_numbers(described.defaults or {})),
        _section("luns", luns),
        _custom_section(described.custom or ""),
        _section("names", dict(described.names or {})),
        _section("on-demand", sorted(described.on_demand or ())),
        _section("joined", sorted(map(list, described.joined or ()))),
        _END,
    )
    return "\n".join(sections)


def _with_numbers(values: Mapping[str, str]) -> dict[str, str | int]:
    return {name: int(value) if _NUMBER.fullmatch(value) else value for name, value in values.items()}


def _section(key: str, value: object) -> str:
    return yaml.dump({key: value}, Dumper=_Dumper, allow_unicode=True, width=sys.maxsize)


def _custom_section(custom: str) -> str:
    """Return the text as a block, which PyYAML does not write for a text with tabs."""
    if not custom or not re.sub(r"[\t\n]", "", custom).isprintable():
        return _section("custom", custom)
    indentation = "2" if custom[0].isspace() else ""  # otherwise the first line shows it
    return f"custom: |{indentation}\n{textwrap.indent(custom, '  ')}"


def read(content: str) -> Description:
    """Return the sections of a whole file, with texts that know their lines. Raises BadLine."""
    document = placed_yaml.read(content)
    if not isinstance(document, dict) or "version" not in document:
        raise BadLine(1, f"the file is empty or lacks `version: {VERSION}`; start from `pathfleet config export`")
    keys: dict[str, Text] = {key: key for key in document}
    if document[keys["version"]] != VERSION:
        raise BadLine(keys["version"].line, f"this release reads only `version: {VERSION}`; for a later one, upgrade")
    for key in document:
        if key not in _KEYS:
            why = f"unknown key {key[:80]!r}{typed_names.hint(key, _KEYS)}; the keys are {', '.join(_KEYS)}"
            raise BadLine(key.line, why)
    if [*document][-1] != "end" or str(document[keys["end"]]).lower() != "true":
        raise BadLine(
            content.rstrip().count("\n") + 1, "the file may be cut, because it does not end with `end: true`"
        )
    readers = {
        "defaults": _properties,
        "luns": _luns,
        "custom": _custom,
        "names": _names,
        "on-demand": _texts,
        "joined": _groups,
    }
    sections = {key.replace("-", "_"): readers[key](key, value) for key, value in document.items() if key in readers}
    return Description(**sections)  # type: ignore[arg-type]  # each reader returns the type of its field


def _mapping(key: Text, value: Value) -> dict[Text, Value]:
    # a template without its data leaves only the key, and that must not remove everything
    if not isinstance(value, dict):
        raise BadLine(key.line, f"{key[:127]!r} needs indented lines of `KEY: VALUE`, or `{{}}` for none")
    return value


def _list(key: Text, value: Value) -> list[Value]:
    if not isinstance(value, list):
        raise BadLine(key.line, f"{key!r} needs a list such as `[a, b]`, or `[]` for none")
    return value


def _text(key: Text, value: Value) -> Text:
    if not isinstance(value, Text):
        raise BadLine(key.line, f"{key[:127]!r} needs a text; write it in quotes if it has a colon or brackets")
    return value


def _texts(key: Text, value: Value) -> list[Text]:
    return [_text(key, item) for item in _list(key, value)]


def _groups(key: Text, value: Value) -> list[list[Text]]:
    return [_texts(key, group) for group in _list(key, value)]


def _names(key: Text, value: Value) -> dict[Text, Text]:
    return {owner: _text(owner, name) for owner, name in _mapping(key, value).items()}


def _luns(key: Text, value: Value) -> dict[Text, dict[Text, str]]:
    luns = _mapping(key, value)
    return {wwid: {} if values in _NOTHING else _properties(wwid, values) for wwid, values in luns.items()}


def _properties(key: Text, value: Value) -> dict[Text, str]:
    values: dict[Text, str] = {}
    for name, given in _mapping(key, value).items():
        is_node_list = name == "nodes" and isinstance(given, list)
        values[name] = ",".join(_texts(name, given)) if is_node_list else _text(name, given)
    return values


def _custom(key: Text, value: Value) -> Text:
    # these styles join the lines, so that a comment in the first one would swallow all others
    if not isinstance(value, Text) or value.style in ("", ">"):
        raise BadLine(key.line, 'write `custom: |` and the indented text below it, or `custom: ""` for none')
    return value
