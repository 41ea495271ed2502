"""Backups go from every store to every other, and damaged files are kept."""

import asyncio
import itertools
import json
import re
import shutil
import sqlite3
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from functools import partial
from pathlib import Path

import pytest
from msgspec.structs import replace

import pathfleet
from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.config import config_files
from pathfleet.cluster.config import record as config_record
from pathfleet.cluster.config.plan import BadOverrides
from pathfleet.cluster.platform import proxmox_change
from pathfleet.cluster.store import backup, restore, store_files, tokens
from pathfleet.cluster.store.copies import Copies
from pathfleet.cluster.store.repair import repair
from pathfleet.core.alerts import routes
from pathfleet.core.config import record
from pathfleet.core.config.rollout import stages
from pathfleet.core.doctor import mutes
from pathfleet.core.storage import unfinished_work
from pathfleet.core.text.plan import Dangerous
from pathfleet.errors import Conflict, Malformed, StoreUnavailable, Unreachable
from pathfleet.store import aside_name
from tests.cli.commands import run
from tests.cluster.proxmox_lab import QUICK, running
from tests.executor.apply_bench import wwid
from tests.fakes import MemoryStore
from tests.proxmox import pvesh
from tests.truth.timelapse import in_simulated_time

LUN = "3600a098038314c6c6e3f4b6f4c6c5a30"
FILES = {
    "multipath.cfg": f"# caf\xe9\ndefaults: defaults\n\tno-path-retry 7\n\nwwid: {LUN}\n\tnodes a\n".encode("latin-1"),
    "multipath-overrides.conf": b'blacklist {\n\tdevnode "^zd"\n}\n',
    "storage.cfg": f"multipath: san\n\nlvm: guests\n\tvgname guests\n\tbase san:{LUN}\n".encode(),
    tokens.FILE: b'{"tokens":{"ci":{"hash":"5ec2e7","role":"admin","created":1}}}',
    routes.FILE: routes.encode({"chat": routes.Route("json://me:5ec2e7@localhost/hook")}),
    mutes.FILE: mutes.encode([mutes.Mute("single-path", 1 << 33, "by design")]),
}
SAVED = backup.Backup("pathfleet-backup", 1, "0.3.0", 1_800_000_000, False, FILES)


class Offline:
    async def do(self, node, _task):
        raise Unreachable(f"{node} is offline")


def saved_with(files):
    return replace(SAVED, files=FILES | files)


async def restored(store, saved=SAVED, nodes=None, *, consent=None, with_tokens=True):
    saved = backup.decode(backup.encode(saved).decode(), "saved")
    # the nodes of these tests are offline
    consent = consent or Consent(force=True)
    return await restore.restore(store, nodes or Offline(), saved, consent, print, with_tokens=with_tokens)


async def contents(store):
    return {name: file.content for name, file in (await store_files.read(store, tuple(FILES))).items()}


@pytest.fixture
async def store():
    async with MemoryStore() as opened:
        yield opened


async def test_a_backup_goes_into_each_empty_store_and_out_again(a, store):
    planned = await restored(a)
    wanted = {name: content for name, content in FILES.items() if not (a.is_proxmox and name == "storage.cfg")}
    assert await contents(a) == wanted
    assert any("storage guests is not restored" in each for each in planned.warnings) is a.is_proxmox
    assert "5ec2e7" not in str(planned)
    roll = stages.decode((await a.read(stages.FILE)).content)
    assert (roll.digest, roll.no_canary) == ((await config_files.read(a)).combined_digest, False)
    assert not (await restored(a)).written

    await restored(store, await backup.take(a, 0))
    assert await contents(store) == wanted
    history = (await config_record.read(a)).changes
    assert (await config_record.read(store)).changes[: len(history)] == history

    await a.swap(routes.FILE, b'{"routes', (await a.read(routes.FILE)).revision)
    moved = (await repair(a, Consent(), Copies(Path("/nonexistent"), ""))).moved
    assert ((await a.read(moved[routes.FILE])).content, await a.read(routes.FILE)) == (b'{"routes', None)


async def test_a_storage_that_proxmox_ve_only_rewrote_needs_no_restore(store):
    store.is_proxmox = True
    saved = (
        "dir: local\n\tpath /var/lib/vz\n\tcontent backup,iso\n\nlvm: vms\n\tvgname vms\n\tnodes a,b\n\tdisable 0\n"
    )
    await store.swap("storage.cfg", pvesh.storage(saved, "set", "vms", {}).encode(), None)
    for text, differing in ((saved, []), (saved.replace("a,b", "a"), ["vms"])):
        planned = await restore.plan(store, Offline(), replace(SAVED, files={"storage.cfg": text.encode()}))
        assert [each.split()[1] for each in planned.shown.warnings if "not restored" in each] == differing


