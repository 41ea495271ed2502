"""A planned change of the cluster configuration: both files before and after it, its warnings, and the difference."""

from __future__ import annotations

import difflib
from collections.abc import Callable, Collection, Iterator
from typing import TYPE_CHECKING, ClassVar, Self

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config import configuration, properties, render, reservations
from pathfleet.core.config.advice import QUEUEING, queues_indefinitely
from pathfleet.core.config.configuration import FILE, Configuration
from pathfleet.core.config.language.keywords import WITHOUT_EFFECT
from pathfleet.core.config.language.lint import lint
from pathfleet.core.config.language.syntax import Diagnostic
from pathfleet.core.config.node_setup import DropIns
from pathfleet.core.config.record import Files
from pathfleet.core.config.rollout.map_changes import some
from pathfleet.core.maps import arrays
from pathfleet.core.report.node import NodeInfo
from pathfleet.errors import BadRequest
from pathfleet.store import checked_content

if TYPE_CHECKING:  # commands that only read the configuration do not load these
    from pathfleet.core.fabric.model.graph import Graph
    from pathfleet.core.report.notes import Notes
    from pathfleet.core.text.plan import ChangePlan

#: The release of multipath-tools and the arrays of each node, None for an invalid report.
Published = dict[str, NodeInfo | None]
#: Returns the changed text of multipath.cfg, like the functions of `core.config.configuration`.
Edit = Callable[[str], str]

