"""Run tasks on several nodes, and report the steps and the errors by node."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Iterable, Iterator, Mapping
from itertools import groupby
from typing import Final, Protocol, TypeVar

from msgspec import Struct

from pathfleet.cluster.config.progress import step
from pathfleet.core.config.node_setup import Effective
from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.core.report.node_luns import ExpectedLun
from pathfleet.core.storage import proxmox_tasks, tasks
from pathfleet.core.storage.storagecfg import Unfit
from pathfleet.core.storage.tasks import Holder, Task
from pathfleet.core.text import typed_names
from pathfleet.core.text.plan import ChangePlan
from pathfleet.errors import Busy, Malformed, PathfleetError, Refused, Unreachable
from pathfleet.store import Store

R = TypeVar("R")

#: The number of nodes that are queried in parallel.
_AT_ONCE: Final = 16
REPAIR_NODE: Final = "repair its agent, or verify that the node is off"
#: The tasks whose effect stays.
_EFFECTS: Final[Mapping[type, str]] = {
    tasks.Flush: "flushed the map",
    tasks.DeletePaths: "deleted the paths",
    tasks.KeepRetired: "kept the LUN from getting a map",
    tasks.ResizeMap: "grew the map",
    tasks.ResizeGroupDisk: "grew the physical volume",
    tasks.CreateGroup: "created the volume group",
    tasks.CreateTemporary: "reserved the space in a temporary volume",
    tasks.RenameTemporary: "created the volume",
    tasks.AppendTemporary: "grew the volume",
    tasks.ResizeVolume: "grew the volume",
    tasks.RefreshVolume: "refreshed the volume",
    tasks.RenameVolume: "renamed the volume",
    tasks.ZeroVolume: "overwrote a part of the volume",
    tasks.RemoveVolume: "removed the volume",
    tasks.Activate: "activated the volume",
    tasks.Deactivate: "deactivated the volume",
    proxmox_tasks.HandOver: "removed the files of pathfleet",
}


class Nodes(Protocol):
    """The executors and agents of all nodes."""

    async def do(self, node: str, task: Task[R]) -> R:
        """Run a task on a node. Raises Unreachable and the executor's PathfleetError."""

    async def accept(self, node: str, wwid: str) -> tuple[ExpectedLun, ...]:
        """Accept the state of a LUN on a node. Return the LUN if the node expected it. Raises PathfleetError."""

    async def facts(self, node: str) -> NodeFacts:
        """Examine a node for the doctor. Raises PathfleetError."""

    async def effective(self, node: str) -> Effective:
        """Return the effective configuration of a node's multipathd. Raises PathfleetError."""


class Step(Struct, frozen=True, rename="kebab"):
    """A completed or failed step on a node, or in the cluster store if `node` is None."""

    node: str | None
    what: str
    failed: bool = False

    def __str__(self) -> str:
        return f"{'FAILED ' if self.failed else ''}{self.node or 'cluster'}: {self.what}"


Tell = Callable[[Step], None]


def together(steps: Iterable[Step]) -> Iterator[Step]:
    """Yield one step for the nodes that do the same at the same time."""
    for (what, failed), same in groupby(steps, lambda step: (step.what, step.failed)):
        yield Step(", ".join(typed_names.in_order(step.node for step in same if step.node)) or None, what, failed)


def sentences(steps: Iterable[Step]) -> tuple[str, ...]:
    """Return steps as the `changes` of a plan."""
    return tuple(str(step) if step.node else step.what for step in together(steps))


def planned_steps(plan: ChangePlan | None) -> list[Step]:
    """Return a plan in the form that some dry runs have as their result."""
    if plan is None:
        return []
    steps = [Step(None, text) for text in (*plan.changes, *plan.objections)]
    return steps + [Step(None, f"warning: {warning}") for warning in plan.warnings]


class Stopped(PathfleetError):
    """A change on several nodes stopped. Completed steps stay, and the next run continues from there."""

    code = "stopped"
    status = 409


class Silent(Unreachable):
    """A change needs the response of nodes that did not respond. `errors` has the reason by node."""

    code = "silent-nodes"

    def __init__(self, message: str, errors: Mapping[str, PathfleetError]) -> None:
        super().__init__(message)
        self.errors = {node: str(error) for node, error in errors.items()}


class InUse(Busy):
    """A LUN or a volume is in use, so nothing was changed."""

    code = "in-use"


