"""The first step for LUNs that lack paths over connections that work for other LUNs."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from pathfleet.core.doctor.problems.examined import Examined
from pathfleet.core.report.notes import port_name
from pathfleet.core.text.remedy import Steps, step, verbatim
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed

ACTION: Final = "rescan, then check the mapping"
WITH_AGENT: Final = "Run `pathfleet storage rescan`."
#: What `nvme ns-rescan` does, for each controller. The kernel skips those that are not live.
NAMESPACES: Final = "`echo 1 | tee /sys/class/nvme/nvme*/rescan_controller`"
#: Only this makes the kernel read the size and the write protection of known disks again.
#: The file is `rescan` for a SCSI path, and `rescan_controller` for an NVMe path.
PATHS_OF_MAP: Final = (
    "`for p in /sys/block/$(basename $(realpath /dev/mapper/MAP))/slaves/*; do echo 1 | tee $p/device/rescan*; done`"
)
MAPPING: Final = "If that adds no path, check that the array maps the LUN at all its ports to all ports of the node."


def steps(nodes: Iterable[str], examined: Examined) -> Steps:
    """Return the steps that scan for the missing paths of these nodes. SCSI hosts have other numbers on each."""
    first, *others = in_order(nodes)
    hosts, ports = examined.unscanned[first].hosts, examined.unscanned[first].ports
    named = (port_name(port[:100], examined.notes.target_name(port)).replace("`", "'") for port in ports)
    where = f"to {listed(named)}" if ports else f"of SCSI {listed(hosts)}"
    works = verbatim(f"On {first}, other LUNs work over further connections {where}.")
    if not examined.is_audit:
        return works, step(WITH_AGENT)
    files = " ".join(f"/sys/class/scsi_host/{host}/scan" for host in hosts)
    rest = f" Rescan {listed(others)} too." if others else ""
    return works, verbatim(f"Run `echo '- - -' | tee {files}` there.{rest}")
