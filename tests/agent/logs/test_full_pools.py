"""When the event of a full thin pool ends."""

import asyncio

from msgspec.structs import replace

from pathfleet.agent.logs.full_pools import FullPools
from pathfleet.core.report.log_events import Event
from pathfleet.errors import CannotTell
from tests.core.tables import table
from tests.truth.timelapse import in_simulated_time

FULL = Event("thin-pool-full", "252:6", first=1, last=1, luns=("w",))
WRITABLE = replace(FULL, is_over=True)
HANGS = CannotTell("")


@table(
    ("events", "has_path", "replies", "is_open"),
    {
        "full": ([FULL, FULL], True, [], True),
        "extended": ([FULL, WRITABLE, WRITABLE], True, [True], False),
        "resumed for a snapshot": ([FULL, WRITABLE], True, [False], True),
        "resumed, and then trimmed without a message": ([FULL, WRITABLE, WRITABLE], True, [False, True], False),
        "full again": ([FULL, WRITABLE, replace(FULL, last=2)], True, [True], True),
        "its LUN has no path": ([FULL, WRITABLE], False, [], True),
        "its status hangs": ([FULL, WRITABLE, WRITABLE], True, [HANGS], True),
        "still full after a restart of the agent": ([WRITABLE], True, [False], True),
        "ended before a restart of the agent during an outage": ([WRITABLE], False, [], False),
    },
)
@in_simulated_time
async def test_a_pool_is_full_until_it_has_space(events, has_path, replies, is_open):
    unread = list(replies)

    async def ask(_task):
        reply = unread.pop(0)
        if reply is HANGS:
            raise reply
        return reply

    pools = FullPools(ask)
    for event in events:
        pools.held_open([event])
        await pools.check(lambda _: has_path)
        await asyncio.sleep(60)
    (last,) = pools.held_open(events[-1:])
    assert (not last.is_over, unread) == (is_open, [])
