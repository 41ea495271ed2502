"""Addresses whose cables a host hides, or whose packets leave elsewhere: in texts, and in a real network namespace."""

import gzip
import os
import subprocess
import sys

import pytest

from pathfleet.core.fabric.observation import Known, Session, observe
from pathfleet.core.report.fabric import UP, Initiator, PhysicalPort, Target
from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.bundle import bundle
from pathfleet.features.audit.bundle.anonymize import Anonymizer
from pathfleet.features.audit.sources import ssh
from tests.features.audit.hosts import captured, codes
from tests.features.audit.nvme_files import controllers, to

DETOUR = "route-leaves-elsewhere"


def card(name, master="", flags="UP,LOWER_UP"):
    return f"2: {name}: <{flags}> mtu 1500 qdisc mq {master and f'master {master} '}state UP\n"


def virtual(name, flags="UP,LOWER_UP"):
    return f"3: {name}: <{flags}> mtu 1500 qdisc noqueue state UNKNOWN\n"


def without_routes(links, files):
    listing = "".join(f"file {path} {text}\n" for path, text in files.items())
    text = f"#pathfleet script 1\n#pathfleet daemon\nnot-installed\n#pathfleet addresses\n{links}#pathfleet mounts\n"
    return captured(n=f"{text}#pathfleet sysfs\nlink block/nvme0n1 devices/virtual/nvme0n1\n{listing}#pathfleet end\n")


def answer(captures, part):
    return Audited(captures).document([part]).impact.answer


A, B, A2 = (f"    inet {each}/24\n" for each in ("10.0.1.9", "10.0.2.9", "10.0.1.8"))
TWO = controllers(to("10.0.1.1", ",host_traddr=10.0.1.9"), to("10.0.2.1", ",host_traddr=10.0.2.9"))
OVS = card("eth0", "ovs-system")
OVS_BOND = OVS + card("eth1", "ovs-system")
TUNNEL = virtual("wg0", "POINTOPOINT,UP,LOWER_UP")


def in_one_subnet(first="", second=""):
    return controllers(
        to("10.0.1.1", f",host_traddr=10.0.1.9{first}"), to("10.0.1.2", f",host_traddr=10.0.1.8{second}")
    )


@pytest.mark.parametrize(
    ("links", "files", "expected"),
    [
        (card("san-a") + A + card("san-b") + B, TWO, "without-spare"),
        (OVS_BOND + card("eth2") + A + card("eth3") + B, TWO, "without-spare"),
        (OVS + virtual("st1") + A + virtual("st2") + B, TWO, "no"),
        (OVS_BOND + virtual("st1") + A + virtual("st2") + B, TWO, "cannot-tell"),
        (OVS_BOND + virtual("st1") + A + card("eth2") + B, TWO, "without-spare"),
        (OVS_BOND + virtual("st1") + A + virtual("eth1.2@eth1") + B, TWO, "cannot-tell"),
        (OVS_BOND + virtual("eth1.1@eth1") + A + virtual("st2") + B, TWO, "cannot-tell"),
        (OVS + TUNNEL + A + card("eth2") + B, TWO, "cannot-tell"),
        (card("eth0") + A + TUNNEL + B, TWO, "cannot-tell"),
        (card("eth0") + A + card("eth1") + A2, in_one_subnet(), "cannot-tell"),
        (card("eth0") + A + card("eth1") + A2, in_one_subnet(",host_iface=eth0", ",host_iface=eth1"), "without-spare"),
        (card("eth0") + A + card("eth1") + A2, in_one_subnet(",host_iface=eth0", ",host_iface=eth0"), "no"),
        (
            card("eth0") + A + card("eth1") + B,
            controllers(to("10.0.1.1"), to("10.0.2.1"), transport="rdma"),
            "without-spare",
        ),
        (
            card("eth0") + A + card("eth1") + B,
            controllers(to("10.7.0.1", ",src_addr=10.0.1.9"), to("10.8.0.1", ",src_addr=10.0.2.9")),
            "without-spare",
        ),
        (
            card("eth0") + A + card("eth1") + B,
            controllers(to("10.7.0.1", ",host_traddr=10.0.1.9"), to("10.8.0.1", ",host_traddr=10.0.2.9")),
            "cannot-tell",
        ),
    ],
)
def test_a_capture_without_routes_has_doubts_only_about_cables_that_can_be_shared(links, files, expected):
    found = without_routes(links, files)
    assert answer(found, "host-port:n/10.0.1.9") == expected
    assert answer(found, "array-port:" + found[0].sessions[0].target.name) == "without-spare"
    assert (DETOUR in codes(Audited(found).document())) == ("host_iface" in str(files) and expected == "no")


