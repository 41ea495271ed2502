"""The connections that sysfs lists: those of simulated hosts, and what only real ones have."""

import shutil
import socket
from functools import partial
from pathlib import Path

import pytest

from pathfleet.agent.fabric import connections as published
from pathfleet.core.maps.health import Facts
from pathfleet.core.report.fabric import DOWN, UP, Initiator
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.clock import Clock
from pathfleet.lab.fabric.fabric import Fabric
from pathfleet.lab.host.connections import LabConnections, group_of, port_of
from pathfleet.lab.host.kernel import Kernel
from pathfleet.lab.host.sysfs_tree import Tree
from pathfleet.system.fabric.connections import Connections
from pathfleet.system.fabric.ports import port_group
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.process import addresses
from pathfleet.system.process.addresses import Interface
from tests.core.fabric.san import TOPOLOGIES
from tests.lab.shapes import SHAPES, interfaces, shape
from tests.system.san import write


@pytest.mark.parametrize("written", [TOPOLOGIES["nvme"], *SHAPES.values()], ids=["nvme", *SHAPES])
def test_a_tree_of_files_tells_the_same_as_the_simulated_kernel(written: str, tmp_path: Path) -> None:
    fabric = Fabric(san_file.load(written))
    host, nexuses = next(iter(fabric.nexuses.items()))
    kernel = Kernel(fabric, host, Clock(), lambda _: None)
    tree, sysfs, simulated = Tree(kernel, tmp_path / "sys"), Sysfs(tmp_path / "sys"), LabConnections(kernel)
    found = Connections(sysfs, interfaces=partial(interfaces, kernel))
    for broken in ("", *nexuses[0].parts, *nexuses[0].initiator.nics):
        if broken:
            fabric.set_broken(broken, broken=True)
        tree.write()
        assert found.read() == simulated.read(), broken
        assert found.unmapped(frozenset()) == simulated.unmapped(frozenset())
        for session in found.read():
            assert found.current(session.initiator) == simulated.current(session.initiator)
        for name, path in kernel.paths.items():
            assert sysfs.port(name) == port_of(path)
            assert found.port_group(name) == (None if path.nexus.transport == "nvme-tcp" else group_of(path.nexus))
            assert found.access_state(name) == simulated.access_state(name)
        if broken:
            fabric.set_broken(broken, broken=False)


def test_a_remote_port_that_the_kernel_gave_up_or_that_is_a_host_is_no_connection(tmp_path: Path) -> None:
    write(tmp_path, "class/fc_host/host1/port_name", "0x1")
    write(tmp_path, "class/fc_host/host1/port_state", "Online")
    for number, (state, roles) in enumerate(
        [
            ("Online", "FCP Target"),
            ("Blocked", "FCP Target, FCP Initiator"),
            ("Not Present", "FCP Target"),
            ("Online", "FCP Initiator"),
            ("Online", "unknown"),
        ]
    ):
        remote = f"class/fc_remote_ports/rport-1:0-{number}"
        write(tmp_path, f"{remote}/port_name", f"0x2{number}")
        write(tmp_path, f"{remote}/port_state", state)
        write(tmp_path, f"{remote}/roles", roles)
    found = Connections(Sysfs(tmp_path), interfaces=dict).read()
    assert [(session.target.name, session.state) for session in found] == [("0x20", UP), ("0x21", DOWN)]
    assert found[0].initiator == Initiator("0x1", "fc", UP, host="host1")


