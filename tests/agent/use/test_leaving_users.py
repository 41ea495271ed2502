"""A user that leaves just before its LUN has released it, and one that leaves afterward has ended."""

import asyncio
import shutil

import pytest

from pathfleet.agent.use.last_users import LastUsers
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.report import MapReport
from pathfleet.system.maps.uevents import Uevent
from tests.system.processes import FILES, LUNS, MAP, NAMESPACE, host
from tests.truth import timelapse

POOL = {
    "run/udev/data/b252:0": "E:ID_FS_LABEL_ENC=tank\nE:ID_FS_UUID_ENC=42\nE:ID_FS_TYPE=zfs_member\n",
    "proc/1/mountinfo": FILES["proc/1/mountinfo"] + "5 1 0:51 / /tank rw - zfs tank rw\n",
    "proc/spl/kstat/zfs/tank/guid": "42\n",
}
EVENTS = {
    "close-volume": Uevent("change", "dm-1", is_close=True, of_volume=True),
    "deactivate": Uevent("remove", "dm-1"),
    "close-map": Uevent("change", "dm-0", is_close=True),
    "reload-map": Uevent("change", "dm-0"),
    "flush-map": Uevent("remove", "dm-0"),
    "fail": Uevent("change", "dm-0", "PATH_FAILED", valid_paths=0),
}
LOST = NodeReading(Daemon.RUNNING, gone=dict.fromkeys(LUNS, MapReport("failed", 0, 2)))


class Working(NodeReading, frozen=True):
    @property
    def devices(self):
        return LUNS


def ended(root, disk, steps, files=None):
    """Return the ended users of the LUN of a guest with this disk, which is lost after the steps."""
    reader = host(root, ("/usr/bin/kvm", "-id", "200", "-drive", f"file={disk}"), files or {})
    last_users, working = LastUsers(None, ""), Working(Daemon.RUNNING)

    async def work():
        last_users.see(working)
        last_users.completed(reader.read(LUNS), working)
        for step in steps.split():
            if step in EVENTS:
                last_users.hear(EVENTS[step])
            elif step == "read":
                last_users.completed(reader.read(LUNS), working)
            elif step == "export":
                shutil.rmtree(root / "proc/spl")
            elif step == "unmount":
                last_users.see_mounts((), working, lambda _: True)
            else:
                await asyncio.sleep(float(step))
        await asyncio.sleep(1)
        shutil.rmtree(root / "proc/77")
        return last_users.completed(reader.read({}), LOST).ended

    wwid = NAMESPACE if disk.startswith("/srv") else MAP
    return {user.name for user in timelapse.run(work()) if wwid in user.luns}


@pytest.mark.parametrize(
    ("disk", "steps", "is_ended"),
    [
        ("/dev/dm-1", "close-volume 1 fail", False),
        ("/dev/dm-1", "close-volume deactivate fail", False),
        ("/dev/dm-0", "close-map 1 fail", False),
        ("/dev/dm-1", "fail close-volume deactivate", True),
        pytest.param("/dev/dm-1", "close-volume 0.1 fail", True, id="the error precedes the uevent"),
        pytest.param("/dev/dm-1", "close-volume 1 read fail", True, id="another writer has closed it"),
        pytest.param("/dev/dm-1", "close-map 1 fail", True, id="LVM has closed the map"),
        ("/dev/dm-0", "reload-map 1 flush-map", True),
    ],
)
def test_a_guest_releases_a_lun_that_outlasts_its_device(tmp_path, disk, steps, is_ended):
    assert ended(tmp_path, disk, steps) == ({"VM 200"} if is_ended else set())


@pytest.mark.parametrize(("steps", "expected"), [("unmount", set()), ("", {"VM 200", "/srv/my images"})])
def test_an_unmount_releases_the_guests_with_files_on_it(tmp_path, steps, expected):
    assert ended(tmp_path, "/srv/my images/a.qcow2", steps) == expected


@pytest.mark.parametrize(
    ("steps", "is_ended"),
    [("export fail", False), pytest.param("fail", True, id="still imported"), ("fail read export", True)],
)
def test_an_exported_pool_releases_its_lun_together_with_its_guests(tmp_path, steps, is_ended):
    assert ended(tmp_path, "/tank/a.qcow2", steps, POOL) == ({"VM 200", "tank"} if is_ended else set())
