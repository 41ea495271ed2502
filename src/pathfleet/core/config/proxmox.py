"""The multipath files of Proxmox VE 9.3: what they can express, and what multipathd gets from them.

Proxmox VE has no `defaults` in multipath.cfg. They are a section of the overrides, which pathfleet edits instead.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping

from msgspec.structs import replace

from pathfleet.core.config import configuration, editing, properties, syntax
from pathfleet.core.config.configuration import Configuration
from pathfleet.core.config.names import Seen
from pathfleet.core.config.properties import BY_NAME
from pathfleet.core.config.syntax import Assignment, Section, Tree
from pathfleet.errors import BadValue, Refused

#: The properties of a LUN that Proxmox VE supports. It removes all others when it writes the file.
OF_LUNS = ("alias", "nodes", "no-path-retry", "paths-expected")
#: The drop-ins that Proxmox VE writes on each node, and their first line.
DROP_INS = ("pve-aliases.conf", "pve-defaults.conf", "pve-overrides.conf")
HEADER = "# Managed by Proxmox VE."

_DEFAULTS = "defaults"


def settings_of(configured: Configuration, overrides: str, node: str | None = None) -> str:
    """Return the text that multipathd gets on a node, or that all nodes get together if it is None."""
    luns = [
        Section("multipath", (Assignment("wwid", wwid, quoted=True), *_rendered(values)))
        for wwid, values in configured.wwids.items()
        if node is None or node in values.get("nodes", node).split(",")
    ]
    return (syntax.render(Tree((Section("multipaths", tuple(luns)),))) if luns else "") + overrides


def _rendered(values: Mapping[str, str]) -> Iterator[Assignment]:
    for name in OF_LUNS:
        if name in values and BY_NAME[name].rendered:
            yield Assignment(BY_NAME[name].keyword, values[name], quoted=True)


def without_drop_ins(seen: Seen) -> Seen:
    """Return the files of a node without the drop-ins of Proxmox VE."""
    dropped = {place for place, text in enumerate(seen.earlier) if text.startswith(HEADER)}
    earlier, paths = (
        tuple(each for place, each in enumerate(of) if place not in dropped) for of in (seen.earlier, seen.paths)
    )
    return replace(seen, earlier=earlier, paths=paths)


def edited(text: str, overrides: str, edit: Callable[[str], str]) -> tuple[str, str]:
    """Apply an edit of multipath.cfg that can include `defaults`. Return both changed files of Proxmox VE.

    Raises Refused for what Proxmox VE cannot express, and what `edit` raises.
    """
    known = defaults_in(overrides)
    after = edit(configuration.set_defaults(text, known) if known else text)
    found = configuration.parse(after)
    refuse_unsupported(found)
    wanted = found.defaults
    changes = {name: value for name, value in wanted.items() if known.get(name) != value}
    if found.has_defaults:
        after = configuration.without_defaults(after)
    return after, with_defaults(overrides, changes, known.keys() - wanted.keys())


def refuse_unsupported(configured: Configuration) -> None:
    """Raise Refused if a LUN has a property that Proxmox VE does not support."""
    if names := sorted({name for values in configured.wwids.values() for name in values} - {*OF_LUNS}):
        wwids = [wwid for wwid, values in configured.wwids.items() if not values.keys() <= {*OF_LUNS}]
        raise Refused(
            f"Proxmox VE cannot set {', '.join(names)} for a single LUN ({wwids[0]}), nothing was changed; set it for"
            " all LUNs with `pathfleet config set`, or for the array in a `device` section of `pathfleet config"
            " overrides edit`"
        )


def refuse_luns(overrides: str) -> None:
    """Raise Refused if the overrides have settings of single LUNs, which Proxmox VE does not accept there."""
    if any(section.name == "multipaths" for section in syntax.parse(overrides).sections):
        raise Refused(
            "Proxmox VE accepts no `multipaths` section in the overrides, nothing was changed; use `pathfleet config"
            " lun set`"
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


def with_defaults(overrides: str, changes: Mapping[str, str], delete: Collection[str] = ()) -> str:
    """Return the overrides with changed defaults. All other lines stay."""
    return editing.with_properties(overrides, _DEFAULTS, changes, delete)
