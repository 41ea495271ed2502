"""Fibre Channel fabrics for the kernel's software FCoE. Standard library only.

Usage: `python3 -m guest.fc_switch INTERFACE,ROLE,FABRIC_NAME,FC_ID...`, where ROLE is `host` or `target`. Each host
is zoned to all targets of its fabric. Words in the alias of an interface give its port a fault: `unzoned` hides it,
and `drop` loses all its frames to and from other ports.

It answers only what libfc and libfcoe need. The frames follow `include/scsi/fc` and `include/uapi/scsi/fc` of Linux.
"""

import itertools
import select
import socket
import struct
import sys
import zlib
from contextlib import suppress
from pathlib import Path

FIP, FCOE, ALL_PROTOCOLS = 0x8914, 0x8906, 3
OWN_MAC = bytes.fromhex("02fc00000001")
#: The MAC address of a port that has logged in is this and its FC ID.
FC_MAP = bytes.fromhex("0efc00")
FABRIC_CONTROLLER = bytes.fromhex("fffffd")
KEEP_ALIVE_MS = 24 * 3600 * 1000
SO_RCVBUFFORCE, RTMGRP_LINK = 33, 1

# FIP: operations, flags and descriptors
DISCOVERY, LINK_SERVICE = 1, 2
FABRIC_PROVIDES_MAC, AVAILABLE_F_PORT_ANSWERS = 0x8000, 0x0007
PRIORITY, MAC, NAME, FABRIC, FLOGI, LOGO, KEEP_ALIVE = 1, 2, 4, 5, 7, 9, 12
# FC: kinds of frames, link services and queries of the name server
QUERY, ELS = 0x02, 0x22
PLOGI, RSCN, SCR = 0x03, 0x61, 0x62
GPN_ID, GPN_FT, FIRST_REGISTRATION = 0x112, 0x172, 0x200
ACCEPT = bytes([2, 0, 0, 0])
F_PORT, N_PORT = 0x1000, 0x8000
REQUEST, RESPONSE = bytes.fromhex("290000"), bytes.fromhex("990000")
#: Kind, destination, source, type, control, and the exchange at both ends.
HEADER = struct.Struct(">B3sx3sB3s4xHH4x")

exchanges = itertools.cycle(range(0x100, 0xF00))


