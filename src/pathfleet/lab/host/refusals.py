"""What a host logs while the array refuses its writes or logins, in the words of Linux 6.12 and open-iscsi 2.1.11."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from pathfleet.lab.fabric.fabric import LiveLun, Nexus
from pathfleet.lab.host.journal import Journal
from pathfleet.lab.host.kernel import Kernel

#: iscsid tries to log in again after this time, and the lab's users write as often.
_RETRY_SECONDS: Final = 2
_REJECTIONS: Final = {
    "chap": (
        "Login failed to authenticate with target {target}",
        "session {session} login rejected: Initiator failed authentication with target",
    ),
    "acl": ("connection{session}:0 login rejected: initiator failed authorization with target",),
}
_CLOSED: Final = "(1020 - ISCSI_ERR_TCP_CONN_CLOSE: TCP connection closed)"


class Refusals:
    """The writes and logins of a host that fail. Without any, it schedules nothing."""

    def __init__(self, kernel: Kernel, journal: Journal) -> None:
        self._kernel = kernel
        self._fabric = kernel.fabric
        self._journal = journal
        #: The rejected logins of each session that has not recovered.
        self._attempts: dict[Nexus, int] = {}
        self._is_scheduled = False

    def retry(self) -> None:
        """Write and log in now, and again until the array takes both."""
        for lun in self._fabric.full:
            self._journal.of_kernel(*self._write_to_map(lun), *self._write_to_namespace(lun))
        for nexus in self._kernel.listed():
            self._log_in(nexus)
        has_work = self._fabric.full or self._fabric.rejections or self._attempts
        if has_work and not self._is_scheduled:
            self._is_scheduled = True
            self._kernel.clock.after(_RETRY_SECONDS, self._on_timer)

    def _on_timer(self) -> None:
        self._is_scheduled = False
        self.retry()

    def _write_to_map(self, lun: LiveLun) -> Iterator[str]:
        map_ = self._kernel.maps.get(lun.wwid)
        if map_ is None or not map_.open or map_.suspended or not map_.groups:
            return
        path = next((path for path in map_.groups[map_.current] if path.active and self._kernel.reads(path)), None)
        if path is None:
            return
        if path.nexus.transport == "nvme-tcp":
            yield _nvme_status(path.name)
        else:
            command = f"sd {path.hctl}: [{path.name}] tag#20"
            yield f"{command} FAILED Result: hostbyte=DID_OK driverbyte=DRIVER_OK cmd_age=0s"
            yield f"{command} Sense Key : Data Protect [current] "
            yield f"{command} Add. Sense: Space allocation failed write protect"
            yield f"{command} CDB: Write(10) 2a 00 00 00 08 00 00 00 08 00"
        yield _no_space(path.name, 0xCA00)
        yield _no_space(f"dm-{map_.minor}", 0x8800)

    def _write_to_namespace(self, lun: LiveLun) -> Iterator[str]:
        nvme = self._kernel.nvme
        head, usable = nvme.heads.get(lun), nvme.usable(lun)
        if head and head.open and usable:
            path = f"nvme{head.subsystem}c{nvme.controllers[usable[0]].number}n{head.number}"
            yield _nvme_status(path)
            yield _no_space(path, 0x2008800)

    def _log_in(self, nexus: Nexus) -> None:
        connection = f"connection{nexus.session}:0"
        if reason := nexus.rejection:
            self._journal.of_kernel(f" {connection}: detected conn error (1020)")
            self._journal.of_iscsid(
                *(text.format(target=nexus.node, session=nexus.session) for text in _REJECTIONS[reason]),
                f"Kernel reported iSCSI connection {nexus.session}:0 error {_CLOSED} state (1)",
            )
            if nexus not in self._attempts:
                self._journal.of_kernel(f" session{nexus.session}: session recovery timed out after 5 secs")
            self._attempts[nexus] = self._attempts.get(nexus, 0) + 1
        elif nexus in self._attempts and self._fabric.reachable(nexus):
            attempts = self._attempts.pop(nexus)
            self._journal.of_iscsid(f"{connection} is operational after recovery ({attempts} attempts)")


def _nvme_status(device: str) -> str:
    return f"{device}: I/O Cmd(0x1) @ LBA 2048, 8 blocks, I/O Error (sct 0x0 / sc 0x81) DNR "


def _no_space(device: str, flags: int) -> str:
    request = f"sector 2048 op 0x1:(WRITE) flags 0x{flags:x} phys_seg 1 prio class 2"
    return f"critical space allocation error, dev {device}, {request}"
