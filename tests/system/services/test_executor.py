"""Why something was not examined, when the agent had to look without its executor."""

import asyncio

import pytest

from pathfleet.core.facts.node_facts import NodeFacts, Unexamined
from pathfleet.core.storage.tasks import Examine
from pathfleet.errors import Unreachable
from pathfleet.system.services.executor import Executor, instead_of_executor

DENIED = NodeFacts("a", 0, unexamined=(Unexamined("/etc/multipath/wwids", "Permission denied"),))


@pytest.mark.parametrize(("listens", "reason"), [(True, "did not finish the task"), (False, "Permission denied")])
async def test_a_late_executor_is_the_reason_for_what_only_root_can_read(tmp_path, listens, reason):
    socket = tmp_path / "executor"
    connections = []
    async with await asyncio.start_unix_server(lambda _, writer: connections.append(writer), socket):
        with pytest.raises(Unreachable) as caught:
            await Executor(socket if listens else tmp_path / "none", deadline_seconds=0.05).do(Examine())
        for connection in connections:
            connection.close()

    (gap,) = instead_of_executor(DENIED, caught.value).unexamined

    assert reason in gap.why