async def names(store: Store, without: Collection[str] = ()) -> list[str]:
    """Return all nodes except those `without`.

    Raises Unfit for an unknown node, for one that is online, and if no node is left. Raises StoreError.
    """
    known = (await store.members()).nodes
    without = [typed_names.node(name, known) for name in without]
    for name in without:
        if name not in known:
            hint, listed = typed_names.hint(name, known), ", ".join(typed_names.in_order(known)) or "none"
            raise Unfit({"without": f"node {name!r} does not exist{hint}; nodes: {listed}"})
        # its executor may be down while a guest on it writes to the LUN
        if known[name].online:
            raise Unfit(
                {
                    "without": f"cannot leave out node {name} because it is online; repair what fails there (see"
                    " `systemctl status pathfleet-agent pathfleet-executor multipathd`), or wait until it is offline"
                }
            )
    if not (left := typed_names.in_order({*known} - {*without})):
        raise Unfit({"without": "no node is left to check whether the LUN is in use"})
    return left


async def if_supported(nodes: Nodes, node: str, task: Task[R]) -> R | None:
    """Run a task on a node. Return None if its executor lacks the task, as it can during an upgrade."""
    try:
        return await nodes.do(node, task)
    except Malformed:
        return None


async def ask(nodes: Nodes, where: Iterable[str], task: Task[R]) -> tuple[dict[str, R], dict[str, PathfleetError]]:
    """Run a task on several nodes in parallel. Return the results and the errors by node."""
    return await asked(where, lambda node: nodes.do(node, task))


async def asked(
    where: Iterable[str], question: Callable[[str], Awaitable[R]], *, at_once: int = _AT_ONCE
) -> tuple[dict[str, R], dict[str, PathfleetError]]:
    """Query several nodes in parallel. Return the replies and the errors by node."""
    gate = asyncio.Semaphore(at_once)
    answers: dict[str, R] = {}
    errors: dict[str, PathfleetError] = {}

    async def one(node: str) -> None:
        try:
            async with gate:
                answers[node] = await question(node)
        except PathfleetError as error:
            errors[node] = error

    wanted = list(where)
    for ended in await asyncio.gather(*map(one, wanted), return_exceptions=True):
        if isinstance(ended, BaseException):
            raise ended
    return {node: answers[node] for node in wanted if node in answers}, errors


def named(node: str, reason: object) -> str:
    """Return a reason with its node, unless the reason starts with it."""
    text = str(reason)
    return text if text.startswith((f"node {node} ", f"node {node}:")) else f"node {node}: {text}"


def by_node(reasons: Mapping[str, object]) -> str:
    """Return the reasons of several nodes as text."""
    return "; ".join(named(node, reason) for node, reason in reasons.items())


def users_by_node(users: Mapping[str, tuple[Holder, ...]]) -> str:
    """Return the users of a LUN on each node as text."""
    return by_node({node: ", ".join(map(str, holders)) for node, holders in users.items()})


def refuse_silent(what: str, errors: Mapping[str, PathfleetError]) -> None:
    """Raise Silent if there are errors: the change depends on the response of these nodes."""
    if errors:
        raise silence(what, errors)


def silence(what: str, errors: Mapping[str, PathfleetError], more: str = "") -> Silent:
    """Return the error for nodes that gave no reply about `what`. `more` ends its text."""
    may_be_down = any(isinstance(error, Unreachable) for error in errors.values())
    remedy = f"; {REPAIR_NODE} and leave it out" if may_be_down else ""
    return Silent(f"cannot check {what}, nothing was changed: {by_node(errors)}{remedy}{more}", errors)


def stop(what: str, errors: Mapping[str, PathfleetError], tell: Tell) -> Stopped:
    """Report a failed step for each node, and return the error for all of them."""
    for node, error in errors.items():
        tell(Step(node, f"{what}: {error}", failed=True))
    return Stopped(
        f"{what} failed: {by_node(errors)}. Completed steps stay; fix the cause and run the same command again"
    )


async def of_task(node: str, task: tasks.Task[R], reply: Awaitable[R]) -> R:
    """Return the reply to a task, and count its effect."""
    if type(task) not in _EFFECTS:
        return await reply
    with step(_EFFECTS[type(task)], (Refused,), node) as effect:
        answer = await reply
    if _was_needless(task, answer):
        effect.state = "none"
    return answer


def _was_needless(task: object, answer: object) -> bool:
    match answer:
        case tasks.Sizes():
            return answer.before == answer.after
        case tasks.MadeGroup():
            return answer.adopted
        case tasks.Paths():
            return isinstance(task, tasks.DeletePaths) and not answer.paths
    return False
