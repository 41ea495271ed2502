"""Send tasks to the executor of this node, and through the API to those of other nodes."""

from __future__ import annotations

from typing import Any, Final, TypeVar

from pathfleet.api.server.operation import Call, operation
from pathfleet.api.view.expected_luns import accept_on
from pathfleet.api.view.nodes import forwarded
from pathfleet.cluster.client import node_tasks
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.config.node_setup import Effective
from pathfleet.core.facts.node_facts import NodeFacts, without_keys
from pathfleet.core.report.node_luns import ExpectedLun
from pathfleet.core.storage import messages
from pathfleet.core.storage.messages import Reply, TaskRequest
from pathfleet.core.storage.tasks import GROWING, Task
from pathfleet.errors import Forbidden, Malformed
from pathfleet.system.facts.examine import LIMIT_SECONDS
from pathfleet.system.services.executor import with_executor

R = TypeVar("R")

#: The time for transfer, on top of the task's deadline.
_WAY_SECONDS: Final = 20.0
#: With a sick multipathd, another node may need the whole time limit to examine itself.
PEER_SECONDS: Final = LIMIT_SECONDS + 2.0


@operation(
    "POST", "/nodes/{node}/work", needs=Role.OPERATOR, summary="Send a task to a node's executor", tag="internal"
)
async def run_task(call: Call, node: str, body: TaskRequest) -> Reply:
    """Return the executor's reply: the task's result, or an error.

    Only for nodes, and for root on this node, because they hold the cluster store's lock if a task needs one. Tokens
    use the operations on LUNs and storages. Tasks that remove something need the role admin.
    """
    if not (call.principal.is_node or call.principal.is_local):
        raise Forbidden("only nodes send tasks; use the operations on LUNs and storages")
    try:
        task = messages.read(body.document.encode(errors="replace"))
    except Malformed as error:
        return messages.failed(error)
    if not isinstance(task, GROWING) and not call.principal.role.includes(Role.ADMIN):
        raise Forbidden(f"this task needs the role admin, not {call.principal.role}")
    return await _reply(call, node, task)


class Executors:
    """The executors of all nodes (`cluster.client.node_tasks.Nodes`), used with the role of a request's client."""

    def __init__(self, call: Call) -> None:
        self._call = call

    async def do(self, node: str, task: Task[R]) -> R:
        """Run a task on a node. Raises PathfleetError."""
        return await node_tasks.of_task(node, task, self._send(node, task))

    async def _send(self, node: str, task: Task[R]) -> R:
        own = node == self._call.service.node
        return messages.answer_in(await _reply(self._call, node, task), task, None if own else f"node {node}")

    async def accept(self, node: str, wwid: str) -> tuple[ExpectedLun, ...]:
        """Accept the state of a LUN on a node. Return the LUN if the node expected it. Raises PathfleetError."""
        return await accept_on(self._call, node, (wwid,))

    async def facts(self, node: str) -> NodeFacts:
        """Examine a node for the doctor. Raises PathfleetError."""
        service = self._call.service
        if node == service.node:
            facts = await service.examine()
            return with_executor(facts, service.settings.executor_socket) if service.settings else facts
        return await forwarded(self._call, node, ("doctor", "facts"), NodeFacts, deadline_seconds=PEER_SECONDS)

    async def effective(self, node: str) -> Effective:
        """Return the effective configuration of a node's multipathd. Raises PathfleetError."""
        if node != self._call.service.node:
            return await forwarded(self._call, node, ("multipath", "effective"), Effective)
        found = await self._call.service.effective()
        return Effective(without_keys(found.text), found.version, found.luns)


async def _reply(call: Call, node: str, task: Task[Any]) -> Reply:
    if node == call.service.node:
        return await call.service.executor.ask(task)
    seconds = task.deadline_seconds + _WAY_SECONDS
    return await forwarded(call, node, ("work",), Reply, content=messages.request(task), deadline_seconds=seconds)


OPERATIONS = (run_task,)
