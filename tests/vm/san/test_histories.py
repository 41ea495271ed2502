"""Random faults and repairs under I/O. PATHFLEET_VM_STEPS and PATHFLEET_VM_SEED choose other ones."""

import os

import pytest

from tests.vm.san.histories import History

STEPS, SEED = int(os.environ.get("PATHFLEET_VM_STEPS", "15")), int(os.environ.get("PATHFLEET_VM_SEED", "1"))


@pytest.mark.real
@pytest.mark.parametrize("transport", ["fc", "iscsi", "nvme-tcp"])
def test_every_output_shows_what_direct_reads_find(start, transport):
    with start(transport) as san:
        history = History(san)
        history.run(SEED, STEPS)

    print(dict(history.seen))
    assert history.violations == []
    assert history.seen.keys() >= {"optimal", "degraded", "impact without-spare", "impact no"}
