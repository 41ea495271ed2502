"""The node key `pathfleet-log`: the recent events in a node's journal. A node without any has no such value."""

from __future__ import annotations

from typing import Final

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.report.log_events import Event
from pathfleet.core.wire import wire
from pathfleet.core.wire.wire import Count, Time

KEY: Final = "pathfleet-log"
VERSION: Final = 1


class NodeLog(Struct, frozen=True, rename="kebab", omit_defaults=True):
    """The `events` of this boot, the most important first. It holds while the agent with its `start` time reports.

    `cut`: the number of events without room. `unread`: why the journal is not read.
    `as_of`: in an audit, the time of the capture in the clock of the events, if that is known.
    """

    version: int
    start: Time = 0
    events: tuple[Event, ...] = ()
    cut: Count = 0
    unread: str | None = None
    as_of: Time | None = None
    #: It is `unread` because no executor answers.
    lacks_executor: bool = False
    #: Since when it is `unread`. None on a node that is not meant to run an executor.
    fault_since: Time | None = None
    #: journald drops the messages of the level `info`, and so those of thin pools.
    drops_info: bool = False

    @property
    def is_executor_disabled(self) -> bool:
        """Whether the node runs no executor, and is not meant to."""
        return self.lacks_executor and self.fault_since is None


def encode(log: NodeLog, limit: int = wire.VALUE_LIMIT) -> bytes:
    """Return the value, without the last events if room is short."""
    while len(value := msgspec.json.encode(log, order="sorted")) >= limit and log.events:
        kept = len(log.events) * 3 // 4
        log = replace(log, events=log.events[:kept], cut=log.cut + len(log.events) - kept)
    return value


_decoder = msgspec.json.Decoder(NodeLog)


def decode(value: bytes) -> NodeLog:
    """Decode the value. Raises Malformed."""
    log = wire.read(_decoder, value, KEY)
    if log.version != VERSION:
        return NodeLog(VERSION, log.start, unread="only a later release of pathfleet knows the form of its events")
    return log
