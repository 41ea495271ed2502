"""A failed read in the output of the script counts if something has the LUN open."""

import pytest

from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.bundle.anonymize import Anonymizer
from tests.features.audit.facts import host
from tests.features.audit.hosts import captured, wwid

NOW = 1_797_768_000
VOLUME = {
    "sys/block/dm-1/holders/dm-5": "",
    "sys/block/dm-5/slaves/dm-1": "",
    "sys/block/dm-5/dm/name": "san-disk",
    "sys/block/dm-5/dm/uuid": "LVM-abc",
}
PARTITION = VOLUME | {"sys/block/dm-5/dm/uuid": f"part1-mpath-{wwid(1)}"}
QEMU = {"proc/70/comm": "kvm"}
#: The files of a host, the device that QEMU has open, and the result. `info` is the output of dmsetup.
CASES = {
    "unused": ({"info": "1:0"}, None, "healthy"),
    "closed volume": (VOLUME | {"info": "1:1\n5:0"}, None, "healthy"),
    "open volume": (VOLUME | {"info": "1:1\n5:1"}, None, "error"),
    "open beside its partition": (PARTITION | {"info": "1:2\n5:0"}, None, "error"),
    "guest on a volume": (VOLUME | QEMU, "dm-5", "error"),
    "guest elsewhere": (QEMU, "dm-9", "healthy"),
    "volume without root": (VOLUME, None, "unknown"),
    "partition without root": (PARTITION, None, "healthy"),
    "guest without root": (QEMU, None, "unknown"),
}


def with_failed_read(printed, status):
    log = f"kernel 1 {NOW} {NOW} 1 {status} error, dev dm-1, sector 8 op 0x0:(READ) flags 0x0\nnow {NOW}\n"
    before = printed.partition("#pathfleet condensed")[0].removesuffix("#pathfleet end\n")
    return captured(a=f"{before}#pathfleet condensed\n{log}#pathfleet end\n")[0]


@pytest.mark.parametrize("case", CASES)
def test_a_failed_read_counts_unless_the_lun_is_unused(tmp_path, case):
    files, opened, result = CASES[case]
    if opened:
        (tmp_path / "proc/70/fd").mkdir(parents=True)
        (tmp_path / "proc/70/fd/9").symlink_to(f"/dev/{opened}")
    printed = host(tmp_path, files, wwids=(1, 1, 2, 3))
    failed = with_failed_read(printed, "I/O")
    captures = failed, Anonymizer().capture(failed), with_failed_read(printed, "reservation conflict")
    assert [Audited([capture]).document().result for capture in captures] == [result, result, "healthy"]