@pytest.mark.parametrize("word", ["live", "connecting"])
@pytest.mark.parametrize("typed", ["0x200a", "0x000000000000200A", "000000000000200a"])
@pytest.mark.parametrize("roles", ["NVMe Target", "FCP Target, NVMe Target"])
def test_an_nvme_controller_over_fibre_channel_has_the_switch_of_its_remote_port(word, typed, roles, tmp_path):
    address = f"traddr=nn-0x2000:pn-{typed},host_traddr=nn-0x1000:pn-0x1"
    for directory, files in {
        "fc_host/host1": {"port_name": "0x1", "port_state": "Online", "port_id": "0x010100"},
        "fc_remote_ports/rport-1:0-0": {
            "port_name": "0x200a",
            "port_state": "Online",
            "port_id": "0x020100",
            "roles": roles,
        },
        "nvme/nvme0": {"transport": "fc", "state": word, "address": address, "subsysnqn": "nqn.box"},
    }.items():
        for name, text in files.items():
            write(tmp_path, f"class/{directory}/{name}", text)
    connections = Connections(Sysfs(tmp_path), interfaces=dict)
    (found,) = connections.read()
    assert (found.initiator.switch, found.target.switch, found.target.node) == (1, 2, "nqn.box")
    assert found.state == (UP if word == "live" else DOWN)
    shutil.rmtree(tmp_path / "class/nvme")
    without_controller = connections if "FCP" in roles else Connections(Sysfs(tmp_path), interfaces=dict)
    assert without_controller.read() == ()
    assert without_controller.current(found.initiator).nvme_targets == ("0x200a",)
    (tmp_path / "class/fc_remote_ports/rport-1:0-0/device/target1:0:0").mkdir(parents=True)
    assert [session.state for session in connections.read()] == ([UP] if "FCP" in roles else [])


def port_with_both_protocols(root, word):
    address = "traddr=nn-0x2000:pn-0x2a,host_traddr=nn-0x1000:pn-0x1"
    for directory, files in {
        "fc_host/host1": {"port_name": "0x1", "port_state": "Online"},
        "fc_remote_ports/rport-1:0-0": {
            "port_name": "0x2a",
            "port_state": "Online",
            "roles": "FCP Target, NVMe Target",
        },
        "nvme/nvme0": {"transport": "fc", "state": word, "address": address, "subsysnqn": "nqn.box"} if word else {},
    }.items():
        for name, text in files.items():
            write(root, f"class/{directory}/{name}", text)
    return Connections(Sysfs(root), interfaces=dict)


@pytest.mark.parametrize(("word", "without"), [("live", None), ("connecting", ("0x2a",)), (None, ("0x2a",))])
def test_scsi_does_not_hide_a_failed_nvme_controller(word, without, tmp_path):
    (tmp_path / "class/fc_remote_ports/rport-1:0-0/device/target1:0:0").mkdir(parents=True)
    (session,) = port_with_both_protocols(tmp_path, word).read()
    assert (session.state, session.initiator.without_nvme) == (UP, without)


async def test_an_nvme_port_stays_one_if_its_controller_was_gone_before_the_start(tmp_path):
    agent = published.NodeConnections(port_with_both_protocols(tmp_path / "before", "live"), tmp_path)
    agent.look()
    agent.content((), Facts(), {})
    await agent.keep()
    reader = port_with_both_protocols(tmp_path / "after", None)
    published.NodeConnections(reader, tmp_path)
    assert reader.read() == ()


def test_an_address_that_changes_is_read_again_after_a_minute(tmp_path: Path) -> None:
    now = 0.0
    write(tmp_path, "class/fc_host/host1/port_name", "0x1")
    write(tmp_path, "class/fc_remote_ports/rport-1:0-0/port_name", "0x2")
    write(tmp_path, "class/fc_remote_ports/rport-1:0-0/roles", "FCP Target")
    write(tmp_path, "class/fc_remote_ports/rport-1:0-0/port_state", "Online")
    write(tmp_path, "class/fc_remote_ports/rport-1:0-0/port_id", "0x010200")
    found = Connections(Sysfs(tmp_path), clock=lambda: now, interfaces=dict)
    assert [session.target.switch for session in found.read()] == [1]
    write(tmp_path, "class/fc_remote_ports/rport-1:0-0/port_id", "0x020200")
    assert [session.target.switch for session in found.read()] == [1]
    now = 61.0
    assert [session.target.switch for session in found.read()] == [2]


