"""A planned change of the cluster configuration: both files before and after it, its warnings, and the difference."""

from __future__ import annotations

import difflib
from collections.abc import Collection, Iterator

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config import configuration, properties, proxmox, proxmox_rules, render, reservations
from pathfleet.core.config.advice import QUEUEING, queues_indefinitely
from pathfleet.core.config.configuration import FILE, OVERRIDES_FILE, Configuration
from pathfleet.core.config.language.keywords import WITHOUT_EFFECT
from pathfleet.core.config.language.lint import lint
from pathfleet.core.config.language.syntax import Diagnostic
from pathfleet.core.config.record import Files
from pathfleet.core.config.render import DropIns
from pathfleet.core.config.rollout.map_changes import some
from pathfleet.core.maps import arrays
from pathfleet.core.report.node import NodeInfo
from pathfleet.core.storage.proxmox_tasks import TEXT_LIMIT, writable
from pathfleet.errors import BadRequest
from pathfleet.store import checked_content

#: The release of multipath-tools and the arrays of each node, None for an invalid report.
Published = dict[str, NodeInfo | None]

#: This release supports every property. The warnings of a plan name what other nodes leave out.
_EVERYTHING = "0.14.99"
_UNREAD = "if Proxmox VE cannot read that either, it removes it when it writes the file"


class BadOverrides(BadRequest, code="bad-overrides"):
    """The overrides have errors: multipathd would misread them or stop. `findings` has all, by line."""

    def __init__(self, findings: tuple[Diagnostic, ...]) -> None:
        errors = [finding for finding in findings if finding.severity == "error"]
        super().__init__(
            {"content": "; ".join(f"line {error.line}: {error.message}" for error in errors)},
            f"the custom configuration has {len(errors)} error(s) and was not written; the first is in"
            f" line {errors[0].line}: {errors[0].message}",
        )
        self.findings = findings


class Current(Struct, frozen=True):
    """Both files as they are, or as a change leaves them. A missing file is empty and has no revision.

    `by_proxmox`: Proxmox VE applies them, and the defaults are in the overrides.
    """

    content: bytes = b""
    overrides_content: bytes = b""
    revision: str | None = None
    overrides_revision: str | None = None
    by_proxmox: bool = False

    @property
    def text(self) -> str:
        """The text of multipath.cfg. A change preserves bytes that are not UTF-8."""
        return self.content.decode(errors="surrogateescape")

    @property
    def overrides(self) -> str:
        """The text of the overrides."""
        return self.overrides_content.decode(errors="replace")

    @property
    def configuration(self) -> Configuration:
        """The content of multipath.cfg."""
        return configuration.parse(self.content.decode(errors="replace"))

    @property
    def files(self) -> Files:
        """The content of both files."""
        return Files(self.content, self.overrides_content)

    @property
    def defaults(self) -> dict[str, str]:
        """The properties for all LUNs. Proxmox VE has them in the overrides."""
        return proxmox.defaults_in(self.overrides) if self.by_proxmox else self.configuration.defaults

    @property
    def digest(self) -> str:
        """The digest that a change of multipath.cfg must name."""
        return configuration.digest(self.content)

    @property
    def overrides_digest(self) -> str:
        """The digest that a change of the overrides must name."""
        return configuration.digest(self.overrides_content)

    @property
    def combined_digest(self) -> str:
        """The digest of both files, which nodes report when they have applied them."""
        return configuration.combined_digest(self.content, self.overrides_content)

    @property
    def wanted_digest(self) -> str | None:
        """The digest that nodes must report, None if nothing is configured."""
        return None if self.configuration.empty and not self.overrides.strip() else self.combined_digest

    def luns(self, node: str | None = None) -> Configuration:
        """Return the LUNs that a node applies, or any node. Only Proxmox VE limits a LUN to its `nodes`."""
        return proxmox.on_node(proxmox.as_read(self.text), node) if self.by_proxmox else self.configuration

    def drop_ins(self, version: str | None, node: str | None = None) -> DropIns:
        """Return the drop-ins of a node with this version of multipath-tools."""
        if self.by_proxmox:
            return DropIns(proxmox.settings_of(self.luns(node), self.overrides))
        return render.render(self.configuration, self.overrides, self.combined_digest, version=version)


