"""Remove this node, or one that is gone, from its etcd cluster. Its data and certificates are kept under new names."""

from __future__ import annotations

import shlex
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from pathfleet.cluster.change.consent import Consent
from pathfleet.core.text import typed_names
from pathfleet.core.text.plan import ChangePlan
from pathfleet.errors import StoreError, StoreUnavailable
from pathfleet.features.etcd_setup.etcd_service import endpoint, set_aside
from pathfleet.features.etcd_setup.join import USE_IT, Progress
from pathfleet.features.etcd_setup.join_token import CLIENT
from pathfleet.features.etcd_setup.member_files import Machine, Record, file_errors
from pathfleet.features.etcd_setup.members import Cluster, Condition, Member, at

#: Adds a text to the record of changes.
Note = Callable[[str], Awaitable[None]]

_THIN: Final = (
    "the loss of one more member stops the cluster store; repair those that have failed, or run `pathfleet cluster"
    " promote` on a client"
)


async def leave(machine: Machine, progress: Progress, consent: Consent, note: Note | None = None) -> list[Path] | None:
    """Remove this node from the cluster. Return the paths of its data and certificates, None without a change.

    Raises Refused, Dangerous, StoreError.
    """
    if not await consent.allows_current(lambda: _plan_leaving(machine)):
        return None
    record = membership(machine)
    if note:  # afterwards, this node cannot write
        await note(f"began to remove {record.node} from the etcd cluster")
    with file_errors():
        if record.is_client:
            return [*filter(None, [set_aside(machine.directory)])]
        try:
            record = await _removed(machine, record, progress)
        except StoreUnavailable as error:
            if not consent.force:
                raise
            progress(f"not removed ({error}); run on another member: pathfleet cluster leave {record.node}")
        await machine.service.stop()
        kept = [set_aside(Path(record.data))]
        machine.service.unconfigure()
        await machine.service.reload()
        kept.append(set_aside(machine.directory))  # last, because another run needs the record
    return [path for path in kept if path is not None]


async def _plan_leaving(machine: Machine) -> ChangePlan:
    machine.check_no_proxmox()
    if machine.record() is None:
        return ChangePlan(no_change="this node is not a member of an etcd cluster of pathfleet")
    record = membership(machine)
    plan = _removal(record.node)
    if record.is_client:
        return plan
    cluster = machine.cluster(record)
    try:
        members = await cluster.members()
    except StoreUnavailable as error:
        doubt = f"cannot check whether the other members keep their quorum: {error}; start them first"
        return replace(plan, unchecked=(doubt,))
    return _with_quorum(plan, members, await cluster.conditions(members), record.ident)


def _removal(name: str) -> ChangePlan:
    return ChangePlan(
        changes=(f"remove {name} from the etcd cluster",),
        question=f"Remove {name} from the etcd cluster? It needs a new token to return.",
    )


async def demote(machine: Machine, progress: Progress, consent: Consent) -> Record | None:
    """Make this member a client, and return its record, None in a dry run. Raises Dangerous, StoreError."""
    record = membership(machine)
    with file_errors():
        cluster = machine.cluster(record)
        members = await cluster.members()
        plan = ChangePlan(changes=(f"stop etcd on {record.node}, which becomes a client", USE_IT))
        if not consent.allows(_with_quorum(plan, members, await cluster.conditions(members), record.ident)):
            return None
        record = await _removed(machine, record, progress)
        await machine.service.stop()
        if kept := set_aside(Path(record.data)):
            progress(f"kept: {kept}")
        machine.service.unconfigure()
        record = machine.remember(replace(record, ident=CLIENT, data=""))
        await machine.service.reload()
        return record


def membership(machine: Machine) -> Record:
    """Return this node's record. After an interrupted `promote`, it is that of a member, whose etcd may vote."""
    record = machine.member()
    with file_errors():
        if record.is_client and (data := machine.service.joined_data()):
            return replace(record, ident=str(int(data.name.rpartition("-")[2], 16)), data=str(data))
    return record


async def expel(machine: Machine, name: str, progress: Progress, consent: Consent, note: Note | None = None) -> None:
    """Remove another node that is gone, by its name, id or peer URL. Raises Refused, Dangerous, StoreError."""
    found, plan = await _plan_expulsion(machine, name)
    if not consent.allows(plan) or found is None:
        return
    if consent.has_asked:  # a member can fail or return while a person answers
        _, plan = await _plan_expulsion(machine, found.ident)
        consent.check(plan)
    await machine.cluster(machine.member()).remove(found.ident)
    progress(f"removed {found.label} from the cluster")
    if found.name:
        forget = f"`pathfleet store forget {shlex.quote(found.name)}`"
        progress(f"run `pathfleet cluster settings` on all nodes, and {forget} on one")
    if note:
        await note(f"removed {found.label} from the etcd cluster")


async def _plan_expulsion(machine: Machine, name: str) -> tuple[Member | None, ChangePlan]:
    record = machine.member()
    cluster = machine.cluster(record)
    members = await cluster.members()
    name = typed_names.node(name, (member.name for member in members if member.name))
    found = next((member for member in members if name in (member.name, member.ident, *member.peers)), None)
    if found is None:
        labels = ", ".join(member.label for member in members)
        return None, ChangePlan(
            no_change=f"no member {name!r}; members: {labels}; `pathfleet store forget` removes a client"
        )
    if found.ident == record.ident:
        raise StoreError(f"{name} is this node; run `pathfleet cluster leave` without a name")
    conditions = await cluster.conditions(members)
    plan = _with_quorum(_removal(found.label), members, conditions, found.ident)
    if conditions[found.ident].takes_part:
        running = f"{found.label} is running; run `pathfleet cluster leave` there"
        plan = replace(plan, dangers=(*plan.dangers, running))
    return found, plan


async def _removed(machine: Machine, record: Record, progress: Progress) -> Record:
    """Remove this node from the cluster, if it is still a member, and return its updated record."""
    cluster = machine.cluster(record)
    members = await cluster.members()
    record = machine.remember(record, members)
    mine = next((member for member in members if member.ident == record.ident), None)
    if mine is not None:
        # This node's own etcd stops when it is removed, possibly before it responds.
        others = tuple(name for name in record.endpoints if name != endpoint(record.address))
        if any(member is not mine and not member.learner for member in members) and others:
            await Cluster(at(machine.address, others)).remove(mine.ident)
            progress(f"removed {record.node} from the cluster")
        else:
            progress(f"{record.node} is the last member, so the cluster ends")
    else:
        progress(f"{record.node} was already removed from the cluster")
    return record


def _with_quorum(
    plan: ChangePlan, members: tuple[Member, ...], conditions: dict[str, Condition], ident: str
) -> ChangePlan:
    """Return a plan with what the loss of a member's vote means for the cluster store."""
    voters = {member.ident: member for member in members if not member.learner}
    leaving = voters.pop(ident, None)
    if leaving is None:
        return plan
    healthy = sum(conditions[other].takes_part for other in voters)
    if not voters:
        danger = f"{leaving.label} is the last member, so the cluster store ends; first add or promote another one"
        return replace(plan, dangers=(danger,))
    if 2 * healthy <= len(voters):
        count = f"{healthy} of the other {len(voters)} members are healthy"
        danger = f"without {leaving.label} the cluster has no quorum ({count}); repair them first"
        return replace(plan, dangers=(danger,))
    if 2 * (healthy - 1) <= len(voters):
        return replace(plan, warnings=(_THIN,))
    return plan
