"""The properties of the cluster configuration: where they can be set, which values they accept, their reference."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from typing import Literal

from msgspec import Struct

from pathfleet.core.config.language.keywords import DEFAULTS, LUN, SETTABLE, WITH_BACKPORTS, Keyword, places_of
from pathfleet.core.config.language.values import Kind, near, words
from pathfleet.core.config.releases import release, releases
from pathfleet.errors import BadValue

#: The oldest multipath-tools that pathfleet renders files for.
OLDEST = "0.8.5"
#: The property that decides whether LUNs outside of the allowlist get maps, and its default.
POLICY, STRICT = "find-multipaths", "strict"

_WWID = re.compile(r"[!#-.0-~]{1,127}")
_LIKE_A_WWID = re.compile(r"(?:[0-9]?[0-9a-fA-F]{16}|[0-9]?[0-9a-fA-F]{32}|(?:eui|naa|nvme|uuid)\..*)")


class Property(Struct, frozen=True, rename="kebab"):
    """A property: its purpose, and the values that it accepts.

    These are the `words`, and the numbers from `minimum` to `maximum` or the texts that `form` describes. `default` is
    multipath's own, None if it depends on the device. `since` is the release of multipath-tools that added it,
    `newer-words` has words that are newer, `until` is the first release that ignores it. `fixed` is the only value
    that works in a cluster. If `rendered` is false, only pathfleet reads the property.
    """

    name: str
    help: str
    kind: Literal["boolean", "words", "number", "features", "text", "alias", "nodes"] = "words"
    words: tuple[str, ...] = ()
    minimum: int | None = None
    maximum: int | None = None
    unit: str | None = None
    pattern: str | None = None
    form: str | None = None
    default: str | None = None
    since: str | None = None
    newer_words: dict[str, str] = {}
    in_defaults: bool = True
    in_wwid: bool = False
    fixed: str | None = None
    deprecated: str | None = None
    until: str | None = None
    rendered: bool = True

    @property
    def keyword(self) -> str:
        """Its name in multipath.conf."""
        return self.name.replace("-", "_")

    @property
    def allowed(self) -> str:
        """The accepted values, for people."""
        allowed = _accepted(_KEYWORDS[self.keyword]).allowed
        return f"only {allowed}" if self.fixed else allowed

    def is_for(self, *, per_lun: bool) -> bool:
        """Return whether it can be set for a LUN, or else in the defaults."""
        return self.in_wwid if per_lun else self.in_defaults


def _accepted(row: Keyword) -> Kind:
    return words(row.fixed) if row.fixed else row.settable or row.kind


def _property(row: Keyword) -> Property:
    accepted, kind = _accepted(row), _kind(row)
    return Property(
        row.name.replace("_", "-"),
        row.help,
        kind,
        accepted.words,
        accepted.least,
        accepted.most,
        accepted.unit,
        accepted.pattern if kind == "text" else None,
        accepted.form,
        default="no" if row.default is None and "no" in accepted.words else row.default,
        since=row.since,
        newer_words={word: since for word, since in row.newer.items() if word in accepted.words},
        in_defaults="D" in row.where,
        in_wwid=row.fixed is None and ("M" in row.where or not row.where),
        fixed=row.fixed,
        deprecated=f"multipath-tools {row.ignored} and later ignore it" if row.ignored else row.deprecated,
        until=row.ignored,
        rendered=bool(row.where),
    )


def _kind(row: Keyword) -> Literal["boolean", "words", "number", "features", "text", "alias", "nodes"]:
    kind = row.settable or row.kind
    match row.name:
        case "alias" | "nodes" | "features":
            return row.name
        case _ if kind.least is not None:
            return "number"
        case _ if "yes" in kind.words and STRICT not in kind.words:
            return "boolean"
    return "text" if kind.form else "words"


_KEYWORDS = {row.name: row for row in SETTABLE}
PROPERTIES = tuple(map(_property, SETTABLE))
BY_NAME = {row.name: row for row in PROPERTIES}


def check(name: str, value: str, *, wwid: str | None = None) -> str:
    """Return a value as the file has it, for the LUN `wwid` or, without one, for the defaults. Raises BadValue."""
    row = settable(name, per_lun=wwid is not None)
    keyword, written = _KEYWORDS[row.keyword], value
    if row.kind in ("boolean", "words"):
        same = keyword.kind.canonical
        written = next((word for word in row.words if same(word) == same(value)), value)
    elif row.kind == "nodes":
        written = ",".join(sorted({*re.findall(r"[^,;\s]+", value)}))
    is_other_lun = name == "alias" and written != wwid and _LIKE_A_WWID.fullmatch(written)
    if is_other_lun or _accepted(keyword).why_not(written, exact=True) or keyword.kind.why_not(written):
        raise BadValue(name, value, row.allowed)
    return written


def check_typed(name: str, value: str, *, wwid: str | None = None) -> str:
    """Check a value that an admin typed. Unlike in a file, a selector needs no count of its arguments."""
    is_short = name in BY_NAME and f"{value} 0" in BY_NAME[name].words
    return check(name, f"{value} 0" if is_short else value, wwid=wwid)


def settable(name: str, *, per_lun: bool) -> Property:
    """Return the property of that name, for a LUN or for the defaults. Raises BadValue if there is none."""
    row = BY_NAME.get(name)
    if row is not None and row.is_for(per_lun=per_lun):
        return row
    ways = ways_to_set(name.replace("-", "_"))
    hint = f"; set it {ways}" if ways else _meant(name, per_lun=per_lun)
    raise BadValue(name, name, f"the properties of {'a LUN' if per_lun else 'the defaults'}{hint}")


def ways_to_set(keyword: str) -> str:
    """Return all ways to set a keyword of multipath.conf, "" for an unknown one."""
    places = places_of(keyword)
    row = BY_NAME.get(keyword.replace("_", "-"))
    if row is not None and row.fixed is not None:
        return "in `devices device` of the custom configuration, or name maps with `pathfleet config alias`"
    ways = [f"in `{' '.join(place)}` of the custom configuration" for place in places if place not in (DEFAULTS, LUN)]
    if row is not None and row.in_defaults:
        ways.insert(0, f"for all LUNs with `pathfleet config set {row.name}=VALUE`")
    elif places == (DEFAULTS,):
        ways.append("in each node's own /etc/multipath.conf")
    if row is not None and row.in_wwid:
        ways.append(f"for a LUN with `pathfleet config lun set WWID {row.name}=VALUE`")
    return " or ".join(ways)


def _meant(name: str, *, per_lun: bool) -> str:
    question = near(name, tuple(row.name for row in PROPERTIES if row.is_for(per_lun=per_lun)))
    return f"; {question}" if question else ""


def unknown(name: str, value: str, *, per_lun: bool, has_hint: bool = True) -> str | None:
    """Return why this release cannot use a setting that a newer release may have written, None if `check` decides.

    Without its value, a property keeps multipath's default. Only a choice of words is safe then; `check` rejects any
    other bad number, name or switch.
    """
    row = BY_NAME.get(name)
    if row is None or not row.is_for(per_lun=per_lun):
        where = "a LUN" if per_lun else "the defaults"
        hint = _meant(name, per_lun=per_lun) if has_hint else ""
        return f"this release has no property `{name[:80]}` for {where}{hint}"
    if row.kind == "words" and name != POLICY and value not in row.words:
        return f"this release does not support `{name} {value[:80]}`"
    return None


def check_wwid(value: str) -> str:
    """Return the value if it can be the WWID of a LUN. Raises BadValue."""
    if value == "defaults" or not _WWID.fullmatch(value):
        allowed = '1 to 127 printable ASCII characters without spaces, `"` and `/`; not `defaults`'
        raise BadValue("wwid", value, allowed)
    return value


def check_together(values: Mapping[str, str], changed: Collection[str]) -> None:
    """Reject changed defaults that multipathd would not use together with the others. Raises BadValue."""
    for low, high, equal in (("polling-interval", "max-polling-interval", 1), ("fast-io-fail-tmo", "dev-loss-tmo", 0)):
        first, last = values.get(low, BY_NAME[low].default or ""), values.get(high, "")
        touched = low in changed or high in changed
        if touched and first.isdigit() and last.isdigit() and int(first) >= int(last) + equal:
            allowed = f"{'at least' if equal else 'more than'} {low}, which is {first} {BY_NAME[low].unit}"
            raise BadValue(high, last, allowed)


def given_to(version: str | None, row: Property, value: str) -> str:
    """Return a value in a word that multipath-tools of a version know, if there is one."""
    return _KEYWORDS[row.keyword].instead.get(value, value) if unknown_to(version, row, value) else value


def may_be_backported(version: str | None, row: Property, value: str = "") -> bool:
    """Return whether a node may have a property or value although its version is older. Otherwise it ignores it."""
    found = releases((version or "",))[0]
    return (
        found is not None and found in WITH_BACKPORTS and found < release(row.newer_words.get(value, row.since) or "0")
    )


def unknown_to(version: str | None, row: Property, value: str) -> str | None:
    """Return why multipath-tools of a version (the oldest, if it is unknown) do not support a value."""
    found = releases((version or "",))[0] or release(OLDEST)
    since = row.newer_words.get(value, row.since)
    if since is not None and found < release(since) and not may_be_backported(version, row, value):
        return f"it requires multipath-tools {since}"
    if row.until is not None and found >= release(row.until):
        return f"multipath-tools {row.until} and later ignore it"
    return None


_HEAD = """\
# Properties