class Plan(Struct, frozen=True):
    """A change with its warnings. `creates`: it writes multipath.cfg, which is missing, even if that stays empty."""

    before: Current
    after: Current
    warnings: tuple[str, ...] = ()
    creates: bool = False
    #: The id of the recorded change that it undoes.
    reverts: int | None = None
    #: The harm that is known without a query of the nodes.
    dangers: tuple[str, ...] = ()
    #: Whether it needs an answer even if no map suffers.
    always_asks: bool = False
    #: Whether it comes from the files of a node. Maps then keep their names, unless new ones are confirmed separately.
    is_import: bool = False
    #: Why there is nothing to write, if the reason is not obvious.
    no_change: str | None = None

    @property
    def changes(self) -> bool:
        """Whether there is anything to write."""
        return self.before != self.after or self.creates

    @property
    def is_first(self) -> bool:
        """Whether nodes get their first file, or their first baseline after only overrides."""
        before, after = self.before, self.after
        if before.wanted_digest is None:
            return after.wanted_digest is not None
        return not after.by_proxmox and before.configuration.empty and not after.configuration.empty

    def diff(self) -> list[str]:
        """Return the unified diff of the drop-ins and the allowlist of the nodes."""
        before, after = _files(self.before), _files(self.after)
        return [
            line.rstrip("\n")
            for name in before
            for line in difflib.unified_diff(before[name], after[name], name, name, lineterm="")
        ]


def _files(current: Current) -> dict[str, list[str]]:
    if current.by_proxmox:
        return {FILE: current.text.splitlines(), OVERRIDES_FILE: current.overrides.splitlines()}
    baseline = (current.drop_ins(_EVERYTHING).baseline or "").splitlines()
    return {
        # the header has the digest, which always changes
        render.BASELINE_FILE: [line for line in baseline if not line.startswith("#")],
        render.OVERRIDES_FILE: current.overrides.splitlines(),
        "wwids": [f"/{wwid}/" for wwid in current.configuration.wwids],
    }


def examined(before: Current, after: Current, known: Published, *, strict: bool = False) -> Plan:
    """Return a change with its warnings. Raises BadRequest, ValueTooBig.

    Errors in the overrides raise BadOverrides if `strict`, and are warnings otherwise.
    """
    for content in (after.content, after.overrides_content):
        checked_content(content)
    if after.by_proxmox and after.content != before.content:
        proxmox.refuse_unsupported(after.configuration, before.configuration)
    findings = check(after, known)
    if strict and any(finding.severity == "error" for finding in findings):
        raise BadOverrides(findings)
    _refuse_taken_alias(findings, before, known)
    configured = after.configuration
    is_edited = before.overrides_content != after.overrides_content
    warnings = [
        f"custom configuration, line {found.line}: {found.message}"
        for found in findings
        if is_edited or found.code != "hides-by-name"
    ]
    if after.by_proxmox and after.overrides_content != before.overrides_content:
        if not after.overrides.isascii():
            warnings.append(
                "custom configuration: Proxmox VE can store only ASCII, so other characters in comments are replaced"
            )
        after = replace(after, overrides_content=for_proxmox(after.overrides))
    for problems, outcome in (
        (configured.problems, "nodes do not apply the file until you correct that"),
        (configured.skipped, "nodes apply the rest"),
    ):
        warnings += [
            f"{FILE}, line {each.line}: {each.message}; {_UNREAD if after.by_proxmox else outcome}"
            for each in problems
        ]
    warnings += [*_risky(before.configuration, configured), *_twins(before.configuration, configured)]
    versions = _versions(known)
    for version in sorted({*versions.values()}, key=lambda version: version or ""):
        names = ", ".join(name for name in versions if versions[name] == version)
        warnings += [f"{sentence} (on {names})" for sentence in after.drop_ins(version).left_out]
        warnings += [
            f"`{name}` works only if multipath-tools {version} have it as a backport;"
            f" check `pathfleet config diff` (on {names})"
            for name in _backported(configured, version)
        ]
    return Plan(before, after, tuple(warnings))


