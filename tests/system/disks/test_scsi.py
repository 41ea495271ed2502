"""The refusals of a path that its hardware handler ends (the kernel's drivers/scsi/device_handler)."""

import pytest

from pathfleet.system.disks.scsi import _Disk, _Reply

PASSIVE = {"emc": (2, 4, 3), "hp_sw": (2, 4, 2), "rdac": (5, 0x94, 1)}
#: Formatting, incompatible firmware, a failed LUN, no such LUN, and no reply.
BROKEN = ((2, 4, 4), (2, 4, 0x81), (4, 0x3E, 1), (5, 0x25, 0), (0, 0, 0))


@pytest.mark.parametrize("handler", PASSIVE)
def test_a_handler_activates_only_a_passive_path(handler):
    disk, senses = _Disk(-1, 30, handler), (*PASSIVE.values(), *BROKEN)
    assert [sense for sense in senses if disk.can_be_activated(_Reply(None, 2, sense))] == [PASSIVE[handler]]
