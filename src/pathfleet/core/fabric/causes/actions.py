"""The first step against a cause, in a few words.

An action has no names, and is only about its own part, so it stays true while other causes are open.
"""

from __future__ import annotations

from typing import Final

from pathfleet.core.fabric.model.ids import LOGIN, Mode, mode_of
from pathfleet.core.matrix.causes import CauseEntry, Slowness

_LINK: Final = "check cable and SFP"
_ARRAY: Final = "check the log of the array"
_OTHER_KINDS: Final = ""
#: By the state of a cause, and then by its kind.
_ACTIONS: Final = {
    "down": {
        "host-port": _LINK,
        "interface": _LINK,
        "adapter": "check `dmesg` and the adapter",
        "node": "check its adapters and cables",
        "array-port": "check its link and the array",
        "controller": _ARRAY,
        "array": _ARRAY,
        "switch": "check its power and its log",
        "fabric": "check its switches",
        "switch-link": "check the links between them",
        "access": "check its access to the array",
        "connection": "check zoning or route",
        "scattered": "look for congestion or a change",
        "lun": "check the LUN on the array",
        "path": "check the path on the node",
        "login": "log in, and make the login last",
        "daemon": "check multipathd there",
        "report": "check the node and its agent",
        "store": "run `pathfleet store check`",
        _OTHER_KINDS: "check the component",
    },
    "isolated": {_OTHER_KINDS: "check zoning or route"},
    "unsteady": {
        "host-port": _LINK,
        "interface": _LINK,
        "array-port": _LINK,
        "adapter": "check `dmesg` and the adapter",
        "node": "check its adapters and cables",
        "controller": _ARRAY,
        "array": _ARRAY,
        "switch": "check its log",
        "fabric": "check the logs of its switches",
        "switch-link": "check the links between them",
        _OTHER_KINDS: "check cables and error counters",
    },
}


def is_planned_work(cause: CauseEntry) -> bool:
    """Return whether a cause ends with the work of its maintenance window."""
    # The work of a window brings back neither a login, nor what stayed away when its part returned.
    needs_repair = cause.kind == LOGIN or cause.not_back
    return cause.maintenance is not None and not needs_repair


def action_of(cause: CauseEntry) -> str:
    """Return the first step of the remedy of a cause."""
    if is_planned_work(cause):
        return "do the work, then end its window"
    if cause.action:
        return cause.action
    if mode_of(cause.id) is Mode.STALLED and cause.kind in ("array-port", "host-port"):
        return "if other paths work, disable the port at the switch"
    if mode_of(cause.id) is Mode.STALLED and cause.kind != "lun":
        return "check the array and the switch"
    if cause.slowness:
        return _slow_action(cause.kind, cause.slowness)
    action_by_kind = _ACTIONS.get(cause.state, _ACTIONS["down"])
    return action_by_kind.get(cause.kind, action_by_kind[_OTHER_KINDS])


def _slow_action(kind: str, slowness: Slowness) -> str:
    """Return the first step for a part that is slow, or whose error counters grow."""
    if slowness.counters:
        return "clean or replace the cable"
    if kind in ("controller", "array"):
        return "check its load and its log"
    return "check cables and link speed"
