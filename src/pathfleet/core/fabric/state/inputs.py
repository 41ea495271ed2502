"""What the SAN needs from the rest of the view, besides the columns of the nodes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from msgspec import Struct

from pathfleet.core.matrix.expectation import Expectations
from pathfleet.core.storage.storagecfg import Storages


class SanInputs(Struct, frozen=True, kw_only=True):
    """The inputs of one `Fabric.follow`. They count until the next."""

    #: Not all nodes have been read yet, so it is unknown when a cause began.
    is_first: bool = False
    #: The columns are out of date.
    is_store_lost: bool = False
    #: Members without a column because their agent was removed, each with whether it is online.
    forgotten: Mapping[str, bool | None] = {}
    #: The names of the users that forgotten nodes reported last.
    last_users: Mapping[str, tuple[str, ...]] = {}
    #: Where files expect LUNs.
    expectations: Expectations = {}
    storages: Storages = Storages({})
    #: What texts call the LUNs, by WWID.
    labels: Mapping[str, str] = {}
    #: Only one node of a cluster is followed.
    is_alone: bool = False
    #: That node, if not even the last reports of the others are known.
    only_node: str | None = None
    #: The platform has guests that can be stopped.
    expects_guests: bool = False


NO_INPUTS: Final = SanInputs()
