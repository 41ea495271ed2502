"""Nodes stop reporting for a short time. That is neither available nor an outage, and it is not planned."""

import asyncio
import time


async def _agent_stops_briefly(story):
    await story.site.stop_agent("pve2")
    await asyncio.sleep(story.random.uniform(45, 90))
    await story.start_agents("pve2")
    await story.settle()


async def _node_crashes_and_boots_without_a_port(story):
    start = time.time()
    await story.site.reboot("pve3", 100, is_announced=False, broken="pve3-hba0")
    await story.settle()
    await story.repair("pve3-hba0")
    story.witness.truth.notes["crashes"].append((start, time.time()))
    await asyncio.sleep(600)


def _no_crash_is_planned(truth, report, _since, _until):
    for incident in report["past"]["incidents"]:
        is_of_crash = any(start <= incident["start"] <= end for start, end in truth.notes["crashes"])
        if is_of_crash and incident["severity"] == "info":
            yield f"{incident['title']!r} counts as planned, but the node had crashed"


EVENTS = [_agent_stops_briefly, _node_crashes_and_boots_without_a_port]
CHECKS = [_no_crash_is_planned]
