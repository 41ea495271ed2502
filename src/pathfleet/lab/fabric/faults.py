"""The table of faults that a lab can have, and how they begin and end."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial

from msgspec import Struct

from pathfleet.core.maps.nvme import is_namespace
from pathfleet.errors import SettingsError
from pathfleet.lab.fabric import identity
from pathfleet.lab.fabric.fabric import Access
from pathfleet.lab.fabric.san import San
from pathfleet.lab.fabric.topology import Applied
from pathfleet.lab.host.node import Node
from pathfleet.lab.host.startup import CONNECTS, LINES, UNITS, disk_of, line_of
from pathfleet.lab.maps.server import Manner
from pathfleet.lab.use import contents, plugin, qemu
from pathfleet.system.maps.uevents import Uevent

#: Kinds of components of the fabric. Further kinds: `way` (`PORT>PORT`), `host`, `lun`, `path` (`HOST:sda`), `store`.
PARTS = ("switch", "array", "controller", "target", "hba", "cable", "adapter", "nic")
_OF_ARRAY = ("target", "controller", "array")

#: Begins (True) or ends (False) a fault, given the lab, the component's name and the value.
Change = Callable[[San, str, str, bool], None]


class Fault(Struct, frozen=True):
    """A row of the table. `applies_to`: kinds of components. `value`: what it needs, in brackets if optional."""

    help: str
    applies_to: tuple[str, ...]
    change: Change
    value: str = ""


def _manner(manner: Manner) -> Change:
    def change(san: San, host: str, _: str, there: bool) -> None:
        san.node(host).server.behave(manner if there else Manner.ANSWERS)
        # a daemon has one manner at a time
        san.applied[:] = [each for each in san.applied if each.component != host or each.fault not in [*Manner]]

    return change


def _daemon(san: San, host: str, *, hangs: bool, there: bool) -> None:
    node = san.node(host)
    if there:
        (node.daemon.hang if hangs else node.daemon.stop)()
    elif node.powered:
        node.start_daemon()


def _resize(san: San, name: str, value: str, there: bool) -> None:
    live = san.fabric.lun(name)
    # a repair must not shrink a LUN under a map that has grown
    used = [map_.size for node in san.nodes.values() if (map_ := node.kernel.maps.get(live.wwid))]
    san.fabric.resize(name, identity.size_bytes(value) if there else max([live.lun.size, *used]))


def _clone(san: San, name: str, value: str, there: bool) -> None:
    san.fabric.set_wwid(name, san.fabric.lun(value if there else name).lun.wwid)


def _reuse(san: San, name: str, _: str, there: bool) -> None:
    live = san.fabric.lun(name)
    if is_namespace(live.lun.wwid):
        raise SettingsError(f"reuse {name}: this fault needs a LUN of SCSI; the kernel detects it for NVMe")
    # of the same type as its own WWID
    other = live.lun.wwid[:2] + identity.lun_wwid(f"{live.lun.name}/successor", "fc")[2 : len(live.lun.wwid)]
    live.successor = other if there else None


def _hide(san: San, name: str, value: str, there: bool) -> None:
    san.fabric.set_hidden(name, san.node(value).name if value else "", hidden=there)


def _access(san: San, name: str, value: str, there: bool) -> None:
    where, _, state = value.partition("=")
    if not there:
        san.fabric.set_access(name, where or san.fabric.lun(name).lun.array, None)
    elif state in [*Access]:
        san.fabric.set_access(name, where, Access(state))
    else:
        raise SettingsError(f"alua {name} {value!r}: PORT=STATE, where STATE is one of {', '.join(Access)}")


def _swap(san: San, name: str, _: str, there: bool) -> None:
    lun = san.fabric.lun(name).lun
    array = next(array for array in san.fabric.topology.arrays if array.name == lun.array)
    for controller in array.controllers:
        state = Access.NON_OPTIMIZED if controller.name == lun.controller else Access.OPTIMIZED
        san.fabric.set_access(name, controller.name, state if there else None)


def _offline(san: San, name: str, _: str, there: bool) -> None:
    node, path = san.path(name)
    node.kernel.set_offline(path, offline=there)


def _suspend(san: San, name: str, value: str, there: bool) -> None:
    node = san.node(value)
    map_ = node.kernel.maps.get(san.fabric.lun(name).wwid)
    if map_ is None:
        raise SettingsError(f"host {node.name} has no map of LUN {name!r}")
    node.kernel.suspend(map_, suspended=there)


def _close(san: San, name: str, _: str, there: bool) -> None:
    wwid = san.fabric.lun(name).wwid
    for node in san.nodes.values():
        if wwid in node.kernel.maps:
            node.kernel.maps[wwid].open = not there


def _detach(san: San, name: str, value: str, there: bool) -> None:
    node, live = san.node(value), san.fabric.lun(name)
    if not there:
        plugin.present(node, live)
        return
    if map_ := node.kernel.maps.get(live.wwid):
        map_.open = False
    plugin.delete_disks(node, live)
    plugin.unmap(node, live)


def _lag(san: San, name: str, _: str, there: bool) -> None:
    name = san.fabric.lun(name).lun.name if san.kind(name) == "lun" else name
    (san.fabric.lagging.add if there else san.fabric.lagging.discard)(name)


def _flood(san: San, name: str, host: str, there: bool) -> None:
    flood = san.fabric.lun(name).lun.wwid, san.node(host).name
    (san.fabric.floods.add if there else san.fabric.floods.discard)(flood)


def _errors(san: San, name: str, _: str, there: bool) -> None:
    (san.fabric.noisy.add if there else san.fabric.noisy.discard)(name)


def _change_link(san: San, port: str, faulty_ports: set[str], *, there: bool) -> None:
    (faulty_ports.add if there else faulty_ports.discard)(port)
    # a real link goes down for a moment, after which the agent examines its node
    for host in {nexus.host for nexus in san.fabric.through(port)}:
        san.node(host).channel.send(Uevent("change"))


def _speed(san: San, port: str, _: str, there: bool) -> None:
    _change_link(san, port, san.fabric.throttled, there=there)


def _routed(san: San, port: str, _: str, there: bool) -> None:
    if there and not any(nexus.transport in CONNECTS for nexus in san.fabric.through(port)):
        raise SettingsError(f"routed {port}: this fault needs iSCSI or NVMe/TCP")
    _change_link(san, port, san.fabric.routed, there=there)


def _full(san: San, name: str, _: str, there: bool) -> None:
    live = san.fabric.lun(name)
    others = [lun for lun in san.fabric.full if lun is not live]
    san.fabric.full = [*others, live] if there else others
    for node in san.nodes.values():
        node.refusals.retry()


def _reject(reason: str, san: San, name: str, host: str, there: bool) -> None:
    if there and not any(nexus.transport == "iscsi" for nexus in san.fabric.through(name)):
        raise SettingsError(f"{reason} {name}: this fault needs iSCSI, as in `pathfleet demo --topology iscsi`")
    nodes = _hosts(san, host)
    san.fabric.set_rejecting(reason, name, host, rejects=there)
    for node in nodes:
        node.refusals.retry()


def _agent(san: San, host: str, _: str, there: bool) -> None:
    san.node(host).agent_runs = not there


def _hosts(san: San, name: str) -> list[Node]:
    return [san.node(name)] if name else [*san.nodes.values()]


def _start(node: Node) -> None:
    """Open the sessions that a boot would open now."""
    for nexus, starts in node.startup.started():
        if starts:
            node.kernel.fabric.start(nexus)


def _is_kept(san: San, fault: str, name: str, value: str, node: Node) -> bool:
    """Whether a fault that ends with this value remains on a host with another one."""
    return any(Applied(fault, name, other) in san.applied for other in {"", node.name} - {value})


def _manual(san: San, name: str, value: str, there: bool) -> None:
    if there and not any(nexus.transport in CONNECTS for nexus in san.fabric.through(name)):
        raise SettingsError(f"manual {name}: this fault needs iSCSI or NVMe/TCP; other transports connect themselves")
    for node in _hosts(san, value):
        if there:
            node.startup.manual.add(name)
        elif not _is_kept(san, "manual", name, value, node):
            node.startup.manual.discard(name)
            _start(node)
        node.startup.changes += 1


def _disabled(san: San, host: str, unit: str, there: bool) -> None:
    node = san.node(host)
    if unit not in UNITS:
        raise SettingsError(f"disabled {host} {unit!r}: UNIT is one of {', '.join(UNITS)}")
    (node.startup.disabled.add if there else node.startup.disabled.discard)(unit)
    node.startup.changes += 1
    if not there and unit != "multipathd":
        _start(node)
    elif not there and node.powered:
        node.start_daemon()
        node.mount()


def _unlisted(san: San, name: str, value: str, there: bool) -> None:
    live = san.fabric.lun(name)
    if not live.lun.listed:
        raise SettingsError(f"unlisted {name}: this fault needs a LUN that is in the wwids files")
    for node in _hosts(san, value):
        if there or not _is_kept(san, "unlisted", name, value, node):
            node.set_listed(live.lun.wwid, listed=not there)
            node.mount()


def _fstab(san: San, name: str, value: str, there: bool) -> None:
    host, _, kind = value.partition("=")
    node, live = san.node(host), san.fabric.lun(name)
    if not there:
        node.startup.fstab.pop(live, None)
    elif kind not in LINES:
        raise SettingsError(f"fstab {name} {value!r}: HOST=KIND, where KIND is one of {', '.join(LINES)}")
    elif disk := disk_of(node.kernel, live):
        node.startup.fstab[live] = line_of(kind, live, disk)
    else:
        raise SettingsError(f"host {host} has no disk of LUN {name!r}")
    if node.stuck:
        node.power(on=True)
    node.mount()


FAULTS: Mapping[str, Fault] = {
    "break": Fault(
        "no I/O passes through it; a host is powered off",
        (*PARTS, "host", "way"),
        lambda san, name, _, there: san.set_broken(name, broken=there),
    ),
    "drop": Fault(
        "it loses all frames, but links stay up, so I/O is stalled until a timeout",
        (*PARTS, "way"),
        lambda san, name, _, there: san.fabric.set_dropping(name, san.clock, dropping=there),
    ),
    "marginal": Fault(
        "it loses some I/O, and multipathd marks its paths as marginal",
        PARTS,
        lambda san, name, _, there: san.fabric.set_marginal(name, marginal=there),
    ),
    "errors": Fault("its error counters grow, if it is a Fibre Channel port", ("hba", "target"), _errors),
    "speed": Fault("its link runs at 100 Mb/s, or with Fibre Channel at 4 Gb/s", ("hba",), _speed),
    "routed": Fault("it reaches its portals through a gateway", ("hba",), _routed),
    "logout": Fault(
        "its sessions are closed, and the kernel removes their devices",
        (*PARTS, "way"),
        lambda san, name, _, there: san.fabric.set_sessions(name, logged_in=not there),
    ),
    "chap": Fault("it rejects the CHAP secret of HOST, or of all", _OF_ARRAY, partial(_reject, "chap"), "[HOST]"),
    "acl": Fault("its iSCSI access list lacks HOST, or all hosts", _OF_ARRAY, partial(_reject, "acl"), "[HOST]"),
    "offline": Fault("the path device is set offline in sysfs", ("path",), _offline),
    "unmap": Fault("the array no longer presents the LUN to HOST, or to any host", ("lun",), _hide, "[HOST]"),
    "full": Fault("the LUN's pool is full: writes fail, but all paths stay usable", ("lun",), _full),
    contents.MOUNT: Fault("HOST mounts the LUN; two hosts are two writers", ("lun",), contents.mount, "HOST"),
    contents.THIN: Fault("HOST activates a thin pool on the LUN", ("lun",), contents.require_host, "HOST"),
    contents.THIN_FULL: Fault("HOST has a full thin pool on the LUN", ("lun",), contents.fill_pool, "HOST"),
    contents.STALE: Fault(
        "HOST keeps an old device of a guest's volume, if the LUN has one", ("lun",), contents.require_host, "HOST"
    ),
    qemu.WERROR: Fault("the LUN's guests have werror=stop: each I/O error pauses them", ("lun",), lambda *_: None),
    "lag": Fault("it delays I/O, but all paths stay usable", (*PARTS, "way", "lun"), _lag),
    "noisy": Fault("a guest on HOST floods the LUN, which slows its other guests", ("lun",), _flood, "HOST"),
    "detach": Fault("a plug-in closes the LUN on HOST, deletes its disks and unmaps it", ("lun",), _detach, "HOST"),
    "resize": Fault("the LUN has another size", ("lun",), _resize, "SIZE"),
    "clone": Fault("the LUN reports the WWID of another LUN", ("lun",), _clone, "LUN"),
    "reuse": Fault("the LUN's number leads to another LUN, and sysfs keeps the old WWID", ("lun",), _reuse),
    "alua": Fault("the LUN's access state at a port, controller or array", ("lun",), _access, "PORT=STATE"),
    "swap": Fault("the LUN is optimized at the other controller", ("lun",), _swap),
    "suspend": Fault("the LUN's map on a host is suspended", ("lun",), _suspend, "HOST"),
    "unused": Fault(
        "nothing has the LUN's maps open: multipathd removes such a map with its last path", ("lun",), _close
    ),
    "manual": Fault("HOST, or every host, does not connect to it at boot", _OF_ARRAY, _manual, "[HOST]"),
    "disabled": Fault(
        "open-iscsi, nvmf-autoconnect or multipathd does not start at boot", ("host",), _disabled, "UNIT"
    ),
    "unlisted": Fault("the LUN is not in the wwids file of HOST, or of any host", ("lun",), _unlisted, "[HOST]"),
    "fstab": Fault("fstab has a line for the LUN: disk, local, nofail or uuid", ("lun",), _fstab, "HOST=KIND"),
    "dead": Fault(
        "multipathd does not run", ("host",), lambda san, host, _, there: _daemon(san, host, hangs=False, there=there)
    ),
    "hung": Fault(
        "multipathd checks no path and does not respond",
        ("host",),
        lambda san, host, _, there: _daemon(san, host, hangs=True, there=there),
    ),
    "deaf": Fault("multipathd accepts no connection", ("host",), _manner(Manner.DEAF)),
    "slow": Fault("multipathd responds after three seconds", ("host",), _manner(Manner.SLOW)),
    "busy": Fault("multipathd responds with `timeout`", ("host",), _manner(Manner.BUSY)),
    "cuts": Fault("multipathd stops in the middle of a reply", ("host",), _manner(Manner.CUTS)),
    "closes": Fault("multipathd closes connections without a reply", ("host",), _manner(Manner.CLOSES)),
    "agent": Fault("the agent does not run", ("host",), _agent),
    "store": Fault("the cluster store is unavailable", ("store",), lambda san, _, __, there: san.on_store(there)),
}


def inflict(san: San, fault: str, name: str, value: str = "") -> None:
    """Begin a fault. Raises SettingsError if the component cannot have it."""
    _change(san, Applied(fault, name, value), there=True)
    if Applied(fault, name, value) not in san.applied:
        san.applied.append(Applied(fault, name, value))


def plant(san: San, fault: str, name: str, value: str = "") -> None:
    """Begin a fault before the lab runs. A host has then never seen an unmapped LUN, unless that is `listed`."""
    inflict(san, fault, name, value)
    if fault != "unmap":
        return
    live = san.fabric.lun(name)
    for node in [san.node(value)] if value else [*san.nodes.values()]:
        kernel = node.kernel
        if live.wwid in kernel.maps and not live.lun.listed:  # `find_multipaths` is not strict
            kernel.remove(kernel.maps[live.wwid])
        if live.wwid not in kernel.maps:
            kernel.delete([*kernel.by_wwid.get(live.wwid, ())])


def relieve(san: San, fault: str, name: str, value: str = "") -> None:
    """End a fault with this value, or with any value if none is given. Raises SettingsError.

    Of `PORT=STATE`, only the port counts, because it has one state at a time.
    """
    where = value.partition("=")[0]
    there = [
        each
        for each in san.applied
        if (each.fault, each.component) == (fault, name) and where in ("", each.value.partition("=")[0])
    ]
    for each in reversed(there or [Applied(fault, name, value)]):
        if not (there and _has_lost_its_device(san, each)):
            _change(san, each, there=False)
        san.applied[:] = [other for other in san.applied if other != each]


def _has_lost_its_device(san: San, case: Applied) -> bool:
    """Return whether another fault removed the path device that had this one."""
    host, _, device = case.component.partition(":")
    return case.fault == "offline" and device not in san.node(host).kernel.paths


def _change(san: San, case: Applied, *, there: bool) -> None:
    name, value = case.component, case.value
    fault = FAULTS.get(case.fault)
    if fault is None:
        raise SettingsError(f"there is no fault {case.fault!r}; choose one of {', '.join(FAULTS)}")
    kind = san.kind(name)
    if kind not in fault.applies_to:
        possible = ", ".join(each for each, of in FAULTS.items() if kind in of.applies_to)
        raise SettingsError(
            f"{case.fault} {name}: {name} is a {kind}; {case.fault} needs {', '.join(fault.applies_to)}. Faults of a"
            f" {kind}: {possible}; select one with --fault"
        )
    if value and not fault.value:
        raise SettingsError(f"{case.fault} {name}: this fault takes no value, but {value!r} was given")
    if fault.value and not fault.value.startswith("[") and not value:
        raise SettingsError(f"{case.fault} {name}: add {fault.value}")
    san.clock.catch_up()
    fault.change(san, name, value, there)
