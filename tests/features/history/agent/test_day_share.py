"""Each second that a node has measured counts once in its share of the day."""

import asyncio
import time

from pathfleet.agent.traffic.meter import Traffic
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.features.history.agent.day_share import ShareMeter
from pathfleet.features.load.core.totals import Totals
from pathfleet.lab.host.traffic import LabCounters
from tests.core.tables import table
from tests.lab.bench import SMALL, Bench
from tests.truth.timelapse import in_simulated_time


@table(
    ("are_sampled", "seconds"),
    {
        "a sample before each share": ([True, True], [60, 60]),
        "no sample yet": ([False, True], [0, 120]),
        "no further sample": ([True, False], [60, 0]),
    },
)
@in_simulated_time
async def test_a_share_has_the_time_up_to_the_last_sample(are_sampled, seconds):
    traffic = Traffic(LabCounters(Bench(SMALL).san.nodes["pve1"], time.monotonic), clock=time.monotonic)
    meter, shares = ShareMeter("pve1", traffic, Totals), []
    for is_sampled in are_sampled:
        await asyncio.sleep(60)
        if is_sampled:
            traffic.sample(NodeReading(Daemon.RUNNING), ())
        shares.append(meter.take().seconds["pve1"])
    assert shares == seconds
