"""In a network namespace of its own: print what the rule predicts for each setting, and what the kernel does."""

import ctypes
import json
import os
import select
import socket
import subprocess
import sys
from contextlib import ExitStack
from itertools import product
from pathlib import Path

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.system.facts import failover, failover_files
from pathfleet.system.maps.sysfs import Sysfs
from tests.core.examined import findings

SETUP = """set -e
mount -t sysfs sysfs /sys && mount -t tmpfs tmpfs /run && ip netns add array
ip -n array link add switch up type bridge && ip -n array address add 10.0.1.1/24 dev switch
for n in 1 2; do
    ip link add name san.$n address 02:00:00:00:00:0$n up type veth peer name e$n netns array
    ip -n array link set e$n up master switch && ip address add 10.0.1.1$n/24 dev san.$n
    ip route add 10.0.1.0/24 dev san.$n table $n
    ip -n array neighbor add 10.0.1.1$n lladdr 02:00:00:00:00:0$n dev switch
done
ln -s /sys/class/net "$1/sys/class/net" && ln -s /proc "$1/proc"
"""
ROOT, PORTAL = Path(sys.argv[1]), "10.0.1.1"
CONF = Path("/proc/sys/net/ipv4/conf")


def sh(text):
    subprocess.run(["sh", "-ec", text, "sh", ROOT], check=True, stdout=subprocess.DEVNULL)


def of_array(*kind):
    with Path("/proc/self/ns/net").open() as own, Path("/run/netns/array").open() as array:
        assert ctypes.CDLL(None).setns(array.fileno(), 0) == 0
        found = socket.socket(*kind)
        assert ctypes.CDLL(None).setns(own.fileno(), 0) == 0
    return found


def predicted():
    facts = NodeFacts("n", 0, failover=failover.read(Sysfs(ROOT / "sys"), (), failover_files.read(ROOT), {}))
    return findings(BY_CODE["interfaces-share-subnet"], Examined(0, facts={"n": facts}))


def is_harmed(is_expected):
    """Whether the array can learn a wrong MAC address, or a bound socket misses a packet."""
    sh("ip neighbor flush all")
    with ExitStack() as stack:
        wire = stack.enter_context(of_array(socket.AF_PACKET, socket.SOCK_DGRAM))
        wire.bind(("switch", 0x0806))
        array, bound = stack.enter_context(of_array(socket.AF_INET, socket.SOCK_DGRAM)), []
        for n in (1, 2):
            own = f"10.0.1.1{n}"
            request = bytes.fromhex("0001080006040001") + wire.getsockname()[4] + socket.inet_aton(PORTAL)
            wire.sendto(request + bytes(6) + socket.inet_aton(own), ("switch", 0x0806, 0, 0, b"\xff" * 6))
        sh("ip neighbor flush all")
        for n in (2, 1):
            own, each = f"10.0.1.1{n}", stack.enter_context(socket.socket(type=socket.SOCK_DGRAM))
            each.bind((own, 3260))
            each.sendto(b"x", (PORTAL, 9))
            each.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, f"san.{n}".encode())
            array.sendto(b"x", (own, 3260))
            bound.append(each)
        while select.select([wire], [], [], 0.3 if is_expected else 0.02)[0]:
            packet = wire.recv(64)
            if packet[17] in (11, 12) and packet[13] != packet[17] - 10:
                return True
        return not all(select.select([each], [], [], 0.02 if is_expected else 5)[0] for each in bound)


def put(where, **values):
    for interface, (name, value) in product(("all", "san.1", "san.2"), values.items()):
        (CONF / interface / name).write_text(str(value if (interface == "all") == (where == "all") else 0))


def main():
    sh(SETUP)
    results = []
    for has_rules in (False, True):
        if has_rules:
            sh("for n in 1 2; do ip rule add from 10.0.1.1$n table $n; done")
        for place, (ignore, announce, arp_filter, rp_filter) in enumerate(product((0, 1), (0, 2), (0, 1), (0, 1, 2))):
            values = {"arp_ignore": ignore, "arp_announce": announce, "arp_filter": arp_filter, "rp_filter": rp_filter}
            put(("all", "each")[place % 2], **values)
            found = predicted()
            result = {"rules": has_rules, **values, "predicted": bool(found), "harmed": is_harmed(bool(found))}
            if found:
                sh(found[0].remedy.split("`")[1].replace("/etc/sysctl.d", os.fspath(ROOT)))
                result |= {"seen": found[0].seen, "remains": bool(predicted()) or is_harmed(False)}
            results.append(result)
    sys.stdout.write(json.dumps(results))


if __name__ == "__main__":
    main()
