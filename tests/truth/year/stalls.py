"""Outages that are found or written late. The stopwatch runs from the first request that gets no answer."""

import asyncio
import time

from pathfleet.lab.fabric.faults import inflict, relieve

#: A report is made this long after the start of an outage, which is before the history has it.
_OPEN_SECONDS = 8


async def _for_a_while(story, fault, *where):
    """Inflict a fault for longer than it takes to find a stall, and shorter than the kernel waits for a port."""
    inflict(story.site.san, fault, *where)
    await asyncio.sleep(story.random.uniform(50, 70))
    relieve(story.site.san, fault, *where)
    await story.settle()
    await story.settle()


async def _array_port_stalls(story):
    await _for_a_while(story, "drop", "array1-ct0-p0")


async def _host_port_stalls(story):
    await _for_a_while(story, "drop", "pve3-hba1")


async def _map_is_suspended(story):
    await _for_a_while(story, "suspend", "vm1", "pve1")


async def _report_during_outage(story):
    ports = "pve1-hba0", "pve1-hba1"
    since = int(time.time())
    outage = asyncio.create_task(story.interrupt(*ports))
    await asyncio.sleep(_OPEN_SECONDS)
    report = await story.site.admin.reads(f"report --since @{since}", on="pve2")
    story.witness.truth.notes["open outages"].append(report["availability"])
    await outage


def _open_outage_was_in_report(truth, _report, _since, _until):
    for stated in truth.notes["open outages"]:
        seconds = max((guest["without-io-seconds"] for guest in stated["guests"]), default=0)
        if abs(seconds - _OPEN_SECONDS) > 3:
            yield f"a report {_OPEN_SECONDS} s into an outage had {seconds} s of it"


EVENTS = [_array_port_stalls, _host_port_stalls, _map_is_suspended, _report_during_outage]
CHECKS = [_open_outage_was_in_report]
