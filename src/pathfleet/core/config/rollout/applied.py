"""The node key `multipath-apply`: the cluster configuration that a node has applied, or the error that prevents it."""

from __future__ import annotations

import msgspec
from msgspec import Struct

from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.wire import wire
from pathfleet.core.wire.wire import Content, Time

KEY = "multipath-apply"
#: Longer texts are cut. The journal of the node has the whole text.
ERROR_LIMIT = 2000
KEPT_LIMIT = 50
NAMES_LIMIT = 20
_LEFTOVERS_LIMIT = 6
QUEUEING = "no_path_retry"
#: The directories in /sys/class whose entries have these values.
SYSFS_CLASSES = {
    "dev_loss_tmo": "fc_remote_ports",
    "recovery_tmo": "iscsi_session",
    "eh_deadline": "scsi_host",
    "max_retries": "scsi_disk",
}


class Leftover(Struct, frozen=True):
    """A `value` that the kernel or multipathd keeps after a change. `wanted` is null if it is unknown or unset.

    `names` are the first of `count` maps or devices. `waits`: a map must get a usable path before the next step.
    """

    keyword: str
    value: str
    wanted: str | None = None
    names: tuple[str, ...] = ()
    count: int = 0
    waits: bool = False


class Applied(Struct, frozen=True, rename="kebab"):
    """The value, with the `time` on the clock of the node.

    `digest` is the applied configuration, None for none. `error` tells why the node has not applied a newer one.
    `left_out` has settings that the node does not support or that its maps lack, `kept` the maps that keep other
    names than configured. `leftovers` are the values that a change did not reach. `waits`: the `error` is
    no failure, and ends with the repair of the SAN. `held`: it ends when an admin undoes or accepts a change.
    """

    time: Time
    digest: str | None = None
    error: str | None = None
    left_out: str | None = None
    kept: tuple[Kept, ...] = ()
    leftovers: tuple[Leftover, ...] = ()
    waits: bool = False
    held: bool = False


class Kept(Struct, frozen=True, rename="kebab"):
    """A map that does not have its configured name `wanted`. `taken` is the WWID or device that has it already."""

    wwid: str
    name: str
    wanted: str
    taken: str | None = None

    def __str__(self) -> str:
        command = f"pathfleet config alias {argument(self.wwid, 'WWID')} {argument(self.wanted, 'NAME')}"
        return f"LUN {self.wwid} keeps the name {self.name}: `{command}` renames it"


def content(
    digest: str | None,
    error: str | None,
    left_out: tuple[str, ...] = (),
    kept: tuple[Kept, ...] = (),
    leftovers: tuple[Leftover, ...] = (),
    *,
    waits: bool = False,
    held: bool = False,
) -> Content:
    """Return the node's value without its time, and without the optional fields that are empty."""
    value: Content = {"digest": digest or None, "error": _cut(error)}
    if waits:
        value["waits"] = True
    if held:
        value["held"] = True
    if left_out:
        value["left-out"] = _cut("; ".join(left_out))
    if leftovers:
        value["leftovers"] = msgspec.to_builtins(leftovers[:_LEFTOVERS_LIMIT])
    if kept:
        value["kept"] = msgspec.to_builtins(kept[:KEPT_LIMIT])
    return value


def _cut(text: str | None) -> str | None:
    return f"{text[: ERROR_LIMIT - 1]}…" if text is not None and len(text) > ERROR_LIMIT else text


_applied = msgspec.json.Decoder(Applied, strict=False)


def decode(value: bytes) -> Applied:
    """Return the value that a node published. Raises Malformed."""
    return wire.read(_applied, value, KEY)
