"""Tell the kinds of users apart that an executor finds on a LUN."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from pathfleet.core.storage.tasks import Holder

_HYPERVISORS: Final = ("kvm", "qemu")


def is_machine(user: Holder) -> bool:
    """Return whether a user is the process of a virtual machine."""
    return user.kind == "process" and user.name.startswith(_HYPERVISORS)


def direct_users(users: Sequence[Holder]) -> list[Holder]:
    """Return the users of a LUN, without logical volumes and their users."""
    on_top = {user.name for user in users if user.kind == "volume"}
    return [user for user in users if user.kind != "volume" and user.on not in on_top]
