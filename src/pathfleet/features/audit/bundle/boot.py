"""The input of the boot prediction, from the script or a support report.

The texts of a report can have secrets. They go only to `system.boot.boot_facts`, which keeps named keys.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from pathfleet.core.facts.boot import units
from pathfleet.core.facts.boot.facts import ENTRIES, FSTAB, INITRAMFS, ISCSI, NETWORKS, RECORDS, UNITS, WIRED
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.storagecfg import Storage, Storages
from pathfleet.features.audit.bundle.model import BySubject, Capture, Output
from pathfleet.features.audit.sources.inputs import BOOT
from pathfleet.features.audit.sysfs.tree import Tree
from pathfleet.system.boot.files import CONFIG, DATABASES, DISCOVERY, BootFiles

#: The key of LACKS for each part.
_LACKING: Final = {RECORDS: "records", ENTRIES: "entries", UNITS: "units", FSTAB: "fstab"}
_STORAGES: Final = "/etc/pve/storage.cfg"
#: By type of storage, the properties that tell where it connects to.
_TARGETS: Final = {ISCSI: ("target",), "nvmeof": ("subsysnqn", "portals")}
_UNIT: Final = re.compile(r"([\w@.:\\-]{1,255}\.(?:service|socket|target))\s+([a-z-]{1,20})\b.*")
_UNIT_FILE: Final = re.compile(r"/(?:etc|lib|usr/lib)/systemd/system/([^/]+)")
_STARTS: Final = re.compile(r"^[ \t]*(?:Wants|Requires|BindsTo)[ \t]*=(.*)", re.MULTILINE)
#: A report lacks the scripts that units run, so their names have to tell.
_SCRIPTS: Final = {"iscsi": "iscsiadm --login", "nvme": "nvme connect", "(?:re)?scan": "rescan-scsi-bus"}
_NAMES: Final = re.compile(
    r"^(node\.(?:name|tpgt|conn\[0\]\.(?:address|port))|iface\.iscsi_ifacename) = (\S+)", re.MULTILINE
)
_LINK: Final = re.compile(r"(?<!\S)(\S+) -> (?:\.\./)+([\w-]+)$")


def files_of(capture: Capture, outputs: BySubject) -> BootFiles | None:
    """Return what a source has about the boot, None if it has nothing."""
    texts = {subject.removeprefix(BOOT): of[-1].text for subject, of in outputs.items() if subject.startswith(BOOT)}
    words = _units(outputs)
    if capture.kind == "script":
        unread = {line for output in outputs.get("unread", ()) for _, line in output.lines()}
        has = {part: key not in unread for part, key in _LACKING.items()} if "units" in outputs else {}
    else:
        records = dict(_records(outputs.get("records", ())))
        has_nvme = any(each.startswith("/etc/nvme/") for each in texts)
        has = {RECORDS: bool(records), ENTRIES: has_nvme, UNITS: bool(words), FSTAB: FSTAB in texts}
        texts |= records
    if capture.kind == "text" or not any(has.values()):
        return None
    _follow_units(texts, words)
    texts.pop(_STORAGES, None)
    lacks = tuple(part for part, does in has.items() if not does)
    return BootFiles(texts, words if has[UNITS] else {}, dict(_links(outputs)), lacks=lacks)


def _units(outputs: BySubject) -> dict[str, str]:
    """Return the word for each unit in `systemctl list-unit-files`. Its last line counts them, so a cut shows."""
    for output in outputs.get("units", ()):
        lines = [line[:1024] for _, line in output.lines()]
        if lines and lines[-1].endswith("unit files listed."):
            return {found[1]: found[2] for found in map(_UNIT.fullmatch, lines) if found}
    return {}


def _follow_units(texts: dict[str, str], words: dict[str, str]) -> None:
    """Mark the units that an enabled one starts, and keep only the texts of the admin's enabled units."""
    for path in [*texts]:
        if found := _UNIT_FILE.fullmatch(path):
            text = texts.pop(path)
            # as `system.boot.files` knows, the unit of nvme-cli 2.3 does not run if both files exist
            if f"|!{CONFIG}" in text and {CONFIG, DISCOVERY} <= texts.keys() and words.get(found[1]) == "enabled":
                words[found[1]] = "conditional"
            if words.get(found[1]) != "enabled" or found[1] in units.JUDGED:
                continue
            started = " ".join(_STARTS.findall(text)).split()
            words |= {name: "static" for name in units.JUDGED if name in started and words.get(name) == "disabled"}
            if path.startswith("/etc/"):
                runs = " ".join(re.findall(r"^[ \t]*ExecStart\w*[ \t]*=(.*)", text, re.MULTILINE))
                told = (line for word, line in _SCRIPTS.items() if re.search(rf"\b{word}(?![a-z])", runs))
                texts[path] = "\n".join((text, *told))


