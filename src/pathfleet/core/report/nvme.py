"""The values of a node about NVMe namespaces (docs/development/wire.md).

They have the forms of those about maps, under keys of their own.
"""

from __future__ import annotations

from typing import Annotated, Final

from msgspec import Meta, Struct

from pathfleet.core.maps.nvme import Association
from pathfleet.core.wire.wire import Count

KEY: Final = "pathfleet-nvme"
EXPECTED_KEY: Final = "pathfleet-nvme-expected"
DETAIL_KEY: Final = "pathfleet-nvme-detail"
#: All connections of a node with namespaces. It replaces `pathfleet-fabric`.
FABRIC_KEY: Final = "pathfleet-nvme-fabric"
VERSION: Final = 1
#: A node publishes at most this many host NQNs and controllers.
LISTED: Final = 16
MOST_LACKING: Final = 512


class NvmeInfo(Struct, frozen=True, rename="kebab", omit_defaults=True):
    """Part of the key `pathfleet` from an agent that reads namespaces. `error` says why they are unknown.

    `given_up` has the controllers that are gone while namespaces lack their paths. `more` did not fit.
    `lacking` has the marks of those namespaces. It is empty if they are too many.
    """

    version: Count
    error: str | None = None
    host_nqns: Annotated[tuple[str, ...], Meta(max_length=LISTED)] = ()
    given_up: Annotated[tuple[Association, ...], Meta(max_length=LISTED)] = ()
    more: Count = 0
    lacking: str = ""
