"""The facts of a captured node, as a bundle may keep them: without reservation keys and comments."""

from __future__ import annotations

import os
import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.config import wwids
from pathfleet.core.config.reservations import HIDDEN
from pathfleet.core.facts.boot.facts import ISCSI
from pathfleet.core.facts.node_facts import ConfFile, NodeFacts
from pathfleet.core.maps.health import usable
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.maps.siblings import unscanned
from pathfleet.core.wire.reasons import Unread
from pathfleet.features.audit.bundle import boot
from pathfleet.features.audit.bundle.model import Capture, Output, paths
from pathfleet.features.audit.maps import messages, subsystems
from pathfleet.features.audit.sources.inputs import FILE
from pathfleet.features.audit.sysfs import pools, volumes
from pathfleet.features.audit.sysfs.tree import Tree
from pathfleet.system.boot.boot_facts import with_boot
from pathfleet.system.fabric.logins import with_pathless
from pathfleet.system.facts.facts import Outputs, facts_of
from pathfleet.system.facts.failover_files import FailoverFiles
from pathfleet.system.storage.stack import Mounts
from pathfleet.system.storage.zfs import POOLS, unclaimed

_WWIDS: Final = f"{FILE}/etc/multipath/wwids"
#: As for a live node.
_FILE_LIMIT, _FILES_LIMIT = 256 * 1024, 100
#: A line up to the sign that starts its comment. A quote that does not end hides no such sign.
_CODE: Final = re.compile(r'(?>[^"#!]++|"[^"]*+"|")*+[#!]?')
#: With a misspelled keyword too.
_KEY: Final = re.compile(r'(reserv\w*?[ _-]?key)(?![ \t"]*file\b)[^}]*', re.IGNORECASE)
_SYSCTL: Final = re.compile(r"^net\.ipv4\.conf\.([^.\s]+)\.(\w+) = ([0-9]+)$", re.MULTILINE)
#: iscsiadm has listed the sessions with their SCSI hosts, or has found none.
_SESSIONS: Final = re.compile(r"Host Number|No active sessions")
#: No report has the timers that these services depend on.
_WATCHERS: Final = ("sbd.service", "sanlock.service")


def of_outputs(
    capture: Capture,
    outputs: Mapping[str, Sequence[Output]],
    tree: Tree,
    config: str,
    mounts: tuple[Mounts, str | None],
) -> Capture:
    """Return a capture with the facts that the outputs of its source have."""
    is_script = "daemon" in outputs
    has_uses = "lsblk" in outputs or "mounted" in outputs
    if not is_script and (has_uses or "pvs" in outputs):
        mounts = (volumes.add_disks(outputs, capture, tree), None if has_uses else mounts[1])
    has_pools = tree.names(POOLS) is not None if is_script else pools.add_pools(outputs, capture, tree)
    texts = {subject: each[0].text for subject, each in outputs.items() if subject.startswith(FILE)}
    listed = texts.pop(_WWIDS, None)
    names = sorted(texts, key=lambda name: ("/conf.d/" in name, os.fsencode(name)))[:_FILES_LIMIT]
    files = tuple(ConfFile(name.removeprefix(FILE), texts[name]) for name in names if len(texts[name]) <= _FILE_LIMIT)
    at_boot = boot.files_of(capture, outputs)
    told = Outputs(
        capture.daemon.value,
        maps=capture.maps if capture.maps or capture.daemon is Daemon.RUNNING else None,
        version=capture.release,
        effective=config or None,
        shown={wwid: values for values, of in capture.settings for wwid in of},
        lvm=volumes.lvm(outputs),
        files=files,
        wwids=None if listed is None else tuple(sorted(wwids.entries(listed.encode(errors="replace")))),
        mounts=mounts,
        boot=at_boot if is_script else None,
        failover=FailoverFiles(tree.interfaces, _keys(outputs.get("failover", ())) | _sysctls(outputs)),
        guest_disks=lambda: {line for output in outputs.get("guest-disks", ()) for _, line in output.lines()},
    )
    facts = _queueing(facts_of(capture.node, capture.time or 0, tree, told), capture)
    if not is_script:  # only that lists all disks
        facts = replace(facts, dead_disks=(), unnamed_disks=())
    if not (is_script or has_uses or facts.lvm):
        facts = replace(facts, disks=None)
    if at_boot and not is_script:  # the other facts must not take these additions for the kernel's own
        boot.add_connections(capture, outputs, tree)
        named = replace(capture, namespaces=tuple(map(subsystems.with_disk, capture.namespaces)))
        facts = with_boot(facts, tree, at_boot, volumes.add_stacks(outputs, named, tree), named.namespaces)
    if not is_script:
        facts = _of_listings(facts, capture, outputs, tree)
    capture = replace(capture, storages=boot.storages_of(capture.node, outputs))
    small_maps = messages.small_maps((*outputs.get("maps", ()), *outputs.get("pvs", ())), capture.maps)
    capture = replace(capture, messages=(*capture.messages, *small_maps))
    has_files = len(files) == len(texts) and bool(files or "etc" in outputs) and "unreadable" not in outputs
    is_unsure = "zpool" not in outputs and any(gap.kind == Unread.ZFS for gap in facts.unexamined)
    lacks = {
        "zfs": is_unsure or (not has_pools and unclaimed(facts.disks or (), facts.maps or ())),
        "limits": is_script and capture.maps and not tree.text("limits"),
        "uses": facts.disks is None or mounts[1],
        "lvm": facts.lvm is None,
        "files": not has_files or capture.kind == "pvereport",
        "identity": capture.maps and not is_script,
        "answers": capture.maps,
        "failover": at_boot and not is_script and "enabled" in map(at_boot.units.get, _WATCHERS),
    }
    return with_facts(replace(capture, lacks=(*capture.lacks, *(key for key, does in lacks.items() if does))), facts)


