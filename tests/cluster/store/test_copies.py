"""When a node uses its copies instead of the files of the store."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.config.record import note
from pathfleet.cluster.store import copies, store_files, tokens
from pathfleet.cluster.store.repair import repair
from pathfleet.cluster.view.live import Live
from pathfleet.cluster.view.scaled_live import Pace, ScaledLive
from pathfleet.core.report import notes
from pathfleet.core.storage import storagecfg
from pathfleet.core.text.plan import PlanChanged
from tests.fakes import MemoryStore
from tests.patience import until
from tests.truth.timelapse import in_simulated_time

IDS = {notes.FILE: notes.encode(notes.Notes(letters={"0x1000": "A"}))}
CONFIGURED = {**IDS, storagecfg.FILE: b"multipath: san\n"}


@pytest.mark.parametrize(
    ("former", "has_left", "new", "lost"),
    [
        pytest.param(IDS, False, {}, (), id="a new node gets a new store"),
        pytest.param(CONFIGURED, False, {}, CONFIGURED, id="a mistake in the settings"),
        pytest.param(CONFIGURED, False, IDS, (), id="it joins a cluster"),
        pytest.param(CONFIGURED, True, {}, (), id="it leaves its cluster"),
    ],
)
@in_simulated_time
async def test_another_store_lacks_files_only_by_mistake(tmp_path, former, has_left, new, lost):
    async with MemoryStore(node="a") as store:
        before = copies.Copies(tmp_path, "former")
        await before.completed(store, CONFIGURED, former)
        assert before.files == former
        keeping = asyncio.create_task(before.keep())
        await until((tmp_path / "store-copies.json").exists)
        keeping.cancel()
        if has_left:
            copies.drop(tmp_path)
        for name, content in new.items():
            await store.swap(name, content, None)
        after = copies.Copies(tmp_path, "new")
        await after.completed(store, CONFIGURED, new)
        assert after.lost == {*lost}


async def contents(store):
    return {name: file.content for name, file in (await store_files.read(store)).items()}


async def put(store, files):
    for name in store_files.ALL:
        file = await store.read(name)
        await store.swap(name, files.get(name), file.revision if file else None)


async def agent(store, directory):
    live = Live(store)
    live.copies = copies.Copies(directory, "store")
    await live.read()
    return live


@pytest.mark.parametrize("has_seen_removal", [True, False])
async def test_an_old_store_brings_no_token_back(tmp_path, has_seen_removal):
    async with MemoryStore(node="a") as store:
        gone, kept = [await tokens.Access(store).add(name, tokens.Role.ADMIN) for name in ("gone", "kept")]
        await note(store, "added tokens")
        old, stale = await contents(store), await agent(store, tmp_path / "stale")
        await tokens.Access(store).remove("gone")
        await note(store, "removed a token")
        current = await agent(store, tmp_path / "current")
        await put(store, old)
        if not has_seen_removal:
            await current.read()
            await stale.read()
        access = tokens.Access(store, with_copies=(current if has_seen_removal else stale).with_copies)
        assert (await access.verify(gone), bool(await access.verify(kept))) == (None, has_seen_removal)


@in_simulated_time
async def test_an_old_store_brings_no_token_back_on_a_node_without_the_view(tmp_path):
    async with MemoryStore(node="a") as store:
        store.file_changes = store.changes
        plain = ScaledLive(store)
        plain.copies = copies.Copies(tmp_path / "plain", "store")
        following = asyncio.create_task(plain.run_at(Pace.NEVER))
        gone, kept = [await tokens.Access(store).add(name, tokens.Role.ADMIN) for name in ("gone", "kept")]
        await note(store, "added tokens")
        old = await contents(store)
        await tokens.Access(store).remove("gone")
        await note(store, "removed a token")
        holder = await agent(store, tmp_path / "holder")

        async def valid():
            access = tokens.Access(store, with_copies=plain.with_copies)
            return [secret for secret in (gone, kept) if await access.verify(secret)]

        await put(store, old)
        await holder.read()
        await until(valid, lambda secrets: gone not in secrets)
        await repair(store, Consent(), holder.copies)
        await until(valid, lambda secrets: secrets == [kept])
        following.cancel()


@pytest.mark.parametrize(
    ("new", "is_recorded", "is_proxmox", "is_outdated"),
    [
        pytest.param(b"multipath: san\n", False, False, True, id="a cut"),
        pytest.param(b"multipath: san\n", True, False, False, id="a command"),
        pytest.param(b"multipath: san\n", False, True, False, id="pvesm remove"),
        pytest.param(b"multipath: san\n\nmultipath: far\n\tdisable\n", False, False, False, id="an edit"),
    ],
)
async def test_only_a_command_removes_a_storage(tmp_path, new, is_recorded, is_proxmox, is_outdated):
    async with MemoryStore(node="a") as store:
        store.is_proxmox = is_proxmox
        revision = await store.swap(storagecfg.FILE, b"multipath: san\n\nmultipath: far\n", None)
        live = await agent(store, tmp_path)
        if is_recorded:
            await note(store, "removed storage far")
        await store.swap(storagecfg.FILE, new, revision)
        await live.read()
        assert live.damaged == ((storagecfg.FILE,) if is_outdated else ())


async def test_copies_without_ages_open(tmp_path):
    (tmp_path / "store-copies.json").write_text('{"files": {"storage.cfg": "Cg=="}, "store": "", "version": 1}')
    assert copies.Copies(tmp_path, "store").files == {storagecfg.FILE: b"\n"}


async def test_a_late_yes_repairs_no_other_file(tmp_path):
    async with MemoryStore(node="a") as store:
        revision = await store.swap(storagecfg.FILE, b"multipath: san\n\nmultipath: far\n", None)
        live = await agent(store, tmp_path)
        await store.swap(storagecfg.FILE, b"multipath: san\n", revision)
        await live.read()

        class Slow(Consent):
            def ask(self, _question):
                with ThreadPoolExecutor() as other_admin:
                    other_admin.submit(asyncio.run, store.swap(tokens.FILE, b"{", None)).result()

        with pytest.raises(PlanChanged):
            await repair(store, Slow(yes=False), live.copies)
        assert (await contents(store))[storagecfg.FILE] == b"multipath: san\n"