def test_paths_that_may_share_a_cable_are_no_spare_for_each_other():
    files = controllers(*(to(f"10.0.{net}.{port}", f",src_addr=10.0.{net}.9") for net in (1, 2) for port in (1, 2)))
    links = (card("eth0") + A + card("eth1") + B, OVS_BOND + virtual("st1") + A + virtual("st2") + B)
    assert [answer(without_routes(each, files), "array-port:10.0.1.1:4420") for each in links] == [
        "yes",
        "without-spare",
    ]


@pytest.mark.parametrize(("flags", "link"), [("UP,LOWER_UP", None), ("NO-CARRIER,UP", "down")])
def test_an_internal_port_has_no_link_of_its_own(flags, link):
    links = card("eth0", "ovs-system", "NO-CARRIER,UP") + card("eth1", "ovs-system", flags) + virtual("st1") + A
    (found,) = without_routes(links, controllers(to("10.0.1.1", ",src_addr=10.0.1.9")))
    assert ([each.initiator.link for each in found.sessions], "cables" in found.lacks) == ([link], False)


def test_a_port_keeps_its_cables_only_while_it_has_lost_its_address():
    eth0, known, seen = (PhysicalPort("eth0"),), Known(), []
    plain = Initiator("10.0.1.9", "iscsi", fabric="10.0.1.0/24", physical=eth0)
    hidden = Initiator("10.0.1.9", "iscsi", fabric="10.0.1.0/24", among=())
    lost = Initiator("10.0.1.9", "iscsi", among=())
    for port in (plain, lost, hidden, lost, plain):
        known = observe([Session(port, Target("box"), UP)], {}, {}, known).known
        seen.append(known.initiators[port.name])
    assert seen == [plain, plain, hidden, hidden, plain]


#: Two cables in one subnet. The first argument is a root whose `class/net` becomes that of the kernel.
NETWORK = """set -e
mount -t sysfs sysfs /sys && mount -t tmpfs tmpfs /run && ln -s /sys/class/net "$1/sys/class/net"
mkdir /run/root && mount --bind "$1" /run/root
ip link set lo up && ip netns add array
for n in 1 2; do
    ip link add e$n index 1$n up type veth peer name e$n netns array && ip -n array link set e$n up
    ip address add 10.0.1.1$n/24 dev e$n && ip address add fd00::1$n/64 dev e$n nodad
done
"""
#: As the agent's user.
READ = """
import os
from pathlib import Path
from pathfleet.system.fabric.connections import Connections
from pathfleet.system.fabric.nvme import Namespaces
from pathfleet.system.maps.sysfs import Sysfs
os.setuid(65534)
sysfs = Sysfs(Path("/run/root/sys"))
sessions, ports = Connections(sysfs).read(), Namespaces(sysfs).read().facts.ports
named = {each.pair for each in sessions if each.initiator.transport != "iscsi"}
print({(each.initiator, each.target) for each in ports.values()} == named)
for port in (each.initiator for each in sessions):
    print(port.name, *(each.interface for each in port.detours or ()), *["?"] * (port.among is not None), sep=">")
"""
RULE = "ip rule add from 10.0.1.12 table 2 && ip route add 10.0.1.0/24 dev e2 table 2"
FROM = [to(f"10.0.1.{n}", f",host_traddr=10.0.1.1{n}") for n in (1, 2)]
ROUTED = "ip address add 10.0.2.12/24 dev e2 && ip route add 10.9.0.0/16 via 10.0.2.1"


def in_namespace(root, files, steps):
    """Return the ports as the agent reads them, and the capture of the script."""
    if os.geteuid() or subprocess.run(["unshare", "--net", "--mount", "true"], check=False).returncode:
        pytest.skip("needs root for a network namespace")
    root.chmod(0o755)
    files = {f"sys/{path}": text for path, text in files.items()} | {"proc/1/comm": "init", "proc/self/mountinfo": ""}
    for path, text in files.items():
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        (root / path).write_text(text and f"{text}\n")
    (root / "script").write_bytes(ssh.script())
    commands = f'{NETWORK}{steps}\nsh "$1/script" "$1" > "$1/output"; "$2" -c "$3"'
    arguments = ["unshare", "--net", "--mount", "sh", "-c", commands, "sh", root, sys.executable, READ]
    agree, *ports = subprocess.check_output(arguments, text=True).split()
    assert agree == "True"
    return ports, captured(n=(root / "output").read_text())


