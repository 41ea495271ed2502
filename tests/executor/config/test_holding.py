"""A node applies an edit of the store only if a command would have made it without a question."""

import random

import pytest

from pathfleet.cluster.config import record as config_record
from pathfleet.core.config.configuration import FILE, OVERRIDES_FILE
from pathfleet.core.config.record import Files
from pathfleet.core.storage import storagecfg
from pathfleet.executor.config.follow import Follower
from tests.executor.apply_bench import UNLISTED, lab, wwid
from tests.fakes import Memory, MemoryStore

CUSTOM = 'blacklist {\n\twwid "^36ff"\n}\noverrides {\n\tfast_io_fail_tmo 7\n}\n'
TWO_LUNS = UNLISTED.replace("count = 3", "count = 2")


class Site:
    """A node that has applied the planned `files`. Its maps are idle, so nothing else keeps them."""

    def __init__(self, host, store, memory):
        self.host = host
        self.store = store
        self.memory = memory
        self.first = wwid(host, "vm1")
        self.last = wwid(host, "vm2")
        luns = f"wwid: {self.first}\n\talias one\n\nwwid: {self.last}\n\talias two\n\tno-path-retry 30\n"
        self.files = {
            FILE: f"defaults: defaults\n\tno-path-retry 12\n\n{luns}",
            OVERRIDES_FILE: CUSTOM,
            storagecfg.FILE: f"lvm: vms\n\tvgname vms\n\tbase san:{self.last}\n\nmultipath: san\n",
        }

    async def write(self, name, text):
        file = await self.store.read(name)
        await self.store.swap(name, text.encode(), file.revision if file else None)

    async def apply(self):
        return await Follower(MemoryStore("pve1", self.memory), self.host.applier).once()


@pytest.fixture
async def site(tmp_path):
    memory = Memory()
    async with lab(tmp_path, TWO_LUNS) as hosts, MemoryStore("pve1", memory) as store:
        site = Site(hosts[0], store, memory)
        planned = Files(site.files[FILE].encode(), CUSTOM.encode())
        async with config_record.recorded(site.store, Files(), planned):
            for name, text in site.files.items():
                await site.write(name, text)
        assert (await site.apply()).error is None
        site.host.close_maps()
        yield site


@pytest.mark.parametrize(
    ("name", "old", "new", "is_held"),
    [
        pytest.param(FILE, "defaults:", "# ours\ndefaults:", False, id="a comment"),
        pytest.param(FILE, "defaults:", "wwid: 3600f\n\ndefaults:", False, id="a new LUN"),
        pytest.param(FILE, "alias one\n", "alias one\n\tpaths-expected 4\n", False, id="expected paths"),
        pytest.param(FILE, "alias one", "alias uno", False, id="an alias, which renames no map"),
        pytest.param(OVERRIDES_FILE, "blacklist {", 'blacklist {\n\tdevnode "^nbd"', False, id="other devices"),
        pytest.param(FILE, "\tno-path-retry 30\n", "", True, id="less queueing"),
        pytest.param(FILE, "wwid: LAST", "wwid: 3600", True, id="a cut WWID"),
        pytest.param(OVERRIDES_FILE, '"^36ff"', '"^3"', True, id="hidden maps"),
        pytest.param(OVERRIDES_FILE, "7\n}\n", "", True, id="a cut section, which is invalid"),
    ],
)
async def test_an_edit_is_held_if_a_command_would_ask(site, name, old, new, is_held):
    before = site.host.tree()
    await site.write(name, site.files[name].replace(old.replace("LAST", site.last), new))
    outcome = await site.apply()
    assert (outcome.is_held, bool(outcome.error), site.host.tree() == before) == (is_held,) * 3


@pytest.mark.parametrize("name", [FILE, OVERRIDES_FILE, storagecfg.FILE])
async def test_no_cut_removes_a_map(site, name):
    whole = site.files[name]
    ends_of_lines = {at + 1 for at, letter in enumerate(whole) if letter == "\n"}
    cuts = [*ends_of_lines, 0, *random.Random(1).sample(range(len(whole)), 20)]
    random.Random(2).shuffle(cuts)
    for cut in cuts:
        await site.write(name, whole[:cut])
        await site.apply()
        assert {map_.uuid for map_ in await site.host.multipathd.maps()} == {site.first, site.last}, whole[:cut]
        assert all(map_.paths for map_ in site.host.node.kernel.maps.values()), whole[:cut]
