"""Plan, make and record the changes of access tokens."""

from __future__ import annotations

import time
from typing import Final

from pathfleet.cluster.change import typos
from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.config.record import noted
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.store.tokens import PROXMOX, Access, Role, Token, check_name, mark
from pathfleet.core.text.plan import ChangePlan
from pathfleet.errors import Busy, Refused
from pathfleet.store import Store

_DAY_SECONDS: Final = 86400


async def add(
    store: Store, name: str, role: Role, consent: Consent, *, days: int | None = None, comment: str | None = None
) -> str | None:
    """Add a token that expires after `days`. Return its secret, None if nothing was added.

    Raises BadRequest, Busy, StoreError.
    """
    check_name(name)
    access = Access(store)
    now = int(time.time())
    existing = (await access.tokens()).get(name)
    if existing is None:
        plan = ChangePlan(changes=(f"add token {name} with the role {role}",))
    elif existing.expires is not None and existing.expires <= now:
        raise Busy(f"token {name!r} has expired: remove it, and add it again")
    elif (existing.role, _days(existing), existing.comment) != (role, days, comment):
        raise Busy(f"token {name!r} already exists with other values: remove it, or use another name")
    else:
        plan = ChangePlan(no_change=f"token {name} exists already, and its secret cannot be shown again")
    if not consent.allows(plan):
        return None
    async with noted(store, f"added token {name} with the role {role}"):
        return await access.add(name, role, expires=now + days * _DAY_SECONDS if days else None, comment=comment)


def _days(token: Token) -> int | None:
    return None if token.expires is None else round((token.expires - token.created) / _DAY_SECONDS)


async def remove(store: Store, name: str, consent: Consent) -> None:
    """Remove a token for good. Raises Refused, StoreError."""
    access = Access(store)

    async def plan_it() -> ChangePlan:
        known = await access.tokens()
        if name not in known:
            hint = await typos.hint_for_gone(store, "token", name, known)
            return ChangePlan(no_change=f"there is no token {name[:64]!r}{hint}")
        return ChangePlan(
            changes=(f"remove token {name} ({known[name].role})",),
            question=f"Remove token {name}? Its clients lose their access.",
            identity=(mark(name, known[name]),),
        )

    if await consent.allows_current(plan_it):
        await typos.note_removal(store, "token", name)
        async with noted(store, f"removed token {name}"):
            await access.remove(name)


async def switch_proxmox(store: Store, consent: Consent, *, on: bool) -> bool:
    """Turn the sign-in with Proxmox VE on or off, and return whether that changed it. Raises Refused, StoreError."""
    if on and not platform_of(store).has_accounts:
        raise Refused(
            "this needs the cluster file system of Proxmox VE as the cluster store; use `pathfleet token add`"
        )
    access = Access(store)
    state = "on" if on else "off"
    if (PROXMOX in await access.tokens()) == on:
        plan = ChangePlan(no_change=f"the sign-in with Proxmox VE is {state}")
    else:
        plan = ChangePlan(changes=(f"turn the sign-in with Proxmox VE {state}",))
    if not consent.allows(plan):
        return False
    async with noted(store, f"turned the sign-in with Proxmox VE {state}"):
        await (access.admit_proxmox() if on else access.remove(PROXMOX))
    return True
