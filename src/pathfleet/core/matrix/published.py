"""The published values of a node, decoded."""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Mapping
from typing import TypeVar

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config.rollout import applied
from pathfleet.core.config.rollout.applied import Applied
from pathfleet.core.report import (
    boot,
    detail,
    examination,
    fabric,
    failed_io,
    lun_contents,
    node,
    proxmox,
    report,
    users,
)
from pathfleet.core.report import log as _log
from pathfleet.core.report import nvme as nvme_keys
from pathfleet.core.report.boot import Boot
from pathfleet.core.report.detail import Detail, MapDetail
from pathfleet.core.report.examination import Examination
from pathfleet.core.report.fabric import FabricReport
from pathfleet.core.report.failed_io import FailedIo
from pathfleet.core.report.log import NodeLog
from pathfleet.core.report.lun_contents import LunContents
from pathfleet.core.report.node import PublishedNodeInfo
from pathfleet.core.report.report import Report
from pathfleet.core.report.users import Users
from pathfleet.core.wire.reasons import DoubtKind, NodeDoubt
from pathfleet.core.wire.wire import STALE
from pathfleet.errors import Malformed, Torn

T = TypeVar("T")
_OfOneStart = TypeVar("_OfOneStart", Users, NodeLog, LunContents)


#: The warning about a node with too many LUNs for one value. The node itself works.
CUT = "some problems and names of its maps are missing, because they exceed the size limit"
_NO_DETAIL = Detail(0)


class Published(Struct, frozen=True):
    """The decoded values of a node.

    `report` is the last readable one. `had` has the maps that the node had and may have lost. `trouble` says why one
    of them cannot be read, and `torn` that the node may be writing it. `proxmox` is Proxmox VE's own report.

    `details` are by WWID and belong to the report with the fingerprint `details_of`; `cut` did not fit. `has_names`:
    the name of a map without a detail is its WWID. `values` are the encoded values.

    `nvme` has the same for NVMe namespaces. It is None if the agent of the node does not read them.
    `invalid`: the `warnings` about values that cannot be used, which are all but CUT.
    """

    report: Report | None = None
    had: Report | None = None
    trouble: str | None = None
    details: dict[str, MapDetail] = {}
    details_of: str | None = None
    cut: int = 0
    info: PublishedNodeInfo | None = None
    applied: Applied | None = None
    fabric: FabricReport | None = None
    warnings: tuple[str, ...] = ()
    torn: bool = False
    proxmox: proxmox.Status | None = None
    has_names: bool = False
    values: Mapping[str, bytes] = {}
    nvme: Published | None = None
    users: Users | None = None
    examination: Examination | None = None
    boot: Boot | None = None
    failed_io: FailedIo | None = None
    trouble_kind: DoubtKind | None = None
    invalid: tuple[str, ...] = ()
    #: Whether `details` has all about the `cut` maps too.
    is_cut_lossless: bool = False
    log: NodeLog | None = None
    #: The time of the last `info` in the store, if this one is newer. `applied` is known only up to then.
    stored_at: int | None = None
    contents: LunContents | None = None

    @property
    def doubt(self) -> NodeDoubt | None:
        """The `trouble` with its kind."""
        if not self.trouble:
            return None
        return NodeDoubt(self.trouble_kind or "error", self.trouble)

    @property
    def is_unaccepted(self) -> bool:
        """Whether the store rejects newer values."""
        return self.doubt is not None and self.doubt.kind == "unaccepted"

    def doubted(self, doubt: NodeDoubt) -> Published:
        """Return the values with this trouble."""
        return replace(self, trouble=doubt.says, trouble_kind=doubt.kind)