def descriptor(kind, body):
    return bytes([kind, (len(body) + 2) // 4]) + body


class Port:
    """A port of the switch. `wwpn` is that of the device that has logged in. `peers` are those of its zone."""

    def __init__(self, argument):
        self.interface, role, fabric, fc_id = argument.split(",")
        self.is_host, self.fabric, self.fc_id = role == "host", bytes.fromhex(fabric), bytes.fromhex(fc_id)
        self.peers, self.faults, self.wwpn, self.is_ready = [], set(), b"", False
        self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
        self.socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)  # nothing repeats a lost frame
        self.socket.bind((self.interface, ALL_PROTOCOLS))

    def fileno(self):
        return self.socket.fileno()

    def receive(self):
        packet, (_, protocol, *_) = self.socket.recvfrom(4096)
        sender, body = packet[6:12], packet[14:]
        if protocol == FIP:
            self.answer_fip(sender, body)
        elif protocol == FCOE and body[15:17] == b"\xff\xff":
            self.answer_service(body[14:-8])
        elif protocol == FCOE:
            for peer in self.peers:
                if peer.fc_id == body[15:18] and not self.faults | peer.faults:
                    peer.send(FC_MAP + peer.fc_id, FCOE, body)

    def follow_interface(self):
        directory = Path("/sys/class/net", self.interface)
        faults = {*(directory / "ifalias").read_text().split()}
        is_news = "unzoned" in faults ^ self.faults
        self.faults = faults
        if not int((directory / "flags").read_text(), 16) & 1:
            self.log_out()
        elif is_news:
            self.announce()

    def log_out(self):
        if self.is_ready:
            self.is_ready = False
            self.announce()

    def announce(self):
        """Tell the hosts to look up the targets again whose connections pass this port."""
        for peer in self.peers:
            host, target = (self, peer) if self.is_host else (peer, self)
            if host.is_ready:
                header = HEADER.pack(ELS, host.fc_id, FABRIC_CONTROLLER, 1, REQUEST, next(exchanges), 0xFFFF)
                host.send_frame(header + struct.pack(">BBHx3s", RSCN, 4, 8, target.fc_id))

    def answer_fip(self, sender, body):
        operation, first = body[3], body[10]
        if operation == DISCOVERY:
            flags = FABRIC_PROVIDES_MAC | AVAILABLE_F_PORT_ANSWERS
            items = {
                PRIORITY: bytes([0, 128]),
                MAC: OWN_MAC,
                NAME: bytes(2) + self.fabric,
                FABRIC: struct.pack(">Hx3s8s", 1, FC_MAP, self.fabric),
                KEEP_ALIVE: struct.pack(">xBI", 1, KEEP_ALIVE_MS),
            }
        elif (operation, first) == (LINK_SERVICE, FLOGI):
            request, flags = body[14:], FABRIC_PROVIDES_MAC
            self.wwpn = request[HEADER.size + 20 :][:8]
            items = {FLOGI: bytes(2) + self.response(request, self.login(F_PORT)), MAC: FC_MAP + self.fc_id}
        else:
            if (operation, first) == (LINK_SERVICE, LOGO):
                self.log_out()
            return
        listed = b"".join(itertools.starmap(descriptor, items.items()))
        self.send(sender, FIP, struct.pack(">BxHxBHH", 0x10, operation, 2, len(listed) // 4, flags) + listed)

    def answer_service(self, request):
        body = request[HEADER.size :]
        if request[0] == QUERY:
            self.send_frame(self.response(request, self.look_up(body)))
        elif request[0] == ELS:
            self.send_frame(self.response(request, self.login(N_PORT) if body[0] == PLOGI else ACCEPT))
            if body[0] == SCR:  # the last step of a login
                self.is_ready = True
                if not self.is_host:
                    self.announce()

    def look_up(self, query):
        """Return the answer of the name server. Only hosts find others, so that targets log in to nothing."""
        command, found = int.from_bytes(query[8:10], "big"), b""
        zoned = [peer for peer in self.peers if self.is_host and peer.is_ready and "unzoned" not in peer.faults]
        for peer in zoned:
            if command == GPN_FT:
                found += struct.pack(">B3s4x8s", 0x80 if peer is zoned[-1] else 0, peer.fc_id, peer.wwpn)
            elif command == GPN_ID and query[17:20] == peer.fc_id:
                found = peer.wwpn
        accepted, none_registered = (0x8002, 0, 0), (0x8001, 9, 7)
        result = accepted if found or command >= FIRST_REGISTRATION else none_registered
        return query[:8] + struct.pack(">H3xBBx", *result) + found

    def login(self, features):
        """Return the acceptance of a login. The node name in it becomes `fabric_name`."""
        common = struct.pack(">BBHHHII", 0x20, 0x20, 10, features, 2112, 10_000, 2_000)
        class_3 = struct.pack(">H4xHH2xH2x", 0x8800, 2112, 255, 1)
        return ACCEPT + common + b"\x2f" + self.fabric[1:] + self.fabric + bytes(32) + class_3 + bytes(32)

    def response(self, request, body):
        kind, service, _, type_, _, exchange, _ = HEADER.unpack_from(request)
        return HEADER.pack(kind + 1, self.fc_id, service, type_, RESPONSE, exchange, 0xFFFF) + body

    def send_frame(self, frame):
        start, end = struct.pack("13xB", 0x2E), struct.pack("<IB3x", zlib.crc32(frame), 0x42)
        self.send(FC_MAP + self.fc_id, FCOE, start + frame + end)

    def send(self, mac, protocol, body):
        with suppress(OSError):  # the cable is out
            self.socket.send(mac + OWN_MAC + protocol.to_bytes(2, "big") + body)


def main(*arguments):
    ports = [Port(each) for each in arguments]
    for port in ports:
        port.peers = [each for each in ports if each.fabric == port.fabric and each.is_host != port.is_host]
    links = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE)
    links.bind((0, RTMGRP_LINK))
    Path("/run/fc-switch").touch()
    while True:
        for ready in select.select([links, *ports], [], [])[0]:
            if ready is links:
                links.recv(1 << 16)
                for port in ports:
                    port.follow_interface()
            else:
                with suppress(OSError):  # a socket reports once that its interface went down
                    ready.receive()


if __name__ == "__main__":
    main(*sys.argv[1:])
