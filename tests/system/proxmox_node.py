"""A node that sends messages through the notifications of Proxmox VE."""

from __future__ import annotations

import msgspec
from msgspec.structs import replace

from pathfleet.core.alerts.record import Message
from pathfleet.core.alerts.routes import PROXMOX, Route
from pathfleet.core.storage import messages
from pathfleet.core.storage.proxmox_tasks import Notified, Notify
from pathfleet.system.alerts.deliver import deliver_with
from pathfleet.system.alerts.proxmox import Notifications
from tests.proxmox import notify

MESSAGE = Message("<1@x>", "begin", "error", 1, "Switch 1 is down", "Größe & <more>\n", ("pve",))


class Node:
    def __init__(self, **targets: str) -> None:
        self.got: list[notify.Notification] = []
        self.proxmox = notify.Notify(self.got.append, targets or {"mail": "works"})

    async def do(self, task: Notify) -> Notified:
        assert messages.read(msgspec.json.encode(task)) == task
        return await Notifications("pve1", self.proxmox, notify.TEMPLATES).send(task)

    async def send(self, **changes: object) -> tuple[str, ...] | None:
        return await deliver_with(self.do, Route(PROXMOX), replace(MESSAGE, **changes))
