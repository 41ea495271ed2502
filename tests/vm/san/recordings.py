"""What sysfs and multipathd show during each fault. tests/lab/host/test_kernel_recordings.py compares the lab with it.

A recording is an archive with the output of the audit's script for each case and moment. `record.py` makes it.
"""

import tarfile
from collections.abc import Iterator
from functools import cache
from pathlib import Path

from pathfleet.lab.fabric.topology import Applied
from tests.vm.san.sans import LOSS_SECONDS, fault

DIRECTORY = Path(__file__).parents[2] / "data/kernel"

_EVERYWHERE = (
    *(f"break {part}" for part in ("ha", "a1", "ha>a1", "ct1", "switch-a", "array")),
    "break ha, break ct1",
    "unused one, break array",
    "unmap one",
    "detach one guest",
    "swap one",
    *(f"alua one {part}={state}" for part in ("ct1", "array") for state in ("standby", "unavailable")),
    "lag a1",
    "drop a1",
    "resize one 128M",
)
_OF_SESSIONS = ("logout a1", "unused one, logout array")
_OF_MAPS = (
    "offline guest:ha>a1:one",
    "suspend one guest",
    "dead guest",
    "dead guest, break a1",
    "hung guest",
    "reuse one",
    "clone one two",
)
CASES = {
    "fc": (*_EVERYWHERE, *_OF_MAPS),
    "iscsi": (*_EVERYWHERE, *_OF_SESSIONS, *_OF_MAPS, "alua two ct2=standby, break ct1"),
    "nvme-tcp": (*_EVERYWHERE, *_OF_SESSIONS),
}


def moments(transport: str, case: str) -> Iterator[tuple[str, list[Applied], int]]:
    """Yield the name of each moment, its faults, and the seconds since the previous one."""
    faults = [*map(fault, case.split(", "))]
    kinds = {each.fault for each in faults}
    cuts = kinds & {"break", "drop"}
    yield "before", [], 0
    yield "during", faults, 18 if cuts else 40 if "clone" in kinds else 8
    if cuts:
        # NVMe counts attempts instead of time, and SCSI tries several resets before it gives up a silent FC port
        longer = 150 if (transport, kinds) == ("fc", {"drop"}) else 20 * (transport == "nvme-tcp")
        yield "removed", faults, LOSS_SECONDS + longer
    yield "repaired", [], 8


@cache
def recorded(transport: str) -> dict[str, bytes]:
    """Return the captures of a transport by `CASE/MOMENT`."""
    with tarfile.open(DIRECTORY / f"{transport}.tar.xz") as archive:
        return {member.name: archive.extractfile(member).read() for member in archive}