async def test_a_restore_on_proxmox_ve_names_the_settings_that_it_leaves_out(store):
    store.has_proxmox_multipath = True
    text = f"wwid: {LUN}\n\talias vm+prod\n\tnodes a\n\nwwid: eui.00a0\n"
    planned = await restore.plan(store, Offline(), replace(SAVED, files={"multipath.cfg": text.encode()}))
    assert planned.configuration.after.configuration.wwids == {LUN: {"nodes": "a"}}
    lost = [each.partition(" is not restored")[0] for each in planned.shown.warnings if "not restored" in each]
    assert lost == [f"alias vm+prod of LUN {LUN}", "the WWID eui.00a0"]


class Failing(MemoryStore):
    left = 1

    async def swap(self, *arguments):
        if not self.left:
            raise StoreUnavailable("gone")
        self.left -= 1
        return await super().swap(*arguments)


@in_simulated_time
async def test_a_restore_can_be_repeated_after_each_of_its_writes():
    for writes in itertools.count():
        async with Failing() as store:
            await store.swap(tokens.FILE, b'{"tok', None)
            store.left = writes
            with suppress(StoreUnavailable):
                await restored(store)
                break
            store.left = 100
            await restored(store)
            assert await contents(store) == FILES
            assert await store.read(unfinished_work.FILE) is None
            assert (await store.read(aside_name(tokens.FILE, b'{"tok'))).content == b'{"tok'
    assert writes > len(FILES)


@pytest.mark.parametrize(
    ("files", "error"),
    [({"multipath-overrides.conf": b"devices {\n device {\n"}, BadOverrides), ({"multipath.cfg": None}, Dangerous)],
)
async def test_a_configuration_that_fails_the_checks_restores_nothing(store, files, error):
    await restored(store)
    with pytest.raises(error):
        await restored(store, saved_with({tokens.FILE: None, **files}), consent=Consent())
    assert await contents(store) == FILES


async def test_a_change_after_the_preview_restores_nothing(store):
    class Slow(Consent):
        def ask(self, _):
            with ThreadPoolExecutor() as other:
                other.submit(asyncio.run, store.swap(mutes.FILE, b"{}", None)).result()

    with pytest.raises(Conflict):
        await restored(store, consent=Slow(force=True, yes=False))
    assert await contents(store) == {mutes.FILE: b"{}"}


async def test_damaged_and_foreign_files_and_an_older_history_are_not_restored(store):
    await restored(store)
    planned = await restored(store, saved_with({tokens.FILE: b"", "user.cfg": b"x", record.FILE: None}))
    assert not planned.written
    assert [each.split()[0] for each in planned.warnings] == [tokens.FILE, "user.cfg"]


async def test_proxmox_ve_writes_its_configuration_itself(tmp_path, store, monkeypatch):
    monkeypatch.setattr(proxmox_change, "write", partial(proxmox_change.write, timing=QUICK))
    async with running(tmp_path) as cluster:
        lun = wwid(next(iter(cluster.hosts.values())), "vm1")
        text = f"defaults: defaults\n\tno-path-retry 7\n\nwwid: {lun}\n\tpaths-expected 4\n"
        saved = replace(SAVED, files={"multipath.cfg": text.encode()})
        await restored(cluster.store, saved, cluster)
        assert await cluster.effective("no_path_retry 7") == [True, True]
        assert "defaults" not in cluster.file("multipath.cfg")
        assert not (await restored(cluster.store, saved, cluster)).written
        await restored(store, await backup.take(cluster.store, 0))
    back = await config_files.read(store)
    assert (back.defaults, back.configuration.wwids[lun], back.overrides) == (
        {"no-path-retry": "7", "recheck-wwid": "yes"},
        {"paths-expected": "4"},
        "",
    )


def test_no_cut_or_changed_backup_is_accepted():
    text = backup.encode(SAVED).decode().rstrip()
    for at in range(len(text)):
        with pytest.raises(Malformed):
            backup.decode(text[:at], "saved")
        with suppress(Malformed):
            assert replace(backup.decode(f"{text[:at]}3{text[at + 1 :]}", "saved"), sha256="") == SAVED
    with pytest.raises(Malformed, match="upgrade pathfleet"):
        backup.decode('{"format": "pathfleet-backup", "version": 2}', "saved")


def test_every_file_of_the_store_is_listed():
    sources = [file for name in ("core", "cluster") for file in (Path(pathfleet.__path__[0]) / name).rglob("*.py")]
    sources.append(Path(pathfleet.__path__[0]) / "stored.py")
    pattern = re.compile(r'^(?:OVERRIDES_|ROUTES_|OFFERS_)?FILE(?:: Final)? = "(?!zz-)(.+)"', re.MULTILINE)
    assert {name for file in sources for name in pattern.findall(file.read_text())} == {*store_files.ALL}


