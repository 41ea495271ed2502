"""Make a capture of the output of commands, whichever source had it."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from email.utils import parsedate_to_datetime
from typing import Final

from msgspec.structs import replace

from pathfleet.core.config.language import effective
from pathfleet.core.maps import dmstatus, maps
from pathfleet.core.maps.health import ends_of
from pathfleet.core.maps.maps import Daemon, refusal, version_in
from pathfleet.core.maps.ports import Port
from pathfleet.errors import CannotTell, CutShort
from pathfleet.features.audit.bundle import facts
from pathfleet.features.audit.bundle.contents import with_contents, with_listed_contents
from pathfleet.features.audit.bundle.model import (
    LINES_LIMIT,
    MAPS_LIMIT,
    OBJECTS_LIMIT,
    Capture,
    Doubt,
    Kind,
    Output,
    paths,
)
from pathfleet.features.audit.bundle.users import mounts_on, with_openers
from pathfleet.features.audit.logs import report_logs, script_log
from pathfleet.features.audit.logs.events import with_log
from pathfleet.features.audit.maps import messages, repeated_listings, subsystems, topology
from pathfleet.features.audit.maps.fail_counts import with_fail_counts
from pathfleet.features.audit.maps.topology import Topology
from pathfleet.features.audit.sources.inputs import TIMEOUTS
from pathfleet.features.audit.sysfs import listings, volumes
from pathfleet.features.audit.sysfs.kernel import with_kernel
from pathfleet.features.audit.sysfs.tree import Tree
from pathfleet.system.fabric.ports import ip_address
from pathfleet.system.storage.stack import Mounts, unescaped

#: By subject.
Outputs = Mapping[str, Sequence[Output]]

_CONFIG_LIMIT: Final = 2 * 1024 * 1024
#: multipathd prints the outer braces on lines of their own, which a mail or a wiki may indent.
_REPLY_START = re.compile(rb"(?:^|multipathd>) *+(?=\{\s*+\")", re.MULTILINE)
_REPLY_END = re.compile(rb"(?s:.*)[\]}]\s*+\}")


def assemble(name: str, kind: Kind, outputs: Outputs, time: int | None = None) -> Capture:
    """Return the capture of a node. `name` and `time` count if the outputs have none."""

    def text(subject: str) -> str:
        return outputs[subject][0].text.strip() if outputs.get(subject) else ""

    told = re.match(r"(?:Linux )?([\w.-]{1,253})(?:\s|$)", text("hostname"))
    capture = Capture(told[1] if told else name, kind, next(_times(outputs), time))
    if sum(each.text.count("\n") for of in outputs.values() for each in of) > LINES_LIMIT:
        return replace(capture, trouble=f"it has more than {LINES_LIMIT} lines, which is the limit")
    tree = Tree()
    found, listed = repeated_listings.current([(_parsed(output), output) for output in outputs.get("maps", ())])
    _fill(tree, outputs, found)
    ports = {device: Port(hctl=address) for device, address in found.addresses.items()}
    for output in outputs.get("links", ()):
        ports |= {
            disk: replace(port, hctl=ports[disk].hctl)
            for disk, port in listings.by_path(output, tree)
            if disk in ports
        }
    dmsetup = "\n".join(line for line in text("dmsetup").split("\n") if len(line) < 1 << 14)
    status = dmstatus.parse(dmsetup)
    whole = (each for each in map(text, ("config", "files")) if each.endswith("}") and len(each) < _CONFIG_LIMIT)
    config, daemon = next(whole, ""), text("daemon")
    capture = replace(
        capture,
        trouble=found.trouble or _missing(outputs, found, tree, len(status), daemon),
        daemon=Daemon(daemon) if daemon in (Daemon.NOT_RUNNING, Daemon.NOT_INSTALLED) else Daemon.RUNNING,
        release=version_in(text("release").encode()),
        maps=tuple(found.maps),
        doubts=found.doubts,
        rounded=found.sizes,
        ports=ports,
        settings=effective.of_maps(found.maps, config, found.settings),
        trouble_kind="differing" if found.differs else "",
    )
    if capture.trouble and not found.maps and any(messages.UNCONFIGURED in output.text for output in listed[-1:]):
        capture = replace(capture, trouble=messages.UNCONFIGURED, trouble_kind="unconfigured")
    mounts = _mounts(text("mounts") if "mounts" in outputs else "unreadable")
    capture = with_kernel(capture, tree, status, mounts, at_start=tree.names("at-start"))
    capture = with_fail_counts(capture, dmsetup, "\n".join(output.text for output in listed))
    there = {each.subsystem.nqn for each in capture.namespaces}
    lost = (each for each in subsystems.lost(tree) if each.subsystem.nqn not in there)
    capture = replace(capture, namespaces=(*capture.namespaces, *lost))
    if not (daemon or "maps" in outputs or capture.namespaces or tree.empty or capture.trouble):
        return replace(capture, trouble="it has no output of `multipath -ll`, and no NVMe over fabrics")
    lacks = _lacks(
        capture, outputs, tree, has_disks=any(tree.real_path(f"block/{n}") for n in tree.names("block") or ())
    )
    more = {"settings": capture.maps and not config, "checker": found.unchecked, "replaced": found.is_revised}
    capture = replace(
        capture,
        lacks=(*lacks, *(key for key, applies in more.items() if applies)),
        daemon=Daemon.NOT_RUNNING if capture.maps and messages.daemon_is_down(listed) else capture.daemon,
        messages=messages.faults(listed),
    )
    capture = facts.of_outputs(capture, outputs, tree, config, mounts)
    if kind != "script":
        luns = (*capture.maps, *map(subsystems.with_disk, capture.namespaces))
        capture = replace(capture, volumes=volumes.listed_volumes(outputs, luns))
        capture = with_listed_contents(capture, outputs)
    else:
        capture = with_contents(capture, tree, mounts[0], f"{text('open-counts')}\n{text('linear-tables')}")
    log = script_log.read(text(script_log.SECTION)) if kind == "script" else report_logs.read(outputs, capture.time)
    if log is None:
        return capture
    if kind != "script":
        capture = _with_stacks(capture, outputs, tree)
    capture = with_log(capture, log.events, log.as_of, tree, booted=log.booted, is_partial=log.is_partial)
    if kind != "script":
        return capture
    return with_openers(capture, tree, f"{text('guest-disks')}\n{text('open-counts')}")


def _with_stacks(capture: Capture, outputs: Outputs, tree: Tree) -> Capture:
    """Add the volumes of a report to its tree, and return the capture with their mounts."""
    named = replace(capture, namespaces=tuple(map(subsystems.with_disk, capture.namespaces)))
    mounts = volumes.add_stacks(outputs, named, tree)
    return replace(capture, lun_mounts=mounts_on(named.luns, tree, mounts))


def _fill(tree: Tree, outputs: Outputs, found: Topology) -> None:
    for subject, read in listings.READERS.items():
        for output in outputs.get(subject, ()):
            read(output, tree)
    for device, address in found.addresses.items():
        if seconds := tree.text(f"{TIMEOUTS}/{address}"):
            tree.write(f"block/{device}/device", timeout=seconds)
    for namespace in found.native:
        subsystems.add_namespace(namespace, found.sizes.pop(namespace.uuid), tree)
    for output in outputs.get("nvme", ()):
        try:
            subsystems.add_list(output, tree, [path.dev for path in paths(*found.maps)])
        except CannotTell as error:
            found.doubts += error.doubts if isinstance(error, subsystems.Doubted) else (Doubt(str(error)),)
            found.trouble = found.trouble or str(error)


def _parsed(output: Output) -> Topology:
    text = output.text
    if re.search(r'"(?:major_version|maps?|uuid)" ?:', text) or text.lstrip().startswith("{"):
        try:
            return Topology([*parse_reply(text)])
        except CannotTell as error:
            why = output.at(output.line + text.rstrip().count("\n"), str(error))
            return topology.unlisted(why, text, is_cut=isinstance(error, CutShort))
    if "size=" not in text and not topology.is_listing(text):
        if re.search(r"\bhcil +dev |\bname +sysfs +uuid", text):
            what = "`show paths` names no maps" if "hcil" in text else "`show maps` names no paths"
            return Topology(trouble=f"{what}; use `multipath -ll` or `multipathd show maps json`")
        if "need to be root" in text:
            why = "only root can list the maps on this host; use sudo, or --sudo with ssh"
            return Topology(trouble=why, trouble_kind="not-run")
        if re.match(r"\s*(timeout|fail|permission deny|ok\s*$|multipath-tools v)", text):
            return topology.unlisted(str(refusal(text.strip().encode())), text)
    return topology.parse(output)


def _missing(outputs: Outputs, found: Topology, tree: Tree, in_kernel: int, daemon: str) -> str | None:
    """Return why there may be further maps."""
    if daemon == "hidden":
        return "only root can see whether multipathd runs on this host; use --sudo"
    if daemon:
        return None if tree.names("block") else "the disks in /sys/block cannot be listed"
    if in_kernel > len(found.maps):
        return f"`dmsetup status` has {in_kernel} maps, but `multipath -ll` only {len(found.maps)}"
    texts = [each for each in outputs.get("maps", ()) if "{" not in each.text]
    fabrics = {tree.attribute("nvme", name, "transport") for name in tree.names("class/nvme") or ()} - {"pcie"}
    if texts and not (found.maps or fabrics or "dmsetup" in outputs):
        return texts[0].at(texts[0].line, "no map is listed: the host has none, or the text is cut off")
    return None


def _times(outputs: Outputs) -> Iterator[int]:
    """Yield the times that are certain. Names of zones other than UTC are ambiguous."""
    for output in outputs.get("date", ()):
        if re.search(r" UTC\b| [+-][0-9]{4}$", text := output.text.strip()[:80]):
            with suppress(ValueError, OverflowError):
                moment = parsedate_to_datetime(text)
                if moment.tzinfo and 1970 < moment.year < 3000:
                    yield int(moment.timestamp())


def _mounts(text: str) -> tuple[Mounts, str | None]:
    found: dict[str | None, list[str]] = {}
    for device, _, place in (line.partition(" ") for line in text.split("\n") if line):
        found.setdefault(device, []).append(unescaped(place))
    return found, "the mounts are unknown" if "unreadable" in found else None


def _lacks(capture: Capture, outputs: Outputs, tree: Tree, *, has_disks: bool) -> list[str]:
    is_script = "daemon" in outputs
    ends = {ends_of(path, capture.ports) for path in paths(*capture.luns)}
    named = {pair for pair in ends if all(pair)}
    unlisted = (each.initiator for each in capture.sessions if not (each.initiator.fabric and tree.names("class/net")))
    lacks = {
        "maps": not is_script and "maps" not in outputs,
        "daemon": capture.rounded,
        "sizes": any(lun.sysfs not in capture.sizes for lun in capture.luns),
        "ports": ends - named,
        "links": not is_script and named - {session.pair for session in capture.sessions},
        "cables": any(each.link is None and ip_address(each.name) for each in unlisted),
        "controllers": not is_script and named and capture.maps,
        "disks": not has_disks or any(disk.omitted for disk in capture.unmapped),
        "nvme": not (is_script or "nvme" in outputs or capture.namespaces),
        "namespaces": any(each.uuid.startswith(subsystems.WHOLE) for each in capture.namespaces),
        "ana": any(map(subsystems.lacks_ana, capture.namespaces)),
        "time": capture.time is None,
    }
    return [key for key, applies in lacks.items() if applies]


def parse_reply(text: str) -> tuple[maps.Map, ...]:
    """Return the maps of a saved `multipathd show maps json`. Text around it is skipped. Raises CannotTell."""
    found = maps.decode(_reply(text.encode()))
    if len(found) > MAPS_LIMIT:
        raise CannotTell(f"the file has more than {MAPS_LIMIT} maps, which is the limit")
    return found


def _reply(text: bytes) -> bytes:
    """Return a saved reply as multipathd sent it. Raises CannotTell."""
    if text.count(b"{") > OBJECTS_LIMIT:
        raise CannotTell(f"the file has more than {OBJECTS_LIMIT} maps, path groups and paths, which is the limit")
    if text.count(b'"major_version"') > 1:
        raise CannotTell("the file has several replies of multipathd; save each in a file of its own")
    start, end = _REPLY_START.search(text), _REPLY_END.match(text)
    # fields outside these braces belong to a reply that is cut short
    if start and end and not re.search(rb'" ?:', text[: start.end()] + text[end.end() :]):
        return text[start.end() : end.end()]
    return text
