"""`pvesh` for the multipath and storage configuration: its checks, digests and effects on the files."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Callable, Mapping

from pathfleet.errors import LockBusy
from pathfleet.store import File, Store
from pathfleet.system.process.program import Ended
from tests.proxmox import sections

ENTRIES, OVERRIDES, STORAGES = "multipath.cfg", "multipath-overrides.conf", "storage.cfg"
_TOP_LEVEL = ("devices", "overrides", "defaults", "blacklist", "blacklist_exceptions")
_NODE = r"[a-zA-Z0-9]([a-zA-Z0-9-]*[a-zA-Z0-9])?"
_NODES = rf"{_NODE}([,; ]+{_NODE})*"
_PROPERTIES = {
    "alias": r"[a-zA-Z0-9][a-zA-Z0-9._-]{0,63}",
    "nodes": _NODES,
    "no-path-retry": r"queue|fail|[0-9]+",
    "paths-expected": r"\+?0*[1-9][0-9]*",
}
_BOOLEAN = r"(?i:[01]|on|off|yes|no|true|false)"
_OF_STORAGES = {"content": ".*", "nodes": _NODES, "disable": _BOOLEAN}
_STORAGE_TYPES = {
    "lvm": {
        **_OF_STORAGES,
        **dict.fromkeys(("shared", "saferemove", "tagged_only", "snapshot-as-volume-chain"), _BOOLEAN),
        "content": r".*\b(images|rootdir|vm-vol|vm-state|ct-vol)\b.*",
        "vgname": r"[a-zA-Z0-9][a-zA-Z0-9_.-]*[a-zA-Z0-9]",
        "base": ".+:.+",
    },
    "iscsi": {**_OF_STORAGES, "portal": ".+", "target": ".+", "managed-multipath": _BOOLEAN},
    "nvmeof": {**_OF_STORAGES, "subsysnqn": ".+", "portals": ".+"},
    "dir": {**_OF_STORAGES, "path": "/.*", "prune-backups": ".+", "shared": _BOOLEAN},
    "nfs": {**_OF_STORAGES, "path": "/.*", "server": ".+", "export": "/.*"},
}
#: The types of which only the reader and the writer are imitated.
_KEPT = ("btrfs", "cephfs", "cifs", "esxi", "iscsidirect", "lvmthin", "pbs", "rbd", "zfs", "zfspool")
_GENERIC = {"vm-vol": "images", "vm-state": "images", "ct-vol": "rootdir"}
_FILES = ("backup", "images", "import", "iso", "rootdir", "snippets", "vztmpl", *_GENERIC)
#: The content that each type supports, and its default.
_CONTENT = {
    "lvm": (("images", "rootdir", *_GENERIC), "images"),
    "iscsi": (("images", "vm-vol", "none"), "images"),
    "nvmeof": (("images", "vm-vol", "none"), "images"),
    "dir": ((*_FILES, "none"), "images,rootdir"),
    "nfs": (_FILES, "images"),
}
_LOCAL = {
    "path": "/var/lib/vz",
    "content": "backup,images,iso,rootdir,snippets,vztmpl",
    "prune-backups": "keep-all=1",
}
_REQUIRED = ("export", "path", "portal", "portals", "server", "subsysnqn", "target", "vgname")
_SWITCHES = ("disable", "managed-multipath", "saferemove", "shared", "snapshot-as-volume-chain", "tagged_only")
_ANY_STORAGE = {key for schema in _STORAGE_TYPES.values() for key in schema}
_FIXED = {"vgname", "base", "portal", "target", "subsysnqn"}
#: The options of each command.
_OPTIONS = {
    "set /cluster/multipath/overrides": {"overrides", "digest"},
    "create /cluster/multipath/wwid": {"wwid", "digest", *_PROPERTIES},
    "set /cluster/multipath/wwid/[^/]+": {"delete", "digest", *_PROPERTIES},
    "delete /cluster/multipath/wwid/[^/]+": {"digest"},
    "create /storage": {"storage", "type", *_ANY_STORAGE},
    "get /storage/[^/]+": set(),
    "set /storage/[^/]+": {"delete", "digest", *(_ANY_STORAGE - _FIXED)},
    "delete /storage/[^/]+": set(),
}
_MODIFIED = "detected modified configuration - file changed by other user? Try again."


class ApiError(Exception):
    """What the API answers instead of a result."""


class BadParameter(ApiError):
    """The API rejects a parameter. `pvesh` then prints its usage too.

    Perl exits with its last errno, which is 2 until the API has locked a file, and with 255 after that.
    """

    def __init__(self, name: str, why: str, *, is_locked: bool = False) -> None:
        super().__init__(f"400 Parameter verification failed.\n{name}: {why}")
        self.code = 255 if is_locked else 2


class Pvesh:
    """Runs the command on a store's files, as `system.process.program.Runner`. `calls` are the commands in order.

    `lock_seconds`: how long it waits for a lock.
    """

    def __init__(self, store: Store, *, lock_seconds: float = 10.0) -> None:
        self._store = store
        self._lock_seconds = lock_seconds
        self.calls: list[str] = []

    async def __call__(self, program: str, *arguments: str, **_: object) -> Ended:
        assert program == "pvesh"
        action, path, *options = arguments
        # a service has no locale, so each byte outside ASCII becomes a replacement character
        words = [each.encode().decode("ascii", errors="replace") for each in options]
        given = {key.removeprefix("--"): value for key, value in zip(words[::2], words[1::2], strict=True)}
        usage = f"pvesh {action} <api_path> [OPTIONS] [FORMAT_OPTIONS]\n"
        known = next((each for form, each in _OPTIONS.items() if re.fullmatch(form, f"{action} {path}")), None)
        if known is None:
            return Ended(1, "", f"No '{action}' handler defined for '{path}'\n")
        if unknown := given.keys() - known - {"output-format"}:
            return Ended(2, "", f"Unknown option: {min(unknown)}\n400 unable to parse option\n{usage}")
        if action == "get":
            return await self._storage(path.removeprefix("/storage/"))
        self.calls.append(f"{action} {path}")
        try:
            if path == "/cluster/multipath/overrides":
                await self._change(OVERRIDES, given, lambda _: checked(given.get("overrides", "")))
            elif path.startswith("/storage"):
                name = path.removeprefix("/storage").strip("/")
                await self._change(STORAGES, given, lambda text: storage(text, action, name, given))
            else:
                assert path.startswith("/cluster/multipath/wwid")
                name = path.removeprefix("/cluster/multipath/wwid").strip("/")
                await self._change(ENTRIES, given, lambda text: entry(text, action, name, given))
        except BadParameter as error:
            return Ended(error.code, "", f"{error}\n{usage}")
        except ApiError as error:
            return Ended(255, "", f"{error}\n")
        return Ended(0, "", "")

    async def _storage(self, name: str) -> Ended:
        file = await self._store.read(STORAGES)
        content = file.content if file else b""
        kind, properties = storages_in(content.decode("latin-1")).get(name, ("", {}))
        if not kind:
            return Ended(255, "", f"storage '{name}' does not exist\n")
        typed = {key: int(value) if key in _SWITCHES else value for key, value in properties.items()}
        return Ended(0, json.dumps({"storage": name, "type": kind, "digest": _digest(content), **typed}), "")

    async def _change(self, name: str, given: dict[str, str], edit: Callable[[str], str]) -> None:
        try:
            async with self._store.lock(name, wait_seconds=self._lock_seconds):
                file = await self._store.read(name)
                content = file.content if file else b""
                if given.pop("digest", None) not in (None, _digest(content)):
                    raise ApiError(_MODIFIED)
                await self._store.swap(name, _as_perl_writes(edit(content.decode("latin-1"))), _revision(file))
        except LockBusy as error:
            lock = f"file-{name.replace('.', '_')}"
            progress = f"trying to acquire cfs lock '{lock}' ...\n" * 9
            raise ApiError(f"{progress}update failed: cfs-lock '{lock}' error: got lock request timeout") from error


def _digest(content: bytes) -> str:
    return hashlib.sha1(content, usedforsecurity=False).hexdigest()


def _as_perl_writes(text: str) -> bytes:
    """Return a text as it reaches a file that was opened without an encoding."""
    return text.encode("latin-1" if max(text, default="") <= "\xff" else "utf-8")


def _revision(file: File | None) -> str | None:
    return file.revision if file else None


def entries_in(text: str) -> sections.Sections:
    """Return the entries of multipath.cfg without unknown sections, unknown properties and invalid values."""
    found: sections.Sections = {}
    for wwid, (kind, values) in sections.read(text).items():
        if kind == "wwid" and is_wwid(wwid):
            valid = {key: value for key, value in values.items() if re.fullmatch(_PROPERTIES.get(key, "(?!)"), value)}
            nodes = {"nodes": ",".join(sections.names(valid["nodes"]))} if "nodes" in valid else {}
            paths = {"paths-expected": str(int(valid["paths-expected"]))} if "paths-expected" in valid else {}
            found[wwid] = kind, valid | nodes | paths
    return found


def entry(text: str, action: str, name: str, given: Mapping[str, str]) -> str:
    """Return multipath.cfg after a change of an entry. What `entries_in` leaves out is lost."""
    entries = {wwid: values for wwid, (_, values) in entries_in(text).items()}
    values = dict(given)
    if action == "create":
        name = values.pop("wwid")
        if not is_wwid(name) or name.startswith(("eui.", "uuid.", "nvme.")):
            raise BadParameter("wwid", f"invalid WWID '{name}'")
        if name in entries:
            raise BadParameter("wwid", f"WWID '{name}' already has an explicit multipath entry", is_locked=True)
        entries[name] = {}
    elif name not in entries:
        raise ApiError(f"WWID '{name}' has no explicit multipath entry")
    if action == "delete":
        del entries[name]
    else:
        _set(entries[name], values, _PROPERTIES)
        _refuse_taken(entries, name)
    return sections.write({wwid: ("wwid", each) for wwid, each in entries.items()})


def _set(properties: dict[str, str], values: dict[str, str], schema: Mapping[str, str]) -> None:
    gone = sections.names(values.pop("delete", ""))
    for key, value in values.items():
        if key in gone:
            raise ApiError(f"unable to set and delete property '{key}' at the same time")
        if not re.fullmatch(schema.get(key, "(?!)"), value, re.DOTALL):
            raise BadParameter(key, "value does not match the regex pattern")
        properties[key] = ",".join(sections.names(value)) if key == "nodes" else value
        if key in _SWITCHES:
            properties[key] = str(int(value.lower() in ("1", "on", "yes", "true")))
    for key in gone:
        if key not in schema or key in _FIXED:
            raise BadParameter("delete", f"no such option '{key}'", is_locked=True)
        properties.pop(key, None)


def _refuse_taken(entries: Mapping[str, Mapping[str, str]], name: str) -> None:
    alias = entries[name].get("alias")
    for wwid, properties in entries.items():
        if wwid != name and (taken := {name, alias or name} & {wwid, properties.get("alias")}):
            raise ApiError(f"alias '{taken.pop()}' is already in use")


def storages_in(text: str) -> sections.Sections:
    """Return the storages of known types with their supported content. `local` always exists."""
    known = {name: each for name, each in sections.read(text).items() if each[0] in (*_STORAGE_TYPES, *_KEPT)}
    if known.get("local", ("",))[0] != "dir":
        known["local"] = "dir", {**_LOCAL}
    known["local"][1].pop("nodes", None)
    for kind, properties in known.values():
        if kind in _CONTENT:
            properties["content"] = _supported(kind, properties.get("content")) or _CONTENT[kind][1]
    return known


def _supported(kind: str, content: str | None) -> str:
    types = [each for each in sections.names(content) if each in _CONTENT[kind][0]]
    return ",".join(each for each in types if _GENERIC.get(each) not in types)


def storage(text: str, action: str, name: str, given: Mapping[str, str]) -> str:
    """Return storage.cfg after a change of a storage."""
    known, values = storages_in(text), dict(given)
    if action == "create":
        name, kind = values.pop("storage"), values.pop("type")
        if not re.fullmatch(r"[a-zA-Z][a-zA-Z0-9._-]*[a-zA-Z0-9]", name):
            raise BadParameter("storage", f"invalid format - storage ID '{name}' contains illegal characters")
        if name in known:
            raise ApiError(f"storage ID '{name}' already defined")
        if kind not in _STORAGE_TYPES or (kind == "lvm" and "vgname" not in values):
            raise BadParameter("type", "unknown, or a required option is missing")
        if "base" in values and known.get(values["base"].partition(":")[0], ("",))[0] not in ("iscsi", "nvmeof"):
            raise ApiError("unsupported base type")
        known[name] = kind, {}
    elif name not in known:
        raise ApiError(f"storage '{name}' does not exist")
    if action == "delete":
        if any(each.get("base", "").startswith(f"{name}:") for _, each in known.values()):
            raise ApiError("storage is used as base of another storage")
        del known[name]
    else:
        kind, properties = known[name]
        _set(properties, values, _STORAGE_TYPES[kind])
        properties["content"] = _supported(kind, properties.get("content"))
    return _rewritten(known, sections.read(text))


def _rewritten(known: sections.Sections, written: sections.Sections) -> str:
    for each, (_, properties) in known.items():
        for key in properties.keys() & {"content", "nodes"}:
            properties[key] = _shuffled(properties[key], written.get(each, ("", {}))[1].get(key))
    return sections.write(known, _REQUIRED)


def _shuffled(value: str, before: str | None) -> str:
    """Return a list in another order than before. The real order is random."""
    backward = ",".join(reversed(sections.names(value)))
    return ",".join(sections.names(value)) if backward == before else backward


def is_wwid(text: str) -> bool:
    return re.fullmatch(r"(?!-|\d+:-?\d)[a-zA-Z0-9._:-]{1,128}", text) is not None


def checked(text: str) -> str:
    """Return the overrides as they are stored. Only braces and the names of sections are checked."""
    depth = 0
    for line in text.split("\n"):
        words = re.findall(r"\w+|\S", re.split("[#!]", re.sub(r'"[^"]*"|[^\x00-\x7f]', " ", line))[0])
        if words[:1] == ["multipaths"]:
            raise BadParameter("overrides", "configure LUNs in multipath.cfg, not a multipaths block")
        if words == ["}"] and depth:
            depth -= 1
        elif words[1:] and words[-1] == "{" and not {"{", "}"} & {*words[:-1]} and re.fullmatch(r"\w+", words[-2]):
            if words[-2] == "multipaths" or not (depth or words[-2] in _TOP_LEVEL):
                raise BadParameter("overrides", f"unknown section '{words[-2]}'")
            depth += 1
        elif {"{", "}"} & {*words}:
            raise BadParameter("overrides", "misplaced or unbalanced braces")
    if depth:
        raise BadParameter("overrides", "unbalanced braces")
    if len(text) > 128 * 1024:
        raise BadParameter("overrides", "value may only be 131072 characters long")
    body = text.rstrip() if text.strip() else ""
    return f"{body}\n" if body else ""
