"""Each cause of a slow guest gets its own answer on real kernels, with the figures that fio measures."""

from statistics import fmean

import pytest

from tests.patience import block_until
from tests.vm import image, machine
from tests.vm.cluster import cluster as clusters
from tests.vm.defaults import SUITE
from tests.vm.guest.slow_disks import DEPTH
from tests.vm.load.site import (
    BYSTANDER,
    IDLE,
    NEIGHBOR,
    NVME_QUEUE,
    REMOTE,
    REPORT_SECONDS,
    SECONDS,
    SHARED_DISK,
    USUAL_DEPTHS,
    VICTIM,
    Site,
)

WINDOW_SECONDS = 30
#: The window, and the time between two samples.
STEADY_SECONDS = 40


@pytest.fixture(scope="module")
def running():
    if lacking := image.missing_tools() + machine.missing_tools():
        pytest.skip(f"virtual machines need {', '.join(lacking)}: run tools/system_deps")
    with clusters.started(SUITE, nodes=2, more=("fio",)) as cluster:
        site = Site(cluster)
        site.set_up()
        yield site


@pytest.fixture(scope="module", params=SHARED_DISK)
def using(running, request):
    running.use(request.param)
    return running


@pytest.fixture
def site(using):
    using.until_verdict(VICTIM, "usual")
    yield using
    using.print_top()
    using.repair()


def figures_of_victim(site):
    # an emulated node can miss the deadline of a query
    top = block_until(lambda: site.top(VICTIM.number), lambda top: top.get("silent") == {}, seconds=SECONDS, every=2)
    (guest,) = (guest for guest in top["guests"] if guest["name"] == VICTIM.title)
    return guest["figures"]


def mean_of(readings):
    means = {}
    for direction in ("read", "write"):
        iops, ms = f"{direction}-iops", f"{direction}-ms"
        means[iops] = fmean(figures[iops] for figures in readings)
        means[ms] = fmean([figures[ms] for figures in readings], weights=[figures[iops] for figures in readings])
    return means


def agrees_with_fio(site, windows=1):
    """Compare the mean of so many windows of `top` in a row with what fio has measured in that time."""
    first_end = site.reports(VICTIM) + STEADY_SECONDS // REPORT_SECONDS
    readings = []
    for window in range(windows):
        site.until_reports(first_end + window * WINDOW_SECONDS // REPORT_SECONDS)
        readings.append(figures_of_victim(site))
    ours, of_fio = mean_of(readings), site.of_fio(windows * WINDOW_SECONDS)
    print(f"\n{site.transport}:", *(f"{name} {ours[name]:.1f} (fio: {of_fio[name]:.1f})" for name in ours), sep="  ")
    assert ours == pytest.approx(of_fio, rel=0.15)


def blamed(diagnosis):
    return [(source["node"], *source["guests"]) for source in diagnosis["sources"]]


def test_an_idle_guest_and_a_busy_healthy_one_get_no_blame(site):
    site.load(NEIGHBOR, 6)
    agrees_with_fio(site)
    assert site.top("--guests")["guests"][0]["name"] == NEIGHBOR.title
    assert blamed(site.until_verdict(VICTIM, "usual")) == []
    assert blamed(site.until_verdict(NEIGHBOR, "usual")) == []
    assert blamed(site.until_verdict(IDLE, "idle")) == []


def test_flushes_are_no_wait_in_the_host(site):
    site.load(NEIGHBOR, 6, "--fsync=1")
    site.until_steady(STEADY_SECONDS)
    (figures,) = (lun["figures"] for lun in site.top(VICTIM.number)["luns"] if lun["wwid"] == site.wwid)
    print(f"\n{site.transport}: with flushes: {figures}")
    assert figures["queue-ms"] < figures["write-ms"] / 2
    assert blamed(site.until_verdict(VICTIM, "usual")) == []


def test_a_full_queue_of_the_host(site):
    site.set_host_queues(are_small=True)
    if site.transport == "iscsi":
        site.load(NEIGHBOR, 16)
        agrees_with_fio(site)
    else:
        site.load(NEIGHBOR, 2 * NVME_QUEUE)
        site.load(VICTIM, 8)
        # threads starve in turns, so two windows that end a few seconds apart can differ by a third
        agrees_with_fio(site, windows=5)
    diagnosis = site.until_verdict(VICTIM, "host-queue")
    assert blamed(diagnosis) == [("node1", NEIGHBOR.title)]


def test_a_slow_lun(site):
    site.at_array("delay", 450)
    agrees_with_fio(site)
    diagnosis = site.until_verdict(VICTIM, "lun")
    assert (diagnosis["wwid"], diagnosis["other-luns"], blamed(diagnosis)) == (site.wwid, 1, [])
    site.until_verdict(BYSTANDER, "usual")


def test_a_neighbor_on_another_node(site):
    site.at_array("depth", 8)
    site.load(REMOTE, 28)
    agrees_with_fio(site)
    assert blamed(site.until_verdict(VICTIM, "lun")) == [("node2", REMOTE.title)]
    site.until_verdict(BYSTANDER, "usual")


def test_a_neighbor_is_still_named_afterward(site):
    site.until_steady(2 * STEADY_SECONDS)  # an earlier slow time must have ended
    start = site.now()
    site.at_array("depth", 8)
    site.load(REMOTE, 28)
    loaded = site.now()
    site.until_steady(100)
    ending = site.now()
    site.load(REMOTE, USUAL_DEPTHS[REMOTE])
    site.at_array("depth", DEPTH)
    end = site.now()
    past = block_until(
        lambda: site.top(f"{VICTIM.number} --at @{loaded + 60}"),
        lambda past: past.get("time") and not past["time"]["is-open"],
        seconds=SECONDS,
        every=10,
    )
    slow, diagnosis = past["time"], past["time"]["diagnosis"]
    of_fio = site.of_fio(WINDOW_SECONDS, until=slow["at"])[f"{diagnosis['direction']}-ms"]
    print(f"\n{site.transport}: {slow['start'] - start} s to {slow['end'] - end} s, fio: {of_fio:.1f} ms:", diagnosis)
    assert (past["state"], past["slow-days"] > 0, blamed(diagnosis)) == ("slow", True, [("node2", REMOTE.title)])
    assert diagnosis["latency-ms"] == pytest.approx(of_fio, rel=0.15)
    assert start - WINDOW_SECONDS <= slow["start"] <= loaded + WINDOW_SECONDS
    assert ending - WINDOW_SECONDS <= slow["end"] <= end + WINDOW_SECONDS


def test_a_slow_path(site):
    site.load(VICTIM, 16)
    site.load(REMOTE, 16)  # the other node tells a port of the array from one of the host
    site.delay_fabric(500)
    agrees_with_fio(site)
    (part,) = site.until_verdict(VICTIM, "path")["parts"]
    assert part == "fabric:A" or "10.77.0.1:" in part
