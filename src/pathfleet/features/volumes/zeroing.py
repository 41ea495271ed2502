"""Zero space before a guest gets it, so that the guest cannot read the data of an earlier one.

The space is reserved as a temporary volume, and zeroed without the group's lock. Only then does it become a new
volume, or the end of an existing one. So no zeros are ever written to a volume that a guest can have.

Each run has a temporary volume of its own, which only its node touches. A later run removes what an earlier one left.
"""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Final

from msgspec import Struct

from pathfleet.cluster.client.node_tasks import Step, Stopped, Tell
from pathfleet.cluster.storage import unfinished_work
from pathfleet.cluster.store import locks
from pathfleet.core.storage import tasks, volumes
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.core.storage.tasks import Zeroed
from pathfleet.core.storage.unfinished_work import Work
from pathfleet.core.storage.volumes import LogicalVolume
from pathfleet.core.text.quantities import size_text
from pathfleet.core.wire.wire import STALE
from pathfleet.errors import Busy, PathfleetError, Refused
from pathfleet.features.volumes.listing import Volumes
from pathfleet.store import Store

#: The key of the temporary volume in the names of a `Work`.
TEMPORARY: Final = "TEMPORARY"
_MIB: Final = 1024 * 1024


class Leftover(Struct, frozen=True):
    """The temporary volume of an interrupted run, with the node that can remove it."""

    name: str
    size: int
    node: str

    def __str__(self) -> str:
        return f"remove volume {self.name}, which an interrupted command left"


class Temporaries(Struct, frozen=True):
    """The temporary volumes of a group: the work that is `running` on some, and the `leftovers`."""

    running: tuple[Work, ...] = ()
    leftovers: tuple[Leftover, ...] = ()

    def refuse_running(self, work: Work) -> None:
        """Raise Busy if another command zeroes space for the same work."""
        if any(work.includes(other) for other in self.running):
            raise busy_with(work)


def busy_with(work: Work) -> Busy:
    """Return the refusal to disturb a command that zeroes space."""
    return Busy(
        f"another command is {work.title}, nothing was changed; try again when it has finished, or {STALE:.0f} s"
        " after it was killed"
    )


def is_zeroed(place: Storage) -> bool:
    """Return whether a storage zeroes new space. `saferemove` is not enough, because it may have been set late."""
    return place.properties.get("nozero") != "1"


def temporary_name(node: str) -> str:
    """Return a new name for a temporary volume of a node."""
    return volumes.temporary_prefix(node) + secrets.token_hex(4)


async def temporaries(store: Store, listed: Mapping[str, LogicalVolume]) -> Temporaries:
    """Return the state of the temporary volumes among the `listed` ones. Those of offline nodes are no leftovers."""
    names = [name for name in listed if volumes.is_temporary(name)]
    if not names:
        return Temporaries()
    works = {run.work.names.get(TEMPORARY): run.work for run in await unfinished_work.running(store)}
    leftovers: list[Leftover] = []
    for node, member in (await store.members()).nodes.items():
        if member.online:
            own = (name for name in names if name.startswith(volumes.temporary_prefix(node)))
            leftovers += (Leftover(name, listed[name].size, node) for name in own if name not in works)
    return Temporaries(tuple(works[name] for name in names if name in works), tuple(leftovers))


async def remove(here: Volumes, group: str, leftovers: Iterable[Leftover]) -> None:
    """Remove leftovers. One that its node cannot remove stays, and only takes space."""
    for leftover in leftovers:
        async with locks.of_group(here.store, group):
            with suppress(PathfleetError):
                await here.nodes.do(leftover.node, tasks.RemoveTemporary(group, leftover.name))


async def zero(there: Volumes, task_from: Callable[[int], tasks.Task[Zeroed]], tell: Tell) -> None:
    """Repeat a task that writes zeros from an offset on, until it reaches the end. Report the progress."""
    offset = 0
    while True:
        reached = await there.do(task_from(offset))
        if reached.done <= offset:
            raise Refused(f"writing zeros stopped at {size_text(offset)}")
        tell(Step(there.node, f"overwrote {reached.done // _MIB} of {reached.total // _MIB} MiB"))
        if reached.done >= reached.total:
            return
        offset = reached.done


@contextmanager
def continuable(work: Work) -> Iterator[None]:
    """Turn an error of the body into Stopped, with the command that continues the work."""
    try:
        yield
    except PathfleetError as error:
        raise Stopped(f"{error}; continue with `{work.command}`") from error
