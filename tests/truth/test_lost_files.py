"""A file that the store has lost changes nothing on the nodes, is an error, and has a remedy. A decision is none."""

import asyncio

import pytest

from pathfleet.cluster.store import store_files, tokens
from pathfleet.cluster.view.live import look
from pathfleet.core.alerts import routes
from pathfleet.core.fabric import windows
from pathfleet.core.report.users import GUEST, User
from pathfleet.core.storage import storagecfg
from pathfleet.core.use.guests import last_known
from pathfleet.core.view import forgotten
from pathfleet.core.wire import losses
from pathfleet.settings import load
from pathfleet.store import open_store
from tests.truth.admin import rehearse, site
from tests.truth.receivers import PAGER, add_pager

pytestmark = pytest.mark.system
CODE = "store-file-damaged"
HOSTS = ("pve1", "pve2")


def opened(admin, host="pve1"):
    return open_store(load(admin.demo.settings_file(host)).store_url, node=host)


async def overwrite(admin, names, content):
    async with opened(admin) as store:
        for name, file in (await store_files.read(store, names)).items():
            await store.swap(name, content, file.revision)


async def contents(admin):
    async with opened(admin) as store:
        files = await store_files.read(store, tuple(losses.BLANK))
    return {name: file.content for name, file in files.items()}


async def add_forgotten_node(admin):
    users = last_known.LastKnown(1, (User(GUEST, "VM 900 (old)", frozenset([admin.wwid("spare")])),))
    async with opened(admin) as store:
        await store.swap(forgotten.FILE, forgotten.encode({"pve9": 1}), None)
        await store.swap(last_known.FILE, last_known.encode({"pve9": users}), None)


def node_files(admin):
    files = (admin.directory / "etc").rglob("*")
    return {file: file.read_bytes() for file in files if file.suffix == ".conf" or file.name == "wwids"}


def reports(receivers):
    return [sent for sent in receivers.accepted[PAGER] if any(item.kind == CODE for item in sent.alerts)]


async def check_that_it_does_not_pass_for_empty(admin, lost):
    backup = admin.directory / "nightly.json"
    readers = {
        "multipath.cfg": ["config show"],
        "multipath-overrides.conf": ["config overrides show"],
        storagecfg.FILE: ["storage status"],
        routes.FILE: ["alerts test pager", "alerts routes remove pager --yes"],
    }
    backups = [f"store backup {backup} --force"] if lost in store_files.LASTING else []
    for command in (*readers.get(lost, ()), *backups):
        assert f"has lost {lost}; run `pathfleet store repair`" in (await admin.types(command, code=69)).err
    assert not backup.exists()


async def check_that_no_harm_is_allowed(admin, lost):
    if lost in (storagecfg.FILE, last_known.FILE):
        ran = await admin.types(f"storage retire {admin.wwid('spare')} --dry-run", code=None)
        assert (ran.code != 0, lost in ran.err) == (True, True), ran
    if lost == windows.FILE:
        await admin.types("impact fabric:A", code=2)
        async with opened(admin) as store:
            assert (await look(store)).fabric.windows_trouble


async def fill(admin):
    """Give entries to the files that admins fill and that a backup has."""
    await add_pager(admin)
    custom = admin.directory / "custom.conf"
    custom.write_text('blacklist {\n    devnode "^nbd"\n}\n')
    await admin.types("config set no-path-retry=30 --yes")
    await admin.types(f"config overrides set {custom} --yes")
    await admin.types("doctor mute clock-skew --until 7d --reason test")
    await asyncio.sleep(90)