def _of_listings(facts: NodeFacts, capture: Capture, outputs: Mapping[str, Sequence[Output]], tree: Tree) -> NodeFacts:
    """Return the facts with the paths that are known to be missing, although the source has only a part of sysfs."""
    has_sessions = any(_SESSIONS.search(output.text) for output in outputs.get("sessions", ()))
    if found := with_pathless(facts, tree, tree.interfaces if has_sessions else {}).pathless:
        known = (
            one
            for one in found.diskless
            if ("disks" in outputs if one.transport == ISCSI else one.target in tree.empty)
        )
        found = replace(found, diskless=tuple(known))
    return replace(facts, pathless=found, unscanned=unscanned(capture.maps, capture.ports))


def _keys(outputs: Sequence[Output]) -> dict[str, str]:
    """Return the texts in the output of `grep -H` by absolute path."""
    lines = defaultdict[str, list[str]](list)
    for path, _, line in (line.partition(":") for output in outputs for _, line in output.lines()):
        lines[f"/{path}"].append(line)
    return {path: "\n".join(of) for path, of in lines.items()}


def _sysctls(outputs: Mapping[str, Sequence[Output]]) -> dict[str, str]:
    """Return the settings of interfaces in `sysctl -a` by path. It prints a slash for the dot of a VLAN."""
    found = (each for output in outputs.get("sysctl", ()) for each in _SYSCTL.findall(output.text))
    return {f"/proc/sys/net/ipv4/conf/{name.replace('/', '.')}/{key}": value for name, key, value in found}


def _queueing(facts: NodeFacts, capture: Capture) -> NodeFacts:
    """Return facts in which the settings tell how long a map of a listing queues I/O. Its features do not."""
    settings = {wwid: values for values, wwids in capture.settings for wwid in wwids}
    maps = []
    for map_ in facts.maps or ():
        values = settings.get(map_.wwid, {})
        retry = values.get("no_path_retry")
        lacks_retries = retry == "unset" and values.get("queue_if_no_path") == "off"
        is_listing = map_.wwid in capture.rounded
        maps.append(replace(map_, queues=retry == "queue", lacks_retries=lacks_retries) if is_listing else map_)
    return replace(facts, maps=facts.maps and tuple(maps))


def with_facts(capture: Capture, facts: NodeFacts) -> Capture:
    """Return a capture with these facts, whose `lacks` name what is unexamined.

    Reasons can quote any output. Reservation keys are often small numbers, which a checksum would reveal.
    """
    has_keys = facts.key_checksums or "reservation_key" in "".join(file.text for file in facts.files)
    kept = replace(
        facts,
        files=tuple(replace(file, text=_without_secrets(file.text)) for file in facts.files),
        effective=facts.effective and _without_secrets(facts.effective),
        reason=None,
        unexamined=(),
        key_checksums={},
        settings=capture.settings,
    )
    lacks = (*capture.lacks, *(["keys"] if has_keys else []), *(["failover"] if facts.failover.unread else []))
    return replace(capture, facts=kept, lacks=lacks)


def _without_secrets(text: str) -> str:
    """Return a multipath.conf without comments and reservation keys. Its lines keep their numbers."""
    lines = (found[0] for found in map(_CODE.match, text.split("\n")) if found)
    return "\n".join(_KEY.sub(rf"\1 {HIDDEN}", line) for line in lines)


def lacks_of(capture: Capture) -> set[str]:
    """Return the keys of LACKS that apply to a capture."""
    of_facts = () if capture.facts else ("uses", "identity", "answers", "lvm", "files")
    of_log = () if capture.log else ("log",)
    return {*capture.lacks, *of_facts, *of_log, *boot.lacks_of(capture)}


def of_capture(capture: Capture) -> NodeFacts:
    """Return the facts of a capture. One without `facts` has only those that its maps show."""
    if capture.facts:
        return replace(capture.facts, node=capture.node)
    tree = Tree()
    for device, state in capture.access.items():
        tree.write(f"block/{device}/device", access_state=state)
    shown = {wwid: values for values, of in capture.settings for wwid in of}
    told = Outputs(capture.daemon.value, maps=capture.maps, version=capture.release, shown=shown)
    facts = _queueing(facts_of(capture.node, capture.time or 0, tree, told), capture)
    slow = (
        each.uuid
        for each in capture.namespaces
        if all(usable(path) and path.chk_st == "non-optimized" for path in paths(each))
    )
    return replace(
        facts,
        disks=None,
        unnamed_disks=(),
        unexamined=(),
        settings=capture.settings,
        non_optimized=(*facts.non_optimized, *slow),
    )
