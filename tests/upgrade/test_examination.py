"""A node with release 0.3 and a node that examines itself show no false state of each other."""

import pytest

from pathfleet.core.report import examination
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.san import San
from pathfleet.store import open_store
from tests.patience import PROCESS_SECONDS, until
from tests.upgrade.previous import Member

pytestmark = pytest.mark.xdist_group("upgrade")

SAN = """
    name = "site"
    switches = [{name = "switch-a", fabric = "a"}, {name = "switch-b", fabric = "b"}]
    arrays = [{name = "array1"}]
    hosts = [{name = "pve", count = 2}]
    luns = [{name = "db", size = "9G"}, {name = "data", size = "9G", mount = "/data"}]
"""


def warnings(status):
    return [problem for problem in status["problems"] if problem["plugin"] == "WARNING"]


@pytest.mark.parametrize("previous", ["bad5276"], indirect=True)
async def test_the_older_node_is_named_as_not_examined_and_reads_the_newer_one(tmp_path, previous):
    san = San(san_file.load(SAN), sockets=lambda host: str(tmp_path / f"{host}.socket"), files=tmp_path / "files")
    async with san.running():
        old, new = Member(san.nodes["pve1"], tmp_path, previous), Member(san.nodes["pve2"], tmp_path)
        async with (
            open_store(old.environment["PATHFLEET_STORE"], node="operator") as store,
            old.running(),
            new.running(),
        ):
            await until(
                store.all_values,
                lambda found: "pathfleet" in found.get("pve1", ()) and examination.KEY in found.get("pve2", ()),
                seconds=PROCESS_SECONDS,
            )
            seen = await until(lambda: new.json("status"), warnings, seconds=PROCESS_SECONDS)
            (problem,) = warnings(seen)
            assert (problem["code"], problem["nodes"]) == ("component-device-in-use", ["pve2"])
            assert [each["nodes"] for each in seen["unexamined"] if "upgrade" in each["why"]] == [["pve1"]]
            assert (await new.run("accept", problem["short-id"], "--days", "1", "--yes")).code == 0

            seen = await old.json("status")
            assert (seen["problems"], [node["warnings"] for node in seen["nodes"]]) == ([], [[], []])
            diagnosis = await old.json("doctor")
            assert diagnosis["examined"] == ["pve1", "pve2"]
            found = [each["nodes"] for each in diagnosis["findings"] if each["code"] == "component-device-in-use"]
            assert ["pve1"] in found
