"""multipath.cfg, the cluster configuration of multipathd: read it and change it.

Reading accepts every text and reports problems. A change keeps everything else in the text: comments, and settings of
newer releases.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection, Iterable, Mapping
from functools import lru_cache

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config import proxmox_rules
from pathfleet.core.config.properties import check, check_together, check_typed, check_wwid, settable, unknown
from pathfleet.core.text import typed_names
from pathfleet.core.wire import sections
from pathfleet.core.wire.sections import Problem, Section, Sections
from pathfleet.errors import BadValue

#: The names of the files in the store.
FILE = "multipath.cfg"
OVERRIDES_FILE = "multipath-overrides.conf"

#: The names that udev gives to the partitions of a map.
_PARTITION = re.compile(r"-part[0-9]+$")
_DEFAULTS = "defaults"
_WWID = "wwid"
#: The number of unknown settings for which the closest known name is searched. 100,000 would take 10 s on each node.
_HINTS = 100


class Configuration(Struct, frozen=True):
    """The content of multipath.cfg: properties by name, LUNs by WWID in the order of the file.

    `problems` are errors: nodes do not apply a file that has one. `skipped` are settings that this release does not
    support: nodes apply the rest. `has_defaults` tells whether the section exists, even without a valid property.
    """

    defaults: dict[str, str] = {}
    wwids: dict[str, dict[str, str]] = {}
    problems: tuple[Problem, ...] = ()
    has_defaults: bool = False
    skipped: tuple[Problem, ...] = ()

    @property
    def empty(self) -> bool:
        """Whether nothing is configured."""
        return not (self.has_defaults or self.wwids)

    @property
    def aliases(self) -> dict[str, str]:
        """The aliases by WWID."""
        return {wwid: values["alias"] for wwid, values in self.wwids.items() if "alias" in values}

    def wwid_of(self, name: str) -> str:
        """Return the WWID of the LUN with this alias or any spelling of its WWID, or else the name itself."""
        exact = next((wwid for wwid, alias in self.aliases.items() if alias == name), None)
        return exact or typed_names.lun(name, self.names)

    @property
    def names(self) -> list[tuple[str, str | None]]:
        """WWID and alias of each LUN."""
        return [(wwid, values.get("alias")) for wwid, values in self.wwids.items()]


#: One command needs each text several times.
_read = lru_cache(maxsize=4)(sections.parse)


@lru_cache(maxsize=4)
def parse(text: str) -> Configuration:
    """Return the configuration in a text, with its problems."""
    found = _read(text)
    problems = list(found.problems)
    skipped: list[Problem] = []
    known: list[Section] = []
    for section in found.sections:
        if section.kind not in (_DEFAULTS, _WWID):
            skipped.append(Problem(section.line, f"this release does not support sections `{section.kind}`"))
        elif (trouble := _trouble(section)) is not None:
            problems.append(Problem(section.line, trouble))
        else:
            known.append(section)
    counting, replaced = sections.standing(known)
    problems += replaced
    values: dict[str, dict[str, str]] = {}
    for section in counting:
        newer = _newer(section, hints=_HINTS - len(skipped))
        skipped += newer.values()
        left = replace(section, properties=tuple(each for each in section.properties if each.line not in newer))
        values[section.id], wrong = _values(left)
        problems += wrong
    has_defaults = _DEFAULTS in values
    defaults = values.pop(_DEFAULTS, {})
    problems += _repeated_aliases(counting, values)
    return Configuration(defaults, values, _in_order(problems), has_defaults, _in_order(skipped))


def _in_order(problems: Iterable[Problem]) -> tuple[Problem, ...]:
    return tuple(sorted(problems, key=lambda one: one.line))


def _trouble(section: Section) -> str | None:
    """Return why a whole section is invalid."""
    if section.kind == _DEFAULTS:
        return None if section.id == _DEFAULTS else f"write the section of the defaults as `{_DEFAULTS}: {_DEFAULTS}`"
    try:
        check_wwid(section.id)
    except BadValue as error:
        return str(error)
    return None


def _newer(section: Section, *, hints: int) -> dict[int, Problem]:
    """Return the settings of a section that this release does not support, by line. The first `hints` have a hint."""
    found: dict[int, Problem] = {}
    for each in section.properties:
        why = unknown(each.key, each.value or "", per_lun=section.kind == _WWID, has_hint=len(found) < hints)
        if why is not None:
            found[each.line] = Problem(each.line, why)
    return found


def _values(section: Section) -> tuple[dict[str, str], list[Problem]]:
    wwid = section.id if section.kind == _WWID else None
    return sections.settle(section, lambda key, value: check(key, _plain(key, value or ""), wwid=wwid))


def _plain(key: str, value: str) -> str:
    """Return a number that Proxmox VE accepts for a LUN in the spelling of pathfleet."""
    if key in ("no-path-retry", "paths-expected") and value[-1:].isdigit() and proxmox_rules.accepts(key, value):
        return value.lstrip("+0") or "fail"
    return value


def _repeated_aliases(counting: Collection[Section], wwids: Mapping[str, dict[str, str]]) -> list[Problem]:
    """Remove an alias from all but the first of the LUNs that share it, because multipathd would choose one itself."""
    owners: dict[str, str] = {}
    problems: list[Problem] = []
    for section in counting:
        alias = wwids.get(section.id, {}).get("alias")
        if alias is not None and (owner := owners.setdefault(alias, section.id)) != section.id:
            del wwids[section.id]["alias"]
            problems.append(Problem(section.line, f"LUN {owner} already has the alias `{alias}`"))
    return problems


def set_defaults(text: str, changes: Mapping[str, str], delete: Collection[str] = ()) -> str:
    """Return the text with changed defaults, and without their section if it becomes empty. Raises BadValue."""
    delete = [*map(_name, delete)]
    found = _read(text)
    checked = _checked(changes, delete, None, found.find(_DEFAULTS, _DEFAULTS))
    merged = {name: value for name, value in {**parse(text).defaults, **checked}.items() if name not in delete}
    check_together(merged, {*checked, *delete})
    if found.find(_DEFAULTS, _DEFAULTS) is None:
        return found.add(_DEFAULTS, _DEFAULTS, checked).render() if checked else text
    changed = _changed(found, _DEFAULTS, _DEFAULTS, checked, delete)
    left = changed.find(_DEFAULTS, _DEFAULTS)
    if delete and left is not None and not left.properties:
        changed = changed.remove(_DEFAULTS, _DEFAULTS)
    return changed.render()


def without_defaults(text: str) -> str:
    """Return the text without the section of the defaults."""
    return _read(text).remove(_DEFAULTS, _DEFAULTS).render()


def add_wwid(text: str, wwid: str, properties: Mapping[str, str] | None = None) -> str:
    """Return the text with one more LUN. Raises BadValue, for example if the LUN exists."""
    check_wwid(wwid)
    found = _read(text)
    if found.find(_WWID, wwid) is not None:
        instead = "change this one instead, with `pathfleet config lun set`"
        raise BadValue("wwid", wwid, f"a LUN that is not configured yet; {instead}")
    checked = _checked(properties or {}, (), wwid)
    _refuse_taken_alias(text, wwid, checked)
    return found.add(_WWID, wwid, checked).render()


def set_wwid(text: str, name: str, changes: Mapping[str, str], delete: Collection[str] = ()) -> str:
    """Return the text with changed properties of a LUN. `name` is its WWID or its alias. Raises BadValue, NotFound."""
    found, wwid = _with_lun(text, name)
    delete = [*map(_name, delete)]
    checked = _checked(changes, delete, wwid, found.find(_WWID, wwid))
    _refuse_taken_alias(text, wwid, checked)
    return _changed(found, _WWID, wwid, checked, delete).render()


def remove_wwid(text: str, name: str) -> str:
    """Return the text without a LUN. `name` is its WWID or its alias. Raises NotFound."""
    found, wwid = _with_lun(text, name)
    return found.remove(_WWID, wwid).render()


def with_wwids(text: str, wanted: Mapping[str, Mapping[str, str]]) -> str:
    """Return the text with exactly these LUNs, whose properties must be valid. It parses each section only once."""
    old = parse(text).wwids
    lines = text.split("\n")
    for section in reversed(_read(text).sections):
        wwid = section.id
        if section.kind != _WWID or wwid not in old or old[wwid] == wanted.get(wwid):
            continue
        if wwid not in wanted:
            del lines[section.line - 1 : section.end]  # with the empty line after it
            continue
        span = slice(section.line - 1, section.end - 1)
        alone = sections.parse("\n".join(lines[span]))
        changed = _changed(alone, _WWID, wwid, wanted[wwid], old[wwid].keys() - wanted[wwid].keys())
        lines[span] = changed.render().rstrip("\n").split("\n")
    added = [_read("").add(_WWID, wwid, values).render() for wwid, values in wanted.items() if wwid not in old]
    kept = "\n".join(lines).rstrip("\n")
    return "".join((f"{kept}\n\n" if kept else "", *added))


def _with_lun(text: str, name: str) -> tuple[Sections, str]:
    found, wwid = _read(text), parse(text).wwid_of(name)
    if found.find(_WWID, wwid) is None:
        hint = typed_names.lun_hint(name, parse(text).names)
        message = f"no LUN in the configuration has the WWID or alias {name[:127]!r}{hint}; add the LUN first"
        raise typed_names.UnknownLun(message, name)
    return found, wwid


def _name(text: str) -> str:
    """Return the name of a property, also for its keyword in multipath.conf."""
    return text.replace("_", "-")


def _checked(
    changes: Mapping[str, str], delete: Collection[str], wwid: str | None, section: Section | None = None
) -> dict[str, str]:
    changes = {_name(name): value for name, value in changes.items()}
    present = {_name(line.key) for line in section.properties} if section else set()
    for name in delete:
        if name not in present:  # an edit by hand can leave a misspelled name
            settable(name, per_lun=wwid is not None)
        if name in changes:
            raise BadValue(name, changes[name], "either to set or to delete the property")
    return {name: check_typed(name, value, wwid=wwid) for name, value in changes.items()}


def _changed(found: Sections, kind: str, name: str, changes: Mapping[str, str], delete: Collection[str]) -> Sections:
    section = found.find(kind, name)
    for line in section.properties if section else ():
        if _name(line.key) in delete:
            found = found.unset(kind, name, line.key)
    for key, value in changes.items():
        found = found.set(kind, name, key, value)
    return found


def is_partition(alias: str) -> bool:
    """Return whether udev can give this name to a partition of another map."""
    return _PARTITION.search(alias) is not None


def _refuse_taken_alias(text: str, wwid: str, changes: Mapping[str, str]) -> None:
    alias = changes.get("alias")
    if alias is None:
        return
    if is_partition(alias):
        raise BadValue("alias", alias, "a name that does not end like the name of a partition, `-part1`")
    for other, properties in parse(text).wwids.items():
        if other != wwid and alias in (other, properties.get("alias")):
            raise BadValue("alias", alias, f"a name that no other LUN has; LUN {other} has this one")


def digest(data: bytes) -> str:
    """Return the digest of a file: the SHA-1 of its bytes, as on Proxmox VE. A missing file counts as empty."""
    return hashlib.sha1(data, usedforsecurity=False).hexdigest()


def combined_digest(configuration: bytes, overrides: bytes) -> str:
    """Return the digest of both files. Without overrides, it is the digest of multipath.cfg."""
    return digest(configuration + b"\0" + overrides) if overrides else digest(configuration)
