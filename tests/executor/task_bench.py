"""A node with one LUN on two paths, for tasks on maps and volume groups."""

from contextlib import asynccontextmanager

from pathfleet.executor.storage.map_tasks import MapWork
from pathfleet.system.disks.lun_devices import Lun
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.process.program import Ended
from pathfleet.system.storage.lvm import LVM
from tests.fakes import FakeDaemon
from tests.replies import group, map_, path, reply
from tests.system.lvm_tools import Tools, report
from tests.system.nvme_recordings import restored
from tests.system.san import Node, write

WWID, OTHER = "3600a098038314c6c6e3f4b6f4c6c5a30", "3600a098038314c6c6e3f4b6f4c6c5a31"
NAMESPACE = "uuid.11111111-1111-4111-8111-111111111111"
MIB, GIB = 1 << 20, 1 << 30


class Array(Lun):
    """Stands in for SCSI commands, which a file cannot answer. `answers`: a path's state, another WWID or an error."""

    def __init__(self, node):
        super().__init__(node.sysfs, node.proc, node.dev)
        self.answers = {}

    def _answer(self, name):
        if isinstance(answer := self.answers.get(name, WWID), Exception):
            raise answer
        return answer

    def is_stale(self, path):
        return self._answer(path.device) == "denied"

    def is_served(self, name):
        return {"denied": False, "not ready": None}.get(self._answer(name), True)

    def completes_io(self, name):
        return bool(self.is_served(name))

    def rejecting(self, paths):
        return super().rejecting(filter(self.completes_io, paths))

    def leads_to(self, name, _wwid):
        return self._answer(name) if self.is_served(name) else None


class Host:
    """The kernel, multipathd and programs of the node, and the work on its maps."""

    def __init__(self, root, daemon):
        self.node, self.daemon = Node(root), daemon
        for number, name in enumerate(("sda", "sdb")):
            self.node.disk(name, hctl=f"{number}:0:0:1", naa=WWID[1:])
        self.node.map(WWID)
        self.fail_paths()
        self.array = Array(self.node)
        self.tools = Tools({"dmsetup": Ended(0, "0\n", ""), "blkid": Ended(2, "", ""), "pvs": report("pv")})
        self.maps = self.work_with(daemon.address)

    def work_with(self, socket):
        return MapWork(Multipathd(str(socket)), lun=self.array, lvm=LVM(self.tools, self.tools), run=self.tools)

    def fail_paths(self, *failed):
        """Make multipathd list exactly these paths as failed."""
        paths = (path(name, "failed", "faulty") if name in failed else path(name) for name in ("sda", "sdb"))
        self.daemon.replies["show maps json"] = reply(map_(WWID, group(*paths), sysfs="dm-3"))

    def resize(self, size, *devices):
        """Set the size of devices in bytes. None makes it unreadable."""
        for name in devices:
            write(self.node.sysfs, f"block/{name}/size", "" if size is None else size // 512)

    def connect_nvme(self, recording="healthy"):
        """Add NAMESPACE as nvme1n1 with 80 MiB, and a second namespace."""
        sysfs = self.node.sysfs
        restored(recording, sysfs)
        for block in sysfs.glob("block/nvme*"):
            (sysfs / "class/block" / block.name).symlink_to(block)
            (self.node.dev / block.name).touch()
            write(block, "device/rescan_controller", "")
        for controller in sysfs.glob("class/nvme/*"):
            write(controller, "rescan_controller", "")


@asynccontextmanager
async def running(root):
    async with FakeDaemon(str(root / "multipathd")) as daemon:
        yield Host(root, daemon)