@pytest.fixture
def command(tmp_path, monkeypatch):
    """Run commands in a directory with the backup `saved`, on a store that has its files."""
    monkeypatch.chdir(tmp_path)
    Path("saved").write_bytes(backup.encode(SAVED))

    def command(line):
        return run(
            *line.split(),
            node="a",
            state_directory=str(tmp_path),
            api_socket=f"{tmp_path}/api",
            multipathd_socket=f"{tmp_path}/none",
            sysfs=f"{tmp_path}/sys",
        )

    assert command("store restore saved --yes --tokens").code == 0
    return command


def cut(name):
    with closing(sqlite3.connect("cluster.db")) as connection, connection:
        (content,) = connection.execute("SELECT content FROM file WHERE name = ?", (name,)).fetchone()
        connection.execute("UPDATE file SET content = ? WHERE name = ?", (content[:-9], name))
    return content[:-9]


def test_a_restore_shows_the_difference_and_needs_a_confirmation(command):
    assert command("store backup new").code == 0
    assert Path("new").stat().st_mode & 0o777 == 0o600
    Path("new").write_text(Path("new").read_text(), "utf-16", newline="\r\n")
    command("token add later --role auditor")
    for options, code in (("--dry-run --yes", 0), ("", 69), ("--yes", 0)):
        ran = command(f"store restore new {options}")
        assert (ran.code, "\n-token later (auditor)\n" in ran.out) == (code, True)
    assert "nothing to restore" in command("store restore new").err
    last = json.loads(command("config history -o json").out)[0]
    assert (last["author"] is None, last["comment"].endswith("UTC: tokens")) == (False, True)


def test_a_backup_does_not_replace_the_last_good_one(command):
    assert (command("store backup saved").code, command("store backup saved --force").code) == (69, 0)
    good = Path("saved").read_bytes()
    cut(tokens.FILE)
    assert (command("store backup saved --force").code, command("store backup other").code) == (69, 1)
    assert Path("saved").read_bytes() == good


@pytest.mark.parametrize(
    ("name", "change"),
    [
        (tokens.FILE, "token add new --role admin"),
        (routes.FILE, "alerts routes add new json://localhost/"),
        (mutes.FILE, "doctor mute clock-skew --days 1 --reason x"),
    ],
)
def test_a_damaged_file_is_reported_and_moved_aside(command, name, change):
    content = cut(name)
    checked = command("store check -o json")
    assert (checked.code, f"damaged: {name}" in checked.out) == (69, True)
    assert "store-file-damaged" in command("doctor --node -o json").out
    assert "pathfleet store repair" in command(change).err
    assert aside_name(name, content) in command("store repair").out
    assert command(f"store show {aside_name(name, content)}").out == content.decode()
    assert (command(change).code, command("store check").code) == (0, 0)


@pytest.mark.parametrize("name", [record.FILE, stages.FILE])
def test_a_change_keeps_a_damaged_record(command, name):
    content = cut(name)
    assert command("config set no-path-retry=3").code == 0
    assert command(f"store show {aside_name(name, content)}").out == content.decode()


@pytest.mark.parametrize("table", ["file", "lock"])
def test_the_check_finds_a_damaged_page(command, table):
    with closing(sqlite3.connect("cluster.db")) as connection:
        (page,) = connection.execute("SELECT rootpage FROM sqlite_master WHERE name = ?", (table,)).fetchone()
    with Path("cluster.db").open("r+b") as file:
        file.seek((page - 1) * 4096)
        file.write(b"x" * 4096)
    checked = command("store check -o json")
    assert (checked.code, ": damaged;" in checked.out) == (69, True)


def test_a_store_that_everyone_can_read_is_reported_and_closed(command):
    Path("cluster.db").chmod(0o644)
    assert "chmod 600" in command("store check -o json").out
    command("token add new --role admin")
    assert Path("cluster.db").stat().st_mode & 0o777 == 0o600


@pytest.mark.usefixtures("command")
def test_a_read_only_file_system_is_named(tmp_path):
    if not shutil.which("unshare") or subprocess.run(["unshare", "-rm", "true"], check=False).returncode:
        pytest.skip("this user cannot create a mount namespace")
    script = 'mount -o bind,ro "$1" "$1" && PATHFLEET_STATE_DIRECTORY="$1" "$0" -m pathfleet config show'
    arguments = ["unshare", "-c", "--keep-caps", "-m", "sh", "-c", script, sys.executable, tmp_path]
    assert b"its file system is read-only" in subprocess.run(arguments, capture_output=True, check=False).stderr