@pytest.mark.parametrize("page", [None, b"", b"\0\x83", b"\0\x83\0\x08\x01\x15\0\x04\0", b"\0\x83\0\x04\x01\x03\0\0"])
def test_a_page_without_a_port_group_has_none(page: bytes | None) -> None:
    assert port_group(page) is None


def test_the_port_group_is_found_among_other_designators() -> None:
    page = b"\0\x83\0\x14" + b"\x01\x03\0\x08" + b"12345678" + b"\x01\x15\0\x04\0\0\x01\x02"
    assert port_group(page) == 258


def test_the_interface_of_an_address_is_that_of_the_kernel() -> None:
    found = addresses.interfaces()
    assert found["127.0.0.1"] == Interface(socket.if_indextoname(1), "127.0.0.0/8")


@pytest.mark.parametrize(("word", "link"), [("Bypassed", UP), ("Offline", None), ("Error", None), ("Linkdown", DOWN)])
def test_a_port_without_a_login_is_not_direct_and_may_have_link(word: str, link: str | None, tmp_path: Path) -> None:
    for name, text in {"port_name": "0x1", "port_state": word, "port_type": "Point-To-Point (direct)"}.items():
        write(tmp_path, f"class/fc_host/host1/{name}", text)
    found = Connections(Sysfs(tmp_path), interfaces=dict)
    port = Initiator("0x1", "fc", link, host="host1", fault=None if link else word)
    assert (found.read(), found.current(Initiator("0x1", "fc"))) == ((), port)


def test_a_remote_port_works_as_soon_as_it_has_its_roles_again_even_if_marginal(tmp_path: Path) -> None:
    write(tmp_path, "class/fc_host/host1/port_name", "0x1")
    found, states = Connections(Sysfs(tmp_path), clock=lambda: 0, interfaces=dict), []
    for state, roles in (("Not Present", "unknown"), ("Marginal", "unknown"), ("Marginal", "FCP Target")):
        for name, text in {"port_name": "0x2", "port_state": state, "roles": roles}.items():
            write(tmp_path, f"class/fc_remote_ports/rport-1:0-0/{name}", text)
        states.append([session.state for session in found.read()])
    assert states == [[], [], [UP]]


def test_a_controller_keeps_its_address_while_it_connects_and_discovery_is_no_connection(tmp_path: Path) -> None:
    found = Connections(Sysfs(tmp_path), interfaces=dict)
    for word, source, state in (("live", ",src_addr=192.0.2.9", UP), ("connecting", "", DOWN)):
        for number, kind in enumerate(("io", "discovery"), 1):
            address = f"traddr=192.0.2.{number},trsvcid=4420{source}"
            for name, text in {"transport": "tcp", "cntrltype": kind, "state": word, "address": address}.items():
                write(tmp_path, f"class/nvme/nvme{number}/{name}", text)
        assert [(*each.pair, each.state) for each in found.read()] == [("192.0.2.9", "192.0.2.1:4420", state)]


@pytest.mark.parametrize(("word", "seconds", "state"), [("live", 1, UP), ("connecting", 5, DOWN)])
def test_a_new_controller_has_not_failed_while_it_connects(word, seconds, state, tmp_path):
    now = 0
    found = Connections(Sysfs(tmp_path), clock=lambda: now, interfaces=dict)
    found.read()
    address = "traddr=192.0.2.1,trsvcid=4420,src_addr=192.0.2.9"
    for name, text in {"transport": "tcp", "cntrltype": "io", "state": "connecting", "address": address}.items():
        write(tmp_path, f"class/nvme/nvme1/{name}", text)
    assert found.read() == found.read() == ()
    now = seconds
    write(tmp_path, "class/nvme/nvme1/state", word)
    assert [each.state for each in found.read()] == [state]