def _backported(configured: Configuration, version: str | None) -> list[str]:
    """Return the properties and values that a release has only as a backport."""
    names = set()
    for section in configured.defaults, *configured.wwids.values():
        for name, value in section.items():
            row = properties.BY_NAME[name]
            if properties.may_be_backported(version, row, value):
                names.add(f"{name} {value}" if value in row.newer_words else name)
    return sorted(names)


def for_proxmox(overrides: str) -> bytes:
    """Return the overrides as Proxmox VE will store them. Raises BadRequest if it cannot."""
    text = writable(overrides)
    if len(text) > TEXT_LIMIT:
        why = f"pathfleet passes at most {TEXT_LIMIT} characters to Proxmox VE; shorten the custom configuration"
        raise BadRequest({"content": why})
    refuse_rejected(text)
    return text.encode()


def refuse_rejected(overrides: str) -> None:
    """Raise BadOverrides if Proxmox VE rejects them."""
    if findings := _rejected(overrides):
        raise BadOverrides(findings)


def _rejected(overrides: str) -> tuple[Diagnostic, ...]:
    found = proxmox_rules.in_overrides(overrides)
    return tuple(Diagnostic("rejected-by-proxmox", "error", line, 1, why) for line, why in found)


def _refuse_taken_alias(findings: Collection[Diagnostic], before: Current, known: Published) -> None:
    """Reject an alias that the overrides give to another LUN, because then nodes would apply nothing."""
    taken = [found for found in findings if found.code == "alias-repeated"]
    # an older conflict does not prevent other changes
    old = check(before, known) if taken else ()
    for found in taken:
        if found not in old:
            raise BadRequest({"alias": f"custom configuration, line {found.line}: {found.message}"})


def _risky(before: Configuration, after: Configuration) -> Iterator[str]:
    """Yield a warning for each new setting that queues I/O indefinitely, gives all nodes one key, or does nothing."""
    places: dict[tuple[str, str], list[str]] = {}
    for name, value, place in sorted(_settings(after) - _settings(before)):
        places.setdefault((name, value), []).append(place)
    for (name, value), where in places.items():
        if queues_indefinitely(keyword := name.replace("-", "_"), value):
            yield f"{FILE}, {name} {value} of {some(where)}: {QUEUEING}"
        elif reservations.is_key(keyword, value):
            yield f"{FILE}, {name} of {some(where)}: {reservations.SHARED}"
        elif keyword in WITHOUT_EFFECT:
            yield f"{FILE}, {name} of {some(where)}: no effect, because the kernel chooses a path for each request"


def _settings(configured: Configuration) -> set[tuple[str, str, str]]:
    """Return name, value and place of all properties."""
    places = {"the defaults": configured.defaults, **configured.wwids}
    return {(name, value, place) for place, values in places.items() for name, value in values.items()}


def _twins(before: Configuration, after: Configuration) -> Iterator[str]:
    first: dict[str, str] = {}
    for wwid in after.wwids:
        if (other := first.setdefault(wwid.lower(), wwid)) != wwid and not {wwid, other} <= before.wwids.keys():
            yield (
                f"the WWIDs {other} and {wwid} differ only in letter case; multipathd uses only the settings of the"
                " one that the disks have, see `pathfleet config lun list`"
            )


def check(current: Current, known: Published) -> tuple[Diagnostic, ...]:
    """Return the findings in the overrides, with regard to the LUNs and the reports of the nodes."""
    configured = current.configuration
    told: dict[str, str] = {}
    for info in known.values():
        told = {**(info.arrays if info else {}), **told}
    of_luns = {wwid: arrays.array_of(wwid, told) for wwid in configured.wwids}
    found = lint(
        current.overrides,
        versions=sorted({version for version in _versions(known).values() if version}),
        allow_listed=tuple(configured.wwids),
        aliases=configured.aliases,
        arrays={wwid: array for wwid, array in of_luns.items() if array},
        has_defaults=current.by_proxmox,
    )
    if not current.by_proxmox or any(each.severity == "error" for each in found):
        return found
    return tuple(sorted((*found, *_rejected(current.overrides)), key=lambda each: each.line))


def _versions(known: Published) -> dict[str, str | None]:
    return {name: info.versions.multipath_tools if info else None for name, info in known.items()}
