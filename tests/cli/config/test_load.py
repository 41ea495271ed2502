"""`pathfleet config export` and `config load` on whole clusters."""

import asyncio
import re
import threading

import click
import pytest

from pathfleet.core.config import configuration
from pathfleet.core.report import notes
from pathfleet.settings import load
from pathfleet.store import open_store
from tests.cli.commands import run
from tests.manual.reader import skip_pauses
from tests.truth.admin import ISCSI, rehearse, site

pytestmark = pytest.mark.system

NEW_LUNS = '[[luns]]\nname = "new"\nsize = "1G"\ncount = 10\nin-use = false\nlisted = false\n'


async def exported(admin):
    return (await admin.types("config export")).out


async def rollouts(admin):
    return sum(change["before"] != change["after"] for change in await admin.reads("config history"))


def saved(admin, text):
    file = admin.directory / "san.yaml"
    file.write_text(text)
    return file


def test_ten_luns_a_default_and_a_name_take_one_rollout():
    async def work(admin):
        await admin.types("config import --yes --no-canary")
        await asyncio.sleep(60)
        before = await exported(admin)
        assert (await admin.reads(f"config load {saved(admin, before)} --dry-run", code=0))["differs"] is False
        wwids = [admin.wwid(f"new{number}") for number in range(1, 11)]
        luns = "".join(f"  {wwid}:\n    alias: new{number}\n" for number, wwid in enumerate(wwids))
        text = before.replace("\nluns:\n", f"\nluns:\n{luns}").replace("names: {}", "names:\n  fabric:A: off")
        file = saved(admin, text.replace("\ndefaults:\n", "\ndefaults:\n  verbosity: 3\n"))
        assert (await admin.reads(f"config load {file} --dry-run", code=0))["differs"] is True
        changes = await rollouts(admin)

        await admin.types(f"config load {file}")  # it removes nothing, so it needs no answer
        await asyncio.sleep(120)
        assert await rollouts(admin) == changes + 1
        await admin.types("config status")
        for node in ("pve1", "pve2"):
            maps = (await admin.types("maps", on=node)).out
            assert all(f"new{number}" in maps for number in range(10))
        assert await admin.reads("name list") == {"fabric:A": "off"}
        assert "no change" in (await admin.types(f"config load {file}")).err

        taken = saved(admin, "version: 1\nnames:\n  fabric:A: PVE2\nend: true\n")
        assert "line 3: 'PVE2' stands for node:pve2" in (await admin.types(f"config load {taken}", code=64)).err
        assert "Confirm that with --yes" in (await admin.types(f"config load {saved(admin, before)}", code=69)).err
        in_use = re.sub(rf"  '?{admin.wwid('vm1')}'?:\n(    .*\n)*", "", before)
        refused = await admin.types(f"config load {saved(admin, in_use)} --yes", code=69)
        assert f"uses LUN {admin.wwid('vm1')}" in refused.err
        await admin.types(f"config load {saved(admin, before)} --yes")
        assert await exported(admin) == before

    rehearse(site(hosts=2) + NEW_LUNS, work)


def test_a_second_cluster_takes_the_file_although_it_lacks_the_components_and_luns():
    files = []

    async def on_first(admin):
        array = re.search(r"array:\S+", (await admin.types("fabric list")).out)[0]
        controllers = [f"{array.replace('array', 'controller', 1)}/{number}" for number in (1, 2)]
        for line in (
            f"config lun add {admin.wwid('new1')} --yes",
            "config set verbosity=3 reservation-key=0xc0ffee --yes",
            f"name set {array} pure",
            "name set fabric:A left",
            f"fabric on-demand {array} --yes",
            f"fabric join {' '.join(controllers)} --yes",
        ):
            await admin.types(line)
        files.append(await exported(admin))

    async def on_second(admin):
        file = saved(admin, files[0])
        refused = await admin.types(f"config load {file} --yes", code=69)
        assert re.search(r"line \d+: no node sees a LUN", refused.err)
        assert await admin.reads("name list") == {}
        loaded = await admin.types(f"config load {file} --yes --force")
        assert "the cluster has no array:" in loaded.err
        await asyncio.sleep(120)
        assert await exported(admin) == files[0]
        assert (await admin.reads(f"config load {file} --dry-run", code=0))["differs"] is False
        assert await admin.verdict() == "OK"

    rehearse(site(hosts=1) + NEW_LUNS, on_first)
    assert "c0ffee" not in files[0]
    rehearse(site(ISCSI, hosts=2).replace("array1", "array2"), on_second)


