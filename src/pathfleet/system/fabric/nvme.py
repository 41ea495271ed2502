"""Read from sysfs the NVMe namespaces whose paths the kernel handles itself. Needs no privilege and no nvme-cli.

No uevent tells of a lost connection or a new ANA state, so they are polled. `nuse` is never read, because the kernel
asks the array for it.
"""

from __future__ import annotations

import math
import re
from collections import defaultdict
from collections.abc import Container, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Final

from msgspec import Struct

from pathfleet.core.maps import nvme
from pathfleet.core.maps.deadlines import DRIFT_SECONDS
from pathfleet.core.maps.health import Facts, Hold, usable
from pathfleet.core.maps.maps import PathGroup
from pathfleet.core.maps.nvme import (
    CONNECTING,
    LIVE,
    NO_ANA,
    Association,
    Controller,
    Namespace,
    Subsystem,
    SubsystemFacts,
)
from pathfleet.core.maps.ports import Port
from pathfleet.system.fabric.ports import completed, nvme_fields, nvme_port
from pathfleet.system.maps.sysfs import Sysfs, cleaned

#: Paths, and sizes and WWIDs, are read again after one second for this many paths, but within these times.
_PATHS_A_SECOND: Final = 16
_PATHS_SECONDS: Final = 7.0
_HEADS_SECONDS: Final = 300.0
#: Subsystem, controller and namespace. None of these numbers is stable, and the last one is not the NSID.
PATH_NAME: Final = re.compile(r"nvme([0-9]+)c[0-9]+n([0-9]+)")
_HEAD: Final = re.compile(r"nvme[0-9]+n[0-9]+")
_WWID: Final = re.compile(r"(?:eui|nvme|uuid)\.[!-~]+")
_DISCOVERY: Final = "nqn.2014-08.org.nvmexpress.discovery"
#: The largest `dev_loss_tmo`, which stands for no limit.
_NEVER: Final = (1 << 31) - 1


class Reading(Struct, frozen=True):
    """The namespaces with their sizes and ports, and all I/O controllers of fabrics. `error`: why they are unknown."""

    namespaces: tuple[Namespace, ...] = ()
    facts: Facts = Facts()
    controllers: tuple[Controller, ...] = ()
    error: str | None = None


class _Listed(Struct, frozen=True):
    """A controller with the ANA state of each of its paths."""

    controller: Controller
    state: str | None
    port: Port
    model: str
    iopolicy: str | None
    paths: Mapping[str, str | None]


class _Head(Struct, frozen=True, gc=False):
    """The disk of a namespace. Unless `is_identified`, `wwid` is the last one that could be read."""

    wwid: str
    is_identified: bool
    exists: bool
    size: int | None
    nsid: int | None
    is_read_only: bool
    delayed_removal_secs: int = 0


