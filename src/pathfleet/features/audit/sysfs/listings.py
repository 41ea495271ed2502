"""Put back into a tree what other programs printed of sysfs."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from typing import Final

from pathfleet.core.maps.ports import Port
from pathfleet.features.audit.bundle.model import Output
from pathfleet.features.audit.sysfs.tree import Tree
from pathfleet.system.fabric.ports import endpoint, ip_address
from pathfleet.system.process.addresses import Interface, Route

_LINE_LIMIT: Final = 1024
_MEMBER: Final = re.compile(r"(?:looking at device '|Class Device path = \")(\S+/(\w+)/([^/'\"]+))['\"]")
_ATTRIBUTE: Final = re.compile(r'(?:ATTR\{(\w+)\}==|(\w+) += )"(.*)"')
_BY_PATH: Final = re.compile(
    r" (?:pci-(?P<pci>[0-9a-f:.]+)-)?(?:(?:fc|sas)-(?P<wwn>0x[0-9a-f]+)|ip-(?P<host>[^ ]+?):(?P<port>[0-9]+)-iscsi-"
    r"(?P<iqn>\S+))-lun-\w+ -> \.\./\.\./(?P<disk>sd[a-z]+)$"
)


def _lines(output: Output) -> Iterator[str]:
    return (line[:_LINE_LIMIT] for _, line in output.lines())


def _script(output: Output, tree: Tree) -> None:
    for _, line in output.lines():
        kind, path, value, *_ = (*line.split(" ", 2), "", "")
        if kind == "link":
            tree.link(path, value)
        elif kind == "route":
            _route(path, value[:_LINE_LIMIT], tree)
        else:
            with suppress(ValueError):
                tree.add(path, bytes.fromhex(value) if kind == "page" else value.encode())


def _created(output: Output, tree: Tree) -> None:
    """Add to udev's records when it first saw their devices."""
    for device, line in dict(re.findall(r"/(b[0-9:]+):(I:[0-9]+)", output.text)).items():
        path = f"../run/udev/data/{device}"
        tree.add(path, f"{line}\n".encode() + (tree.content(path) or b""))


def _route(target: str, text: str, tree: Tree) -> None:
    """Read the local address and the interface that were asked for, and the output of `ip route get`."""
    if found := re.match(r"(\S+) (\S+) .*? dev (\S+)(?:.*? src (\S+))?", text):
        source, bound = ip_address(found[1]), None if found[2] == "-" else found[2]
        route = Route(found[3], source or ip_address(found[4]), " via " in text)
        tree.routes[ip_address(target), source, bound] = route


def _disks(output: Output, tree: Tree) -> None:
    """Read `ls -l /sys/block`."""
    for line in _lines(output):
        if found := re.search(r" (\S+) -> (\.\./devices/\S+)$", line):
            tree.link(f"block/{found[1]}", found[2])
            if session := re.match(r".*/(session[0-9]+)/", found[2]):
                tree.link(f"session/{session[1]}", session[0])


def _classes(output: Output, tree: Tree) -> None:
    """Read `udevadm info -a` or `systool -vc`, without the parents of a device."""
    member = None
    for line in _lines(output):
        if found := _MEMBER.match(line):
            member = f"class/{found[2]}/{found[3]}"
            tree.link(member, found[1])
        elif line.startswith(("looking at parent", "Device = ")):
            member = None
        elif member and (found := _ATTRIBUTE.fullmatch(line)):
            tree.add(f"{member}/{found[1] or found[2]}", found[3].encode())


def _sessions(output: Output, tree: Tree) -> None:
    """Read `iscsiadm -m session -P 1` or `-P 3`. Target and portal are printed once for all their sessions."""
    told: dict[str, str] = {}
    for line in _lines(output):
        key, _, value = line.partition(": ")
        told[key] = value = next(iter(value.split()), "")
        if key == "SID" and (name := told.pop("Iface Initiatorname", "")).startswith(("iqn.", "eui.", "naa.")):
            tree.write(f"class/iscsi_session/session{value}", initiatorname=name)
        if key == "SID" and (name := told.pop("Iface Name", "")):
            tree.write(f"class/iscsi_session/session{value}", ifacename=name)
        if key in ("iSCSI Session State", "Host Number"):
            session = f"session/session{told.get('SID')}"
            link = f"devices/host{value}/" if key == "Host Number" else tree.real_path(session)
            _session(told, link or "", tree)


