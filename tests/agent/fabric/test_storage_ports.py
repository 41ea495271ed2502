"""A LUN that comes on demand should have the connections that earlier ones had."""

from pathfleet.agent.fabric.storage_ports import StoragePorts
from pathfleet.core.fabric.observation import Known, observe
from tests.core.tables import table

A, B, OTHER = ("hba0", "port0"), ("hba1", "port1"), ("hba0", "port9")


def with_lun(wwid, connections):
    return observe((), {wwid: dict.fromkeys(connections, "u")}, {}, Known())


@table(
    ("connections", "unlinked", "seconds", "lacking"),
    {
        "it has all": ([A, B], (), 25, {}),
        "one is missing": ([A], (), 25, {"new": {B}}),
        "a login may still follow": ([A], (), 24, {}),
        "none can follow without a link": ([A], ("hba1",), 0, {"new": {B}}),
        "it is on another array": ([OTHER], (), 25, {}),
    },
)
def test_which_connections_a_new_lun_lacks(connections, unlinked, seconds, lacking):
    ports = StoragePorts(None)
    ports.learn(with_lun("earlier", [A, B]), (), 0)
    ports.learn(with_lun("new", connections), ["earlier"], 100)
    assert ports.lacking(unlinked, 100 + seconds) == lacking
