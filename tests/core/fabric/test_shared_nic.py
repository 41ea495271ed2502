"""A NIC that carries iSCSI and NVMe reports only one transport, so the target port decides the remedy."""

import pytest
from msgspec.structs import replace

from pathfleet.agent.fabric.storage_ports import StoragePorts
from pathfleet.core.fabric.causes.on_demand import lacks_iscsi_session
from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.observation import Known, Observation
from pathfleet.core.report.fabric import GONE, Initiator, Target, is_nvme_over_ip, protocol_of
from tests.core.fabric.reports import node

ISCSI = Target("iqn.box@10.0.0.1:3260", "iqn.box")
NVME = Target("10.0.0.1:4420", "nqn.box")


@pytest.mark.parametrize("transport", ["iscsi", "nvme-tcp", "nvme-rdma"])
@pytest.mark.parametrize("target", [ISCSI, NVME])
def test_the_target_port_decides_between_login_and_connect(transport, target):
    port = Initiator("10.0.0.9", transport)
    host = node("n1", [(port, target)], {"lun": "g"})
    graph = build([replace(host, report=replace(host.report, nexuses=((0, 0, GONE),)))])
    assert lacks_iscsi_session(1, graph) == (target is ISCSI)
    assert is_nvme_over_ip(port, target) == (target is NVME)
    assert protocol_of(port, target) == ("nvme" if target is NVME else "iscsi")


@pytest.mark.parametrize("transport", ["iscsi", "nvme-tcp"])
def test_the_iscsi_portal_is_decommissioned(transport):
    port = Initiator("10.0.0.9", transport)
    known = Known({port.name: port}, {ISCSI.name: ISCSI, NVME.name: NVME})
    ports = StoragePorts(None)
    ports.learn(Observation(known, {(port.name, name): GONE for name in known.targets}, {}), (), 0)
    ports.accept(None, ())
    assert ports.decommissioned == ("10.0.0.1:3260",)