def read(values: Mapping[str, bytes], before: Published | None = None) -> Published:
    """Decode the values of a node. An invalid value becomes a warning or `trouble`, never an exception.

    `before` has the earlier values of the node. Unchanged ones are not decoded again, and an unreadable report leaves
    the earlier one.
    """
    before = before or Published()
    warnings: list[str] = []
    info = _of_key(values, node.KEY, node.decode, warnings)
    maps = _maps(values, before)
    nvme = None
    # after a downgrade, the values about namespaces stay in the store
    if info and info.nvme and info.nvme.version == nvme_keys.VERSION:
        nvme = _source(values, before.nvme or Published(), nvme_keys.KEY, nvme_keys.EXPECTED_KEY, nvme_keys.DETAIL_KEY)

    def kept(key: str, known: T | None, decode: Callable[[bytes], T]) -> T | None:
        is_known = known and key in values and values[key] == before.values.get(key)
        return known if is_known else _of_key(values, key, decode, warnings)

    used = kept(users.KEY, before.users, users.decode)
    contents = kept(lun_contents.KEY, before.contents, lun_contents.decode)
    log = kept(_log.KEY, before.log, _log.decode)
    examined = kept(examination.KEY, before.examination, examination.decode) if info else None
    if examined and examined.version != examination.VERSION:
        examined = None
    fabric_key = nvme_keys.FABRIC_KEY if nvme and nvme_keys.FABRIC_KEY in values else fabric.KEY
    nvme_warnings = nvme.invalid if nvme else ()
    return replace(
        maps,
        info=info,
        users=_if_of_same_start(used, info),
        log=_if_of_same_start(log, info),
        contents=_if_of_same_start(contents, info),
        boot=kept(boot.KEY, before.boot, boot.decode),
        failed_io=kept(failed_io.KEY, before.failed_io, failed_io.decode),
        applied=_of_key(values, applied.KEY, applied.decode, warnings),
        fabric=_of_key(values, fabric_key, fabric.decode, warnings),
        warnings=(*maps.warnings, *warnings, *nvme_warnings),
        invalid=(*maps.invalid, *warnings, *nvme_warnings),
        torn=maps.torn or bool(nvme and nvme.torn),
        has_names=maps.has_names and info is not None,
        nvme=nvme,
        examination=examined,
    )


def _if_of_same_start(value: _OfOneStart | None, info: PublishedNodeInfo | None) -> _OfOneStart | None:
    """Return a value if the same start of the agent has published it and the `info`, else None."""
    return value if value and info and value.start == info.start else None


def _maps(values: Mapping[str, bytes], before: Published) -> Published:
    """Return the maps that pathfleet reports, and the report of Proxmox VE."""
    key, is_theirs = report.key_of(values), proxmox.wrote(values.get(report.KEY, b""))
    found = _source(values, before, None if is_theirs and key == report.KEY else key, report.EXPECTED_KEY, detail.KEY)
    try:
        return replace(found, proxmox=_of_proxmox(values, before)) if is_theirs else found
    except Malformed as error:
        return replace(found, proxmox=before.proxmox, values={}).doubted(NodeDoubt("error", str(error)))


def _source(
    values: Mapping[str, bytes], before: Published, key: str | None, expected_key: str, detail_key: str
) -> Published:
    """Return the LUNs under these keys."""
    warnings: list[str] = []
    own = before.report
    had = before.had
    trouble = None
    is_torn = False
    try:
        own = _report(values, key, before, before.report) if key else None
        had = _report(values, expected_key, before, before.had)
    except Malformed as error:
        trouble = str(error)
        is_torn = isinstance(error, Torn)

    decoded = _of_key(values, detail_key, lambda value: _detail(value, detail_key, own, before), warnings)
    if decoded and own and abs(decoded.time - own.time) > STALE:
        warnings.append(f"`{detail_key}` and `{key}` have different times, so problems and names are missing")
        decoded = None
        is_torn = True  # after a step of its clock, the node renews one after the other
    is_torn = is_torn or _is_of_another_report(decoded, own, before)
    are_details_unusable = decoded is None and detail_key in values
    details = decoded or _NO_DETAIL
    are_details_cut = details.cut and not details.lossless
    invalid = tuple(warnings)
    if are_details_cut:
        warnings.append(CUT)
    has_names = not (are_details_unusable or are_details_cut)
    return Published(
        report=own,
        had=had,
        trouble=trouble,
        trouble_kind="error" if trouble else None,
        details=before.details if details.maps == before.details else details.maps,
        details_of=details.report,
        cut=details.cut,
        is_cut_lossless=details.lossless,
        warnings=tuple(warnings),
        invalid=invalid,
        torn=is_torn,
        has_names=has_names,
        # without a readable report they are useless, and their size has no limit
        values={} if trouble else values,
    )