class Namespaces:
    """Reads the namespaces again and again. Blocks, and is not for several threads at once."""

    def __init__(self, sysfs: Sysfs) -> None:
        self._sysfs = sysfs
        self._states: dict[str, str | None] = {}
        self._connecting_since: dict[str, float] = {}
        self._listed: dict[str, _Listed] = {}
        self._heads: dict[str, _Head] = {}
        #: The disks that outlive their last path, each with its subsystem and model. None before the first search.
        self._pathless: dict[str, tuple[Subsystem, str]] | None = None
        self._holding: dict[str, str] = {}
        self._left: dict[str, float | None] = {}
        self._paths_at = self._heads_at = -math.inf
        self._reading = Reading()

    def expect_change(self) -> None:
        """Read everything again next time."""
        self._paths_at = self._heads_at = -math.inf

    def is_still_empty(self) -> bool:
        """Return whether the last reading had no NVMe of a SAN, and no controller has come since. Does not block."""
        if self._listed or self._pathless != {} or self._paths_at == -math.inf:
            return False
        return self._states.keys() >= {*(self._sysfs.names("class/nvme") or ())}

    def read(self, now: float = 0.0) -> Reading:
        """Return the namespaces, as the same object if nothing changed. `now` is monotonic time in seconds."""
        names = self._sysfs.names("class/nvme")
        if names is None and "nvme" in (self._sysfs.names("class") or ()):
            return _UNREADABLE
        self._follow({name: self._sysfs.attribute("nvme", name, "state") for name in names or ()}, now)
        before = self._listed, self._heads, self._holding, self._left, self._pathless or {}
        self._read_paths_and_heads(now)
        self._holding = {name: word for name, each in self._listed.items() if (word := self._holds(each, now))}
        live = {listed.controller.association.nqn for listed in self._listed.values() if listed.state == LIVE}
        self._left = {name: self._seconds_left(listed, live, now) for name, listed in self._listed.items()}
        if before != (self._listed, self._heads, self._holding, self._left, self._pathless or {}):
            self._reading = self._assembled()
        return self._reading

    def _read_paths_and_heads(self, now: float) -> None:
        """Read the controllers with their paths, and the disks, if they are due. More paths make the pauses longer."""
        before = self._listed
        pause_seconds = sum(len(listed.paths) for listed in before.values()) // _PATHS_A_SECOND
        if now - self._paths_at >= min(pause_seconds, _PATHS_SECONDS):
            self._paths_at = now
            current = {name: listed for name in self._states if (listed := self._controller(name))}
            if current != before:
                self._listed = current
        have_paths_changed = self._listed is not before
        if have_paths_changed or now - self._heads_at >= min(pause_seconds, _HEADS_SECONDS):
            self._heads_at = now
            heads = self._by_head()
            if have_paths_changed or self._pathless != {}:
                self._pathless = dict(self._without_paths(heads))
            self._heads = {name: self._head(name, heads.get(name, {})) for name in (*heads, *self._pathless)}

    def subsystems(self) -> frozenset[str | None]:
        """Return the NQNs of all subsystems, with None for one that cannot be read."""
        names = self._sysfs.names("class/nvme-subsystem") or ()
        return frozenset(self._sysfs.attribute("nvme-subsystem", name, "subsysnqn") for name in names)

    def _follow(self, states: dict[str, str | None], now: float) -> None:
        if states != self._states:
            self.expect_change()
            self._connecting_since = {
                name: self._connecting_since.get(name, now if name in self._states else -math.inf)
                for name, state in states.items()
                if state == CONNECTING
            }
            self._states = states

    def _holds(self, listed: _Listed, now: float) -> str | None:
        """Return how long a controller holds I/O without a usable path, None if it does not.

        sysfs does not show that `fast_io_fail_tmo` has passed.
        """
        limit = listed.controller.fast_io_fail_tmo or "off"
        if listed.state == CONNECTING and limit.isdecimal():
            return f"{limit} sec" if now - self._connecting_since[listed.controller.name] < int(limit) else None
        return "on" if listed.state in (LIVE, CONNECTING, "resetting") else None

    def _seconds_left(self, listed: _Listed, live: Container[str], now: float) -> float | None:
        """Return the least time for which a controller still holds I/O, None if unknown.

        Each new value is a new reading, so it falls in steps, and only in a subsystem that is not `live`.
        """
        of = listed.controller
        if listed.state == LIVE:
            return math.inf
        if listed.state != CONNECTING:
            return None if of.name in self._holding else 0
        timers = (
            of.fast_io_fail_tmo,
            of.ctrl_loss_tmo,
            of.dev_loss_tmo if listed.port.transport == "nvme-fc" else "off",
        )
        limits = [_number(timer) for timer in timers if timer != "off"]
        if not limits:
            return math.inf
        passed = now - self._connecting_since[of.name]
        if of.name not in self._holding and passed < math.inf:
            return 0
        if None in limits or passed == math.inf or of.association.nqn in live:
            return None
        return max(min(limit or 0 for limit in limits) - passed // DRIFT_SECONDS * DRIFT_SECONDS, 0)

    def _hold(self, namespace: Namespace) -> Hold:
        """Return how long I/O waits without a usable path: while any controller holds it (`nvme_available_path`)."""
        left = [self._left[controller.name] for controller in namespace.subsystem.controllers]
        if math.inf in left or None in left or namespace.delayed_removal_secs:
            return Hold(indefinitely=math.inf in left)
        return Hold(int(max(filter(None, left), default=0)), at_least=True)

    def _controller(self, name: str) -> _Listed | None:
        def text(attribute: str) -> str:
            return self._sysfs.attribute("nvme", name, attribute) or ""

        transport, address = text("transport"), text("address")
        is_local = transport == "pcie" or (not transport and address and "=" not in address)
        if is_local or text("cntrltype") == "discovery" or (nqn := text("subsysnqn")) == _DISCOVERY:
            return None
        fields = nvme_fields(address)
        ends = [fields.get(key, "") for key in ("traddr", "trsvcid", "host_traddr", "host_iface")]
        association = Association(transport, nqn, *[*ends, text("hostnqn"), text("hostid")])
        port, before = nvme_port(transport, address), self._listed.get(name)
        if not port.initiator:
            port = self._sysfs.nvme_ports(f"class/nvme/{name}")
        if before and before.controller.association == association:
            port = completed(port, before.port)  # `src_addr` is missing while the controller reconnects
        paths = self._ana_states(name, self._path_names(name, before.paths if before else ()))
        subsystem = PATH_NAME.sub(r"nvme-subsys\1", next(iter(paths), ""))
        timeouts = text("ctrl_loss_tmo") or None, text("fast_io_fail_tmo") or None
        return _Listed(
            Controller(name, association, *timeouts, dev_loss_tmo(self._sysfs, port)),
            self._states[name],
            port,
            text("model"),
            self._sysfs.attribute("nvme-subsystem", subsystem, "iopolicy"),
            paths,
        )

    def _path_names(self, controller: str, known: Container[str]) -> list[str]:
        """Return the paths of a controller, from the block devices if its own directory cannot be listed."""
        entries = self._sysfs.names(f"class/nvme/{controller}")
        if entries is None:
            entries = tuple(name for name in self._sysfs.names("block") or () if f"c{controller[4:]}n" in name)
        return [name for name in entries if name in known or PATH_NAME.fullmatch(name)]

    def _ana_states(self, controller: str, paths: Sequence[str]) -> dict[str, str | None]:
        directory = f"class/nvme/{controller}"
        contents = self._sysfs.contents(directory, [f"{path}/ana_state" for path in paths])
        return {
            path: _word(content) if content else self._without_state(f"{directory}/{path}")
            for path, content in zip(paths, contents, strict=True)
        }

    def _without_state(self, directory: str) -> str | None:
        entries = self._sysfs.names(directory)
        return NO_ANA if entries and "ana_state" not in entries and "ana_grpid" not in entries else None

    def _by_head(self) -> dict[str, dict[str, _Listed]]:
        found = defaultdict[str, dict[str, _Listed]](dict)
        for listed in self._listed.values():
            for path in listed.paths:
                found[f"{path.partition('c')[0]}n{path.rpartition('n')[2]}"][path] = listed
        return found

    def _without_paths(self, with_paths: Container[str]) -> Iterator[tuple[str, tuple[Subsystem, str]]]:
        """Yield the disks that `delayed_removal_secs` keeps, except those of a local controller."""
        for subsystem in self._sysfs.names("class/nvme-subsystem") or ():
            entries = self._sysfs.names(f"class/nvme-subsystem/{subsystem}") or ()
            if any(each in self._states and each not in self._listed for each in entries):
                continue
            for name in (each for each in entries if _HEAD.fullmatch(each) and each not in with_paths):
                if _number(self._sysfs.text(f"block/{name}/delayed_removal_secs")):
                    nqn, policy, model = (
                        self._sysfs.attribute("nvme-subsystem", subsystem, each)
                        for each in ("subsysnqn", "iopolicy", "model")
                    )
                    yield name, (Subsystem(nqn or "", policy, ()), model or "")

    def _head(self, name: str, paths: Mapping[str, _Listed]) -> _Head:
        """Read a namespace. The kernel adds its disk only when a path is usable, but the paths have the same files."""
        places = (f"block/{name}", *(f"class/nvme/{of.controller.name}/{path}" for path, of in paths.items()))
        for place in places:
            if _WWID.fullmatch(wwid := self._sysfs.text(f"{place}/wwid") or ""):
                sectors, nsid, ro = (_number(self._sysfs.text(f"{place}/{each}")) for each in ("size", "nsid", "ro"))
                delay = _number(self._sysfs.text(f"block/{name}/delayed_removal_secs")) or 0
                return _Head(wwid, True, place == places[0], sectors and sectors * 512, nsid, ro == 1, delay)
        return _Head(self._heads[name].wwid if name in self._heads else "", False, True, None, None, False)

    def _assembled(self) -> Reading:
        shared: dict[Subsystem, Subsystem] = {}
        namespaces = []
        for name, paths in sorted(self._by_head().items()):
            subsystem = _subsystem([*paths.values()])
            model = next(iter(paths.values())).model
            namespaces.append(self._namespace(name, paths, shared.setdefault(subsystem, subsystem), model))
        namespaces += [self._namespace(name, {}, *of) for name, of in (self._pathless or {}).items()]
        sizes = {name: head.size for name, head in self._heads.items() if head.size is not None}
        ports = {path: listed.port for listed in self._listed.values() for path in listed.paths}
        holds = {lun.uuid: self._hold(lun) for lun in namespaces if not any(map(usable, lun.paths))}
        facts = Facts(sizes=sizes, ports=ports, holds=holds)
        return Reading(tuple(namespaces), facts, tuple(each.controller for each in self._listed.values()))

    def _namespace(self, name: str, paths: Mapping[str, _Listed], subsystem: Subsystem, model: str) -> Namespace:
        head, states = self._heads[name], {path: of.paths[path] for path, of in paths.items()}
        if not head.is_identified:
            states = dict.fromkeys(states)
        elif {*states.values()} - {NO_ANA, None}:  # a subsystem uses ANA on all controllers or on none
            states = {path: None if state == NO_ANA else state for path, state in states.items()}
        holding = [self._holding.get(each.name, "") for each in subsystem.controllers]
        if head.delayed_removal_secs:
            holding = ["on" if paths else f"{head.delayed_removal_secs} sec"]
        vendor, _, product = model.partition(" ")
        judged = [nvme.path(path, of.state, states[path]) for path, of in paths.items()]
        group = PathGroup(0, "active", nvme.with_standby(judged, model))
        return Namespace(
            head.wwid,
            head.wwid,
            name if head.exists else "",
            queueing=max(holding, default="") or "off",
            dm_st="active",
            vend=vendor,
            prod=product,
            path_groups=(group,),
            write_prot="ro" if head.is_read_only else "rw",
            subsystem=subsystem,
            nsid=head.nsid,
            delayed_removal_secs=head.delayed_removal_secs,
        )


#: Thousands of paths have the same few states.
_word = lru_cache(maxsize=16)(cleaned)
_UNREADABLE: Final = Reading(error="cannot list the NVMe controllers in sysfs")


def subsystems(sysfs: Sysfs, known: Sequence[Namespace] | None = None) -> tuple[SubsystemFacts, ...]:
    """Return the namespaces by subsystem, for the doctor. Reads them unless they are `known`."""

    def is_written(device: str) -> bool:
        # the fifth field counts writes (the kernel's Documentation/block/stat.rst)
        return any(map(_number, (sysfs.text(f"block/{device}/stat") or "").split()[4:5]))

    by_subsystem = defaultdict[Subsystem, list[Namespace]](list)
    for namespace in Namespaces(sysfs).read().namespaces if known is None else known:
        by_subsystem[namespace.subsystem].append(namespace)
    facts = []
    for subsystem, namespaces in by_subsystem.items():
        wwids = tuple(lun.uuid for lun in namespaces)
        written = tuple(lun.uuid for lun in namespaces if any(is_written(path.dev) for path in lun.paths))
        unusable = tuple(lun.uuid for lun in namespaces if not any(map(usable, lun.paths)))
        facts.append(
            SubsystemFacts(subsystem.nqn, subsystem.iopolicy, subsystem.controllers, wwids, written, unusable)
        )
    return tuple(facts)


def dev_loss_tmo(sysfs: Sysfs, port: Port) -> str | None:
    """Return the seconds or `off` for a controller on Fibre Channel, None if unknown or for another transport.

    NVMe does not show it. The driver takes it from the remote port of SCSI, and without one from the adapter.
    """
    if port.transport != "nvme-fc":
        return None

    def named(kind: str, wwpn: str | None, prefix: str = "") -> list[str]:
        names = (each for each in sysfs.names(f"class/{kind}") or () if each.startswith(prefix))
        return [each for each in names if wwpn and sysfs.attribute(kind, each, "port_name") == wwpn]

    for host in named("fc_host", port.initiator):
        remote = named("fc_remote_ports", port.target, f"rport-{host.removeprefix('host')}:")
        for kind, name in (*(("fc_remote_ports", each) for each in remote), ("fc_host", host)):
            if (seconds := _number(sysfs.attribute(kind, name, "dev_loss_tmo"))) is not None:
                return "off" if seconds >= _NEVER else str(seconds)
    return None


def _subsystem(listed: Sequence[_Listed]) -> Subsystem:
    return Subsystem(listed[0].controller.association.nqn, listed[0].iopolicy, tuple(of.controller for of in listed))


def _number(text: str | None) -> int | None:
    return int(text) if text and text.isdecimal() and len(text) <= 16 else None
