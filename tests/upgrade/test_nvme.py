"""A node with release 0.2 and a node that reports NVMe namespaces show no false state of each other."""

import json

import pytest

from pathfleet.lab.fabric import faults, san_file
from pathfleet.lab.fabric.san import San
from pathfleet.store import open_store
from tests.patience import PROCESS_SECONDS, until
from tests.upgrade.previous import Member

pytestmark = pytest.mark.xdist_group("upgrade")


@pytest.mark.parametrize("previous", ["661ef4e"], indirect=True)
async def test_both_releases_side_by_side(tmp_path, previous):
    san = San(san_file.find("nvme"), sockets=lambda host: str(tmp_path / f"{host}.socket"), files=tmp_path / "files")
    namespace = san.fabric.lun("ns1").wwid
    faults.inflict(san, "unused", "vm3")  # I/O would fail its standby paths
    faults.inflict(san, "alua", "vm3", "array1=standby")
    san.clock.advance(60)
    async with san.running():
        old, new = Member(san.nodes["pve1"], tmp_path, previous), Member(san.nodes["pve2"], tmp_path)
        async with (
            open_store(old.environment["PATHFLEET_STORE"], node="operator") as store,
            old.running(),
            new.running(),
        ):
            await until(
                store.all_values,
                lambda found: sum("pathfleet" in of for of in found.values()) == 2,
                seconds=PROCESS_SECONDS,
            )
            seen = await old.json("status")
            assert ([len(lun["nodes"]) for lun in seen["luns"]], seen["causes"]) == ([2, 2, 2], [])
            assert (await old.json("impact", san.topology.arrays[1].node))["answer"] == "cannot-tell"
            # 0.2 rejects a response with a new flag, here `standby-only`
            maps = await until(
                lambda: old.json("node", "pve2"), lambda found: found["source"] == "agent", seconds=PROCESS_SECONDS
            )
            assert namespace in json.dumps(maps["answer"])
            seen = await new.json("status")
            assert (len(seen["luns"]), [node["maps-known"] for node in seen["nodes"]]) == (6, [False, True])
            await new.run("storage", "add", "multipath", "luns")
            ran = await new.run("storage", "add", "lvm", "flash", "--base", namespace, "--vgname", "flash")
            assert "pve1 does not read namespaces" in ran.err
