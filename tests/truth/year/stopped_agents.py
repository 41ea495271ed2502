"""Agents stop for a short time, while the guests of their nodes run."""

import asyncio


async def _agent_stops_briefly(story):
    await story.site.stop_agent("pve2")
    await asyncio.sleep(story.random.uniform(45, 90))
    await story.start_agents("pve2")
    await story.settle()


EVENTS = [_agent_stops_briefly]
CHECKS = []
