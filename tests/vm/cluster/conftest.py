"""One cluster for all tests of this directory, since it takes minutes to start."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.vm import image, machine, qemu
from tests.vm.cluster import cluster as clusters
from tests.vm.cluster import keep, outages
from tests.vm.cluster.cluster import Cluster
from tests.vm.cluster.storages import SHARED, OnLun, allocate, known

HERE = Path(__file__).parent
KEPT_AT = os.environ.get("PATHFLEET_VM_CLUSTER_KEEP")


@pytest.hookimpl(tryfirst=True)  # before xdist reads the groups
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    # these create the shared storage and a route, and leave a link that has flapped, so they run last
    items.sort(key=lambda item: item.path in (HERE / "test_alerts.py", HERE / "test_upgrade.py"))
    for item in items:
        if item.path.is_relative_to(HERE):
            item.add_marker(pytest.mark.xdist_group("vm-cluster"))


@pytest.fixture(scope="session")
def running() -> Iterator[Cluster]:
    """The cluster in the state that the last test left."""
    lacking = image.missing_tools() + machine.missing_tools()
    if lacking:
        pytest.skip(f"virtual machines need {', '.join(lacking)}: run tools/system_deps")
    suite = os.environ.get("PATHFLEET_VM_SUITE", "bookworm")
    if KEPT_AT:
        kept = keep.attach(Path(KEPT_AT), suite)
        yield kept
        keep.detach(kept)
        return
    with clusters.started(suite, more=qemu.PACKAGES) as started:
        clusters.assemble(started)
        yield started


@pytest.fixture
def cluster(running: Cluster) -> Iterator[Cluster]:
    """The cluster with all LUNs optimal. Its fabrics are connected again after the test."""
    running.nodes[0].until(running.all_optimal(), clusters.HEALTHY_SECONDS)
    yield running
    for node in running.nodes:
        clusters.restore(node)


@pytest.fixture(scope="session")
def luns(running: Cluster) -> str:
    """The storage whose volumes are the LUNs."""
    if "san" not in known(running.nodes[0]):
        running.nodes[0].pathfleet("storage add multipath san")
    return "san"


@pytest.fixture(scope="session")
def shared(running: Cluster, luns: str) -> OnLun:
    """The storage that all nodes share, on a LUN that queues I/O indefinitely."""
    first = running.nodes[0]
    if SHARED.name not in known(first):
        SHARED.allow(first)
        first.pathfleet(f"config lun set {SHARED.wwid} no-path-retry=queue --yes")
        running.wait_applied()
        SHARED.add(first, luns)
    return SHARED


@pytest.fixture(scope="session")
def route(running: Cluster) -> Iterator[outages.Webhook]:
    """The only route of the cluster."""
    with outages.routed(running) as receiver:
        yield receiver


@pytest.fixture(scope="module")
def webhook(route: outages.Webhook) -> outages.Webhook:
    """The route without the messages that other modules have caused."""
    return outages.Webhook(route.guest, earlier=len(route.messages()))


@pytest.fixture
def volume(cluster: Cluster, shared: OnLun) -> Iterator[str]:
    """A volume, allocated on one node."""
    name = allocate(cluster.nodes[0], shared)
    yield name
    for node in cluster.nodes:  # LVM is faster than `pathfleet` in an emulated guest
        node.guest.run(f"lvchange -an {shared.name}/{name.partition(':')[2]}", check=False)
    cluster.nodes[0].pathfleet(f"storage free {name} --yes")