def test_paths_follow_a_session_that_is_redirected_again(tmp_path: Path) -> None:
    Tree(Kernel(Fabric(shape("redirect")), "n1", Clock(), lambda _: None), tmp_path).write()
    sysfs = Sysfs(tmp_path, clock=lambda: 0)
    assert str(sysfs.ports(["sda"])["sda"].target).endswith("@10.100.0.1:3260")
    write(tmp_path, "class/iscsi_connection/connection1:0/address", "10.100.0.9")
    Connections(sysfs, interfaces=dict).read()
    assert str(sysfs.ports(["sda"])["sda"].target).endswith("@10.100.0.9:3260")


def test_a_bridge_has_no_link_while_its_hardware_is_turned_off(tmp_path: Path) -> None:
    for path in ("br0/carrier", "br0/lower_tap0", "br0/lower_eth0", "tap0/carrier", "eth0/device"):
        write(tmp_path, f"class/net/{path}", "1")
    write(tmp_path, "class/net/eth0/operstate", "down")
    port = Connections(Sysfs(tmp_path), interfaces=dict).current(Initiator("br0", "iscsi"))
    assert (port.link, [each.name for each in port.physical or ()]) == (DOWN, ["eth0"])


@pytest.mark.parametrize(("address", "slot"), [("0000:41:00", "2-1"), ("0000:41", "2-1"), ("0000:41:01", None)])
def test_a_port_has_the_name_of_its_slot(tmp_path, address, slot):
    host = "devices/pci0000:40/0000:40:01.1/0000:41:00.1/host1/fc_host/host1"
    write(tmp_path, f"{host}/port_name", "0x1")
    write(tmp_path, f"{host}/port_state", "Online")
    for name, text in {"port_name": "0x2", "port_state": "Online", "roles": "FCP Target"}.items():
        write(tmp_path, f"class/fc_remote_ports/rport-1:0-0/{name}", text)
    (tmp_path / "class/fc_host").mkdir()
    (tmp_path / "class/fc_host/host1").symlink_to(f"../../{host}")
    write(tmp_path, "bus/pci/slots/2/address", "0000:42:00")
    write(tmp_path, "bus/pci/slots/2-1/address", address)
    (session,) = Connections(Sysfs(tmp_path), interfaces=dict).read()
    assert (session.initiator.adapter, session.initiator.slot) == ("0000:41:00", slot)


def test_an_iser_session_keeps_the_address_of_its_route_while_it_is_down(tmp_path, monkeypatch):
    session = "devices/platform/host2/session1"
    write(tmp_path, f"{session}/targetname", "iqn.box")
    for name, text in {"persistent_address": "192.0.2.1", "persistent_port": "3260"}.items():
        write(tmp_path, f"class/iscsi_connection/connection1:0/{name}", text)
    (tmp_path / "class/iscsi_session").mkdir()
    (tmp_path / "class/iscsi_session/session1").symlink_to(f"../../{session}")
    found = Connections(Sysfs(tmp_path), interfaces=dict)
    for word, source, state in (("LOGGED_IN", "192.0.2.9", UP), ("FAILED", "198.51.100.9", DOWN)):
        write(tmp_path, f"{session}/state", word)
        monkeypatch.setattr(Sysfs, "route", lambda *_, source=source: addresses.Route("eth0", source))
        assert [(each.initiator.name, each.state) for each in found.read()] == [("192.0.2.9", state)]


def test_a_virtual_port_names_the_physical_port_above_it(tmp_path: Path) -> None:
    (tmp_path / "class/fc_host").mkdir(parents=True)
    for number, above in ((1, "host1"), (12, "host1/vport-1:0-0/host12")):
        device = f"devices/pci0000:00/0000:3b:00.0/{above}/fc_host/host{number}"
        write(tmp_path, f"{device}/port_name", f"0x{number}")
        (tmp_path / f"class/fc_host/host{number}").symlink_to(f"../../{device}")
    found = Connections(Sysfs(tmp_path), interfaces=dict)
    found.read()
    assert [found.current(Initiator(name, "nvme-fc")).parent for name in ("0x1", "0x12")] == [None, "0x1"]
