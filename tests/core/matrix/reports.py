"""Parts of what a node publishes, and the column that they give."""

from __future__ import annotations

from pathfleet.core.matrix.column import Published, judge
from pathfleet.core.report import proxmox
from pathfleet.core.report.examination import Examination, LocalMatch, mark
from pathfleet.core.report.fabric import FabricReport, Initiator, Target, digest
from pathfleet.core.report.node import PublishedNodeInfo, Versions
from pathfleet.core.report.nvme import NvmeInfo
from pathfleet.core.report.report import NO_MAP, MapReport, Report
from tests.core.matrix.columns import NOW, OPTIMAL
from tests.proxmox import status

MAP, NAMESPACE = Report({"w": OPTIMAL}, NOW), Report({"eui.1": OPTIMAL}, NOW)
NVME = Published(NAMESPACE)
#: LUN w has two disks but no map, has I/O that stands still, or has a path to another LUN.
DISKS = Report({"w": MapReport(NO_MAP, 2, 2)}, NOW)
STALL = FabricReport(NOW, waiting=mark("w"))
MISLED = Examination(1, (LocalMatch("path-of-another-lun", "error", "lun", "w", ""),))


def agent(daemon="running", *, age=0, release="0.6.0", nvme_error=None, **more):
    """The information of an agent."""
    return PublishedNodeInfo(daemon, 0, Versions(release), nvme=NvmeInfo(1, nvme_error), time=NOW - age, **more)


RUNNING = agent()


def host(info=RUNNING, *, name="n1", online=True, clock=None, **published):
    """The column of a node that publishes these parts."""
    return judge(name, online, Published(info=info, **published), NOW, clock)


def pve(*luns, age=0, **more):
    """The report of Proxmox VE."""
    return proxmox.read(status.value(NOW - age, [*luns], **more))


def cabled(wwids, numbers="", *, transport="fc", letter="u"):
    """One connection to the array port 0x1, over which all these LUNs have the same letter."""
    ports = (Initiator("0xA", transport),), (Target("0x1"),)
    return FabricReport(
        NOW, *ports, ((0, 0, "up"),), profiles=(letter,), luns=((0, len(wwids)),), of=digest(wwids), numbers=numbers
    )
