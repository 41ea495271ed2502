"""Read the reports of Proxmox VE's own multipath support, which exists since version 9.3.

Its nodes publish them under `multipath` as base64 of a zlib stream of JSON. Proxmox VE then also owns the files of the
cluster, and removes unknown properties when it writes them.
"""

from __future__ import annotations

import binascii
import zlib
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Final

import msgspec
from msgspec import Struct

from pathfleet.core.maps.health import Flag
from pathfleet.core.report import report
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.report import MapReport, Report
from pathfleet.core.wire import wire
from pathfleet.core.wire.wire import Bytes, Count, Time
from pathfleet.errors import Malformed

MISSING: Final = "missing"
#: A value of 32 KiB can inflate to 30 MB. 1,200 LUNs need 200 KB.
_INFLATED_LIMIT: Final = 4 * 1024 * 1024


class Lun(Struct, frozen=True, rename="kebab"):
    """A LUN on the node. `native`: an NVMe namespace whose paths the kernel handles instead of multipathd.

    `vgname` is the volume group on it. `storages` have `managed-multipath` or the type `nvmeof`, and provide the LUN.
    """

    wwid: str = ""
    state: str = "unknown"
    paths_total: Count = 0
    paths_active: Count = 0
    paths_expected: Count = 0
    size: Bytes | None = None
    name: str | None = None
    vgname: str | None = None
    storages: tuple[str, ...] = ()
    native: bool = False


class Published(Struct, frozen=True, rename="kebab"):
    """The value. `error` says why the maps are unknown, `apply_error` why the configuration is not applied.

    `luns` has no map in `other_maps`. `scope_unknown`, `vgs_unknown` and `namespaces_unknown` tell that a LUN may be
    left out for other reasons.
    """

    time: Time = 0
    luns: tuple[Lun, ...] | None = None
    error: str | None = None
    apply_error: str | None = None
    other_maps: Count = 0
    scope_unknown: bool = False
    vgs_unknown: bool = False
    namespaces_unknown: bool = False


class Status(Struct, frozen=True):
    """A value in pathfleet's terms. `missing` are LUNs whose paths the node sees, but of which it has no map.

    `namespaces` have the paths of NVMe namespaces that the kernel handles.
    """

    published: Published
    report: Report
    details: Mapping[str, MapDetail]
    namespaces: Mapping[str, MapReport]
    missing: frozenset[str]

    @property
    def luns(self) -> tuple[Lun, ...]:
        """All LUNs in the value."""
        return self.published.luns or ()

    @property
    def leaves_out(self) -> bool:
        """Whether the node may have maps that are not in the value."""
        told = self.published
        return told.luns is None or bool(told.other_maps or told.scope_unknown or told.vgs_unknown)

    @property
    def knows_namespaces(self) -> bool:
        """Whether an NVMe namespace that is not in the value is absent."""
        return self.published.luns is not None and not self.published.namespaces_unknown


_published = msgspec.json.Decoder(Published, strict=False)


def wrote(value: bytes) -> bool:
    """Return whether a value of `multipath` starts like one of Proxmox VE."""
    if value.startswith(b"{"):
        return False
    try:
        return _inflated(value, 1) == b"{"
    except (binascii.Error, zlib.error):
        return False


def _inflated(value: bytes, limit: int) -> bytes:
    return zlib.decompressobj().decompress(binascii.a2b_base64(value), limit)


def decode(value: bytes) -> Published:
    """Return the value of a node. Raises Malformed."""
    try:
        text = _inflated(value, _INFLATED_LIMIT + 1)
    except (binascii.Error, zlib.error) as error:
        raise Malformed(f"Proxmox VE's value of `{report.KEY}` is invalid: {error}") from error
    if len(text) > _INFLATED_LIMIT:
        raise Malformed(f"Proxmox VE's value of `{report.KEY}` exceeds {_INFLATED_LIMIT} bytes")
    found = wire.read(_published, text, report.KEY)
    if len(found.luns or ()) > report.MAPS_LIMIT:
        raise Malformed(f"Proxmox VE's value of `{report.KEY}` exceeds {report.MAPS_LIMIT} LUNs")
    return found


def read(value: bytes, before: Status | None = None) -> Status:
    """Return the status that a node published. Equal content keeps the objects of `before`. Raises Malformed."""
    published = decode(value)
    if before is not None and published.luns == before.published.luns:
        published = msgspec.structs.replace(published, luns=before.published.luns)
        return msgspec.structs.replace(before, published=published, report=Report(before.report.maps, published.time))
    luns = {lun.wwid: lun for lun in published.luns or () if lun.wwid}
    missing = frozenset(wwid for wwid, lun in luns.items() if lun.state == MISSING)
    present = [lun for lun in luns.values() if lun.state != MISSING]
    maps = {lun.wwid: _map(lun) for lun in present if not lun.native}
    namespaces = {lun.wwid: _map(lun) for lun in present if lun.native}
    details = {wwid: _detail(lun) for wwid, lun in luns.items() if lun.name or lun.paths_total < lun.paths_expected}
    return Status(published, Report(maps, published.time), details, namespaces, missing)


def _map(lun: Lun) -> MapReport:
    return MapReport(lun.state, lun.paths_active, lun.paths_total, lun.size)


def _detail(lun: Lun) -> MapDetail:
    below = lun.state != MISSING and lun.paths_total < lun.paths_expected
    return MapDetail((Flag.BELOW_EXPECTED.value,) if below else (), lun.name, lun.paths_expected if below else 0)


def groups(values: Mapping[str, Mapping[str, bytes]]) -> Iterator[tuple[str, str]]:
    """Yield the WWID of each LUN with a volume group, and the group, by the values of all nodes."""
    for of_node in values.values():
        with suppress(Malformed):
            for lun in decode(of_node.get(report.KEY, b"")).luns or ():
                if lun.wwid and lun.vgname:
                    yield lun.wwid, lun.vgname


def active_on(values: Mapping[str, Mapping[str, bytes]]) -> list[str]:
    """Return the nodes on which Proxmox VE's own multipath support is active, by the values of all nodes.

    Stale values count too, because a node that is down comes back with it.
    """
    return sorted(
        node for node, of_node in values.items() if report.OWN_KEY in of_node or wrote(of_node.get(report.KEY, b""))
    )