#: This release supports every property. The warnings of a plan name what other nodes leave out.
_EVERYTHING = "0.14.99"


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

    This is the form that the executors of pathfleet apply. `ProxmoxFiles` overrides what differs in Proxmox VE.
    """

    proxmox_configures: ClassVar[bool] = False
    #: What happens to a line of multipath.cfg that has an error, and to one that is only skipped.
    outcomes: ClassVar[tuple[str, str]] = (
        "nodes do not apply the file until you correct that",
        "nodes apply the rest",
    )

    content: bytes = b""
    overrides_content: bytes = b""
    revision: str | None = None
    overrides_revision: str | None = None

    @property
    def text(self) -> str:
        """The text of multipath.cfg. A change preserves bytes that are not UTF-8."""
        return self.content.decode(errors="surrogateescape")

    @property
    def overrides(self) -> str:
        """The text of the overrides."""
        return self.overrides_content.decode(errors="replace")

    @property
    def custom(self) -> str:
        """The text of the overrides, without what `defaults` has."""
        return self.overrides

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
        """The properties for all LUNs."""
        return self.configuration.defaults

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

    def variant_of(self, _node: str) -> str | None:
        """Return the value of `node` for `luns` and `drop_ins`. It is None here, because all nodes get the same."""
        return None

    def luns(self, node: str | None = None) -> Configuration:  # noqa: ARG002 - all nodes apply all LUNs
        """Return the LUNs that a node applies, or any node."""
        return self.configuration

    def drop_ins(self, version: str | None, node: str | None = None) -> DropIns:
        """Return the drop-ins of a node with this version of multipath-tools."""
        return render.render(self.luns(node), self.overrides, self.combined_digest, version=version)

    def lines_by_file(self, *, with_default: bool) -> dict[str, list[str]]:
        """Return what a diff compares: the drop-ins and the allowlist of the nodes."""
        drop_ins = self.drop_ins(_EVERYTHING)
        baseline = (drop_ins if with_default else drop_ins.without_default).baseline or ""
        return {
            # the header has the digest, which always changes
            render.BASELINE_FILE: [line for line in baseline.splitlines() if not line.startswith("#")],
            render.OVERRIDES_FILE: self.overrides.splitlines(),
            "wwids": [f"/{wwid}/" for wwid in self.configuration.wwids],
        }

    def edited(self, edit: Edit) -> Self:
        """Return the files after an edit of multipath.cfg. Raises what `edit` does."""
        return replace(self, content=edit(self.text).encode(errors="surrogateescape"))

    def with_overrides(self, text: str) -> Self:
        """Return the files with other overrides, without trailing spaces. Raises BadRequest."""
        return replace(self, overrides_content=encoded_overrides(text))

    def with_both(self, text: str, overrides: str) -> Self:
        """Return the files with other texts. Raises BadRequest."""
        return self.with_overrides(overrides).edited(lambda _: text)

    def with_files(self, files: Files) -> Self:
        """Return the files with an earlier content."""
        return replace(self, content=files.content, overrides_content=files.overrides)

    def refuse_unsupported(self, before: Current) -> None:
        """Raise Refused if the change from `before` cannot be made in this form."""

    def as_stored(self, _before: Current) -> tuple[Self, list[str]]:
        """Return the files as a change will store them, with a warning for each difference. Raises BadRequest."""
        return self, []

    def rejections(self) -> tuple[Diagnostic, ...]:
        """Return the errors in the overrides that multipathd would accept, but not the software that writes them."""
        return ()


class NotesChange(Struct, frozen=True):
    """A change of the names and other notes about the SAN. `edit` raises Conflict if they have changed since."""

    edit: Callable[[Graph], Notes]
    after: Notes
    plan: ChangePlan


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
    #: What is written after the files, with the same consent.
    notes: NotesChange | None = None
    #: What to show instead of the difference in the files of the nodes.
    own_diff: tuple[str, ...] | None = None

    @property
    def changes(self) -> bool:
        """Whether a file must be written."""
        return self.before != self.after or self.creates

    @property
    def is_first(self) -> bool:
        """Whether nodes get their first file, or their first baseline after only overrides."""
        before, after = self.before, self.after
        if before.wanted_digest is None:
            return after.wanted_digest is not None
        return not after.proxmox_configures and before.configuration.empty and not after.configuration.empty

    def diff(self, *, with_default: bool = True) -> list[str]:
        """Return the unified diff of the files that nodes get. `with_default`: with what pathfleet itself sets."""
        if self.own_diff is not None:
            return list(self.own_diff)
        before = self.before.lines_by_file(with_default=with_default)
        after = self.after.lines_by_file(with_default=with_default)
        return [
            line.rstrip("\n")
            for name in before
            for line in difflib.unified_diff(before[name], after[name], name, name, lineterm="")
        ]


def trimmed(text: str) -> str:
    """Return a text without spaces at the end of lines and without empty lines at its end."""
    body = "\n".join(line.rstrip() for line in text.split("\n")).rstrip()
    return f"{body}\n" if body else ""


def encoded_overrides(overrides: str) -> bytes:
    """Return the content of the file with these overrides. Raises BadRequest."""
    try:
        return trimmed(overrides).encode()
    except UnicodeEncodeError as error:
        raise BadRequest({"content": f"character {error.start + 1} cannot be written as UTF-8"}) from error


def examined(before: Current, after: Current, known: Published, *, strict: bool = False) -> Plan:
    """Check a change of the files, and return its plan with all warnings that need no query of a node.

    Errors in the overrides raise BadOverrides if `strict`, and are warnings otherwise. Raises BadRequest, ValueTooBig.
    """
    for content in (after.content, after.overrides_content):
        checked_content(content)  # raises if the file is too big for the store
    if after.content != before.content:
        after.refuse_unsupported(before)
    findings = check(after, known)
    if strict and any(finding.severity == "error" for finding in findings):
        raise BadOverrides(findings)
    _refuse_taken_alias(findings, before, known)
    configured = after.configuration
    is_edited = before.overrides_content != after.overrides_content
    warnings = [
        f"custom configuration, line {finding.line}: {finding.message}"
        for finding in findings
        if is_edited or finding.code != "hides-by-name"  # that warning comes only with an edit of the overrides
    ]
    after, differences = after.as_stored(before)
    warnings += differences
    if_invalid, if_skipped = after.outcomes
    warnings += [f"{FILE}, line {error.line}: {error.message}; {if_invalid}" for error in configured.problems]
    warnings += [f"{FILE}, line {skipped.line}: {skipped.message}; {if_skipped}" for skipped in configured.skipped]
    warnings += [*_risky(before.configuration, configured), *_case_warnings(before.configuration, configured)]
    warnings += _version_warnings(after, configured, known)
    return Plan(before, after, tuple(warnings))


def _version_warnings(files: Current, configured: Configuration, known: Published) -> Iterator[str]:
    """Yield the settings that the multipath-tools of some nodes lack, or have only as a backport."""
    versions = _versions(known)
    for version in sorted({*versions.values()}, key=lambda version: version or ""):
        nodes = ", ".join(node for node in versions if versions[node] == version)
        for sentence in files.drop_ins(version).left_out:
            yield f"{sentence} (on {nodes})"
        for name in _backported(configured, version):
            yield (
                f"`{name}` works only if multipath-tools {version} have it as a backport;"
                f" check `pathfleet config diff` (on {nodes})"
            )


def _backported(configured: Configuration, version: str | None) -> list[str]:
    """Return the configured properties that are newer than a release, but that some builds of it have anyway."""
    names = set()
    for section in configured.defaults, *configured.wwids.values():
        for name, value in section.items():
            row = properties.BY_NAME[name]
            if properties.may_be_backported(version, row, value):
                names.add(f"{name} {value}" if value in row.newer_words else name)
    return sorted(names)


def _refuse_taken_alias(findings: Collection[Diagnostic], before: Current, known: Published) -> None:
    """Reject an alias that the overrides give to another LUN, because then nodes would apply nothing."""
    taken = [finding for finding in findings if finding.code == "alias-repeated"]
    # an older conflict does not prevent other changes
    old = check(before, known) if taken else ()
    for finding in taken:
        if finding not in old:
            raise BadRequest({"alias": f"custom configuration, line {finding.line}: {finding.message}"})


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


def _case_warnings(before: Configuration, after: Configuration) -> Iterator[str]:
    """Yield a warning for each new pair of WWIDs that differ only in letter case."""
    first_spellings: dict[str, str] = {}
    for wwid in after.wwids:
        other = first_spellings.setdefault(wwid.lower(), wwid)
        is_old_pair = wwid in before.wwids and other in before.wwids
        if other != wwid and not is_old_pair:
            yield (
                f"the WWIDs {other} and {wwid} differ only in letter case; multipathd uses only the settings of the"
                " one that the disks have, see `pathfleet config lun list`"
            )


def check(current: Current, known: Published) -> tuple[Diagnostic, ...]:
    """Return the errors and warnings in the overrides, given the LUNs and the nodes' versions and arrays."""
    configured = current.configuration
    reported_arrays: dict[str, str] = {}
    for info in filter(None, known.values()):
        reported_arrays = {**info.arrays, **reported_arrays}
    known_arrays = {wwid: array for wwid in configured.wwids if (array := arrays.array_of(wwid, reported_arrays))}
    findings = lint(
        current.overrides,
        versions=sorted({version for version in _versions(known).values() if version}),
        allow_listed=tuple(configured.wwids),
        aliases=configured.aliases,
        arrays=known_arrays,
        has_defaults=current.proxmox_configures,
    )
    if any(finding.severity == "error" for finding in findings):
        return findings
    rejections = current.rejections()  # what multipathd would accept, but Proxmox VE does not
    return tuple(sorted((*findings, *rejections), key=lambda finding: finding.line)) if rejections else findings


def _versions(known: Published) -> dict[str, str | None]:
    return {name: info.versions.multipath_tools if info else None for name, info in known.items()}
