"""Find errors and risks in the overrides, the multipath.conf text that every node gets.

Some errors stop multipathd or make it loop. It misreads most others without a message. So an error rejects the text.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from msgspec.structs import replace

from pathfleet.core.config.advice import Cluster, advice
from pathfleet.core.config.blacklist import EVERYTHING, Hidden, by_name, hidden, hidden_arrays, too_broad
from pathfleet.core.config.language import reading
from pathfleet.core.config.language.keywords import (
    ALIASES,
    IDENTITY,
    KEYWORDS,
    PLACES,
    PROGRAMS,
    RENAMED,
    REPEATABLE,
    Place,
    places_of,
)
from pathfleet.core.config.language.syntax import Assignment, Diagnostic, Section, Tree, error, parse, warning
from pathfleet.core.config.language.values import near
from pathfleet.core.config.properties import ways_to_set
from pathfleet.core.config.releases import releases
from pathfleet.core.config.rollout.map_changes import some

#: The largest text in bytes. Every node parses it, and stores keep it in one piece.
SIZE_LIMIT = 256 * 1024
#: The number of findings that are reported, errors first.
FINDINGS_LIMIT = 500

#: Findings that concern only a text for all nodes.
_VALID_LOCALLY = frozenset(("fixed-value", "user-friendly-names", "key-visible"))
#: Errors in the overrides with which the file of a node can work.
_WORKS_LOCALLY = frozenset(("duplicate-keyword", "runs-program", "section-too-new"))


def lint(
    text: str,
    *,
    versions: Sequence[str] = (),
    allow_listed: Collection[str] = (),
    aliases: Mapping[str, str] = {},
    arrays: Mapping[str, str] = {},
    has_defaults: bool = False,
    is_local: bool = False,
) -> tuple[Diagnostic, ...]:
    """Return the findings in any text, by line.

    `versions` are the multipath-tools releases of the cluster, `allow_listed` the LUNs of its allowlist. `aliases` and
    `arrays` are by WWID; `core.maps.arrays` names the arrays. `has_defaults`: the text may have `defaults`, because
    the cluster has no others. `is_local`: the text is a node's own file.
    """
    if len(text) > SIZE_LIMIT or len(text.encode("utf-8", "surrogatepass")) > SIZE_LIMIT:
        return (Diagnostic("too-big", "error", 1, 1, f"the text has more than {SIZE_LIMIT // 1024} KiB; shorten it"),)
    tree, cluster = reading.of_file(text) if is_local else parse(text), Cluster(*releases(versions))
    found = [*tree.problems, *(() if is_local else _trailing_blanks(text))]
    findings = _outermost(tree, cluster, has_defaults=has_defaults or is_local)
    found += _until_enough(_locally(tree, findings) if is_local else findings)
    found += _repeated_aliases(tree, aliases)
    found += _blacklisted(tree, allow_listed, arrays)
    reported = sorted(found, key=lambda each: (each.severity, each.line))[:FINDINGS_LIMIT]
    return tuple(sorted(reported, key=lambda each: (each.line, each.column, each.severity)))


def _locally(tree: Tree, findings: Iterator[Diagnostic]) -> Iterator[Diagnostic]:
    """Yield the findings as they apply to a node's own file, which may have partial devices and WWIDs with spaces."""
    valid = set()
    for outer in tree.sections:
        for inner in outer.sections:
            if (outer.name,) in REPEATABLE and inner.assignments:
                valid.add(inner.line)
            elif outer.name == "multipaths":
                valid |= {
                    each.line for each in inner.assignments if each.keyword == "wwid" and " " in each.value.strip()
                }
    for each in findings:
        if each.code not in _VALID_LOCALLY and each.line not in valid:
            yield replace(each, severity="warning") if each.code in _WORKS_LOCALLY else each


def _until_enough(findings: Iterator[Diagnostic]) -> Iterator[Diagnostic]:
    """Stop after many errors: they reject the text anyway, and suggesting corrections takes time."""
    errors = 0
    while errors < FINDINGS_LIMIT and (finding := next(findings, None)) is not None:
        errors += finding.severity == "error"
        yield finding


