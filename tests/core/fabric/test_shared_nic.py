"""A NIC that carries iSCSI and NVMe reports only one transport, so the target port decides the remedy."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric._causes.on_demand import lacks_iscsi_session
from pathfleet.core.fabric._model.building import build
from pathfleet.core.fabric.report import GONE, Initiator, Target, is_nvme_over_ip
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