@pytest.mark.parametrize(
    ("name", "content"),
    [
        (configuration.FILE, b"defaults: defaults\n\tverbosity 1\n"),
        (notes.FILE, notes.encode(notes.Notes(names={"fabric:B": "other"}))),
    ],
)
def test_a_change_by_another_admin_while_the_question_waits_stays(monkeypatch, name, content):
    async def work(admin):
        async def interfere():
            async with open_store(load(admin.demo.settings_file("pve1")).store, node="pve1") as store:
                file = await store.read(name)
                await store.swap(name, content, file and file.revision)

        def answer(_question):
            other = threading.Thread(target=asyncio.run, args=[interfere()])
            other.start()
            other.join()
            return True

        await admin.types("config set verbosity=2 --yes")
        monkeypatch.setattr(click, "confirm", lambda question, **_: answer(question))
        file = saved(admin, "version: 1\ndefaults: {max-fds: 9999}\nnames: {fabric:A: left}\nend: true\n")
        assert " changed " in (await admin.types(f"config load {file}", answers="y", code=69)).err
        assert not re.search("max-fds|left", await exported(admin))

    rehearse(site(hosts=1), work)


def test_a_file_from_windows_or_a_pipe_is_read(tmp_path):
    settings = {"store": f"sqlite://{tmp_path}/cluster.db", "node": "pve1", "state_directory": str(tmp_path)}
    text = "version: 1\r\nnames:\r\n  cluster: Zürich\r\nend: True"
    for encoding, outcome in (("utf-16", "written"), ("utf-8-sig", "no change")):
        ran = run("config", "load", "-", stdin=text.encode(encoding), **settings)
        assert (ran.code, outcome in ran.both) == (0, True), ran
    assert "names:\n  cluster: Zürich\n" in run("config", "export", **settings).out


def test_an_old_file_does_not_undo_a_retirement(monkeypatch):
    async def work(admin):
        skip_pauses(monkeypatch)
        lun = admin.wwid("spare")
        await admin.types("config import --yes --no-canary")
        await asyncio.sleep(60)
        file = saved(admin, await exported(admin))

        async def is_refused(advice):
            error = (await admin.types(f"config load {file} --yes", code=69)).err
            assert "rescan" not in error
            return re.search(rf"line \d+: LUN {lun} was retired.*{advice} {lun}", error)

        await admin.types(f"storage retire {lun} --node pve2 --yes")
        await asyncio.sleep(90)
        assert await is_refused("on pve2.*config lun set")
        await admin.types(f"storage retire {lun} --yes")
        assert await is_refused("delete.*config lun add")
        await admin.types("storage rescan")
        assert await is_refused("delete.*config lun add")
        await admin.types(f"config lun add {lun} --yes")
        await asyncio.sleep(90)
        await admin.types(f"config load {file} --yes")

    rehearse(site(hosts=2), work)


def test_an_edit_that_the_nodes_hold_back_is_not_exported():
    async def work(admin):
        await admin.types("config import --yes --no-canary")
        await asyncio.sleep(60)
        whole = await exported(admin)
        async with open_store(load(admin.demo.settings_file("pve1")).store, node="pve1") as store:
            file = await store.read(configuration.FILE)
            await store.swap(configuration.FILE, file.content.rpartition(b"wwid:")[0], file.revision)
        await admin.problem("config-held")
        refused = await admin.types("config export", code=69)
        assert (refused.out, "pathfleet config revert" in refused.err) == ("", True)
        await admin.types(f"config load {saved(admin, whole)} --yes")
        await asyncio.sleep(60)
        assert await exported(admin) == whole

    rehearse(site(hosts=1), work)
