"""The node key `pathfleet`: versions, API address and the state of multipathd (docs/development/wire.md)."""

from __future__ import annotations

import sys

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.nvme import NvmeInfo
from pathfleet.core.wire import wire
from pathfleet.core.wire.wire import Content, Count, Time

KEY = "pathfleet"
#: The word of the store for Daemon.NOT_RESPONDING.
_STORED_NOT_RESPONDING = "cannot-tell"
_OPTIONAL_KEYS = (
    *("unread-state", "nvme", "stopped", "examined", "store-certificate-end"),
    *("shut-down", "booting", "unannounced-boot", "clock-stepped", "outdated"),
)


class Versions(Struct, frozen=True, rename="kebab"):
    """The versions on a node, null if unknown."""

    pathfleet: str | None = None
    multipath_tools: str | None = None


class NodeInfo(Struct, frozen=True, rename="kebab"):
    """The value without its `time`.

    `multipathd` is a word of Daemon, and `reason` says why it is not `running`. `start` is the start time of the
    agent. Other nodes reach its API at `api` (`https://HOST:PORT`), whose certificate has the SHA-256
    `api_certificate` and expires at `api_certificate_end`. `api_token_hashes` has the SHA-256 of the secret that this
    node sends to each other node. `arrays` is as in `core.maps.arrays`. `unchecked_maps`: the number of maps in the
    kernel while multipathd does not run. `unread_state`: the errors of the files with the expected LUNs and paths.
    `nvme` is None from an agent that does not read NVMe namespaces. `stopped`: the agent wrote this as it stopped.
    `examined`: when the published examination was last found to be true, None before the first one.
    `store_certificate_end`: when its client certificate for etcd expires. `shut_down`: it `stopped` in a clean
    shutdown of the node. `booting`: the node has just booted, and its storage may still be coming up.
    `unannounced_boot`: it is `booting`, and no clean shutdown came before.
    `clock_stepped`: its clock has just been set, so the time of the executor's value is not comparable.
    `outdated`: its release does not work beside this one. No node publishes that; `migrations.reports` adds it.
    """

    multipathd: str
    start: Time
    versions: Versions
    reason: str | None = None
    api: str | None = None
    api_certificate: str | None = None
    api_token_hashes: dict[str, str] = {}
    arrays: dict[str, str] = {}
    unchecked_maps: Count = 0
    api_certificate_end: Time | None = None
    unread_state: tuple[str, ...] = ()
    nvme: NvmeInfo | None = None
    stopped: bool = False
    examined: Time | None = None
    store_certificate_end: Time | None = None
    shut_down: bool = False
    booting: bool = False
    clock_stepped: bool = False
    outdated: bool = False
    unannounced_boot: bool = False


class PublishedNodeInfo(NodeInfo, frozen=True, kw_only=True):
    """The value, published at `time` (epoch seconds of the node's clock)."""

    time: Time


def content(info: NodeInfo) -> Content:
    """Return the content of the key."""
    body: Content = msgspec.to_builtins(info)
    if info.multipathd == Daemon.NOT_RESPONDING:
        body["multipathd"] = _STORED_NOT_RESPONDING
    for key in _OPTIONAL_KEYS:
        if not body[key]:
            del body[key]
    return body


_info = msgspec.json.Decoder(PublishedNodeInfo, strict=False)


def decode(value: bytes) -> PublishedNodeInfo:
    """Return the information that a node published. Raises Malformed."""
    found = wire.read(_info, value, KEY)
    arrays = {sys.intern(prefix): sys.intern(array) for prefix, array in found.arrays.items()}  # alike on most nodes
    found = replace(found, arrays=arrays)
    if found.multipathd == _STORED_NOT_RESPONDING:
        return replace(found, multipathd=Daemon.NOT_RESPONDING.value)
    return found
