"""storage.cfg: read the cluster's storages, and edit them the way Proxmox VE writes the file."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from typing import Annotated, Final

from msgspec import Meta, Struct

from pathfleet.core.config import properties, proxmox_rules
from pathfleet.core.storage import volumes
from pathfleet.core.text import typed_names
from pathfleet.core.wire import sections
from pathfleet.core.wire.sections import Problem, Section
from pathfleet.errors import BadRequest, BadValue, NotFound

#: The file's name in the store.
FILE: Final = "storage.cfg"
#: The types that pathfleet adds and changes.
KINDS: Final = ("multipath", "lvm")
#: The properties that can change after a storage is added.
SETTABLE: Final = ("content", "disable", "nodes", "nozero", "saferemove")

#: The types of Proxmox VE itself.
_BUILT_IN: Final = frozenset((
    "btrfs", "cephfs", "cifs", "dir", "esxi", "glusterfs", "iscsi", "iscsidirect", "lvm", "lvmthin", "multipath",
    "nfs", "nvmeof", "pbs", "rbd", "zfs", "zfspool",
))  # fmt: skip
#: Any other property of a plug-in has the plug-in's own schema, and can be a secret.
_COMMON: Final = ("content", "disable", "nodes", "shared")
#: Patches add such properties to the built-in types.
_SECRET: Final = re.compile(r"pass|secret|token|key", re.IGNORECASE)
#: The properties that each type requires. Storages of other types are not checked.
_REQUIRED: Final[Mapping[str, tuple[str, ...]]] = {
    "multipath": (), "lvm": ("vgname",), "iscsi": ("portal", "target")
}  # fmt: skip
_VOLUME = re.compile(rf"({proxmox_rules.STORAGE}):(.+)")
#: Without a value, they are on.
_SWITCHES: Final = frozenset((
    "create-base-path", "create-subdirs", "disable", "fuse", "krbd", "managed-multipath", "mkdir", "nocow",
    "nowritecache", "nozero", "saferemove", "shared", "skip-cert-verification", "snapshot-as-volume-chain", "sparse",
    "tagged_only",
))  # fmt: skip
#: The order of their parts has no meaning.
_SETS: Final = ("bwlimit", "content", "content-dirs", "nodes", "portals", "prune-backups")
#: The content that Proxmox VE writes for a storage without one, unless that is `images`.
_USUAL_CONTENT: Final = {
    **dict.fromkeys(("btrfs", "dir", "lvmthin", "zfspool"), "images,rootdir"),
    **dict.fromkeys(("cephfs", "pbs"), "backup"),
    "esxi": "import",
}
#: The names of volumes that are LUNs, by the type of their storage.
_BASES: Final = {
    "iscsi": re.compile(r"\d+\.\d+\.\d+\.(dm-uuid-(part\d+-)?mpath-|scsi-)(?P<wwid>.+?)(-part\d+)?", re.ASCII),
    "nvmeof": re.compile(r"nvme-(?P<wwid>.+)"),
}

# what a new value must look like; `(?!\n)`: a plain `$` also matches before a final line end
_NEW_ID: Final = r"^[A-Za-z][A-Za-z0-9_.-]{0,61}[A-Za-z0-9]$(?!\n)"
_NODES: Final = r"^[A-Za-z0-9-]{1,63}(,[A-Za-z0-9-]{1,63})*$(?!\n)"
_CONTENT_TYPE: Final = "|".join((*sorted(proxmox_rules.OF_LVM), "none"))
_CONTENT: Final = rf"^({_CONTENT_TYPE})(,({_CONTENT_TYPE}))*$(?!\n)"
_CONTENT_WORDS: Final = "images, rootdir, vm-vol, vm-state, ct-vol or none, separated by commas"
_BOOLEAN: Final = (r"^[01]$(?!\n)", "`0`, `1`")
_NEW_VALUES: Final[Mapping[str, tuple[str, str]]] = {
    "nodes": (_NODES, "node names separated by commas"),
    "content": (_CONTENT, _CONTENT_WORDS),
    "disable": _BOOLEAN,
    "nozero": _BOOLEAN,
    "saferemove": _BOOLEAN,
    "shared": _BOOLEAN,
    "base": ("", ""),
    "vgname": ("", ""),
}

_AS_ID: Final = {"allowed": "2 to 63 letters, digits and _ . - with a letter first, and a letter or digit last"}
_AS_NODES: Final = {"allowed": "node names separated by commas"}

Id = Annotated[str, Meta(pattern=_NEW_ID, description="A storage's name.", extra=_AS_ID)]
NodeNames = Annotated[str, Meta(pattern=_NODES, description="Node names, separated by commas.", extra=_AS_NODES)]
Content = Annotated[str, Meta(pattern=_CONTENT, description=f"{_CONTENT_WORDS}.", extra={"allowed": _CONTENT_WORDS})]


class Unfit(BadRequest, code="unfit", status=409):
    """A valid request that conflicts with the current state. `errors` has the reason by parameter."""


class Storage(Struct, frozen=True):
    """A storage. `nodes` is None for all nodes, `base` a volume id, `properties` are the valid ones as written."""

    kind: str
    id: str
    nodes: frozenset[str] | None = None
    disabled: bool = False
    base: str | None = None
    vgname: str | None = None
    content: frozenset[str] = frozenset()
    properties: dict[str, str] = {}

    @property
    def shared(self) -> bool:
        """Whether all its nodes have the same data."""
        return self.properties.get("shared") == "1"

    @property
    def is_plugin(self) -> bool:
        """Whether its type is that of a third party."""
        return self.kind not in _BUILT_IN

    @property
    def public(self) -> dict[str, str]:
        """The properties that outputs can show."""
        if self.is_plugin:  # any of its own properties may be a secret
            return {key: value for key, value in self.properties.items() if key in _COMMON}
        secrets = {key for key, value in self.properties.items() if _SECRET.search(value if key == "options" else key)}
        return {key: value for key, value in self.properties.items() if key in _COMMON or key not in secrets}

    def serves(self, node: str) -> bool:
        """Return whether it is enabled for a node."""
        return not self.disabled and (self.nodes is None or node in self.nodes)

    def allows(self, volume_type: str) -> bool:
        """Return whether it can hold volumes of a type, such as `vm-vol`."""
        return proxmox_rules.content_allows(_content(self.kind, self.properties), volume_type)


class Storages(Struct, frozen=True):
    """The storages of storage.cfg by name, in the order of the file, and the lines that are ignored."""

    storages: dict[str, Storage]
    problems: tuple[Problem, ...] = ()


class BaseLun(Struct, frozen=True):
    """The LUN of a base in a `storage`. `by_address`: the base names a path of the LUN instead of its map."""

    wwid: str
    storage: Storage
    by_address: bool = False


class Volume(Struct, frozen=True):
    """A volume id `STORAGE:NAME`. In a multipath storage the name is the WWID."""

    storage: str
    name: str


def parse(text: str) -> Storages:
    """Return the storages in any text, with a problem for each ignored line."""
    found = sections.parse(text, fold=True)
    problems = list(found.problems)
    known: list[Section] = []
    for section in found.sections:
        if proxmox_rules.accepts("storage", section.id):
            known.append(section)
        else:
            problems.append(Problem(section.line, f"{section.id[:60]!r} is an invalid storage name"))
    counting, replaced = sections.standing(known)
    problems += replaced
    storages: dict[str, Storage] = {}
    for section in counting:
        values, wrong = sections.settle(section, _check)
        checked = {entry.line for entry in section.properties if section.kind in _BUILT_IN or entry.key in _COMMON}
        problems += (problem for problem in wrong if problem.line in checked)
        missing = [key for key in _REQUIRED.get(section.kind, ()) if key not in values]
        if missing:
            problems.append(Problem(section.line, f"storage `{section.id}` lacks `{'`, `'.join(missing)}`"))
        else:
            storages[section.id] = _storage(section, values)
    return Storages(storages, tuple(sorted(problems, key=lambda one: one.line)))


def _check(key: str, value: str | None) -> str:
    if key in _SWITCHES:
        value = "1" if value is None else value
        if value not in ("0", "1"):
            raise BadValue(key, value, "`0`, `1`")
    if value is None:
        raise BadValue(key.partition("=")[0], "", "a value")
    if key == "nodes" and not all(proxmox_rules.accepts("nodes", node) for node in sections.listed(value)):
        raise BadValue(key, value, "node names separated by commas")
    if key == "base" and volume(value) is None:
        raise BadValue(key, value, "a volume, STORAGE:NAME")
    return value


def meaning(kind: str, values: Mapping[str, str]) -> dict[str, object]:
    """Return properties in a form that stays the same when Proxmox VE rewrites the file.

    It shuffles lists, adds the default content, and drops `disable 0` and content that is unsupported or redundant.
    """
    found: dict[str, object] = {"type": kind}
    for key, value in values.items():
        if key in _SETS:
            found[key] = frozenset(sections.listed(value))
        elif (key, value) != ("disable", "0"):
            found[key] = value
    return found | {"content": _content(kind, values)}


def _content(kind: str, values: Mapping[str, str]) -> frozenset[str]:
    """Return the content types of a storage as Proxmox VE reads them."""
    types = frozenset(sections.listed(values.get("content", _USUAL_CONTENT.get(kind, "images"))))
    if kind in ("lvm", "lvmthin"):
        types &= {*proxmox_rules.OF_LVM, "none"}
    return types - {specific for specific, generic in proxmox_rules.VOLUME_TYPES.items() if generic in types}


def _storage(section: Section, values: dict[str, str]) -> Storage:
    return Storage(
        kind=section.kind,
        id=section.id,
        nodes=frozenset(sections.listed(values["nodes"])) if "nodes" in values else None,
        disabled=values.get("disable") == "1",
        base=values.get("base"),
        vgname=values.get("vgname"),
        content=frozenset(sections.listed(values.get("content", ""))),
        properties=values,
    )


def volume(text: str) -> Volume | None:
    """Return the volume that a volume id names, or None for an invalid id."""
    found = _VOLUME.fullmatch(text)
    return Volume(found[1], found[2]) if found else None


def add(text: str, kind: str, name: str, properties: Mapping[str, str]) -> str:
    """Return the text with a new storage. Raises BadValue, Unfit."""
    if kind not in KINDS:
        raise BadValue("type", kind, "`multipath`, `lvm`")
    if not re.search(_NEW_ID, name):
        raise BadValue("storage", name, "2 to 63 letters, digits, `-`, `_` and `.`, starting with a letter")
    known = parse(text).storages
    if name in known:
        raise Unfit({"storage": f"storage {name} of type {known[name].kind} exists; choose another name"})
    if missing := [key for key in _REQUIRED[kind] if key not in properties]:
        raise Unfit(dict.fromkeys(missing, "is required"))
    for key, value in properties.items():
        _check_new(kind, key, value)
    if "base" in properties:
        base_of(known, properties["base"])
    for other in known.values():
        if kind == "lvm" and other.vgname == properties["vgname"]:
            raise Unfit({"vgname": f"storage {other.id} uses group {other.vgname}; choose another name"})
    return sections.parse(text, fold=True).add(kind, name, dict(properties), required=_REQUIRED[kind]).render()


def check_for_proxmox(values: Mapping[str, str], name: str | None = None, *, is_9_3: bool = False) -> None:
    """Raise BadValue for a name or properties of an lvm storage that are valid elsewhere, but not on Proxmox VE."""
    if name == proxmox_rules.LOCAL and "vgname" in values:
        raise BadValue("storage", name, "on Proxmox VE, another name, because it always has this storage")
    if "nozero" in values:
        raise BadValue("nozero", values["nozero"], "on Proxmox VE, no such property; `pvesm alloc` writes no zeros")
    if "vgname" in values:
        proxmox_rules.check("vgname", values["vgname"])
    # Older releases cannot read the types of volumes. 9.3 itself rejects them while the cluster has such a node.
    allowed = proxmox_rules.OF_LVM if is_9_3 else proxmox_rules.OF_LVM.difference(proxmox_rules.VOLUME_TYPES)
    if not allowed.issuperset(sections.listed(values.get("content", ""))):
        raise BadValue("content", values["content"], f"on this release of Proxmox VE, {', '.join(sorted(allowed))}")


def change(text: str, name: str, values: Mapping[str, str], delete: Collection[str] = ()) -> str:
    """Return the text with changed properties of a storage. Raises BadValue, Unfit, NotFound."""
    storage = _changeable(parse(text).storages, name)
    for key in (*values, *delete):
        if key not in SETTABLE or (key in values and key in delete):
            raise BadValue(key, values.get(key, ""), f"one of {', '.join(SETTABLE)}, either to set or to delete")
    changed = sections.parse(text, fold=True)
    for key in delete:
        changed = changed.unset(storage.kind, storage.id, key)
    for key, value in values.items():
        _check_new(storage.kind, key, value)
        changed = changed.set(storage.kind, storage.id, key, value, required=_REQUIRED[storage.kind])
    return changed.render()


def remove(text: str, name: str) -> str:
    """Return the text without a storage. Raises NotFound, and Unfit if another storage needs it."""
    known = parse(text).storages
    storage = _changeable(known, name)
    bases = {other.id: volume(other.base) for other in known.values() if other.base}
    if users := [user for user, base in bases.items() if base and base.storage == storage.id]:
        raise Unfit({"storage": f"{name} is the base of {', '.join(users)}; remove {', '.join(users)} first"})
    return sections.parse(text, fold=True).remove(storage.kind, storage.id).render()


def foreign_lines(text: str) -> list[str]:
    """Return the lines that pathfleet never changes: all except those of its own types of storages."""
    parsed = sections.parse(text, fold=True)
    ours = {line for section in parsed.sections if section.kind in KINDS for line in range(section.line, section.end)}
    return [line for number, line in enumerate(parsed.lines, 1) if line and number not in ours]


def public_lines(text: str) -> list[str]:
    """Return the lines. Of those that pathfleet never changes, only the first of each storage shows its text."""
    hidden = {*foreign_lines(text)} - {f"{storage.kind}: {name}" for name, storage in parse(text).storages.items()}
    return ["\t(hidden)" if line in hidden else line for line in text.removesuffix("\n").split("\n") if text]


def found(known: Mapping[str, Storage], name: str) -> Storage:
    """Return a storage by its name. Raises NotFound."""
    if name not in known:
        hint = typed_names.hint(name, known)
        raise NotFound(f"storage {name[:63]!r} does not exist{hint}; storages: {', '.join(known) or 'none'}")
    return known[name]


def base_of(known: Mapping[str, Storage], base: str) -> str:
    """Return the WWID of a base, which must be a LUN of a multipath storage. Raises Unfit, BadValue."""
    found = base_lun(known, base)
    if found is None or found.storage.kind != "multipath":
        raise Unfit({"base": f"{base[:100]!r} is not a LUN of a multipath storage; see `pathfleet storage list`"})
    return properties.check_wwid(found.wwid)


def nodes_of(storage: Storage, storages: Mapping[str, Storage]) -> frozenset[str] | None:
    """Return the nodes on which a storage and that of its base are enabled. None stands for all."""
    base = base_lun(storages, storage.base)
    layers = [storage, base.storage] if base else [storage]
    if any(layer.disabled for layer in layers):
        return frozenset()
    limits = [layer.nodes for layer in layers if layer.nodes is not None]
    return frozenset.intersection(*limits) if limits else None


def lun_below(known: Mapping[str, Storage], base: str | None) -> str | None:
    """Return the WWID of the map or namespace that a base names, or None if it names neither."""
    found = base_lun(known, base)
    return found.wwid if found and not found.by_address else None


def base_lun(known: Mapping[str, Storage], base: str | None) -> BaseLun | None:
    """Return the LUN that a base names, or None if it names no LUN.

    Proxmox VE names a LUN in an `iscsi` storage by its map or by a path, and one in an `nvmeof` storage by its WWID.
    """
    named = volume(base) if base else None
    below = known.get(named.storage) if named else None
    if named is None or below is None:
        return None
    if below.kind == "multipath":
        return BaseLun(named.name, below)
    pattern = _BASES.get(below.kind)
    found = pattern.fullmatch(named.name) if pattern else None
    return BaseLun(found["wwid"], below, by_address="scsi-" in found[0]) if found else None


def _changeable(known: Mapping[str, Storage], name: str) -> Storage:
    storage = found(known, name)
    if storage.kind not in KINDS:
        raise Unfit(
            {"type": f"pathfleet cannot change storage {name} of type {storage.kind}; use the tool that added it"}
        )
    return storage


def _check_new(kind: str, key: str, value: str) -> None:
    if key not in (_NEW_VALUES if kind == "lvm" else ("content", "disable", "nodes")):
        raise Unfit({key: f"storages of type {kind} have no such property"})
    pattern, allowed = _NEW_VALUES[key]
    if not re.search(pattern, value):
        raise BadValue(key, value, allowed)
    if key == "nodes":  # a line that readers ignore would make the storage available on all nodes
        _check(key, value)
    if key == "vgname":
        volumes.check_names(value)