@pytest.mark.system
@pytest.mark.parametrize(
    ("files", "steps", "ports", "expected"),
    [
        (controllers(*FROM), "", ["10.0.1.11", "10.0.1.12>e1"], "no"),
        (controllers(*FROM), "ip -n array link set e1 down", ["10.0.1.11", "10.0.1.12>e1"], "no"),
        (controllers(*FROM), RULE, ["10.0.1.11", "10.0.1.12"], "without-spare"),
        (controllers(FROM[0], FROM[1] + ",host_iface=e2"), "", ["10.0.1.11", "10.0.1.12"], "without-spare"),
        (controllers(FROM[0], to("10.0.1.2", ",host_iface=e2")), "", ["10.0.1.11", "10.0.1.12"], "without-spare"),
        (
            controllers(*(to(f"fd00::{n}", f",host_traddr=fd00::1{n}") for n in (1, 2))),
            "",
            ["fd00::11", "fd00::12>e1"],
            "no",
        ),
        (controllers(*FROM, transport="rdma"), "", ["10.0.1.11", "10.0.1.12"], "without-spare"),
        (controllers(to("10.0.1.1"), to("10.0.1.2"), transport="rdma"), "", ["10.0.1.11"] * 2, "no"),
        (
            controllers(to("10.0.1.1"), to("10.9.0.1"), transport="rdma"),
            ROUTED,
            ["10.0.1.11", "10.0.2.12"],
            "without-spare",
        ),
        (
            controllers(FROM[0], to("10.9.0.1", ",host_traddr=10.5.0.1")),
            f"{ROUTED} && ip address add 10.5.0.1/32 dev lo",
            ["10.0.1.11", "10.5.0.1>?"],
            "cannot-tell",
        ),
    ],
)
def test_the_routes_of_the_kernel_tell_the_cable(files, steps, ports, expected, tmp_path):
    live, found = in_namespace(tmp_path, files, steps)
    assert (live, answer(found, f"host-port:n/{ports[0]}")) == (ports, expected)
    assert (DETOUR in codes(Audited(found).document())) == ports[1].endswith(">e1")


@pytest.mark.system
@pytest.mark.parametrize(
    ("host", "port"),
    [
        ({"ipaddress": "10.0.1.12", "netdev": "(null)"}, "10.0.1.12>e1"),
        ({"ipaddress": "10.0.1.12", "netdev": "e2"}, "10.0.1.12"),
        pytest.param({"netdev": "(null)"}, "10.0.1.11", id="iser"),
    ],
)
def test_an_iscsi_session_follows_the_route_unless_it_is_bound(host, port, tmp_path):
    session, connection = (
        "devices/platform/host2/session1/iscsi_session/session1",
        "class/iscsi_connection/connection1:0",
    )
    files = {f"{session}/state": "LOGGED_IN", f"{session}/targetname": "iqn.box"}
    files |= {f"class/iscsi_host/host2/{name}": text for name, text in host.items()}
    for prefix in ("", "persistent_"):
        files |= {f"{connection}/{prefix}address": "10.0.1.2", f"{connection}/{prefix}port": "3260"}
    link = f'mkdir "$1/sys/class/iscsi_session" && ln -s ../../{session} "$1/sys/class/iscsi_session/"'
    live, (found,) = in_namespace(tmp_path, files, link)
    near = found.sessions[0].initiator
    assert (live, near.name, bool(near.detours), near.among) == ([port], port.partition(">")[0], ">" in port, None)


@pytest.mark.system
@pytest.mark.parametrize(
    ("links", "port"),
    [
        (["san index 30 up type veth peer name far index 30 netns array"], "10.0.3.9"),
        (
            [
                "san index 30 up type veth peer name far index 31 netns array",
                "other index 31 up type veth peer name far2 index 30 netns array",
            ],
            "10.0.3.9",
        ),
        (["san up type veth peer name near"], "10.0.3.9>?"),
    ],
)
def test_a_veth_into_another_namespace_is_a_cable_whatever_its_index(links, port, tmp_path):
    steps = [*(f"ip link add {link}" for link in links), "ip address add 10.0.3.9/24 dev san"]
    live, _ = in_namespace(tmp_path, controllers(to("10.0.3.1", ",host_traddr=10.0.3.9")), "\n".join(steps))
    assert live == [port]


def test_a_saved_capture_with_other_names_keeps_its_cables(tmp_path):
    links = OVS_BOND + virtual("st1") + B + card("eth2") + A + card("eth3") + A2
    files = controllers(
        *(
            to(f"10.0.{end}.1", f",host_traddr=10.0.{own},host_iface={name}")
            for end, own, name in ((1, "1.8", "eth2"), (2, "2.9", "st1"))
        )
    )
    bundle.write([*map(Anonymizer().capture, without_routes(links, files))], tmp_path / "saved")
    text = gzip.decompress((tmp_path / "saved").read_bytes()).decode()
    assert ("detours" in text, "among" in text, '"eth' in text, "10.0." in text) == (True, True, False, False)
