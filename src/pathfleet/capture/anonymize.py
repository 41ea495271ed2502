"""Replace the names and ids in captures by numbers. Equal ones stay equal, so the verdict stays the same."""

from __future__ import annotations

import ipaddress
import re
from collections import defaultdict
from typing import TypeVar

from msgspec.structs import replace

from pathfleet.capture.model import Capture
from pathfleet.core.fabric.observation import Session, Unmapped
from pathfleet.core.fabric.report import Initiator
from pathfleet.core.paths.maps import Map, Path, known
from pathfleet.core.paths.nvme import Controller, Namespace, is_namespace
from pathfleet.core.paths.ports import Port
from pathfleet.system.ports import ip_address, pci_function

AnyMap = TypeVar("AnyMap", Map, Namespace)
Text = TypeVar("Text", str, str | None)

#: Reserved for benchmarks (RFC 2544).
_FIRST_ADDRESS = ipaddress.IPv4Address("198.18.0.0")


class Anonymizer:
    """Use one for all captures of a run. A number tells nothing about the name that it replaces."""

    def __init__(self) -> None:
        self._numbers = defaultdict[str, dict[str, int]](dict)

    def capture(self, of: Capture) -> Capture:
        """Return a capture with other names."""
        return replace(
            of,
            node=self._name("node", of.node),
            trouble=of.trouble and "the source was not read completely; the reason is left out, as it may have names",
            maps=tuple(self._map(each) for each in of.maps),
            namespaces=tuple(map(self._namespace, of.namespaces)),
            rounded={self._wwid(wwid): size for wwid, size in of.rounded.items()},
            kernel={self._wwid(wwid): each for wwid, each in of.kernel.items()},
            ports={device: self._port(port) for device, port in of.ports.items()},
            sessions=tuple(map(self._session, of.sessions)),
            idle=tuple(map(self._initiator, of.idle)),
            groups={self._end(port): group for port, group in of.groups.items()},
            attachments={self._end(port): each for port, each in of.attachments.items()},
            unmapped=tuple(map(self._disk, of.unmapped)),
            mounts=tuple(self._name("user", each) for each in of.mounts),
            settings=tuple((values, tuple(map(self._wwid, wwids))) for values, wwids in of.settings),
        )

    def _number(self, kind: str, text: str) -> int:
        return self._numbers[kind].setdefault(text, len(self._numbers[kind]) + 1)

    def _name(self, kind: str, text: str) -> str:
        return text and f"{kind}{self._number(kind, text)}"

    def _wwid(self, wwid: str) -> str:
        # the LUNs of an array begin alike, which reports rely on
        digits = f"{self._number('vendor', wwid[:8]):06x}{self._number('wwid', wwid):025x}"
        return wwid and ("eui.0" if is_namespace(wwid) else "36") + digits

    def _end(self, name: Text) -> Text:
        """Replace the name of a port, an array or a fabric."""
        if not name or not known(name) or pci_function(name) == name:
            return name
        target, at, portal = name.rpartition("@")
        found = re.fullmatch(r"(?:\[(.*)\]|([^:]*))(:[0-9]{1,5})", portal)
        if found and not portal.startswith(("iqn.", "nqn.")):
            return self._plain(target) + at + self._plain(found[1] or found[2] or "") + found[3]
        return self._plain(name)

    def _plain(self, name: str) -> str:
        if name.startswith("0x"):
            return f"0x2{self._number('wwn', name):015x}"
        if name.startswith(("iqn.", "nqn.")):
            return self._name(f"{name[:4]}2000-01.example:name", name)
        if address := ip_address(name):
            return str(_FIRST_ADDRESS + self._number("address", address))
        return self._name("network" if "/" in name else "port", name)

    def _map(self, of: AnyMap) -> AnyMap:
        groups = tuple(replace(group, paths=tuple(map(self._path, group.paths))) for group in of.path_groups)
        wwid = self._wwid(of.uuid)
        return replace(of, uuid=wwid, name=self._name("lun", of.name) if of.alias else wwid, path_groups=groups)

    def _path(self, of: Path) -> Path:
        return replace(
            of, **{key: self._end(getattr(of, key)) for key in ("host_wwpn", "target_wwpn", "host_adapter")}
        )

    def _namespace(self, of: Namespace) -> Namespace:
        controllers = tuple(map(self._controller, of.subsystem.controllers))
        subsystem = replace(of.subsystem, nqn=self._end(of.subsystem.nqn), controllers=controllers)
        return replace(self._map(of), subsystem=subsystem)

    def _controller(self, of: Controller) -> Controller:
        keys = (key for key in of.association.__struct_fields__ if key not in ("transport", "trsvcid"))
        names = {key: self._end(getattr(of.association, key)) for key in keys}
        return replace(of, association=replace(of.association, **names))

    def _port(self, of: Port) -> Port:
        return replace(of, initiator=self._end(of.initiator), target=self._end(of.target))

    def _initiator(self, of: Initiator) -> Initiator:
        physical = of.physical and tuple(replace(each, name=self._end(each.name)) for each in of.physical)
        slot = of.slot and self._name("slot", of.slot)  # a location code has the serial number of the machine
        return replace(of, name=self._end(of.name), fabric=self._end(of.fabric), physical=physical, slot=slot)

    def _session(self, of: Session) -> Session:
        far = replace(of.target, name=self._end(of.target.name), node=self._end(of.target.node))
        return Session(self._initiator(of.initiator), far, of.state)

    def _disk(self, of: Unmapped) -> Unmapped:
        users = tuple(self._name("user", each) for each in of.users)
        return replace(of, port=self._port(of.port), wwid=of.wwid and self._wwid(of.wwid), users=users)
