"""Clusters with a problem that an examination finds."""

from __future__ import annotations

from msgspec.structs import replace

from pathfleet.core.alerts.from_problems import of_problems
from pathfleet.core.doctor.diagnosis import problems
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.facts.node_facts import Holder, Lvm, LvmDevice
from pathfleet.core.report import examination
from pathfleet.core.report.report import Report
from tests.core.examined import NOW, OTHER, SIZE, WWID, column, disk, facts, healthy, info, lvm, map_

ON_A_PATH = facts(lvm=lvm(LvmDevice("sda", "uuid-2", "san")))
#: A logical volume right on a path.
VOLUME = Holder("dm-5", "vg-x", "LVM-1")


def cluster(*results, **more):
    """Return nodes a, b, … that published these results, each through its value."""
    decoded = (examination.decode(examination.encode(each)) for each in results)
    return Examined(
        NOW, {name: column(name, examination=each, **more) for name, each in zip("abc", decoded, strict=False)}
    )


def on_a(**more: object) -> Examined:
    """The healthy cluster, with something else on node a."""
    return healthy(facts={"a": facts("a", **more), "b": facts("b")})


def alerts(examined):
    return {condition.kind: condition.severity for condition in of_problems(problems(examined), examined)}


#: A cluster for each finding, with its code.
PROBLEMS = [
    ("single-path", on_a(maps=(map_(WWID, None, "sda", paths_active=1, paths_total=1),))),
    ("single-domain", on_a(maps=(map_(flags=("single-domain",)),))),
    ("map-size-differs", on_a(disks=(disk("sda", size=2 * SIZE), disk("sdb", size=2 * SIZE)))),
    ("map-size-differs", on_a(disks=(disk("sda"), disk("sdb", size=2 * SIZE)))),
    ("serial-differs", on_a(disks=(disk("sda"), disk("sdb", serial="2")))),
    ("duplicate-wwid", on_a(disks=(disk("sda"), disk("sdb", product="OTHER")))),
    ("duplicate-wwid", on_a(disks=(disk("sda", vendor="X"), disk("sdb", vendor="X")))),
    ("unmanaged-map", on_a(maps=(map_(listed=False, flags=("unmanaged",)),))),
    ("queues-for-ever", on_a(maps=(map_(queues=True),))),
    ("lvm-on-component-device", on_a(lvm=Lvm((LvmDevice("sdb", "uuid-1", "vg"),)))),
    ("lvm-on-component-device", on_a(disks=(disk("sda", holders=(VOLUME,)), disk("sdb")))),
    ("component-device-in-use", on_a(disks=(disk("sda", mounts=("/srv",)), disk("sdb")))),
    ("component-device-in-use", on_a(disks=(disk("sda", holders=(Holder("md0"),)), disk("sdb")))),
    ("path-of-another-lun", on_a(disks=(disk("sda", answered=OTHER), disk("sdb", answered=WWID)))),
    ("disk-in-two-maps", on_a(maps=(map_(), map_(OTHER, None, "sdb")))),
    ("lvm-filter-missing", on_a(lvm=lvm(LvmDevice("sda")))),
    ("lvm-filter-missing", on_a(lvm=lvm(detection=False))),
    ("duplicate-pv", on_a(lvm=lvm(LvmDevice("dm-9", "uuid-1", "vg", duplicate=True)))),
    ("version-spread", on_a(version="0.11.1")),
    ("version-defects", on_a(version="0.8.8")),
    ("clock-skew", healthy(facts={"a": replace(facts("a"), time=NOW - 300), "b": facts("b")})),
    ("clock-skew", healthy(columns={"a": column(info=info(), report=Report({}, NOW + 400))}, facts={})),
    ("report-stale", healthy(columns={"a": column(report=Report({}, NOW - 400))}, facts={})),
    ("report-unreadable", healthy(columns={"a": column(trouble="not JSON")}, facts={})),
    ("daemon-not-running", on_a(daemon="not-running", reason="gone")),
    ("daemon-cannot-tell", on_a(daemon="not-responding", reason="it hangs")),
]