def _of_proxmox(values: Mapping[str, bytes], before: Published) -> proxmox.Status:
    """Return Proxmox VE's own report. Raises Malformed."""
    value = values[report.KEY]
    is_known = before.proxmox is not None and value == before.values.get(report.KEY)
    return before.proxmox if before.proxmox and is_known else proxmox.read(value, before.proxmox)


def _is_of_another_report(more: Detail | None, own: Report | None, before: Published) -> bool:
    """Return whether the details belong to another report, because the node writes one after the other."""
    if more is None or more.report is None or own is None:
        return False
    if before.report and own.maps is before.report.maps and more.maps is before.details:
        return False
    return more.report != report.fingerprint(own.maps)


def _of_key(values: Mapping[str, bytes], key: str, decode: Callable[[bytes], T], warnings: list[str]) -> T | None:
    try:
        return decode(values[key]) if key in values else None
    except Malformed as error:
        warnings.append(str(error))
        return None


def _report(values: Mapping[str, bytes], key: str, before: Published, old: Report | None) -> Report | None:
    """Return the report under a key. Equal maps are the objects of `old`. Raises Malformed, Torn."""
    if old and not before.trouble:
        keys = {each for each in (*values, *before.values) if each == key or report.is_chunk(each, key)}
        times = {each: _refreshed_at(values.get(each), before.values.get(each)) for each in keys}
        if (time := times.get(key)) and all(times.values()):
            return Report(old.maps, time)
    found = report.decode(values, key)
    if found is None:
        return None
    return Report(old.maps if old and old.maps == found.maps else _shared(found.maps), found.time)


def _detail(value: bytes, key: str, own: Report | None, before: Published) -> Detail:
    """Return the details. Equal maps are the objects of `before`. Raises Malformed."""
    time = _refreshed_at(value, before.values.get(key)) if before.details else None
    has_same_maps = own and before.report and own.maps is before.report.maps
    # details that were cut are completed from the maps of the report
    if time and (has_same_maps or not before.cut):
        return Detail(time, before.details, before.cut, before.details_of, lossless=before.is_cut_lossless)
    found = detail.decode(value)
    if found.letters and own and found.report == report.fingerprint(own.maps):
        found = detail.completed(found, own.maps)
    else:
        found = replace(found, lossless=False)
    return replace(found, maps=before.details if found.maps == before.details else _shared(found.maps))


_END = re.compile(rb"([1-9][0-9]{0,11})\}")


def _refreshed_at(value: bytes | None, before: bytes | None) -> int | None:
    """Return the new time of a value that is otherwise unchanged, as most are; else None."""
    if value is None or before is None:
        return None
    body, _, end = value.rpartition(b',"time":')
    old_body, _, old_end = before.rpartition(b',"time":')
    found = _END.fullmatch(end)
    return int(found[1]) if found and _END.fullmatch(old_end) and body == old_body else None


def _shared(maps: Mapping[str, T]) -> dict[str, T]:
    """Return the maps with a WWID. Equal maps and WWIDs become one object, because there may be 64,000 of them."""
    seen: dict[T, T] = {}
    return {sys.intern(wwid): seen.setdefault(map_, map_) for wwid, map_ in maps.items() if wwid}
