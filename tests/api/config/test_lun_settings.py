"""The settings of a LUN on a node ask multipathd once, and the executor only for its files."""

from __future__ import annotations

from pathfleet.core.config.drift import Effective
from pathfleet.core.config.node_setup import Seen, Setup
from pathfleet.core.config.outranking import MappedLun
from pathfleet.core.storage.tasks import ReadSetup
from pathfleet.executor.server.service import TaskSocket
from tests.api.site import site

CONFIG = "defaults {\n\tno_path_retry 7\n}\n"


class Files:
    """An executor with one local file."""

    def __init__(self):
        self.done = []

    async def do(self, task, **_):
        self.done.append(task)
        return Setup(Seen({}, earlier=(CONFIG,), paths=("/etc/multipath.conf",)))


async def test_a_setting_names_its_file(tmp_path):
    executor, asked = Files(), []

    async def effective():
        asked.append("multipathd")
        return Effective(CONFIG, "0.9.4", (MappedLun("3600a", "db"),))

    async with TaskSocket(executor, ()).open(tmp_path / "x"), site(name="a", executor=tmp_path / "x") as a:
        object.__setattr__(a.service, "effective", effective)
        object.__setattr__(a.service, "traffic", NoTraffic())
        object.__setattr__(a.service, "maps", lambda: asked.append("all rows"))
        said = await a.data("/nodes/a/multipath/settings/3600a")
    (retry,) = (row for row in said["settings"] if row["keyword"] == "no_path_retry")
    assert (retry["value"], retry["source"]) == ("7", "defaults, local multipath.conf")
    assert (asked, executor.done) == (["multipathd"], [ReadSetup(only_files=True)])


class NoTraffic:
    def luns(self, _node, _interval, only):
        assert only == "3600a"
        return ()
