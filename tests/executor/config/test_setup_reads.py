"""What a node reads for a preview and for the settings of one LUN."""

from __future__ import annotations

from collections import Counter

import pytest

from pathfleet.core.storage.tasks import ReadSetup
from pathfleet.executor.config.naming import read_setup
from pathfleet.lab.host.sysfs_tree import Tree
from pathfleet.system.facts import examine_disks
from pathfleet.system.maps.dropins import Files
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.maps.wwids import Wwids
from tests.executor.apply_bench import FRAGILE, lab, wwid
from tests.system.san import write

MAPS, PATHS, SESSIONS = 6, 4, 4
SITE = FRAGILE.replace(
    "count = 3, ", f'count = {MAPS}, size = "1G" }}, {{ name = "new", listed = false, in-use = false, '
)


@pytest.fixture
def reads(monkeypatch):
    """Count the reads of every sysfs by the name of the file."""
    counted, content, contents = Counter(), Sysfs.content, Sysfs.contents

    def one(self, path):
        counted[path.rpartition("/")[2]] += 1
        return content(self, path)

    def several(self, directory, paths):
        counted.update(paths)
        return contents(self, directory, paths)

    monkeypatch.setattr(Sysfs, "content", one)
    monkeypatch.setattr(Sysfs, "contents", several)
    monkeypatch.setattr(Sysfs, "real_path", lambda *_: pytest.fail("a link is enough"))
    return counted


async def setup_of(host, root, task, changed=None):
    Tree(host.node.kernel, root).write()
    for path, text in (changed or {}).items():
        write(root, path, text)
    files, wwids = Files(host.etc, host.state), Wwids(host.etc, host.state)
    return await read_setup(host.multipathd, files, wwids, Sysfs(root), task, root=root)


async def test_a_preview_reads_each_session_once_and_only_disks_without_a_map(tmp_path, reads):
    async with lab(tmp_path, SITE) as (host, _):
        setup = await setup_of(host, tmp_path / "sys", ReadSetup())
    assert (len(setup.names.maps), len(setup.luns)) == (MAPS, MAPS + 1)
    assert {lun: len(disks) for lun, disks in setup.bare.items()} == {wwid(host, "new"): PATHS}
    assert (reads["vendor"], reads["dev_loss_tmo"]) == (PATHS, SESSIONS)
    assert len(examine_disks.of_luns(tmp_path / "sys")) == (MAPS + 1) * PATHS


async def test_each_map_has_the_timers_of_its_own_sessions(tmp_path):
    async with lab(tmp_path, SITE) as (host, _):
        _, port = host.node.sysfs.parent_of(host.node.kernel.maps[wwid(host, "vm1")].paths[-1].name)
        slow_port = {f"class/fc_remote_ports/{port}/fast_io_fail_tmo": "77"}
        setup = await setup_of(host, tmp_path / "sys", ReadSetup(), slow_port)
    slow = [[path.get("fast_io_fail_tmo") for path in paths].count(77) for paths in setup.timers.values()]
    assert slow == [1] * MAPS


async def test_the_files_alone_need_no_sysfs_and_show_no_key(tmp_path, reads):
    async with lab(tmp_path, SITE) as (host, _):
        write(host.etc, "conf.d/key.conf", "defaults {\n\treservation_key 0xabc\n}")
        alone = (await setup_of(host, tmp_path / "sys", ReadSetup(only_files=True))).names
        assert not reads
        whole = (await setup_of(host, tmp_path / "sys", ReadSetup())).names
    assert (alone.files, alone.earlier, alone.ours) == (whole.files, whole.earlier, whole.ours)
    assert "reservation_key hidden" in alone.earlier[-1]


@pytest.mark.parametrize("bus", ["usb1", "ata1"])
def test_local_disks_with_one_wwid_are_no_lun_unless_a_map_has_them(tmp_path, bus):
    (tmp_path / "block").mkdir()
    for name, digit in ("sda", "a"), ("sdb", "a"), ("sdc", "c"):
        write(tmp_path, f"devices/{bus}/{name}/device/wwid", f"naa.{digit * 16}")
        (tmp_path / "block" / name).symlink_to(f"../devices/{bus}/{name}")
    assert [*examine_disks.disks_by_lun(Sysfs(tmp_path)).values()] == [("sdc",)]
    assert [*examine_disks.disks_by_lun(Sysfs(tmp_path), {"sdb"}).values()] == [("sdb",), ("sdc",)]