def _trailing_blanks(text: str) -> Iterator[Diagnostic]:
    for number, line in enumerate(text.split("\n"), start=1):
        kept = len(line.rstrip(" \t\r"))
        if kept < len(line):
            message = "spaces at the end of the line are removed"
            yield Diagnostic("trailing-blanks", "warning", number, kept + 1, message)


def _outermost(tree: Tree, cluster: Cluster, *, has_defaults: bool) -> Iterator[Diagnostic]:
    seen: dict[str, int] = {}
    for section in tree.sections:
        if section.name == "defaults" and not has_defaults:
            ways = {entry.keyword: ways_to_set(entry.keyword) for entry in section.assignments}
            ways.pop("user_friendly_names", None)  # `advice` has a better hint
            hints = "".join(f"; set {name} {way}" for name, way in ways.items() if way)
            message = "the cluster configuration has its own defaults section, and this one would change it unnoticed"
            hints += "; for a node's own file, use `pathfleet config lint --local` or `pathfleet config import`"
            yield error(section, "defaults-not-here", message + hints)
        if section.name in seen and section.name:
            message = (
                f"{section.name} already starts on line {seen[section.name]}; multipathd merges them and complains"
            )
            yield warning(section, "section-repeated", message)
        seen.setdefault(section.name, section.line)
        yield from _section(section, (), cluster)


def _section(section: Section, around: Place, cluster: Cluster) -> Iterator[Diagnostic]:
    place = (*around, section.name)
    if place not in KEYWORDS:
        if section.name:  # `parse` reports a brace without a name
            yield _unknown_section(section, around)
        return
    yield from advice(section, place, cluster)
    yield from _identified(section, place)
    lines: dict[str, int] = {}
    identities: dict[tuple[str, ...], int] = {}
    for entry in section.entries:
        if isinstance(entry, Section):
            yield from _repeated(entry, place, identities)
            yield from _section(entry, place, cluster)
        else:
            yield from _assignment(entry, place, lines)


def _unknown_section(section: Section, around: Place) -> Diagnostic:
    name = section.name
    homes = [place[:-1] for place in KEYWORDS if place[-1] == name]
    if name in KEYWORDS.get(around, {}):
        hint = f"{name} is a keyword; write {name} and its value"
    elif homes:
        hint = "move it " + (f"into {homes[0][-1]} {{ }}" if homes[0] else "out of all sections")
    elif name in RENAMED:
        hint = f"its new name is {RENAMED[name]}"
    else:
        siblings = tuple(place[-1] for place in PLACES.values() if place[:-1] == around)
        hint = near(name, siblings) or "remove it with its content"
    message = (
        f"there is no section {name!r} {f'in {around[-1]}' if around else 'here'}, so multipathd reads its content as "
        f"a part of the section around it, and its }} as the end of that section; {hint}"
    )
    return error(section, "unknown-section", message)


def _assignment(entry: Assignment, place: Place, lines: dict[str, int]) -> Iterator[Diagnostic]:
    if entry.keyword in PROGRAMS:
        message = f"multipathd before 0.9.0 runs the program in {entry.keyword} as root; {PROGRAMS[entry.keyword]}"
        yield error(entry, "runs-program", message)
        return
    keyword = KEYWORDS[place].get(entry.keyword)
    if keyword is None:
        yield _unknown_keyword(entry, place)
        return
    name = ALIASES.get(keyword.name, keyword.name)
    if name in lines and place not in REPEATABLE:
        message = f"line {lines[name]} of this section already sets {entry.keyword}, and the last value wins; keep one"
        yield error(entry, "duplicate-keyword", message)
    lines.setdefault(name, entry.line)
    why = keyword.kind.why_not(entry.value)
    if why is not None:
        shown = entry.value if len(entry.value) <= 80 else entry.value[:80] + "…"
        message = f"{entry.keyword} cannot be {shown!r} ({why}): {keyword.kind.harm}; allowed: {keyword.kind.allowed}"
        yield replace(error(entry, "bad-value", message), keyword=entry.keyword)


