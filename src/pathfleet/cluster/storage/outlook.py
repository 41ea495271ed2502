"""The state of a LUN on each node before it grows or is retired. The API returns it beside the plan."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence

from msgspec import Struct

from pathfleet.cluster.client.node_tasks import Step, named
from pathfleet.cluster.config import config_files
from pathfleet.cluster.store import locks
from pathfleet.core.storage.tasks import MapUse
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.use.guests.usage import Usage
from pathfleet.errors import PathfleetError
from pathfleet.store import Store


class Outlook(Struct, frozen=True, rename="kebab"):
    """The use of a LUN on each node, the storages on it, and the planned steps.

    `cannot_tell` has the errors of nodes that did not respond, `against` the reasons why the change would be refused.
    `warnings` has those of the plan, and what `force` overrides. `place`: the array and the number of a LUN to
    retire, as far as they are known.
    """

    wwid: str
    nodes: Mapping[str, MapUse]
    cannot_tell: Mapping[str, str]
    storages: tuple[str, ...]
    steps: tuple[Step, ...]
    against: tuple[str, ...]
    warnings: tuple[str, ...] = ()
    place: str | None = None


#: Gets the outlook before any refusal or question.
Foresee = Callable[[Outlook], None]


async def make_outlook(
    store: Store,
    usage: Usage,
    steps: Iterable[Step],
    plan: ChangePlan,
    refusals: Sequence[PathfleetError],
    *,
    force: bool,
) -> Outlook:
    """Return the outlook of a plan. No consent overrides the `refusals` and the silent nodes. Raises StoreError."""
    wwid = usage.target.luns[0]
    with_lun_as_base = (await config_files.consumers(store)).get(wwid, [])
    storages = tuple(dict.fromkeys((*with_lun_as_base, *await storages_on(store, usage.uses))))
    silent = {node: str(error) for node, error in usage.silent.items()}
    against = [*map(named, silent, silent.values()), *map(str, refusals)]
    warnings = [*plan.warnings]
    if force:
        warnings += plan.objections
    elif not against:  # the objections refuse a change only if nothing else does
        against += plan.objections
    return Outlook(
        wwid=wwid,
        nodes=usage.uses,
        cannot_tell=silent,
        storages=storages,
        steps=tuple(steps),
        against=tuple(against),
        warnings=tuple(warnings),
    )


async def storages_on(store: Store, uses: Mapping[str, MapUse]) -> tuple[str, ...]:
    """Return the storages whose volume group is on a LUN, whatever their base is. Raises StoreError."""
    groups = sorted({group for use in uses.values() for group in use.groups})
    return tuple([name for group in groups for name in await locks.storages_of(store, group)])