`pathfleet config set`, `pathfleet config lun set` and the API set these properties. Each node writes them to its
multipath configuration, except `nodes` and `paths-expected`, which only pathfleet reads. The names are the keywords of
multipath.conf(5) with `-` instead of `_`.

*For* tells whether you can set a property in the defaults, for a LUN, or both. *Default* is the value of multipath
itself, unless it depends on the device or the release. *Since* is the first multipath-tools release with the property.
A node with an older release leaves the property out and reports that. The releases of RHEL, 0.8.4 and 0.8.7, get it
anyway, because they have many later keywords and values.

`pathfleet config properties -o markdown` writes this page.

| property | for | values | default | since |
|---|---|---|---|---|
"""


def scope(row: Property) -> str:
    """Return where a property can be set, for people."""
    return ", ".join(word for word, is_there in (("defaults", row.in_defaults), ("LUN", row.in_wwid)) if is_there)


def reference() -> str:
    """Return the reference of all properties in Markdown."""
    rows = sorted(PROPERTIES, key=lambda row: row.name)
    return _HEAD + "".join(map(_line, rows)) + "\n## Purpose\n\n" + "\n".join(map(_purpose, rows)) + "\n"


def _line(row: Property) -> str:
    cells = (f"`{row.name}`", scope(row), row.allowed, row.default and f"`{row.default}`", row.since)
    return "| " + " | ".join((cell or "").replace("|", "\\|") for cell in cells) + " |\n"


def _purpose(row: Property) -> str:
    newer = "".join(f" `{word}` requires multipath-tools {version}." for word, version in row.newer_words.items())
    newer += "".join(f" Older releases get `{word}`." for word in _KEYWORDS[row.keyword].instead.values())
    note = f" Deprecated: {row.deprecated}." if row.deprecated else ""
    fixed = " You cannot change it, because a cluster works with one value only." if row.fixed else ""
    return f"* `{row.name}`: {row.help}{newer}{note}{fixed}"