def _session(told: Mapping[str, str], link: str, tree: Tree) -> None:
    host, state, number = re.search(r"/(host[0-9]+)/", link), told.get("iSCSI Session State"), told.get("SID")
    if host is None or state not in ("LOGGED_IN", "FAILED", "FREE"):
        return
    tree.link(f"class/iscsi_session/session{number}", link)
    tree.write(f"class/iscsi_session/session{number}", state=state, targetname=told.get("Target", ""))
    tree.write(f"class/iscsi_host/{host[1]}", ipaddress=ip_address(told.get("Iface IPaddress", "").strip("[]")) or "")
    for key, name in (("Iface Netdev", "netdev"), ("Iface HWaddress", "hwaddress")):
        tree.write(f"class/iscsi_host/{host[1]}", **{name: told.get(key, "").replace("<empty>", "")})
    for key, prefix in (("Current Portal", ""), ("Persistent Portal", "persistent_")):
        address, _, port = told.get(key, "").partition(",")[0].rpartition(":")
        files = {f"{prefix}address": address.strip("[]"), f"{prefix}port": port}
        tree.write(f"class/iscsi_connection/connection{number}:0", **files)


def _addresses(output: Output, tree: Tree) -> None:
    """Read `ip address`, also with `-o` or `-details`."""
    name = ""
    for line in _lines(output):
        if head := re.match(r"[0-9]+: ([^\s:@]+)(?:(?:@([^\s:]+))?: <([^>]*)>)?", line):
            name = head[1]
            if head[3]:
                _interface(head, tree)
        if card := re.search(r"\bparentbus pci parentdev (\S+)", line):
            tree.link(f"class/net/{name}", f"devices/{card[1]}/net/{name}")
            tree.add(f"class/net/{name}/device")
        if found := re.search(r"\binet6? (\S+)", line):
            with suppress(ValueError):
                own = ipaddress.ip_interface(found[1])
                if not own.is_link_local or own.version == 4:
                    tree.interfaces[str(own.ip)] = Interface(name, str(own.network))


def _interface(head: re.Match[str], tree: Tree) -> None:
    name, below, flags = head.groups()
    tree.write(f"class/net/{name}", carrier=str(int("LOWER_UP" in flags)))
    if master := re.search(r" master (\S+)", head.string):
        tree.add(f"class/net/{master[1]}/lower_{name}")
        tree.write(f"class/net/{name}/master", ifindex=master[1])  # only compared with that of other interfaces
    if mtu := re.search(r" mtu ([0-9]+)", head.string):
        tree.write(f"class/net/{name}", mtu=mtu[1])
    if below and re.fullmatch(r"if[0-9]+", below):  # its peer is in another network namespace
        tree.write(f"class/net/{name}", iflink=below[2:])
    elif below and not re.match(r"veth|fw(ln|pr)", name):  # a veth names its peer
        tree.add(f"class/net/{name}/lower_{below}")
    elif re.match(r"e[nm]|eth|ib|nic|p[0-9]", name) or _has_queue(head):
        tree.add(f"class/net/{name}/device")
    elif "POINTOPOINT" in flags:
        tree.write(f"class/net/{name}", type="none")


def _has_queue(head: re.Match[str]) -> bool:
    """Return whether an interface queues packets, as hardware with any name does. So do those of guests."""
    is_virtual = head[2] or "POINTOPOINT" in head[3] or re.match(r"tap|vnet|vif|ifb", head[1])
    return not is_virtual and bool(re.search(r" qdisc (?:mq|fq|pfifo_fast)", head.string))


def _module(output: Output, tree: Tree) -> None:
    """Read the parameters that supportconfig prints after `modinfo`."""
    if found := re.search(r"^/sys/(module/scsi_mod/parameters/inq_timeout)=([0-9]+)$", output.text, re.MULTILINE):
        tree.add(found[1], found[2].encode())


def _namespaces(output: Output, tree: Tree) -> None:
    """Read `nvme list`, unless it has other lines than its table, which may stand for further disks."""
    lines = [*_lines(output)]
    rows = [re.fullmatch(r"(?:/dev/)?(nvme[0-9]+)n[0-9]+ .* B +\+ .*", line) for line in lines[2:]]
    if re.fullmatch(r"Node .* FW Rev\n[- ]+", "\n".join(lines[:2])) and all(rows):
        tree.nvme_rows = {row[1]: row[0] for row in rows if row}


#: By subject, in the order in which they must run.
READERS: Final[Mapping[str, Callable[[Output, Tree], None]]] = {
    "addresses": _addresses,
    "disks": _disks,
    "sessions": _sessions,
    "classes": _classes,
    "module": _module,
    "namespaces": _namespaces,
    "sysfs": _script,
    "created": _created,
}


def by_path(output: Output, tree: Tree) -> Iterator[tuple[str, Port]]:
    """Yield the disks in `ls -l /dev/disk/by-path` with their ports. An HBA port has the name of its PCI function."""
    for found in filter(None, map(_BY_PATH.search, _lines(output))):
        if found["iqn"]:
            target = f"{found['iqn']}@{endpoint(found['host'].strip('[]'), found['port'])}"
            yield found["disk"], Port("iscsi", found["pci"] or tree.facing(target), target)
        elif found["pci"]:
            is_fc = "-fc-" in found[0]  # the ports of a SAS adapter share their PCI function
            yield found["disk"], Port("fc", found["pci"], found["wwn"]) if is_fc else Port("sas", None, found["wwn"])
