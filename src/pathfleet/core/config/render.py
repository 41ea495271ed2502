"""The files that a node gets from the cluster configuration: drop-ins for multipathd, and LUNs for its allowlist."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config import configuration
from pathfleet.core.config.configuration import FILE, Configuration, combined_digest
from pathfleet.core.config.configuration import OVERRIDES_FILE as OVERRIDES_SOURCE
from pathfleet.core.config.language.lint import lint
from pathfleet.core.config.language.syntax import quoted
from pathfleet.core.config.properties import (
    BY_NAME,
    POLICY,
    PROPERTIES,
    STRICT,
    given_to,
    may_be_backported,
    unknown_to,
)
from pathfleet.errors import Refused

#: multipathd reads conf.d in byte order, and the last value wins. So these come last, the overrides after the rest.
BASELINE_FILE = "zz-pathfleet-10-baseline.conf"
OVERRIDES_FILE = "zz-pathfleet-20-overrides.conf"
#: The names that maps of this node keep, see `core.config.map_names`.
NAMES_FILE = "zz-pathfleet-30-names.conf"
OUR_FILES = (BASELINE_FILE, OVERRIDES_FILE, NAMES_FILE)

_DIGEST_LINE = "# digest: "
_DIGEST = re.compile(f"^{_DIGEST_LINE}([0-9a-f]{{40}})$", re.MULTILINE)
_FIXED = {row.name: row.fixed for row in PROPERTIES if row.fixed is not None}
_RECHECK = BY_NAME["recheck-wwid"]
#: Without it, multipathd reinstates a path that has returned with another LUN. multipathd ignores it for a path whose
#: WWID is not from INQUIRY (`select_recheck_wwid` in libmultipath/propsel.c).
_SAFE_DEFAULT = f'\t# the default of pathfleet\n\t{_RECHECK.keyword} "yes"'
_RENDERED = tuple(row for row in PROPERTIES if row.rendered)


class DropIns(Struct, frozen=True):
    """The texts of the files, None for no file. Only `names` differs between nodes with the same release.

    `left_out` has a sentence for each setting that the node's multipath-tools do not support.
    """

    baseline: str | None = None
    overrides: str | None = None
    left_out: tuple[str, ...] = ()
    names: str | None = None

    @property
    def without_default(self) -> DropIns:
        """The files without pathfleet's own default. A node that lacks it still has the cluster configuration."""
        return replace(self, baseline=self.baseline and self.baseline.replace(f"{_SAFE_DEFAULT}\n", ""))

    @property
    def digest(self) -> str | None:
        """The digest of the cluster configuration in the files, None without these files."""
        text = self.baseline or self.overrides
        if text is None:
            return None
        found = _DIGEST.search(text)
        return found[1] if found else "unknown"


class Wanted(Struct, frozen=True):
    """The files of one node. `digest` is None if nothing is configured: then the node has no file of pathfleet.

    `left_out` has a sentence for each setting that the node does not support. `renames` has the old and the new name
    of maps by WWID, as far as an administrator confirmed them.
    """

    digest: str | None = None
    drop_ins: DropIns = DropIns()
    wwids: frozenset[str] = frozenset()
    left_out: tuple[str, ...] = ()
    renames: Mapping[str, tuple[str, str]] = {}


def wanted(cluster: bytes, overrides: bytes, *, version: str | None) -> Wanted:
    """Return the files of a node with this version of multipath-tools.

    Some bad values stop multipathd or make it loop, so this checks both sources again. Raises Refused.
    """
    configured = configuration.parse(_text(cluster, FILE))
    text = _text(overrides, OVERRIDES_SOURCE)
    if problems := configured.problems:
        raise _refused(FILE, problems[0].line, problems[0].message, len(problems) - 1)
    if configured.empty and not text.strip():
        return Wanted()
    findings = lint(text, versions=(version,) if version else (), aliases=configured.aliases)
    if errors := [finding for finding in findings if finding.severity == "error"]:
        raise _refused(OVERRIDES_SOURCE, errors[0].line, errors[0].message, len(errors) - 1)
    digest = combined_digest(cluster, overrides)
    drop_ins = render(configured, text, digest, version=version)
    skipped = (f"{FILE}, line {each.line}: {each.message}" for each in configured.skipped)
    return Wanted(digest, drop_ins, frozenset(configured.wwids), (*skipped, *drop_ins.left_out))


def _text(content: bytes, name: str) -> str:
    try:
        return content.decode()
    except UnicodeDecodeError as error:
        raise _refused(name, content.count(b"\n", 0, error.start) + 1, "invalid UTF-8", 0) from None


def _refused(name: str, line: int, message: str, more: int) -> Refused:
    others = f" (and {more} more)" if more else ""
    return Refused(f"{name}, line {line}: {message}{others}; nothing was applied, correct the file")


def render(configured: Configuration, overrides: str, digest: str, *, version: str | None = None) -> DropIns:
    """Return the drop-ins for a node with this version of multipath-tools, the oldest supported one if it is None.

    `digest` identifies the configuration, `overrides` is the text in the store.
    """
    left_out: list[str] = []
    baseline = None if configured.empty else _file(FILE, digest, *_baseline(configured, version, left_out))
    text = overrides.rstrip()
    return DropIns(baseline, _file(OVERRIDES_SOURCE, digest, text) if text else None, tuple(left_out))


def _file(source: str, digest: str, *lines: str) -> str:
    header = (
        f"# Generated by pathfleet from the cluster's {source}.",
        "# Do not edit: the next change in the cluster replaces this file. See `pathfleet config`.",
        f"{_DIGEST_LINE}{digest}",
    )
    return "\n".join((*header, *lines)) + "\n"


def _baseline(configured: Configuration, version: str | None, left_out: list[str]) -> Iterator[str]:
    yield "defaults {"
    yield from _assignments({POLICY: STRICT, **configured.defaults, **_FIXED}, version, left_out, "defaults", "\t")
    if _RECHECK.name not in configured.defaults and unknown_to(version, _RECHECK, "yes") is None:
        yield _SAFE_DEFAULT
    yield "}"
    names = {row.name for row in _RENDERED}
    luns = {wwid: values for wwid, values in configured.wwids.items() if values.keys() & names}
    if not luns:
        return
    yield "multipaths {"
    for wwid, values in luns.items():
        yield "\tmultipath {"
        yield f"\t\twwid {quoted(wwid)}"
        yield from _assignments(values, version, left_out, wwid, "\t\t")
        yield "\t}"
    yield "}"


def _assignments(
    values: Mapping[str, str], version: str | None, left_out: list[str], where: str, indent: str
) -> Iterator[str]:
    """Yield the lines of the properties in the order of the table."""
    for row in _RENDERED:
        if (value := values.get(row.name)) is None:
            continue
        # if a build ignored the word of a LUN, the entry of its array would apply
        is_unsure = where != "defaults" and may_be_backported(version, row, value)
        value = given_to(None if is_unsure else version, row, value)
        if (why := unknown_to(version, row, value)) is None:
            yield f"{indent}{row.keyword} {quoted(value)}"
        else:
            found = f"this node has {version}" if version else "the version of this node is unknown"
            left_out.append(f"{where}: `{row.name} {value}` is left out: {why}, and {found}")
