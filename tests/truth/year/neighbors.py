"""Two guests flood one LUN in turn, as backups do. The judge compares each slow time with the turn of its neighbor."""

import asyncio

from pathfleet.lab.fabric.faults import inflict, relieve


async def _two_neighbors_in_turn(story):
    await asyncio.sleep(300)  # a leap leaves no samples of what is usual
    for host in story.random.sample(["pve1", "pve2"], 2):
        inflict(story.site.san, "noisy", "vm1", host)
        await asyncio.sleep(story.random.uniform(90, 150))
        relieve(story.site.san, "noisy", "vm1", host)
    await asyncio.sleep(150)


EVENTS = [_two_neighbors_in_turn]
CHECKS = []
