"""The maintenance mode of the HA manager, in the steps that pve-ha-manager 5.2 takes in Proxmox's simulator."""

from __future__ import annotations

import asyncio
import json
import shlex
import sys
import time
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pathfleet.core.wire import sections
from pathfleet.store import Store, change_file, open_store

if TYPE_CHECKING:
    from pathfleet.lab.storage.lvm import Groups

QUEUE, STATUS = "ha/crm_commands", "ha/manager_status"
#: VM 104 has no rule, so HA may choose the node of the demo that never reports.
CONFIGURATION = {
    "ha/resources.cfg": "".join(f"vm: {number}\n\tstate started\n\n" for number in (101, 102, 104)),
    "ha/rules.cfg": "node-affinity: san\n\tnodes pve1,pve2,pve4\n\tresources vm:101,vm:102\n\tstrict 1\n\n",
}


class Master:
    """The master and the services of all nodes. `mount` has the configurations of the guests."""

    def __init__(self, store: Store, mount: Path, groups: Groups) -> None:
        self._store, self._mount, self._groups = store, mount, groups
        self.status: dict[str, Any] = {"node_status": {}, "node_request": {}, "service_status": {}}

    async def cycle(self, powered: Mapping[str, bool]) -> None:
        """Run one round. A node follows a request in the next one, and keeps the mode while it is off."""
        nodes, requests = self.status["node_status"], self.status["node_request"]
        for node, is_on in powered.items():
            is_held = requests.get(node) if is_on else nodes.get(node) == "maintenance"
            nodes[node] = "maintenance" if is_held else "online" if is_on else "unknown"
        queued = await self._text(QUEUE)
        await change_file(self._store, QUEUE, lambda content: (content or b"")[len(queued) :])
        for verb, node in map(str.split, queued.splitlines()):
            if verb == "disable-node-maintenance":
                requests[node] = {}
            elif nodes.get(node) == "online" and "disarm" not in self.status:
                requests[node] = {"maintenance": 1}
        parsed = sections.parse(await self._text("ha/rules.cfg")).sections
        rules = [{line.key: sections.listed(line.value or "") for line in rule.properties} for rule in parsed]
        for guest in sections.parse(await self._text("ha/resources.cfg")).sections:
            allowed = next((rule["nodes"] for rule in rules if f"vm:{guest.id}" in rule["resources"]), nodes)
            self._manage(guest.id, [node for node in allowed if nodes.get(node) == "online"])
        self.status["timestamp"] = int(time.time())
        await change_file(self._store, STATUS, lambda _: json.dumps(self.status).encode())

    def _manage(self, number: str, choices: list[str]) -> None:
        if (file := next(self._mount.glob(f"nodes/*/*/{number}.conf"), None)) is None:
            return
        guest = self.status["service_status"].setdefault(f"vm:{number}", {"state": "started", "node": file.parts[-3]})
        if guest["state"] == "error":
            return
        if target := guest.pop("target", None):
            guest["state"] = "started"
            if "lock:" not in file.read_text():  # a failed migration is repeated without a limit
                guest["node"] = target
                self.move(number, target)
        if self.status["node_status"][guest["node"]] == "maintenance" and choices:
            guest.update(state="migrate", target=choices[0], maintenance_node=guest["node"])
        elif guest.get("maintenance_node") in choices and (home := guest.pop("maintenance_node")) != guest["node"]:
            guest.update(state="migrate", target=home)

    def move(self, number: str, node: str) -> None:
        """Move the configuration and the active volumes of a guest."""
        (file,) = self._mount.glob(f"nodes/*/*/{number}.conf")
        file.rename(self._mount.joinpath("nodes", node, *file.parts[-2:]))
        for group in self._groups.by_name.values():
            if volume := group.volumes.get(f"vm-{number}-disk-0"):
                volume.active = {node}

    async def _text(self, name: str) -> str:
        file = await self._store.read(name)
        return file.content.decode() if file else ""


async def queue(store: Store, *arguments: str) -> None:
    """Run `ha-manager`. It only appends to the queue and prints nothing, even without a master."""
    *command, verb, node = arguments
    assert command == ["crm-command", "node-maintenance"]
    await change_file(store, QUEUE, lambda content: (content or b"") + f"{verb}-node-maintenance {node}\n".encode())


def install(directory: Path, store_url: str) -> None:
    """Write the command `ha-manager` for a store."""
    directory.mkdir(exist_ok=True)
    file = directory / "ha-manager"
    file.write_text(f'#!/bin/sh\nexec {shlex.join((sys.executable, "-P", __file__, store_url))} "$@"\n')
    file.chmod(0o755)


async def _main(store_url: str, *arguments: str) -> None:
    async with open_store(store_url, node="pve1") as store:
        await queue(store, *arguments)


if __name__ == "__main__":
    asyncio.run(_main(*sys.argv[1:]))
