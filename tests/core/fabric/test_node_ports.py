"""The HBA ports and NICs that an admin sees of a node."""

from pathfleet.core.fabric.node_ports import placed, reported_ports
from pathfleet.core.report.fabric import PhysicalPort
from tests.core.fabric.reports import fc, iscsi, node
from tests.core.fabric.small_cluster import PORT_A, PORT_B, column, followed
from tests.core.fabric.work import bonded
from tests.core.tables import table

NIC = (PhysicalPort("eth0", "up"),)


@table(
    ("reported", "ports"),
    {
        "healthy": (node("n1", fc()), [("hba", "up", 1), ("hba", "up", 1)]),
        "no link": (node("n1", fc("down"), down=[0, 1]), [("hba", "down", 1), ("hba", "up", 1)]),
        "a link, but no login": (node("n1", fc(), down=[0, 1]), [("hba", "no-login", 1), ("hba", "up", 1)]),
        "one login is left": (node("n1", fc(), down=[0]), [("hba", "up", 1), ("hba", "up", 1)]),
        "an unknown link": (node("n1", fc(None)), [("hba", "unknown", 1), ("hba", "up", 1)]),
        "a bond shows each NIC": (bonded("down"), [("nic", "down", 2), ("nic", "up", 2)]),
        "two VLANs share one": (node("n1", iscsi(physical=(NIC, NIC)), down=[0]), [("nic", "up", 2)]),
    },
)
def test_each_port_has_its_state_and_its_addresses(reported, ports):
    assert [(port.kind, port.state, len(port.addresses)) for port in reported_ports(reported.report)] == ports


def test_each_port_has_its_own_component_and_fabric():
    own = column()
    first, second = placed(reported_ports(own.published.fabric), "n1", followed(own, column("n2")))

    assert (first.components, second.components) == ((PORT_A,), (PORT_B,))
    assert len(first.fabrics) == len(second.fabrics) == 1
    assert first.fabrics != second.fabrics
