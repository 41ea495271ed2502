"""Play the story, and then ask each node about it."""

import asyncio
import time
from dataclasses import dataclass, field
from functools import partial
from random import Random

from tests.truth.deadlines.cases import simulate
from tests.truth.year import shown_ids, story
from tests.truth.year.site import Site, topology
from tests.truth.year.truth import Truth, Witness, minus

RANGES = [(story.START, story.END), *story.QUARTERS]
#: The newest changes are in each history after this time.
_WRITTEN_SECONDS = 130


@dataclass
class Answers:
    """The JSON of `report` by node and range, and that of `top --at` by node, guest and time."""

    truth: Truth
    reports: dict = field(default_factory=dict)
    tops: dict = field(default_factory=dict)


def answers_after(seed, chapter=None):
    """Return the answers after the whole year, or after only the events of one chapter."""
    return simulate(partial(_play, seed, chapter), f"with the seed {seed}")


async def _play(seed, chapter, directory):
    asyncio.get_running_loop().ahead += story.START - time.time()
    site = Site.prepared(topology(), directory)
    async with site.running():
        witness = Witness(site)
        looking = asyncio.create_task(witness.run())
        events = story.Story(site, witness, Random(seed))
        if chapter:
            ranges = [(story.START, await events.play_chapter(chapter))]
        else:
            await events.play()
            ranges = RANGES
        await asyncio.sleep(_WRITTEN_SECONDS)
        looking.cancel()
        return await _ask(site, witness.truth, ranges)


async def _ask(site, truth, ranges):
    answers = Answers(truth)
    for node in truth.hosts:
        for since, until in ranges:
            command = f"report --since @{since} --until @{until}"
            answers.reports[node, since, until] = await site.admin.reads(command, on=node)
        for guest in sorted(truth.guests):
            for moment in _moments(truth, ranges[0]):
                command = f"top {guest.split()[1]} --at @{moment}"
                answers.tops[node, guest, moment] = await site.admin.reads(command, on=node)
    await shown_ids.look_up(site, truth, answers.reports[truth.hosts[0], *ranges[0]])
    return answers


def _moments(truth, whole_range):
    """Return a time before each flood, and the middle of each turn and each long time without some agent."""
    floods = [span for wwid in sorted(truth.luns) for span in truth.times("flooded", wwid)]
    gaps = {gap for host in truth.hosts for gap in minus([whole_range], truth.times("measured", host))}
    long_gaps = sorted((start, end) for start, end in gaps if end - start > 600)
    middles = [(start + end) / 2 for start, end in (*truth.turns(), *long_gaps)]
    return [int(moment) for moment in (*middles, *(start - 150 for start, _ in floods))]
