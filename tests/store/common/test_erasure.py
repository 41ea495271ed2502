"""`store forget --everything` deletes all that pathfleet has written, and nothing else."""

import ast
import asyncio
import importlib
import time
from pathlib import Path

import pytest

import pathfleet
from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.store import node_removal, store_files
from pathfleet.cluster.store.erasure import erase
from pathfleet.cluster.view import forgotten
from pathfleet.core.report import node
from pathfleet.core.text.plan import Dangerous
from pathfleet.core.wire import wire
from pathfleet.errors import Busy
from pathfleet.store import aside_name, open_store
from pathfleet.stored import ROUTES_FILE
from tests.cli.commands import run
from tests.fakes import MemoryStore
from tests.proxmox import value

SOURCE = Path(pathfleet.__file__).parent
FOREIGN = {"datacenter.cfg", "priv/token.cfg", "other.json", "pathfleet-backup.json"}
SHARED = {"multipath.cfg", "multipath-overrides.conf", "storage.cfg"}
#: These write a file that their caller or a list names. The check removes its own.
WRITING_ANY_FILE = {
    "cluster.config.config_files",
    "features.etcd_setup.node_setup",
    "cluster.store.check",
    "cluster.store.erasure",
    "cluster.store.repair",
    "cluster.store.restore",
    "executor.platform.store_work",
    "lab.demo.demo",
}


def info(age=0):
    return wire.stamp(node.content(node.NodeInfo("running", 1, node.Versions())), int(time.time()) - age)


async def fill(store):
    await store.put(node.KEY, info())
    for name in (*store_files.WRITTEN, *FOREIGN, aside_name(ROUTES_FILE, b"x"), aside_name("storage.cfg", b"x")):
        await store.swap(name, b"{}", None)


def test_the_list_has_each_file_that_the_source_writes():
    written = set()
    for path in SOURCE.rglob("*.py"):
        module = ".".join(path.relative_to(SOURCE).with_suffix("").parts)
        text = path.read_text()
        if (
            module.startswith("store.")
            or module in WRITING_ANY_FILE
            or not ("swap(" in text or "change_file(" in text)
        ):
            continue
        for call in (call for call in ast.walk(ast.parse(text)) if isinstance(call, ast.Call)):
            place = {"swap": 0, "change_file": 1}.get(ast.unparse(call.func).rpartition(".")[2])
            if place is not None:
                names = vars(importlib.import_module(f"pathfleet.{module}"))
                written.add(eval(ast.unparse(call.args[place]), names))
    assert written | SHARED == {*store_files.WRITTEN}


@pytest.mark.parametrize("has_proxmox_multipath", [False, True])
async def test_only_the_files_of_others_stay(a, has_proxmox_multipath):
    await fill(a)
    theirs = {"multipath": value(time.time())} if has_proxmox_multipath and a.is_proxmox else {}
    for key, content in theirs.items():
        await a.put(key, content)
    before = {*await a.file_names()}
    assert await erase(a, Consent(dry_run=True), stopped_here="a") == []
    assert {*await a.file_names()} == before
    await erase(a, Consent(), stopped_here="a")
    staying = {*FOREIGN, *(SHARED if theirs else ["storage.cfg"] if a.is_proxmox else [])}
    if a.is_proxmox:  # as the package does when it is removed
        assert await node_removal.forget(a, "a", Consent(), stopped_here="a") is None
    assert {*await a.file_names()} - {"corosync.conf"} == staying
    assert await a.values("a") == theirs
    assert await erase(a, Consent(), stopped_here="a") == []


@pytest.mark.parametrize(
    ("here", "age", "is_forgotten", "force", "error"),
    [
        pytest.param(None, None, False, True, Busy, id="this agent runs"),
        pytest.param("a", 0, False, True, Busy, id="another agent runs"),
        pytest.param("a", 3600, False, False, Dangerous, id="another agent can return"),
        pytest.param("a", 3600, False, True, None, id="the admin knows better"),
        pytest.param("a", 0, True, False, None, id="its package was just removed"),
        pytest.param("a", None, False, False, None, id="it never had an agent"),
    ],
)
async def test_no_agent_may_be_left_to_miss_the_files(here, age, is_forgotten, force, error):
    async with MemoryStore("a") as a, MemoryStore("b", a.memory) as b:
        await a.swap(ROUTES_FILE, b"{}", None)
        await b.alive()
        if age is not None:
            await b.put(node.KEY, info(age))
        if is_forgotten:
            await forgotten.forget(a, "b", int(time.time()), keeps_users=False)
        if error:
            with pytest.raises(error):
                await erase(a, Consent(force=force), stopped_here=here)
        else:
            await erase(a, Consent(force=force), stopped_here=here)
        assert await a.file_names() == ([ROUTES_FILE] if error else [])


def test_the_command_asks_and_also_deletes_the_copies_of_the_node(tmp_path):
    async def filled():
        async with open_store(settings["store"], node="a") as store:
            await fill(store)

    copies = tmp_path / "store-copies.json"
    copies.touch()
    settings = {"node": "a", "store": f"sqlite://{tmp_path}/cluster.db", "state_directory": str(tmp_path)}
    settings["api_socket"] = str(tmp_path / "api.sock")
    asyncio.run(filled())
    for words, code in (("", 64), ("a --everything --yes", 64), ("--everything", 69), ("--everything --dry-run", 0)):
        assert (run("store", "forget", *words.split(), **settings).code, copies.exists()) == (code, True)
    ran = run("store", "forget", "--everything", "--yes", **settings)
    assert (ran.code, ROUTES_FILE in ran.out, copies.exists()) == (0, True, False)
