"""The IP addresses of this node with their interfaces and routes, by netlink (rtnetlink(7)). Needs no privilege."""

from __future__ import annotations

import contextlib
import ipaddress
import socket
import struct
from collections.abc import Iterator

from msgspec import Struct

_HEADER = struct.Struct("=IHHII")  # nlmsghdr
_ADDRESS = struct.Struct("=BBBBI")  # ifaddrmsg
_ATTRIBUTE = struct.Struct("=HH")  # rtattr
_RTM_NEWADDR, _RTM_GETADDR = 20, 22
_REQUEST_DUMP = 0x301
_IFA_ADDRESS, _IFA_LOCAL = 1, 2
_ROUTE = struct.Struct("=BBBBBBBBI")  # rtmsg
_INDEX = struct.Struct("=I")
_RTM_NEWROUTE, _RTM_GETROUTE, _REQUEST = 24, 26, 1
_RTA_DST, _RTA_SRC, _RTA_OIF, _RTA_GATEWAY, _RTA_PREFSRC, _RTA_VIA = 1, 2, 4, 5, 7, 18
_LINK = struct.Struct("=BxHiII")  # ifinfomsg
_RTM_NEWLINK, _RTM_GETLINK = 16, 18
_IFLA_LINKINFO, _IFLA_LINK_NETNSID, _IFLA_INFO_KIND = 18, 37, 1


class Interface(Struct, frozen=True):
    """The interface that has an address, and the network that it reaches directly."""

    name: str
    network: str


class Route(Struct, frozen=True):
    """The interface through which packets leave, and the local address that the kernel chooses for them."""

    interface: str
    source: str | None = None
    has_gateway: bool = False


def route(target: str, source: str | None = None, interface: str | None = None) -> Route | None:
    """Return the route as `ip route get` does, None without one. Sends no packet. Raises OSError, ValueError."""
    far = ipaddress.ip_address(target)
    family = socket.AF_INET if far.version == 4 else socket.AF_INET6
    asked = {
        _RTA_DST: far.packed,
        _RTA_SRC: socket.inet_pton(family, source) if source else b"",
        _RTA_OIF: _INDEX.pack(socket.if_nametoindex(interface)) if interface else b"",
    }
    body = _ROUTE.pack(family, far.max_prefixlen, far.max_prefixlen if source else 0, 0, 0, 0, 0, 0, 0)
    body += b"".join(_ATTRIBUTE.pack(_ATTRIBUTE.size + len(data), kind) + data for kind, data in asked.items() if data)
    with _asking(_RTM_GETROUTE, _REQUEST, body) as kernel:
        kind, message = next(_messages(kernel.recv(1 << 16)))
    told = dict(_attributes(message[_ROUTE.size :])) if kind == _RTM_NEWROUTE else {}
    if _RTA_OIF not in told:
        return None
    chosen = socket.inet_ntop(family, told[_RTA_PREFSRC]) if _RTA_PREFSRC in told else None
    name = socket.if_indextoname(*_INDEX.unpack(told[_RTA_OIF]))
    return Route(name, source or chosen, _RTA_GATEWAY in told or _RTA_VIA in told)


def is_outward_veth(index: int) -> bool:
    """Return whether an interface is a veth whose peer is in another network namespace. Raises OSError."""
    with _asking(_RTM_GETLINK, _REQUEST, _LINK.pack(socket.AF_UNSPEC, 0, index, 0, 0)) as kernel:
        kind, message = next(_messages(kernel.recv(1 << 16)))
    link = dict(_attributes(message[_LINK.size :])) if kind == _RTM_NEWLINK else {}
    driver = dict(_attributes(link.get(_IFLA_LINKINFO, b""))).get(_IFLA_INFO_KIND)
    return driver == b"veth\0" and _IFLA_LINK_NETNSID in link


@contextlib.contextmanager
def _asking(kind: int, flags: int, body: bytes) -> Iterator[socket.socket]:
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_CLOEXEC, socket.NETLINK_ROUTE) as kernel:
        kernel.settimeout(1.0)
        kernel.send(_HEADER.pack(_HEADER.size + len(body), kind, flags, 1, 0) + body)
        yield kernel


def interfaces() -> dict[str, Interface]:
    """Return the interface of each address. Raises OSError."""
    with _asking(_RTM_GETADDR, _REQUEST_DUMP, _ADDRESS.pack(socket.AF_UNSPEC, 0, 0, 0, 0)) as kernel:
        found: dict[str, Interface] = {}
        while True:
            for kind, message in _messages(kernel.recv(1 << 16)):
                if kind != _RTM_NEWADDR:  # the end, or an error
                    return found
                with contextlib.suppress(OSError, ValueError):  # an interface that has just gone
                    found |= [_interface(message)]


def _messages(reply: bytes) -> Iterator[tuple[int, bytes]]:
    while len(reply) >= _HEADER.size:
        length, kind, *_ = _HEADER.unpack_from(reply)
        yield kind, reply[_HEADER.size : length]
        reply = reply[(length + 3) & ~3 :]


def _interface(message: bytes) -> tuple[str, Interface]:
    family, prefix, _, _, index = _ADDRESS.unpack_from(message)
    attributes = dict(_attributes(message[_ADDRESS.size :]))
    address = socket.inet_ntop(family, attributes.get(_IFA_LOCAL) or attributes[_IFA_ADDRESS])
    network = ipaddress.ip_interface(f"{address}/{prefix}").network
    return address, Interface(socket.if_indextoname(index), str(network))


def _attributes(data: bytes) -> Iterator[tuple[int, bytes]]:
    while len(data) >= _ATTRIBUTE.size:
        length, kind = _ATTRIBUTE.unpack_from(data)
        if length < _ATTRIBUTE.size:
            return
        yield kind, data[_ATTRIBUTE.size : length]
        data = data[(length + 3) & ~3 :]
