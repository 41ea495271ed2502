"""Requests and responses of etcd v3 that the store uses, in the format of the gateway.

https://etcd.io/docs/v3.4/dev-guide/api_reference_v3/
"""

from __future__ import annotations

from typing import Any, Self

import msgspec
from msgspec import Struct, field


class Header(Struct, frozen=True):
    """`raft_term` grows with each election, and so with each restart and each loss of the quorum."""

    revision: int = 0
    raft_term: int = 0


class KeyValue(Struct, frozen=True):
    """A key. `mod_revision` is the revision of its last write, `lease` is 0 without a lease."""

    key: bytes
    value: bytes = b""
    mod_revision: int = 0
    version: int = 0
    lease: int = 0


class Range(Struct, frozen=True):
    header: Header = Header()
    kvs: tuple[KeyValue, ...] = ()
    more: bool = False


class Response(Struct, frozen=True):
    response_range: Range | None = None


class Done(Struct, frozen=True):
    """The result of a transaction. `succeeded`: its comparisons were true."""

    header: Header
    succeeded: bool = False
    responses: tuple[Response, ...] = ()

    def found(self, index: int) -> tuple[KeyValue, ...]:
        """Return the keys that operation `index` read."""
        answered = self.responses[index].response_range if index < len(self.responses) else None
        return () if answered is None else answered.kvs


class Wrote(Struct, frozen=True):
    """The record of a write: its token and, for a file, the replaced revision.

    `forgotten`: the write removed the node, which is not a member until it writes again.
    """

    write: str = ""
    over: str | None = None
    forgotten: bool = False

    @classmethod
    def read(cls, kv: KeyValue) -> Self:
        """Return the record at a key, or an empty one if another program wrote the key."""
        try:
            return msgspec.json.decode(kv.value, type=cls)
        except ValueError:
            return cls()

    @classmethod
    def last(cls, done: Done) -> Self:
        """Return the record that a failed transaction read first."""
        return next((cls.read(kv) for kv in done.found(0)), cls())


class Lease(Struct, frozen=True):
    """A lease that was granted or renewed. `ttl` is 0 if it expired."""

    ttl: int = field(default=0, name="TTL")


class Kept(Struct, frozen=True):
    result: Lease = Lease()


class _Server(Struct, frozen=True):
    is_learner: bool = field(default=False, name="isLearner")


class Servers(Struct, frozen=True):
    """The members of etcd itself."""

    members: tuple[_Server, ...] = ()


class Alarm(Struct, frozen=True):
    member: str = field(name="memberID", default="0")
    alarm: str = ""


class Alarms(Struct, frozen=True):
    """The list of alarms, or the status of a member, which names them in `errors`."""

    alarms: tuple[Alarm, ...] = ()
    errors: tuple[str, ...] = ()


class Nothing(Struct, frozen=True):
    """A response without relevant fields."""


class Event(Struct, frozen=True):
    """A write or a removal ("DELETE") of a key."""

    kv: KeyValue
    type: str = "PUT"


class Watched(Struct, frozen=True):
    """A message of a watch. `canceled`: the last one, for example because etcd compacted the start revision."""

    created: bool = False
    canceled: bool = False
    cancel_reason: str = ""
    compact_revision: int = 0
    events: tuple[Event, ...] = ()


def below(prefix: str) -> dict[str, Any]:
    """Return the range of all keys that begin with `prefix`."""
    start = prefix.encode()
    return {"key": start, "range_end": start[:-1] + bytes([start[-1] + 1])}


def at(key: str) -> dict[str, Any]:
    return {"key": key.encode()}


def reading(keys: dict[str, Any], *, serializable: bool = False) -> dict[str, Any]:
    """Return the operation that reads a range. `serializable` also works without quorum, with possibly old data."""
    return {"request_range": {**keys, "serializable": True} if serializable else keys}


def putting(key: str, value: bytes, *, lease: int = 0) -> dict[str, Any]:
    """Return the operation that writes a key, optionally bound to a lease."""
    return {"request_put": {"key": key.encode(), "value": value, "lease": str(lease)}}


def removing(keys: dict[str, Any]) -> dict[str, Any]:
    return {"request_delete_range": keys}


def last_written(key: str, result: str, revision: int) -> dict[str, Any]:
    """Return the comparison of a key's `mod_revision` (0: absent) with `revision`. `result` is EQUAL or LESS."""
    return {"target": "MOD", "result": result, "key": key.encode(), "mod_revision": str(revision)}
