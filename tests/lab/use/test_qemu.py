"""Simulated guests pause as QEMU did on a real kernel."""

import pytest

from pathfleet.lab.storage.lvm import Groups
from pathfleet.lab.use.workload import Workload
from tests.lab.bench import SMALL, Bench

NVME = SMALL.replace('"array1"', '"array1", transport = "nvme-tcp", native = true')


class Lab(Bench):
    """VM 101 on pve1 has the whole LUN vm1."""

    def __init__(self, topology=SMALL, *, stops_at_errors=False):
        super().__init__(topology)
        self.workload = Workload(self.san, Groups())
        self.workload.add_disk(101, "vm1", "pve1")
        if stops_at_errors:
            self.inflict("werror", "vm1")
        self.status()

    def status(self, *, after=0):
        self.workload.hypervisor.write()
        self.passes(after)
        self.workload.hypervisor.write()
        return self.workload.process(101).status

    def resume(self):
        self.workload.process(101).status = "running"


@pytest.mark.parametrize(
    ("fault", "seconds", "by_default", "with_werror"),
    [
        pytest.param(("break", "switch-a"), 90, "running", "running", id="a path remains"),
        pytest.param(("break", "array1"), 20, "running", "running", id="I/O is queued"),
        pytest.param(("break", "array1"), 90, "running", "io-error", id="queueing has ended"),
        pytest.param(("exhausted", "vm1", "pve1"), 59, "running", "running", id="writes wait for space"),
        pytest.param(("exhausted", "vm1", "pve1"), 60, "io-error", "io-error", id="writes lack space"),
        pytest.param(("exhausted", "vm1", "pve2"), 90, "running", "running", id="the pool of another host"),
    ],
)
def test_the_error_policy_decides_what_pauses_a_guest(fault, seconds, by_default, with_werror):
    for lab, expected in (Lab(), by_default), (Lab(stops_at_errors=True), with_werror):
        lab.inflict(*fault, seconds=0)
        assert lab.status(after=seconds) == expected


def test_a_guest_runs_only_after_both_the_repair_and_a_resume():
    lab = Lab()
    lab.inflict("exhausted", "vm1", "pve1")
    assert lab.status(after=60) == "io-error"
    lab.resume()
    assert lab.status() == "io-error"
    lab.relieve("exhausted", "vm1")
    assert lab.status(after=600) == "io-error"
    lab.resume()
    assert lab.status(after=600) == "running"


def test_a_guest_keeps_its_dead_namespace_until_it_restarts():
    lab = Lab(NVME, stops_at_errors=True)
    lab.inflict("unmap", "vm1")
    lab.relieve("unmap", "vm1")
    assert lab.status() == "io-error"
    lab.resume()
    assert lab.status() == "io-error"
    lab.workload.stop(101)
    lab.workload.start(101)
    assert lab.status() == "running"
