"""Plan and make the removal of a node from the store. On Proxmox VE, only its agent is forgotten."""

from __future__ import annotations

import shlex
import time

from msgspec.structs import replace

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.config import record
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.store import store_files
from pathfleet.cluster.view import forgotten
from pathfleet.core.text import typed_names
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.words import listed
from pathfleet.core.use.guests import last_known
from pathfleet.core.use.guests.last_known import LastKnown
from pathfleet.core.view import forgotten as forgotten_file
from pathfleet.store import Member, Store, still_online


async def forget(store: Store, node: str, consent: Consent, *, stopped_here: str | None = None) -> str | None:
    """Remove a node that is gone. Return the result in words, None without a change.

    With `consent.force`, its last known guests no longer protect their disks. `stopped_here`: the name of this node,
    if its agent has stopped. Raises Busy, Refused, StoreError.
    """
    members = (await store.members()).nodes
    kept = await forgotten.kept_users(store)
    name = typed_names.node(node, {*members, *kept})
    keeps_members = platform_of(store).keeps_members
    if name not in members:
        gone = f"no node {name[:64]!r} in the cluster store{typed_names.hint(name, members)}"
    elif keeps_members and await _is_forgotten(store, name, is_here=name == stopped_here):
        gone = f"the agent of node {name} is forgotten already"
    elif keeps_members:
        return await _forget_agent(store, name, consent, has_stopped=name == stopped_here)
    else:
        return await _remove(store, name, consent)
    if consent.force and name in kept:
        return await _drop_users(store, name, consent)
    consent.allows(ChangePlan(no_change=gone))
    return None


async def _is_forgotten(store: Store, name: str, *, is_here: bool) -> bool:
    """Return whether nothing is left to forget. Only the node itself can also clear its values."""
    file = await store.read(forgotten_file.FILE)
    last = forgotten_file.last_report(await store.values(name))
    if is_here and last:
        return False
    if is_here and not await store_files.own_names(store):
        return True  # the removal of the package must not fill an erased store again
    return forgotten_file.is_forgotten(name, forgotten_file.decode(file.content if file else None), last)


async def _remove(store: Store, name: str, consent: Consent) -> str | None:
    async def plan_it() -> ChangePlan:
        if (member := (await store.members()).nodes.get(name)) and member.online:
            raise still_online(name)
        plan = ChangePlan(
            changes=(f"remove node {name} and its last report; later changes no longer check it, so it must be off",),
            question=f"Remove node {name} and its last report?",
        )
        return _with_users(plan, await forgotten.last_users(store, name), consent)

    if not await consent.allows_current(plan_it):
        return None
    async with record.noted(store, f"removed node {name} from the cluster store"):
        await forgotten.remove(store, name, int(time.time()), keeps_users=not consent.force)
    return f"removed node {name}; it returns if its agent starts again"


async def _forget_agent(store: Store, name: str, consent: Consent, *, has_stopped: bool) -> str | None:
    effect = ""

    async def plan_it() -> ChangePlan:
        nonlocal effect
        member = (await store.members()).nodes.get(name)
        if member is None:
            return ChangePlan(no_change=f"node {name} has left the cluster")
        if not has_stopped:
            await forgotten.refuse_reporting(store, name, member, int(time.time()))
        effect = _effect_of_forgetting(name, member)
        plan = ChangePlan(
            changes=(f"forget the agent of node {name}. {effect}",), question=f"Forget the agent of node {name}?"
        )
        return _with_users(plan, await forgotten.last_users(store, name), consent)

    if not await consent.allows_current(plan_it):
        return None
    async with record.noted(store, f"forgot the agent of node {name}"):
        await forgotten.forget(store, name, int(time.time()), keeps_users=not consent.force)
    return f"forgot the agent of node {name} until it reports again. {effect}"


def _effect_of_forgetting(name: str, member: Member) -> str:
    if member.online is False:
        return f"If it is gone for good, keep it powered off, and run `pvecm delnode {shlex.quote(name)}`."
    return (
        f"Its paths and guests are not seen. While {name} is online, `impact` cannot tell for components that it"
        " may use."
    )


async def _drop_users(store: Store, name: str, consent: Consent) -> str | None:
    async def plan_it() -> ChangePlan:
        plan = ChangePlan(
            changes=(f"drop the last report of node {name}",), question=f"Drop the last report of node {name}?"
        )
        return _with_users(plan, (await forgotten.kept_users(store)).get(name, LastKnown()), consent)

    if not await consent.allows_current(plan_it):
        return None
    async with record.noted(store, f"dropped the last known guests and mounts of node {name}"):
        await forgotten.keep_users(store, name, LastKnown())
    return f"dropped the last report of node {name}"


def _with_users(plan: ChangePlan, last: LastKnown, consent: Consent) -> ChangePlan:
    """Return the plan with its effect on the last known users of the node."""
    if not last.users:
        return plan
    users = f"its LUNs may still be in use by {listed(map(last_known.title, last.users), 20)}"
    if consent.force:
        return replace(plan, dangers=(f"{users}, whose disks are no longer protected",))
    return replace(plan, warnings=(f"{users}, whose disks cannot be freed or retired",))
