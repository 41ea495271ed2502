"""Make the value `pathfleet-fabric` from the connections and LUNs of this node. Nothing here reads or writes."""

from __future__ import annotations

from collections.abc import Collection, Iterable, KeysView, Mapping, Sequence
from typing import Any

from msgspec import Struct

from pathfleet.agent.maps.known_maps import Reports
from pathfleet.core.fabric.cut_off import cut_off_luns
from pathfleet.core.fabric.observation import Observation
from pathfleet.core.fabric.outage_log import Log, StallLog
from pathfleet.core.maps.health import Facts, Verdict
from pathfleet.core.maps.maps import Map
from pathfleet.core.maps.nvme import Namespace
from pathfleet.core.maps.ports import Port
from pathfleet.core.report.examination import marks
from pathfleet.core.report.fabric import Pair, fits, numbers_text
from pathfleet.core.wire.wire import Content
from pathfleet.store import VALUE_LIMIT


class KernelView(Struct, frozen=True):
    """The state of the maps that the kernel shows while multipathd does not work."""

    #: The WWIDs of the maps in which the kernel has failed no path since multipathd last responded.
    intact: frozenset[str] = frozenset()
    #: By field of the value, the WWIDs of the maps with that fault.
    unusable: Mapping[str, frozenset[str]] = {}
    pathless_disks: Sequence[object] = ()


class LunReading(Struct, frozen=True):
    """The LUNs of this node."""

    #: None while all LUNs are unknown.
    verdicts: Sequence[Verdict] | None
    facts: Facts
    gone: Reports
    #: Whether both the maps and the NVMe namespaces are known.
    complete: bool
    #: By WWID, the numbers of paths that count instead of the baseline.
    paths_expected: Mapping[str, int]
    kernel: KernelView


class ConnectionRecord(Struct, frozen=True):
    """The current and the lost connections of this node, with their past."""

    observed: Observation
    #: The result of `observed.failing`.
    failing: dict[Pair, bool]
    outages: Log
    stalls: StallLog
    #: The iSCSI portals whose loss an administrator has accepted.
    decommissioned: tuple[str, ...]


def fabric_value(
    record: ConnectionRecord, luns: LunReading, returned: Collection[Pair | str], numbers: str
) -> Content:
    """Return the content of the value. Further fields get the room that the connections leave, in the order below."""
    observed = record.observed
    content = observed.content(returned, limit=VALUE_LIMIT, log=record.outages)
    content = _with_field(content, "decommissioned", record.decommissioned)
    content = _with_marks(content, luns.kernel.unusable)
    content = _with_marks(content, {"intact": luns.kernel.intact})
    content = _with_field(content, "numbers", numbers)
    content = _with_stalls(content, record.stalls)
    content = _with_marks(content, cut_off_luns(luns.verdicts or (), luns.facts, observed.luns, record.failing))
    return _with_field(content, "pathless_disks", luns.kernel.pathless_disks)


def _with_field(content: Content, field: str, value: object) -> Content:
    """Return the content with another field, if that is not empty and has room."""
    if value and fits(longer := {**content, field: value}, VALUE_LIMIT):
        return longer
    return content


def _with_marks(content: Content, wwids_by_field: Mapping[str, Collection[str]]) -> Content:
    for field, wwids in wwids_by_field.items():
        content = _with_field(content, field, marks(sorted(wwids)))
    return content


def _with_stalls(content: Content, stalls: StallLog) -> Content:
    """Return the content with the stalls that have ended, if they have room."""
    if not stalls.ended:
        return content
    fields: Mapping[str, Any] = content
    places = {
        (fields["initiators"][near].name, fields["targets"][far].name): place
        for place, (near, far, _) in enumerate(fields["nexuses"])
    }
    longer = {**content, "stalls": stalls.stalls(places)}
    return longer if fits(longer, VALUE_LIMIT) else content


class LunNumbers(Struct, frozen=True):
    """The number of each LUN by WWID, and their text for the value. They hold for these WWIDs and `Facts.devices`."""

    by_wwid: Mapping[str, int | None] = {}
    text: str = ""
    devices: frozenset[str] | None = None

    def after(self, wwids: KeysView[str], verdicts: Iterable[Verdict], facts: Facts) -> LunNumbers:
        """Return the numbers of these LUNs. A LUN without paths keeps its last one."""
        # other ports make a new object, and so does any other device in a map
        has_same_devices = self.devices is not None and self.devices is facts.devices
        if has_same_devices and wwids == self.by_wwid.keys():
            return self
        numbers = {wwid: self.by_wwid.get(wwid) for wwid in wwids}
        for map_ in (verdict.map for verdict in verdicts if verdict.map.uuid in numbers):
            numbers[map_.uuid] = _number(map_, facts.ports, numbers[map_.uuid])
        return LunNumbers(numbers, numbers_text(numbers), facts.devices)


def _number(map_: Map, ports: Mapping[str, Port], last: int | None) -> int | None:
    """Return the LUN number or the ID of a namespace. The `last` one stays while any path has it."""
    if isinstance(map_, Namespace):
        return map_.nsid or last
    numbers = []
    for group in map_.path_groups:
        for path in group.paths:
            port = ports.get(path.dev)
            if port and port.hctl and (text := port.hctl.rpartition(":")[2]).isdecimal():
                # the kernel keeps the bit of flat addressing, so it shows LUN 300 of an array as 16684
                number = int(text) & 0x3FFF if int(text) >> 14 == 1 else int(text)
                if number == last:
                    return last
                numbers.append(number)
    return min(numbers, default=last)
