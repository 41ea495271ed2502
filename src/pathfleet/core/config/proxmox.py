"""The multipath files of Proxmox VE 9.3: what they can express, and what multipathd gets from them.

Proxmox VE has no `defaults` in multipath.cfg. They are a section of the overrides, which pathfleet edits instead.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import suppress
from functools import lru_cache

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config import configuration, properties, proxmox_rules
from pathfleet.core.config.configuration import Configuration
from pathfleet.core.config.language import syntax
from pathfleet.core.config.language.syntax import Assignment, Section, Tree
from pathfleet.core.config.node_setup import RECHECK, Seen
from pathfleet.core.config.properties import BY_NAME
from pathfleet.core.config.rollout.map_changes import some
from pathfleet.core.wire import sections
from pathfleet.errors import BadValue, Refused

#: The properties of a LUN that Proxmox VE supports. It removes all others when it writes the file.
OF_LUNS = ("alias", "nodes", "no-path-retry", "paths-expected")
#: The drop-ins that Proxmox VE writes on each node, and their first line.
DROP_INS = ("pve-aliases.conf", "pve-defaults.conf", "pve-overrides.conf")
HEADER = "# Managed by Proxmox VE."

_DEFAULTS = "defaults"


class Ignored(Struct, frozen=True):
    """A property of a LUN that Proxmox VE ignores, and removes at its next write. With the name `wwid`, the LUN."""

    wwid: str
    name: str
    value: str

    def __str__(self) -> str:
        return f"the WWID {self.wwid}" if self.name == "wwid" else f"{self.name} {self.value} of LUN {self.wwid}"


@lru_cache(maxsize=4)
def as_read(text: str) -> Configuration:
    """Return the LUNs in multipath.cfg as Proxmox VE reads them. Its rules for values differ from ours."""
    found = sections.parse(text).sections
    luns, _ = sections.standing([each for each in found if each.kind == "wwid" and _reads("wwid", each.id)])
    return Configuration(wwids={each.id: sections.settle(each, _read_value)[0] for each in luns})


def _read_value(name: str, value: str | None) -> str:
    value = ",".join(sorted({*sections.listed(value or "")})) if name == "nodes" else value or ""
    if name not in OF_LUNS or not _reads(name, value):
        raise BadValue(name, value, "what Proxmox VE reads")
    return value


def _reads(name: str, value: str) -> bool:
    return name in ("wwid", *OF_LUNS) and proxmox_rules.accepts(name, value)


def can_add(wwid: str) -> bool:
    """Return whether Proxmox VE can create an entry for a LUN."""
    with suppress(BadValue):
        proxmox_rules.check_new_wwid(wwid)
        return True
    return False


def ignored(luns: Mapping[str, Mapping[str, str]], there: Collection[str] | None = None) -> Iterator[Ignored]:
    """Yield what Proxmox VE ignores of some LUNs. With `there`, its entries, also the LUNs that it cannot add."""
    for wwid, values in luns.items():
        if not _reads("wwid", wwid) or not (there is None or wwid in there or can_add(wwid)):
            yield Ignored(wwid, "wwid", wwid)
        else:
            yield from (Ignored(wwid, name, value) for name, value in values.items() if not _reads(name, value))


def without(text: str, settings: Collection[Ignored]) -> str:
    """Return multipath.cfg without some settings."""
    for each in settings:
        if each.name == "wwid":
            text = configuration.remove_wwid(text, each.wwid)
        else:
            text = configuration.set_wwid(text, each.wwid, {}, [each.name])
    return text


def on_node(configured: Configuration, node: str | None) -> Configuration:
    """Return the LUNs whose entries a node applies, or all if it is None."""
    luns = configured.wwids.items()
    here = {wwid: values for wwid, values in luns if node is None or node in values.get("nodes", node).split(",")}
    return Configuration(wwids=here)


def settings_of(configured: Configuration, overrides: str, node: str | None = None) -> str:
    """Return the text that multipathd gets on a node, or that all nodes get together if it is None."""
    luns = [
        Section("multipath", (Assignment("wwid", wwid, quoted=True), *_rendered(values)))
        for wwid, values in on_node(configured, node).wwids.items()
    ]
    return (syntax.render(Tree((Section("multipaths", tuple(luns)),))) if luns else "") + overrides


def _rendered(values: Mapping[str, str]) -> Iterator[Assignment]:
    for name in OF_LUNS:
        if name in values and BY_NAME[name].rendered:
            yield Assignment(BY_NAME[name].keyword, values[name], quoted=True)


def without_drop_ins(seen: Seen) -> Seen:
    """Return the files of a node without the drop-ins of Proxmox VE. `later` are those that outrank them."""
    files = [each for each in seen.files[: len(seen.earlier)] if not each[1].startswith(HEADER)]
    count = sum("/conf.d/" not in path or path.rpartition("/")[2] < DROP_INS[-1] for path, _ in files)
    files += seen.files[len(seen.earlier) :]
    paths, texts = tuple(path for path, _ in files), tuple(text for _, text in files)
    return replace(seen, earlier=texts[:count], later=texts[count:], paths=paths if seen.paths else ())


def edited(text: str, overrides: str, edit: Callable[[str], str]) -> tuple[str, str]:
    """Apply an edit of multipath.cfg that can include `defaults`. Return both changed files of Proxmox VE.

    Raises what `edit` raises.
    """
    known = defaults_in(overrides)
    after = edit(configuration.set_defaults(text, known) if known else text)
    found = configuration.parse(after)
    wanted = found.defaults
    changes = {name: value for name, value in wanted.items() if known.get(name) != value}
    if found.has_defaults:
        after = configuration.without_defaults(after)
    if after.rstrip() == text.rstrip():
        after = text
    return after, with_defaults(overrides, changes, known.keys() - wanted.keys())


def refuse_unsupported(configured: Configuration, before: Configuration | None = None) -> None:
    """Raise Refused unless Proxmox VE can turn the LUNs `before` into these, and keeps all their settings."""
    old = before.wwids if before else {}
    known, found = {*ignored(old)}, [*ignored(configured.wwids)]
    owners = {alias: wwid for wwid, alias in configured.aliases.items()}
    for wwid in sorted(configured.wwids.keys() - old.keys()):
        proxmox_rules.check_new_wwid(wwid)
        if owners.get(wwid, wwid) != wwid:
            raise BadValue("wwid", wwid, f"a WWID that is not the alias of LUN {owners[wwid]}")
    for each in (each for each in found if each not in known):
        if each.name in OF_LUNS:
            proxmox_rules.check(each.name, each.value)
        raise Refused(
            f"Proxmox VE cannot set {each.name} for a single LUN ({each.wwid}), nothing was changed; set it for"
            " all LUNs with `pathfleet config set`, or for the array in a `device` section of `pathfleet config"
            " overrides edit`"
        )
    if unread := out_of_reach(old):
        raise Refused(f"nothing was changed: {unread}")
    if found:
        raise Refused(
            "nothing was changed, because Proxmox VE would remove settings that it does not support:"
            f" {some([*map(str, found)])}; run `pathfleet config migrate` first"
        )


def out_of_reach(luns: Collection[str]) -> str | None:
    """Return what to do if Proxmox VE reads none of the LUNs. It rewrites the file only to change an entry."""
    if not luns or any(_reads("wwid", wwid) for wwid in luns):
        return None
    return f"Proxmox VE cannot read or remove LUN {some([*luns])}; delete the section in /etc/pve/{configuration.FILE}"


def refuse_luns(overrides: str) -> None:
    """Raise Refused if the overrides have settings of single LUNs, which Proxmox VE does not accept there."""
    if any(section.name == "multipaths" for section in syntax.parse(overrides).sections):
        raise Refused(
            "Proxmox VE accepts no `multipaths` section in the custom configuration, nothing was changed; use "
            "`pathfleet config lun set`"
        )


def defaults_in(overrides: str) -> dict[str, str]:
    """Return the defaults in the overrides that pathfleet can change."""
    found = {}
    for entry in _defaults(overrides):
        name = entry.keyword.replace("_", "-")
        if name in BY_NAME and BY_NAME[name].in_defaults:
            try:
                found[name] = properties.check(name, entry.value, wwid=None)
            except BadValue:
                found.pop(name, None)
    return found


def is_strict(configured: Configuration, overrides: str) -> bool:
    """Return whether only LUNs on the allowlist get maps, by the defaults in either file."""
    return (configured.defaults | defaults_in(overrides)).get(
        properties.POLICY, properties.STRICT
    ) == properties.STRICT


def _defaults(overrides: str) -> Iterator[Assignment]:
    for section in syntax.parse(overrides).sections:
        if section.name == _DEFAULTS:
            yield from section.assignments


def with_safe_default(overrides: str) -> str:
    """Return the overrides with the `SAFE_DEFAULT` of pathfleet's own drop-ins, unless they have that setting."""
    return overrides if RECHECK.name in defaults_in(overrides) else with_defaults(overrides, {RECHECK.name: "yes"})


def with_defaults(overrides: str, changes: Mapping[str, str], delete: Collection[str] = ()) -> str:
    """Return the overrides with changed defaults. All other lines stay."""
    from pathfleet.core.config import editing  # noqa: PLC0415 - `status` loads this module only to print

    return editing.with_properties(overrides, _DEFAULTS, changes, delete)