def _unknown_keyword(entry: Assignment, place: Place) -> Diagnostic:
    name, here = entry.keyword, " ".join(place)
    homes = places_of(name)
    if any(inner[-1] == name for inner in KEYWORDS):
        return error(entry, "unknown-keyword", f"{name} is a section, so multipathd ignores this; write {name} {{")
    if homes and place != homes[0]:
        return error(entry, "wrong-section", f"multipathd ignores {name} in {here}; set it {ways_to_set(name)}")
    new = RENAMED.get(name)
    hint = f"its new name is {new}" if new in KEYWORDS[place] else near(name, tuple(KEYWORDS[place])) or "remove it"
    message = f"there is no keyword {name!r} in {here}, so multipathd ignores it; {hint}"
    return error(entry, "unknown-keyword", message)


def _identity(section: Section, place: Place) -> tuple[str, ...]:
    return tuple(section.value(keyword) or "" for keyword in IDENTITY[place])


def _identified(section: Section, place: Place) -> Iterator[Diagnostic]:
    """Report a section without the keywords that select its LUNs or devices."""
    missing = [key for key in IDENTITY.get(place, ()) if key != "revision" and section.value(key) is None]
    if not missing:
        return
    # one keyword is enough in a blacklist, but then multipathd omits a brace when it prints its configuration
    any_text = ' (".*" matches all)' if place[0] in ("blacklist", "blacklist_exceptions") else ""
    names = " and ".join(missing)
    message = (
        f"{section.name} has no {names}, so multipathd ignores or misprints the section, or crashes (0.8.5); "
        f"add {names}{any_text}"
    )
    yield error(section, f"{section.name}-without-{missing[0]}", message)


def _repeated(section: Section, place: Place, identities: dict[tuple[str, ...], int]) -> Iterator[Diagnostic]:
    inner = (*place, section.name)
    if inner not in IDENTITY or not any(_identity(section, inner)):
        return
    identity = (section.name, *_identity(section, inner))
    if identity in identities:
        message = f"line {identities[identity]} has the same {section.name}; multipathd merges them, and the last wins"
        yield warning(section, "section-repeated", message)
    identities.setdefault(identity, section.line)


def _repeated_aliases(tree: Tree, aliases: Mapping[str, str]) -> Iterator[Diagnostic]:
    luns = [lun for section in tree.sections if section.name == "multipaths" for lun in section.sections]
    renamed = {lun.value("wwid") for lun in luns if lun.value("alias")}
    owners = {alias: wwid for wwid, alias in aliases.items() if wwid not in renamed}
    for lun in luns:
        wwid = lun.value("wwid") or ""
        for entry in lun.assignments:
            if entry.keyword == "alias" and owners.setdefault(entry.value, wwid) != wwid:
                owner = owners[entry.value]
                message = f"{entry.value} is also the alias of {owner}, and only one LUN gets it; choose another alias"
                if owner.lower() == wwid.lower():
                    message = (
                        f"{entry.value} is also the alias of {owner}, which differs from {wwid} only in letter case; "
                        "multipathd takes them for two LUNs, so write the WWID as `multipath -ll` prints it"
                    )
                message = message.encode(errors="replace").decode()  # a local file can have any bytes
                yield error(entry, "alias-repeated", message)


def _blacklisted(tree: Tree, allow_listed: Collection[str], arrays: Mapping[str, str]) -> Iterator[Diagnostic]:
    for each in hidden(tree, allow_listed):
        yield _hides(each, "wwid")
    for each in hidden_arrays(tree, arrays):
        yield _hides(each, "device")
    for line, disks in by_name(tree):
        names = ", ".join(disks[:3]) + (" and more" if disks[3:] else "")
        message = f"this hides {names}, which can be a SAN path on another node or after a restart; use a wwid instead"
        yield warning(line, "hides-by-name", message)
    for broad in too_broad(tree, allow_listed):
        code = "hides-everything" if broad.what == EVERYTHING else "hides-all-of-a-kind"
        message = f"this hides {broad.what}, and they get no maps; add a {broad.exception} to blacklist_exceptions"
        yield warning(broad.line, code, message)


def _hides(found: Hidden, exception: str) -> Diagnostic:
    luns = some(found.wwids)
    if found.sure:
        message = f"this hides {luns} of the allowlist; add a {exception} to blacklist_exceptions"
        return warning(found.line, "hides-lun", message)
    message = f"the pattern is too complex to find out whether it hides {luns}; simplify it"
    return warning(found.line, "hiding-not-judged", message)
