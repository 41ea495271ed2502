"""Links that are lost between two looks, from sysfs to the published outages."""

import pytest

from pathfleet.agent.fabric.connections import NodeConnections
from pathfleet.core.maps.health import Facts
from pathfleet.system.fabric.connections import Connections
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.process.addresses import Interface
from tests.system.san import write

COUNT, OTHER_COUNT = "net/eth0/carrier_down_count", "net/eth1/carrier_down_count"
LINK, OTHER_LINK, SESSION = "net/eth0/carrier", "net/eth1/carrier", "nvme/nvme0/state"
#: A VLAN on a bond.
HOST = {
    **dict.fromkeys((COUNT, OTHER_COUNT, LINK, OTHER_LINK, "net/san/carrier"), 1),
    **dict.fromkeys(("net/san/lower_bond0", "net/bond0/lower_eth0", "net/bond0/lower_eth1"), ""),
    **dict.fromkeys(("net/eth0/device", "net/eth1/device"), ""),
    SESSION: "live",
    "nvme/nvme0/transport": "tcp",
    "nvme/nvme0/address": "traddr=10.1.0.1,trsvcid=4420,host_traddr=10.1.0.9,host_iface=san",
}
BOTH = {COUNT: 2, OTHER_COUNT: 2}


@pytest.mark.parametrize(("changes", "outages"), [
    pytest.param({1: BOTH, 2: {}, 3: {COUNT: 3, OTHER_COUNT: 3}}, [(1, 1, True), (3, 3, True)], id="twice"),
    pytest.param({1: {COUNT: 2}, 2: {OTHER_COUNT: 2}}, [], id="the bond keeps a link"),
    pytest.param({1: {OTHER_LINK: 0, OTHER_COUNT: 2}, 2: {COUNT: 2}}, [(2, 2, True)], id="its last link"),
    pytest.param({1: BOTH | {LINK: 0, OTHER_LINK: 0}, 5: {LINK: 1, COUNT: 3}}, [(1, 5, True)], id="a seen loss"),
    pytest.param({1: BOTH, 6: {SESSION: "connecting"}, 9: {SESSION: "live"}}, [(1, 9, True)], id="with its session"),
    pytest.param({1: BOTH, 60: {SESSION: "connecting"}}, [(1, 1, True), (60, None, False)], id="a later failure"),
    pytest.param({1: {COUNT: 0, OTHER_COUNT: 0}}, [], id="new interfaces"),
    pytest.param({1: {COUNT: "", OTHER_COUNT: "x"}, 2: BOTH}, [], id="unreadable counts"),
])  # fmt: skip
def test_each_loss_is_one_outage(tmp_path, changes, outages):
    now, facts, gone = 0, Facts(), {}
    reader = Connections(Sysfs(tmp_path), interfaces=lambda: {"10.1.0.9": Interface("san", "10.1.0.0/24")})
    connections = NodeConnections(reader, clock=lambda: now)
    for time, files in {0: HOST, **changes}.items():
        now = time
        for name, text in files.items():
            write(tmp_path, f"class/{name}", text)
        if connections.look():
            content = connections.content((), facts, gone)
    assert [(outage.start, outage.end, outage.unlinked) for outage in content.get("outages", ())] == outages
    assert not connections.look()
