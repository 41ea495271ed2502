"""What the HA manager of Proxmox VE needs around a maintenance window of a node.

It moves guests back to a preferred node, or to an idle one, without a look at the paths. Its maintenance mode, once
requested, keeps them away even over a reboot.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

import msgspec
from msgspec import Struct

from pathfleet.core.pasting import argument
from pathfleet.decoding import decoded
from pathfleet.store import Store

_RESOURCES: Final = "ha/resources.cfg"
_STATUS: Final = "ha/manager_status"
_RESOURCE: Final = re.compile(rb"^(vm|ct):", re.MULTILINE)


class _Request(Struct, frozen=True):
    maintenance: int = 0


class _Status(Struct, frozen=True):
    node_request: dict[str, _Request] = {}


async def before_work(store: Store, components: Iterable[str]) -> list[str]:
    """Return a warning for each node among these parts to which HA may move guests. Raises StoreError."""
    return [
        f"HA can move guests back to {node} before its paths work; first run `{_command('enable', node)}`"
        for node, is_held in (await _held(store, components)).items()
        if not is_held
    ]


async def after_work(store: Store, components: Iterable[str]) -> list[str]:
    """Return the last step for each node among these parts that HA may keep empty. Raises StoreError."""
    return [
        f"To let HA move guests back to {node}, run `{_command('disable', node)}`."
        for node, is_held in (await _held(store, components)).items()
        if is_held is not False
    ]


async def _held(store: Store, components: Iterable[str]) -> dict[str, bool | None]:
    """Return by node whether its maintenance mode is requested, None if that is unknown. Empty without HA."""
    nodes = [name.removeprefix("node:") for name in components if name.startswith("node:")]
    resources = await store.read(_RESOURCES) if nodes and store.is_proxmox else None
    if not (resources and _RESOURCE.search(resources.content)):
        return {}
    status = await store.read(_STATUS)
    try:
        requests = decoded(status.content if status else b"{}", _Status, strict=False).node_request
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return dict.fromkeys(nodes)
    return {node: bool(requests.get(node, _Request()).maintenance) for node in nodes}


def _command(verb: str, node: str) -> str:
    return f"ha-manager crm-command node-maintenance {verb} {argument(node, 'NODE')}"
