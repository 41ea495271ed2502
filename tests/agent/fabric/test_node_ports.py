"""The HBA ports and NICs of a node, from the attributes of their drivers."""

import threading

import pytest

from pathfleet.agent.fabric.node_ports import PortReader
from pathfleet.core.fabric.answers.messages import PortHardware
from pathfleet.core.report.fabric import Initiator, PhysicalPort, Target
from pathfleet.core.report.node import Daemon
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.system.maps.sysfs import Sysfs

pytestmark = pytest.mark.anyio

WWPN = "0x10000090fa000001"
HBA = Initiator(WWPN, "fc", "up", host="host2")


@pytest.fixture
def root(tmp_path):
    """Return a sysfs whose neighbor, the database of udev, is not shared with other tests."""
    (tmp_path / "sys").mkdir()
    return tmp_path / "sys"


def device(root, kind, name, **attributes):
    directory = root / "devices/pci0000:00/0000:3b:00.0" / kind / name
    for attribute, text in attributes.items():
        (directory / attribute).parent.mkdir(parents=True, exist_ok=True)
        (directory / attribute).write_text(f"{text}\n")
    (root / "class" / kind).mkdir(parents=True, exist_ok=True)
    (root / "class" / kind / name).symlink_to(directory)


def reader(sysfs, *initiators, session="up"):
    nexuses = [(place, 0, session) for place in range(len(initiators))]
    connections = {"initiators": initiators, "targets": [Target("target")], "nexuses": nexuses}
    return PortReader(sysfs, lambda: NodeReading(Daemon.RUNNING, connections=connections), None)


@pytest.mark.parametrize(
    ("driver", "attributes", "model", "firmware"),
    [
        ("lpfc", {"modelname": "LPe32002", "fwrev": "12.8.351.47, sli-4:2:c"}, "LPe32002", "12.8.351.47"),
        ("qla2xxx", {"model_name": "QLE2692", "fw_version": "9.06.02 (d0d5)"}, "QLE2692", "9.06.02 (d0d5)"),
        ("qedf", {}, "PCI 1077:8080", None),
    ],
)
async def test_each_driver_has_its_own_attributes(root, driver, attributes, model, firmware):
    device(root, "scsi_host", "host2", proc_name=driver if driver == "lpfc" else "(null)", **attributes)
    card = root / "bus/pci/devices/0000:3b:00.0"
    card.mkdir(parents=True)
    (root / driver).mkdir()
    (card / "driver").symlink_to(root / driver)
    (card / "vendor").write_text("0x1077\n")
    (card / "device").write_text("0x8080\n")
    (port,) = (await reader(Sysfs(root), HBA).read()).ports
    assert port.hardware == PortHardware(model, firmware, driver)


async def test_a_link_without_sessions_differs_from_an_unused_port(root):
    device(root, "fc_host", "host2", port_name=WWPN, speed="16 Gbit")
    device(root, "fc_host", "host3", port_name="0x2", port_state="Linkdown", speed="16 Gbit")
    ports = (await reader(Sysfs(root), HBA, session="gone").read()).ports
    states = [(port.state, port.unused, port.hardware.speed_mbit) for port in ports]
    assert states == [("no-login", False, 16000), ("down", True, None)]


async def test_a_wide_sas_port_has_the_speed_of_its_slowest_lane(root):
    device(root, "scsi_host", "host4", proc_name="mpt3sas", board_name="SAS9300-8e", version_fw="16.00.12.00")
    for lane, rate in enumerate(["12.0 Gbit", "6.0 Gbit", "Phy disabled"]):
        device(root, "sas_phy", f"phy-4:{lane}", sas_address="0x5", negotiated_linkrate=rate)
    (port,) = (await reader(Sysfs(root), Initiator("0x5", "sas"), session="?").read()).ports
    assert (port.device, port.state) == ("host4", "up")
    assert port.hardware == PortHardware("SAS9300-8e", "16.00.12.00", "mpt3sas", 6000, 2)


async def test_vlans_on_a_bond_have_one_row_for_each_nic(root):
    files = {"bonding_slave/state": "active", "statistics/rx_crc_errors": 3}
    device(root, "net", "eth0", speed=25000, upper_bond0="", **files)
    device(root, "net", "eth1", speed=-1)
    device(root, "net", "bond0", upper_vlan1="", upper_vlan2="")
    nics = PhysicalPort("eth0", "up"), PhysicalPort("eth1", "down")
    addresses = "192.0.2.1", "198.51.100.1"
    vlans = [Initiator(address, "iscsi", "up", physical=nics) for address in addresses]
    first, second = (await reader(Sysfs(root), *vlans).read()).ports
    assert first.hardware == PortHardware(
        speed_mbit=25000, errors={"rx_crc_errors": 3}, above=("bond0", "vlan1", "vlan2"), bond_state="active"
    )
    assert (second.state, second.addresses, second.hardware) == ("down", addresses, PortHardware())


async def test_a_blocked_driver_holds_one_thread_and_no_request(root):
    released, threads = threading.Event(), set()

    class Blocked(Sysfs):
        def content(self, path):
            threads.add(threading.current_thread())
            released.wait()
            return super().content(path)

    ports = reader(Blocked(root), HBA)
    for _ in range(3):
        answer = await ports.read(seconds=0)
        assert (answer.reason, answer.ports[0].state) == ("a driver did not respond within 0 s", "up")
    released.set()
    assert (await ports.read(seconds=60)).reason is None
    assert len(threads) == 1