@pytest.mark.long
@pytest.mark.parametrize("content", [None, b"", bytes(100)], ids=["missing", "empty", "damaged"])
def test_each_file_pages_changes_no_node_and_is_repaired(receivers, content):
    async def work(admin):
        await fill(admin)
        await admin.types("maintenance start fabric:B --for 8h --reason update --yes")
        await add_forgotten_node(admin)
        await asyncio.sleep(10)
        stored, applied = await contents(admin), node_files(admin)
        assert stored.keys() == losses.BLANK.keys()
        for name in losses.BLANK:
            receivers.accepted.clear()
            await overwrite(admin, (name,), content)
            await asyncio.sleep(80)
            (page,) = reports(receivers)
            assert (page.event, page.severity, name in page.text) == ("begin", "error", True)
            assert await admin.verdict() == "CRITICAL"
            assert name in (await admin.types("store check", code=69)).out
            assert node_files(admin) == applied
            await check_that_no_harm_is_allowed(admin, name)
            if not content:
                await check_that_it_does_not_pass_for_empty(admin, name)
            ran = await admin.types("store repair", on="pve2")
            assert ("the lost tokens" if name == tokens.FILE else f"replaced {name}") in ran.out + ran.err
            await asyncio.sleep(80)
            assert receivers.open_incidents() == set()
            if name == tokens.FILE:
                stored[name] = losses.BLANK[name]
            assert (await contents(admin), node_files(admin)) == (stored, applied)

    rehearse(site(hosts=2), work)


@pytest.mark.long
def test_the_files_that_pathfleet_keeps_for_itself_change_no_node_and_page_if_emptied(receivers):
    async def work(admin):
        await fill(admin)
        applied = node_files(admin)
        names = tuple(name for name in store_files.ALL if name not in losses.BLANK)
        await overwrite(admin, names, None)
        await asyncio.sleep(80)
        assert (node_files(admin), receivers.pages()) == (applied, [])
        async with opened(admin) as store:
            present = await store_files.read(store)
            for name in names:
                await store.swap(name, b"", present[name].revision if name in present else None)
        await asyncio.sleep(80)
        assert [(page.event, page.severity) for page in reports(receivers)] == [("begin", "error")]
        await admin.types("store repair")
        await asyncio.sleep(80)
        assert (node_files(admin), receivers.open_incidents()) == (applied, set())

    rehearse(site(hosts=2), work)


@pytest.mark.long_table
@pytest.mark.parametrize("remedy", ["repair", "restore {}/backup.json --yes"], ids=["repair", "restore"])
def test_agents_that_start_with_an_empty_store_report_that_and_the_next_outage(receivers, remedy):
    async def work(admin):
        await fill(admin)
        await admin.types(f"store backup {admin.directory}/backup.json")
        stored, applied = await contents(admin), node_files(admin)
        for host in HOSTS:
            await admin.breaks(host, "agent", wait=3)
        await overwrite(admin, store_files.ALL, None)
        for host in HOSTS:
            await admin.repairs(host, "agent", wait=0)
        await asyncio.sleep(90)
        assert [sent.event for sent in reports(receivers)] == ["begin"]
        await admin.breaks("vm1", "unmap", wait=60)
        assert len([sent for sent in receivers.pages() if sent.alerts[0].luns]) == 1
        await admin.repairs("vm1", "unmap", wait=10)
        for change in (
            f"alerts routes add other {PAGER}",
            "config set no-path-retry=5 --yes",
            "doctor mute clock-skew --until 7d --reason test",
        ):
            assert "store repair" in (await admin.types(change, code=69)).err
        await admin.types(f"store {remedy.format(admin.directory)}")
        await asyncio.sleep(90)
        assert receivers.open_incidents() <= {"io-failed"}
        assert node_files(admin) == applied
        assert (await contents(admin))[routes.FILE] == stored[routes.FILE]

    rehearse(site(hosts=2), work)


@pytest.mark.long
def test_decisions_are_no_loss_even_for_a_node_that_missed_them(receivers):
    async def work(admin):
        await admin.types(f"store backup {admin.directory}/first.json")
        await fill(admin)
        await admin.types(f"store backup {admin.directory}/full.json")
        for decisions in (
            ["config clear --yes", "doctor unmute clock-skew", "alerts routes remove pager --yes"],
            [f"store restore {admin.directory}/full.json --yes"],
            [f"store restore {admin.directory}/first.json --yes"],
        ):
            await admin.breaks("pve2", "agent", wait=1)
            for line in decisions:
                await admin.types(f"{line} --force" if "clear" in line or "restore" in line else line)
            await admin.repairs("pve2", "agent", wait=0)
            for _ in range(9):
                await asyncio.sleep(10)
                assert not await admin.problems(CODE)
            assert not await admin.problems("config-not-applied")
        assert not reports(receivers)

    rehearse(site(hosts=2), work)
