"""Ports of loopback for servers that start later, or stop and start again."""

import socket
from random import SystemRandom

#: Below those that Linux gives to connections and to port 0, which would take the port of a stopped server.
_PORTS = range(10_000, 32_768)
_given = set()


def free_ports(count):
    """Return different free ports."""
    found = []
    while len(found) < count:
        port = SystemRandom().choice(_PORTS)
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
        if port not in _given:
            _given.add(port)
            found.append(port)
    return found
