"""An array whose LUNs take a set time for a request, and have a set number open. Needs only the standard library.

Each argument is one step, such as `python3 -m guest.slow_disks 'delay 0 300'`. Disks 0 and 1 are LUNs over iSCSI, and
disks 2 and 3 are namespaces over NVMe/TCP. Both portals are optimized.
"""

import subprocess
import sys
from pathlib import Path

from . import nvmet, target
from .steps import STEP_SECONDS, run, settle, wait, write

#: An emulated host has the CPU time for about 100 requests a second.
MILLISECONDS = 150
DEPTH = 128
_SIZE_MIB = 32
_ISCSI_DISKS, _NVME_DISKS = (0, 1), (2, 3)
_NSIDS = dict(zip(_NVME_DISKS, nvmet.UUIDS, strict=True))
WWIDS = [*map(target.wwid, _ISCSI_DISKS), *(f"uuid.{uuid}" for uuid in nvmet.UUIDS.values())]


def serve():
    run("systemctl", "stop", "multipathd.socket", "multipathd")
    options = f"add_host={len(WWIDS)} per_host_store=1 dev_size_mb={_SIZE_MIB} ndelay={MILLISECONDS * 1_000_000}"
    run("modprobe", "scsi_debug", *options.split())
    wait("disks are missing", STEP_SECONDS, lambda: len(_disks()) == len(WWIDS), _disks)
    settle()
    for number in range(len(WWIDS)):
        write(_disks()[number] / "queue/scheduler", "none")
        write(_disks()[number] / "queue/wbt_lat_usec", 0)  # the throttling of writes would block a whole session
        depth(number, DEPTH)
        run("dmsetup", "create", f"disk{number}", "--table", _table(number, 0))
    _serve_iscsi()
    _serve_nvme()


def _disks():
    return sorted(Path("/sys/block").glob("sd*"))


def _table(number, milliseconds):
    return f"0 {_SIZE_MIB * 2048} delay /dev/{_disks()[number].name} 0 {milliseconds}"


def _serve_iscsi():
    target.serve(0, 0)
    for number in _ISCSI_DISKS:
        store = target.TARGET / f"core/iblock_0/lun{number}"
        store.mkdir(parents=True)
        write(store / "control", f"udev_path=/dev/mapper/disk{number}")
        write(store / "wwn/vpd_unit_serial", target.serial(number))
        write(store / "enable", 1)
        for portal in target.PORTALS:
            port = target.TARGET / f"iscsi/{target.IQN}/tpgt_{portal}/lun/lun_{number}"
            port.mkdir(parents=True)
            (port / "backstore").symlink_to(store)


def _serve_nvme():
    nvmet.target()
    for number, nsid in _NSIDS.items():
        namespace = nvmet.SUBSYSTEM / "namespaces" / nsid
        nvmet.write(namespace, buffered_io=0, device_path=f"/dev/mapper/disk{number}", enable=1)
    for portal, address in target.PORTALS.items():
        port = nvmet.ROOT / f"ports/{portal}"
        nvmet.write(port, addr_traddr=address)
        (port / "subsystems" / nvmet.NQN).symlink_to(nvmet.SUBSYSTEM)


def delay(number, milliseconds):
    """Add time to each request of a disk."""
    subprocess.run(["dmsetup", "reload", f"disk{number}", "--table", _table(int(number), milliseconds)], check=True)
    run("dmsetup", "resume", f"disk{number}")


def depth(number, requests):
    """Let a disk work on so many requests at a time. The others wait in the array."""
    write(_disks()[int(number)] / "device/queue_depth", requests)


if __name__ == "__main__":
    for step in sys.argv[1:]:
        name, *arguments = step.split()
        globals()[name](*arguments)
