"""`pvesh` for the multipath and storage configuration: its checks, digests and effects on the files."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Callable, Mapping

from pathfleet.store import File, Store
from pathfleet.system.program import Ended
from tests.proxmox import sections

ENTRIES, OVERRIDES, STORAGES = "multipath.cfg", "multipath-overrides.conf", "storage.cfg"
_TOP_LEVEL = ("devices", "overrides", "defaults", "blacklist", "blacklist_exceptions")
_NODE = r"[a-zA-Z0-9]([a-zA-Z0-9-]*[a-zA-Z0-9])?"
_NODES = rf"{_NODE}([,; ]{_NODE})*"
_PROPERTIES = {
    "alias": r"[a-zA-Z0-9][a-zA-Z0-9._-]{0,63}",
    "nodes": _NODES,
    "no-path-retry": r"queue|fail|[0-9]+",
    "paths-expected": r"[1-9][0-9]*",
}
_BOOLEAN = r"(?i:[01]|on|off|yes|no|true|false)"
_OF_STORAGES = {"content": ".*", "nodes": _NODES, "disable": _BOOLEAN}
_STORAGE_TYPES = {
    "lvm": {
        **_OF_STORAGES,
        **dict.fromkeys(("shared", "saferemove", "tagged_only", "snapshot-as-volume-chain"), _BOOLEAN),
        "content": r".*\b(images|rootdir)\b.*",
        "vgname": r"[a-zA-Z0-9][a-zA-Z0-9_.-]*[a-zA-Z0-9]",
        "base": ".+:.+",
    },
    "iscsi": {**_OF_STORAGES, "portal": ".+", "target": ".+", "managed-multipath": _BOOLEAN},
    "nvmeof": {**_OF_STORAGES, "subsysnqn": ".+", "portals": ".+"},
}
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


class Pvesh:
    """Runs the command on a store's files, as `system.program.Runner`. `calls` are the commands in order."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self.calls: list[str] = []

    async def __call__(self, program: str, *arguments: str, **_: object) -> Ended:
        assert program == "pvesh"
        action, path, *options = arguments
        given = {key.removeprefix("--"): value for key, value in zip(options[::2], options[1::2], strict=True)}
        known = next((each for form, each in _OPTIONS.items() if re.fullmatch(form, f"{action} {path}")), None)
        if known is None:
            return Ended(1, "", f"No '{action}' handler defined for '{path}'\n")
        if unknown := given.keys() - known - {"output-format"}:
            return Ended(255, "", f"Unknown option: {min(unknown)}\n400 unable to parse option\n")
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
        except ApiError as error:
            return Ended(255, "", f"{error}\n")
        return Ended(0, "", "")

    async def _storage(self, name: str) -> Ended:
        file = await self._store.read(STORAGES)
        kind, properties = sections.read(file.content.decode() if file else "").get(name, ("", {}))
        if not kind:
            return Ended(255, "", f"storage '{name}' does not exist\n")
        return Ended(0, json.dumps({"storage": name, "type": kind, **properties}), "")

    async def _change(self, name: str, given: dict[str, str], edit: Callable[[str], str]) -> None:
        async with self._store.lock(name):
            file = await self._store.read(name)
            content = file.content if file else b""
            if given.pop("digest", None) not in (None, hashlib.sha1(content, usedforsecurity=False).hexdigest()):
                raise ApiError(_MODIFIED)
            await self._store.swap(name, _as_perl_writes(edit(content.decode("latin-1"))), _revision(file))


def _as_perl_writes(text: str) -> bytes:
    """Return a text as it reaches a file that was opened without an encoding."""
    return text.encode("latin-1" if max(text, default="") <= "\xff" else "utf-8")


def _revision(file: File | None) -> str | None:
    return file.revision if file else None


def entry(text: str, action: str, name: str, given: Mapping[str, str]) -> str:
    """Return multipath.cfg after a change of an entry. Unknown sections and properties are lost."""
    known = {wwid: found for wwid, found in sections.read(text).items() if found[0] == "wwid" and is_wwid(wwid)}
    entries = {
        wwid: {key: value for key, value in values.items() if re.fullmatch(_PROPERTIES.get(key, "(?!)"), value)}
        for wwid, (_, values) in known.items()
    }
    for properties in entries.values():
        if "nodes" in properties:
            properties["nodes"] = ",".join(sections.names(properties["nodes"]))
    values = dict(given)
    if action == "create":
        name = values.pop("wwid")
        if not is_wwid(name) or name.startswith(("eui.", "uuid.", "nvme.")):
            raise ApiError(f"invalid WWID '{name}'")
        if name in entries:
            raise ApiError(f"multipath entry for '{name}' already exists")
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
            raise ApiError(f"Parameter verification failed.\n{key}: invalid format")
        properties[key] = ",".join(sections.names(value)) if key == "nodes" else value
    for key in gone:
        if key not in schema or key in _FIXED:
            raise ApiError(f"unable to delete option '{key}'")
        properties.pop(key, None)


def _refuse_taken(entries: Mapping[str, Mapping[str, str]], name: str) -> None:
    alias = entries[name].get("alias")
    for wwid, properties in entries.items():
        if wwid != name and (taken := {name, alias or name} & {wwid, properties.get("alias")}):
            raise ApiError(f"alias '{taken.pop()}' is already in use")


def storage(text: str, action: str, name: str, given: Mapping[str, str]) -> str:
    """Return storage.cfg after a change of a storage."""
    known = {each: found for each, found in sections.read(text).items() if found[0] in (*_STORAGE_TYPES, "dir")}
    values = dict(given)
    if action == "create":
        name, kind = values.pop("storage"), values.pop("type")
        if name in known:
            raise ApiError(f"storage ID '{name}' already defined")
        if kind not in _STORAGE_TYPES or (kind == "lvm" and "vgname" not in values):
            raise ApiError("Parameter verification failed.")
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
    return sections.write(known)


def is_wwid(text: str) -> bool:
    return re.fullmatch(r"(?!-|\d+:-?\d+$)[a-zA-Z0-9._:-]{1,128}", text) is not None


def checked(text: str) -> str:
    """Return the overrides as they are stored. Only braces and the names of sections are checked."""
    open_: list[str] = []
    for line in text.split("\n"):
        words = re.sub(r'"[^"]*"', "x", line).partition("#")[0].split()
        if "{" not in words and "}" not in words:
            continue
        if words == ["}"] and open_:
            open_.pop()
        elif len(words) == 2 and words[1] == "{":
            if "multipaths" in (words[0], *open_):
                raise ApiError("multipath overrides: configure LUNs in multipath.cfg, not a multipaths block")
            if not open_ and words[0] not in _TOP_LEVEL:
                raise ApiError(f"multipath overrides: unknown section '{words[0]}'")
            open_.append(words[0])
        else:
            raise ApiError("multipath overrides: misplaced or unbalanced braces")
    if open_:
        raise ApiError("multipath overrides: unbalanced braces")
    if len(text) > 128 * 1024:
        raise ApiError("overrides: value may only be 131072 characters long")
    body = text.rstrip() if text.strip() else ""
    return f"{body}\n" if body else ""
