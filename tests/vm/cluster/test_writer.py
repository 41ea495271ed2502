"""A program that writes to a volume loses no data while fabrics fail."""

from tests.vm.cluster.cluster import Cluster, restore, say
from tests.vm.cluster.storages import SHARED
from tests.vm.cluster.writing import PATIENCE_SECONDS, Writer

#: Longer than the failure of a path takes, so that the volume queues I/O.
CUT_SECONDS = 40


def test_a_writer_loses_nothing_while_one_fabric_fails_then_both(cluster: Cluster, volume: str) -> None:
    reader, node, *_ = cluster.nodes
    device = node.pathfleet(f"storage activate {volume}").split()[-1]
    writer = Writer(node, device)
    with writer.writing():
        writer.goes_on()
        node.guest.run("ip link set fabric-a down")
        reader.until(f"cells[{node.name!r}][{SHARED.wwid!r}] == 'degraded'", PATIENCE_SECONDS)
        writer.goes_on()
        node.guest.run("ip link set fabric-b down")
        reader.until(f"cells[{node.name!r}][{SHARED.wwid!r}] == 'failed'", PATIENCE_SECONDS)
        # the flags are published a moment after the report
        reader.until(f"'queueing' in luns[{SHARED.wwid!r}]['nodes'][{node.name!r}]['flags']", PATIENCE_SECONDS)
        writer.is_waiting(CUT_SECONDS)
        restore(node)
        writer.goes_on()
    say(f"one fabric down, then both for {CUT_SECONDS} s: {writer.found()}")
    # the volume can be freed only while every node reports, and an emulated node is busy after such a recovery
    reader.until(cluster.all_optimal(), PATIENCE_SECONDS)
