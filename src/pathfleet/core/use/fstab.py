"""The LUNs that /etc/fstab needs on a node. Its examination publishes them as a trait, by mount point."""

from __future__ import annotations

from typing import Final

from pathfleet.core.facts.boot.facts import FSTAB, BootFacts
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.examination import MOUNTS, Examination, mark, trait, values_in
from pathfleet.core.use.reports import last_reported

#: Stands for the LUN of an optional line whose device was never seen, such as an unplugged backup disk.
_NO_LUN: Final = "none"


def traits(boot: BootFacts | None, earlier: Examination | None) -> dict[str, str]:
    """Return the trait by its name, or nothing if fstab is unknown.

    The device of a line disappears with its LUN, so such a line keeps its `earlier` LUNs.
    """
    if boot is None or FSTAB in boot.unread:
        return {}
    earlier_luns = dict(values_in(earlier.traits.get(MOUNTS, ""))) if earlier else {}
    entries = [trait({mount.place: mount.luns}) for mount in boot.mounts]
    for place in boot.deviceless:
        if luns := [lun for lun in earlier_luns.get(place, ()) if lun != mark(_NO_LUN)]:
            entries.append("".join(luns) + trait({place: ()}))
        else:
            entries.append(trait({place: [_NO_LUN] if place in boot.dispensable else []}))
    return {MOUNTS: "|".join(sorted(entries))}


def mount_points(wwid: str, column: Column) -> list[str]:
    """Return the mount points that are known to need a LUN.

    A store can lose the earlier examination with a boot, so the LUNs of a line's last mount count too.
    """
    last_mounts = {user.name for user in last_reported(column).ended if wwid in user.luns}
    luns_by_place = _published(column) or {}
    return [place for place, luns in luns_by_place.items() if mark(wwid) in luns or place in last_mounts]


def may_need(wwid: str, column: Column) -> bool:
    """Return whether fstab is unknown, or `has_unseen_device` while the node lacks this LUN."""
    return _published(column) is None or (wwid not in column.maps and has_unseen_device(column))


def has_unseen_device(column: Column) -> bool:
    """Return whether fstab is known to have a line without `nofail` whose device was never seen."""
    return not all((_published(column) or {}).values())


def _published(column: Column) -> dict[str, list[str]] | None:
    examination = column.published.examination
    if examination is None or MOUNTS not in examination.traits:
        return None
    return {place: luns for place, luns in values_in(examination.traits[MOUNTS]) if place}
