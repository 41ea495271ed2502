"""What a change says about the nodes that it leaves out. Their agents are silent, but their guests may still run."""

from __future__ import annotations

import time
from collections.abc import Collection

from pathfleet.cluster import live
from pathfleet.cluster.nodes import InUse
from pathfleet.core import typed
from pathfleet.core.fabric.naming import listed
from pathfleet.core.matrix.matrix import age
from pathfleet.core.quantities import duration_text
from pathfleet.core.report.users import GUEST
from pathfleet.core.storage.volumes import owner_in
from pathfleet.store import Store


def unchecked(without: Collection[str], only: Collection[str] = (), *, what: str = "LUN") -> tuple[str, ...]:
    """Return the warning about the nodes that a change leaves out, unless it is `only` for some others."""
    text = (
        f"cannot check whether the {what} is in use on {', '.join(without)}: a node whose agent is silent may still"
        f" run guests; make sure that it is off or does not use the {what}"
    )
    return (text,) if without and not only else ()


async def freeing(
    store: Store, volid: str, luns: Collection[str], without: Collection[str], *, force: bool
) -> tuple[str, ...]:
    """Return the warnings against freeing a volume on these LUNs, with their users in the nodes' last reports.

    Unless `force`, raises InUse if the guest of the volume is among them. A report does not name volumes.
    """
    if not without:
        return ()
    columns, owner = (await live.look(store)).columns, owner_in(volid.partition(":")[2])
    warnings = [*unchecked(without, what="volume")]
    for node in typed.in_order({typed.node(name, columns) for name in without} & columns.keys()):
        told, seconds = columns[node].published.users, age(columns[node], int(time.time()))
        users = told.users if told else ()
        report = f"the last report of {node}" + ("" if seconds is None else f", {duration_text(seconds)} ago,")
        own = [each.name for each in users if owner and each.kind == GUEST and each.name.split()[1:2] == [str(owner)]]
        if own and not force:
            raise InUse(
                f"volume {volid} may be in use, nothing was changed: {report} shows that {listed(own)} runs there;"
                f" repair its agent, or use --force if you are sure that {node} is off or the guest is stopped"
            )
        if others := [
            each.name if each.kind == GUEST else f"{each.kind.replace('-', ' ')} {each.name}"
            for each in users
            if not each.luns.isdisjoint(luns)
        ]:
            warnings.append(f"{report} shows {listed(others)} on the LUN of the volume")
    return tuple(warnings)
