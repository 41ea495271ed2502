"""The examination of a simulated host sees a stall, as that of a real one does."""

from pathfleet.lab.host.traffic import SysfsWithRequests
from pathfleet.system.traffic.stalls import stalled_luns
from tests.lab.bench import Bench
from tests.truth.timelapse import in_simulated_time


@in_simulated_time
async def test_a_fabric_that_drops_frames_stalls_a_busy_lun():
    bench = Bench()
    node = bench.san.nodes["pve1"]
    devices = {"all": list(node.kernel.paths)}
    assert await stalled_luns(SysfsWithRequests(node), devices) == []
    bench.inflict("drop", "switch-a", seconds=1)
    assert await stalled_luns(SysfsWithRequests(node), devices) == ["all"]
