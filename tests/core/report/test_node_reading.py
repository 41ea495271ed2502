"""Whether a reading leaves LUNs unknown, and what the node publishes of its sources."""

from pathfleet.core.maps.health import Facts
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.maps.nvme import Association
from pathfleet.core.report.examination import marks
from pathfleet.core.report.node_reading import NodeReading
from tests.core.matrix.reports import MAP, NAMESPACE
from tests.core.tables import table

WITH_NVME = NodeReading(Daemon.RUNNING, gone=NAMESPACE.maps)
UNREADABLE = NodeReading(Daemon.NOT_RESPONDING, "sysfs is unreadable")


@table(
    ("snapshot", "is_unknown"),
    {
        "multipathd runs": (NodeReading(Daemon.RUNNING), False),
        "it is stopped": (NodeReading(Daemon.NOT_RUNNING, nvme=NodeReading(Daemon.RUNNING)), True),
        "a node with only namespaces needs none": (NodeReading(Daemon.NOT_INSTALLED, nvme=WITH_NVME), False),
        "that node had maps too": (NodeReading(Daemon.NOT_RUNNING, gone=MAP.maps, nvme=WITH_NVME), True),
        "its kernel has maps": (NodeReading(Daemon.NOT_RUNNING, unchecked_maps=1, nvme=WITH_NVME), True),
        "its multipathd hangs": (NodeReading(Daemon.NOT_RESPONDING, nvme=WITH_NVME), True),
        "the namespaces cannot be read": (NodeReading(Daemon.RUNNING, nvme=UNREADABLE), True),
    },
)
def test_whether_a_source_fails(snapshot, is_unknown):
    assert (snapshot.failing is not None) == is_unknown


def test_other_nodes_learn_the_state_of_each_source():
    info = NodeReading(Daemon.NOT_RUNNING, "it was stopped", unchecked_maps=2, nvme=UNREADABLE).info(7, "1.0")
    assert (info.multipathd, info.unchecked_maps, info.nvme.error) == ("not-running", 2, UNREADABLE.reason)


def test_a_node_names_the_namespaces_that_lack_a_gone_controller():
    given_up = {Association("tcp", "nqn.x"): frozenset(["eui.1"]), Association("tcp", "nqn.y"): frozenset(["eui.2"])}
    info = NodeReading(Daemon.RUNNING, nvme=NodeReading(Daemon.RUNNING, facts=Facts(given_up=given_up))).info(7, "1.0")
    assert info.nvme.lacking == marks(["eui.1", "eui.2"])
