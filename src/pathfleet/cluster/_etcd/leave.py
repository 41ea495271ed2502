"""Remove this node, or one that is gone, from its etcd cluster. Its data and certificates are kept under new names."""

from __future__ import annotations

import shlex
from pathlib import Path

from msgspec.structs import replace

from pathfleet.cluster._etcd.join import Progress
from pathfleet.cluster._etcd.join_token import CLIENT
from pathfleet.cluster._etcd.member_files import Machine, Record, file_errors
from pathfleet.cluster._etcd.members import Cluster, Condition, Member, at
from pathfleet.core._text import typed_names
from pathfleet.errors import StoreError, StoreUnavailable
from pathfleet.system._services.etcd_service import endpoint, set_aside


async def leave(machine: Machine, progress: Progress, *, force: bool = False) -> list[Path]:
    """Remove this node from the cluster, and return the paths of its data and certificates.

    Raises StoreError if the other members would lose quorum. `force` skips that check.
    """
    record = _membership(machine)
    with file_errors():
        if record.is_client:
            return [*filter(None, [set_aside(machine.directory)])]
        try:
            record = await _removed(machine, record, progress, force=force)
        except StoreUnavailable as error:
            if not force:
                raise _unconnected(error) from error
            progress(f"not removed ({error}); run on another member: pathfleet cluster leave {record.node}")
        await machine.service.stop()
        kept = [set_aside(Path(record.data))]
        machine.service.unconfigure()
        await machine.service.reload()
        kept.append(set_aside(machine.directory))  # last, because another run needs the record
    return [path for path in kept if path is not None]


async def demote(machine: Machine, progress: Progress) -> Record:
    """Make this member a client. Raises StoreError if the other members would have no quorum."""
    record = _membership(machine)
    with file_errors():
        members = await machine.cluster(record).members()
        if record.is_client:
            progress(f"{record.node} is already a client")
            return machine.remember(record, members)
        rest = [member for member in members if member.ident != record.ident and not member.learner]
        conditions = await machine.cluster(record).conditions(members)
        if 2 * sum(conditions[member.ident].takes_part for member in rest) <= len(rest):
            raise StoreError(
                f"without {record.node} the cluster has no quorum; repair the other members first, or run `pathfleet"
                " cluster promote` on another node"
            )
        record = await _removed(machine, record, progress, force=True)
        await machine.service.stop()
        if kept := set_aside(Path(record.data)):
            progress(f"kept: {kept}")
        machine.service.unconfigure()
        record = machine.remember(replace(record, ident=CLIENT, data=""))
        await machine.service.reload()
        return record


async def leaving(machine: Machine, name: str | None, *, force: bool = False) -> str:
    """Return the node that `expel` would remove, or `leave` without a `name`, after their checks."""
    if name is not None:
        return (await _expelled(machine, name, force=force)).label
    record = _membership(machine)
    if not (force or record.is_client):
        cluster = machine.cluster(record)
        try:
            members = await cluster.members()
        except StoreUnavailable as error:
            raise _unconnected(error) from error
        for mine in (member for member in members if member.ident == record.ident):
            _check_rest(members, await cluster.conditions(members), mine, force=False)
    return record.node


def _membership(machine: Machine) -> Record:
    """Return this node's record. After an interrupted `promote`, it is that of a member, whose etcd may vote."""
    record = machine.member()
    with file_errors():
        if record.is_client and (data := machine.service.joined_data()):
            return replace(record, ident=str(int(data.name.rpartition("-")[2], 16)), data=str(data))
    return record


def _unconnected(error: StoreUnavailable) -> StoreError:
    return StoreError(f"{error}; --force leaves without a connection to the cluster")


async def expel(machine: Machine, name: str, progress: Progress, *, force: bool = False) -> None:
    """Remove another node that is gone, by its name, id or peer URL. Raises StoreError."""
    found = await _expelled(machine, name, force=force)
    cluster = machine.cluster(machine.member())
    voters = sum(not each.learner and each.ident != found.ident for each in await cluster.members())
    await cluster.remove(found.ident)
    progress(f"removed {found.label} from the cluster")
    if found.name and voters < 3:
        progress("the loss of one more member stops the cluster store; run `pathfleet cluster promote` on a client")
    if found.name:
        forget = f"`pathfleet store forget {shlex.quote(found.name)}`"
        progress(f"run `pathfleet cluster settings` on all nodes, and {forget} on one")


async def _expelled(machine: Machine, name: str, *, force: bool) -> Member:
    record = machine.member()
    cluster = machine.cluster(record)
    members = await cluster.members()
    name = typed_names.node(name, (member.name for member in members if member.name))
    found = next((member for member in members if name in (member.name, member.ident, *member.peers)), None)
    if found is None:
        raise StoreError(
            f"no member {name!r};"
            f" members: {', '.join(member.label for member in members)}; `pathfleet store forget` removes a client"
        )
    if found.ident == record.ident:
        raise StoreError(f"{name} is this node; run `pathfleet cluster leave` without a name")
    conditions = await cluster.conditions(members)
    if conditions[found.ident].takes_part and not force:
        raise StoreError(f"{name} is running; run `pathfleet cluster leave` there, or use --force")
    _check_rest(members, conditions, found, force=force)
    return found


async def _removed(machine: Machine, record: Record, progress: Progress, *, force: bool) -> Record:
    """Remove this node from the cluster, if it is still a member, and return its updated record."""
    cluster = machine.cluster(record)
    members = await cluster.members()
    record = machine.remember(record, members)
    mine = next((member for member in members if member.ident == record.ident), None)
    if mine is not None:
        _check_rest(members, await cluster.conditions(members), mine, force=force)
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


def _check_rest(
    members: tuple[Member, ...], conditions: dict[str, Condition], leaving: Member, *, force: bool
) -> None:
    """Raise StoreError if the others have no quorum without `leaving`."""
    rest = [member for member in members if member.ident != leaving.ident and not member.learner]
    if force or leaving.learner:
        return
    if not rest:
        raise StoreError(f"{leaving.label} is the last member; --force ends the cluster and keeps the data")
    healthy = sum(conditions[member.ident].takes_part for member in rest)
    if healthy < len(rest) // 2 + 1:
        raise StoreError(
            f"without {leaving.label} the cluster has no quorum ({healthy} of the other {len(rest)} members are"
            " healthy); repair them first, or use --force"
        )
