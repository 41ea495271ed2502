"""When a boot of Proxmox VE starts a guest.

`startall` of pve-manager starts the guests with `onboot`, after `pve-startall-delay` has slept. It skips those that HA
manages. HA starts them without that delay, if their state asks for it.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from pathfleet.core.wire import sections

HA_RESOURCES: Final = "ha/resources.cfg"
_NODE_FILE: Final = re.compile(r"nodes/[^/]+/config")
_DELAY: Final = re.compile(rb"^startall-onboot-delay:\s*([0-9]{1,3})\s*$", re.MULTILINE)
_RUNNING_STATES: Final = ("started", "enabled")


def node_file(node: str) -> str:
    """Return the path of a node's own configuration."""
    return f"nodes/{node}/config"


def is_autostart_file(path: str) -> bool:
    """Return whether `Autostart` reads the file with this path."""
    return path == HA_RESOURCES or _NODE_FILE.fullmatch(path) is not None


class Autostart:
    """The resources of HA and the configurations of nodes, among `files` by path."""

    def __init__(self, files: Mapping[str, bytes | None]) -> None:
        self._files = files
        text = (files.get(HA_RESOURCES) or b"").decode(errors="replace")
        resources, _ = sections.standing(sections.parse(text).sections)
        self._ha_states = {(resource.kind, resource.id): _requested_state(resource) for resource in resources}

    def delay_seconds(self, node: str, kind: str, number: str, *, has_onboot: bool) -> int | None:
        """Return how long a boot waits before it starts a `VM` or `CT`, None if it does not start it."""
        ha_state = self._ha_states.get((kind.lower(), number), "ignored")
        if ha_state != "ignored":
            return 0 if ha_state in _RUNNING_STATES else None
        if not has_onboot:
            return None
        delay = _DELAY.search(self._files.get(node_file(node)) or b"")
        return int(delay[1]) if delay else 0


def _requested_state(resource: sections.Section) -> str | None:
    state = resource.first("state")
    return state.value if state else "started"