def _records(outputs: Sequence[Output]) -> Iterator[tuple[str, str]]:
    """Yield the records that iscsiadm printed, each with the path that it has in the database."""
    for output in outputs:
        for part in output.text.split("# BEGIN RECORD")[1:]:
            record, end, _ = part.partition("# END RECORD")
            keys = dict(_NAMES.findall(record))
            if end and len(keys) == 5:
                portal = ",".join(keys[f"node.{key}"] for key in ("conn[0].address", "conn[0].port", "tpgt"))
                yield f"{DATABASES[1]}/{keys['node.name']}/{portal}/{keys['iface.iscsi_ifacename']}", record


def _links(outputs: BySubject) -> Iterator[tuple[str, str]]:
    """Yield the links of udev in listings of /dev, and those that the script printed with their whole path."""
    for output in (*outputs.get("links", ()), *outputs.get("sources", ())):
        directory = ""
        for _, line in output.lines():
            if line.startswith("/dev") and line.endswith(":"):
                directory = line.rstrip(":/")
            elif found := _LINK.search(line[-1024:]):
                yield found[1] if found[1].startswith("/") else f"{directory}/{found[1]}", found[2]


def lacks_of(capture: Capture) -> set[str]:
    """Return the keys of LACKS for the parts on which a LUN depends, and that were not read completely."""
    if not (facts := capture.facts and capture.facts.boot):
        return {"boot"} if capture.luns else set()
    transports = {each.transport for each in facts.sessions}
    needs = {RECORDS: ISCSI in transports, ENTRIES: not transports.isdisjoint(NETWORKS[1:])}
    unclear = _LACKING.keys() & set(facts.unclear or ())
    unread = (_LACKING.keys() & facts.unread) - unclear
    if units.PROXMOX in facts.owners and not capture.storages:
        unread |= {*needs}
    lacks_image = INITRAMFS in facts.unread or (WIRED in transports and capture.maps and capture.kind != "node")
    found = {_LACKING[part] for part in unread if needs.get(part, facts.luns)}
    found |= {"unclear" for part in unclear if needs.get(part, facts.luns)}
    return found | {"initramfs"} if lacks_image else found


def add_connections(capture: Capture, outputs: BySubject, tree: Tree) -> None:
    """Add to the tree of a report what its links in /dev/disk/by-path and its firmware tell about connections."""
    sessions: dict[str, int] = {}
    for disk, port in capture.ports.items():
        if tree.real_path(f"block/{disk}") is None and port.transport == ISCSI and port.target:
            # beyond the numbers of the sessions that the report has
            name = f"session{sessions.setdefault(port.target, 10**9 + len(sessions))}"
            tree.link(f"block/{disk}", f"devices/{name}/{disk}")
            tree.write(f"class/iscsi_session/{name}", targetname=port.target.rpartition("@")[0])
        elif tree.real_path(f"block/{disk}") is None and port.transport in ("fc", "sas"):
            tree.link(f"block/{disk}", f"devices/{disk}")
    told = "\n".join(output.text for output in outputs.get("firmware", ()))
    for number, target in enumerate(re.findall(r"^node\.name = (\S+)", told, re.MULTILINE)):
        tree.add(f"firmware/ibft/target{number}/target-name", target.encode())
    if '"subsystem"' in told:
        tree.add("firmware/acpi/tables/NBFT")


def storages_of(node: str, outputs: BySubject) -> tuple[tuple[str, str, dict[str, str]], ...]:
    """Return name, type and targets of the storages of Proxmox VE on a node, except those that lie on LUNs."""
    if not (files := outputs.get(BOOT + _STORAGES)):
        return ()
    storages = []
    for storage in storagecfg.parse(files[0].text[: 1 << 20]).storages.values():
        is_on_node = storage.nodes is None or node.partition(".")[0] in storage.nodes
        if is_on_node and not storage.disabled and storage.kind not in storagecfg.KINDS:
            targets = {key: storage.properties.get(key, "") for key in _TARGETS.get(storage.kind, ())}
            storages.append((storage.id, storage.kind[:64], targets))
    return tuple(storages) or (("local", "dir", {}),)  # every node has it, so no storages means unknown ones


def as_storages(capture: Capture) -> Storages:
    """Return the storages of a capture for the rules."""
    return Storages({name: Storage(kind, name, properties=targets) for name, kind, targets in capture.storages})
