"""The commands of each page run in their order, with the exit codes and the output that the page shows.

A page has a function that does what the page describes in words, such as the failure of a switch. If an output has
changed, the failure prints the new one.
"""

from __future__ import annotations

import asyncio
import functools
import re
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from msgspec.structs import replace

from pathfleet.cli.terminal import render
from pathfleet.core.report import node as node_report
from pathfleet.lab.fabric import san_file
from pathfleet.store.sqlite import engine as sqlite
from tests.cli.commands import Ran, run_beside
from tests.cli.shell import Shell, needs_etcd
from tests.features.audit import hosts
from tests.features.etcd_setup.nodes import Node
from tests.journals import JOURNALS
from tests.lab.demos import furnished
from tests.manual.pages import PAGES, ROOT, steps
from tests.manual.reader import Reader, ignore_load, mailbox, skip_pauses
from tests.proxmox import demo as proxmox_demo
from tests.truth import timelapse
from tests.truth.admin import FC, ISCSI, Admin, rehearse, site, without_threads

pytestmark = pytest.mark.system


class Lab(Admin):
    """The admin of a demo with a mail server."""

    mails = None

    async def follows(self, line, **options):
        """Run a command of a page. A further demo is a process that stops at once."""
        if not line.startswith("demo"):
            return await self.types(line, code=None, **options)
        command = [sys.executable, "-m", "pathfleet", *shlex.split(line), "--directory", "second", "--seconds", "0"]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        return Ran(done.returncode, done.stdout, done.stderr, done.stdout + done.stderr)

    async def waits_for_rollout(self):
        async with asyncio.timeout(300):
            while (await self.types("config status", code=None)).code:  # noqa: ASYNC110 - as a script waits
                await asyncio.sleep(10)

    async def names(self, **parts):
        for name, part in parts.items():
            await self.types(f"name set {part} {name.replace('_', '-')}")


async def readme(page, lab):
    await lab.names(prod="cluster")
    await lab.breaks("switch-a")
    await page.runs("status")


async def guide(page, lab):
    secret = (await page.runs("token add")).out.split()[0]
    assert secret not in (await lab.types("token list")).out


async def first_hour(page, lab):
    with pytest.MonkeyPatch.context() as patch:  # only a terminal gets the ports
        patch.setattr(render, "terminal_width", lambda **_: 100)
        await page.runs("impact")
        await page.runs("impact san-a", 1)
    await page.runs("impact pve4", 2)
    await page.runs("alerts test")
    assert "Test message from pathfleet" in await lab.mails.next()


async def concepts(page, lab):
    await lab.breaks("switch-a")
    await page.runs("accept")
    assert await lab.verdict() == "OK"


async def alerts(page, lab):
    await page.runs("name set")
    await lab.mails.next()
    await lab.breaks("switch-a")
    await lab.breaks("pve3-hba1", wait=0)
    page.received(await lab.mails.next())
    await asyncio.sleep(70)
    await lab.types("lab mend --all")
    while "I/O to" not in (mail := await lab.mails.next()):
        pass
    page.received(mail)
    await lab.types("accept io-failed:cluster --yes")
    await asyncio.sleep(900)  # so that the next failure of the switch is no flapping
    await lab.breaks("switch-a")
    await page.runs("status --one-line", 1)


async def automation(page, lab):
    await lab.breaks("pve3-hba1")
    await page.runs("ready", 2)
    await lab.repairs("pve3-hba1", wait=0)
    with lab.hurrying():
        await page.runs("ready")
    await lab.types("config import --yes")
    await lab.waits_for_rollout()
    exported = (await page.runs("config export")).out
    Path("san.yaml").write_text(exported.replace("no-path-retry: 12", "no-path-retry: 30"))
    page.real["load - "] = "load san.yaml "  # instead of the redirection


async def troubleshooting(page, lab):
    await lab.breaks("switch-a")
    await page.runs("status")
    await page.runs("status y5c")
    await lab.repairs("switch-a")

    await lab.breaks("vm1", "full")
    await page.runs("status")
    await lab.repairs("vm1", "full", wait=10)
    await lab.types("accept a4s --yes")

    await lab.breaks("backup2", "unmap")
    assert "is not presented" in (await lab.types("status")).out
    await lab.breaks("backup2", "unused", wait=0)
    await lab.types("storage retire 3651f4bf306a05804ed400aabf71a521c --yes")

    await asyncio.sleep(30)
    await lab.breaks("array1-ct0", wait=23)
    await lab.repairs("array1-ct0", wait=30)
    await lab.breaks("array1-ct1", wait=23)
    await lab.repairs("array1-ct1")
    with pytest.MonkeyPatch.context() as patch:  # a pipe gets one line for each incident
        patch.setattr(render, "terminal_width", lambda **_: 120)
        await page.runs("history")

    await lab.breaks("array1-ct0-p0", "lag", wait=70)
    with pytest.MonkeyPatch.context() as patch:  # a pipe gets other headings
        patch.setattr(render, "terminal_width", lambda **_: 120)
        await page.runs("top", 1)
    await lab.repairs("array1-ct0-p0", "lag", wait=0)
    await lab.breaks("vm1", "noisy", "pve1", wait=70)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(render, "terminal_width", lambda **_: 120)
        await page.runs("top 102", 1)
    await lab.repairs("vm1", "noisy", "pve1", wait=0)
    await lab.breaks("pve4", "agent", wait=40)
    await page.runs("status")
    await page.runs("maps", on="pve4")


async def maintenance(page, lab):
    with pytest.MonkeyPatch.context() as patch:  # only a terminal gets the short answers
        patch.setattr(render, "terminal_width", lambda **_: 400)
        await _planned_work(page, lab)


async def _planned_work(page, lab):
    # tests/truth/test_maintenance.py runs the scripts, each on a SAN of its own
    page.steps = [step for step in page.steps if step.shown is not None]
    controller = "controller:0x204479a8f1459dc0"
    await lab.names(san_a="switch:A/1", san_b="switch:B/2", ctrl_a=f"{controller}/1", ctrl_b=f"{controller}/2")
    await page.runs("maintenance plan", 2)
    await page.runs("maintenance start san-a")
    await lab.types("maintenance start san-b --for 2h --reason 'firmware update' --yes", code=2)
    await lab.breaks("switch-a")
    await lab.repairs("switch-a", wait=0)
    await page.runs("maintenance end san-a")
    await lab.types("maintenance start ctrl-a --for 1h --reason 'array update' --yes")
    await lab.types("maintenance end --force")
    await page.runs("maintenance start pve3", 2)

    await lab.types("lab stop-guest 103")
    await asyncio.sleep(35)
    await lab.types("maintenance start pve3 --for 2h --reason 'new adapter' --yes")
    await lab.breaks("pve3", wait=20)
    await lab.breaks("pve3-hba0", wait=0)
    await lab.repairs("pve3")
    assert "pve3 lacks the path" in (await lab.types("maintenance end pve3 --timeout 0", code=2)).out
    await lab.breaks("pve4")
    await lab.types("store forget pve4 --yes")


async def storage(page, lab):
    await lab.types("config import --yes")
    await lab.waits_for_rollout()
    await page.runs("storage add lun", answers="y\ny")
    await asyncio.sleep(15)
    await page.runs("storage activate")
    await lab.breaks("new", "resize", "600G", wait=0)


async def configuration(page, lab):
    await page.runs("config import")
    await lab.types("config import --yes")
    await lab.waits_for_rollout()
    await asyncio.sleep(15)
    await page.runs("config status")
    await page.runs("config revert")
    await lab.waits_for_rollout()

    local = lab.directory / "etc/pve2/multipath/multipath.conf"
    local.write_text(local.read_text() + "overrides {\n\tno_path_retry queue\n}\n")
    await lab.multipathd("pve2").reconfigure()
    await asyncio.sleep(10)
    await page.runs("doctor", 1)
    assert "in use by" in (await lab.types("config alias vm-prod vm-live", code=69, answers="n")).both


async def timeouts(page, lab):
    await lab.types("config import --yes")
    await lab.waits_for_rollout()
    await page.runs("config set", answers="y")


async def operations(page, lab):
    page.real["/root/pathfleet.json"] = "saved.json"
    await page.runs("store backup")
    await lab.types("token add later --role auditor")
    await page.runs("store restore", answers="y")
    assert "later" not in (await lab.types("token list")).out


async def the_lab(page, _):
    await page.runs("lab break")
    await asyncio.sleep(30)
    await page.runs("status")
    await page.runs("lab mend")
    await asyncio.sleep(45)
    await page.runs("lab break")
    await asyncio.sleep(90)
    await page.runs("lab mend")
    assert "is paused" in (await page.runs("status 101")).out
    await page.runs("lab resume-guest")
    await asyncio.sleep(45)


async def audit(page, lab):
    async def capture():
        for name, text in (await hosts.of_lab(lab.demo.san, Path(tempfile.mkdtemp(dir=lab.directory)))).items():
            Path(f"{name}.txt").write_text(text)

    names = [*lab.demo.san.nodes]
    page.real = {f"ssh://{name}": f"{name}.txt" for name in names}
    page.real |= {"--hosts hosts.txt": " ".join(page.real.values())}
    listing = hosts.listing(hosts.UP, hosts.DOWN, hosts.UP, hosts.DOWN)
    Path("node1.txt").write_text(listing)
    Path("ansible.txt").write_text(f"node1 | CHANGED | rc=0 >>\n{listing}")
    await lab.breaks("switch-a")
    await capture()
    await page.runs("audit", 1)
    await page.runs("audit --hosts", 1)
    await page.runs("audit node1.txt", 1)
    page.steps[0] = page.steps[0]._replace(arguments=("audit", "ansible.txt"))  # instead of the pipe
    await page.runs("audit ansible.txt", 1)
    page.steps[0] = page.steps[0]._replace(arguments=("audit", str(JOURNALS / "initiator-rejected.json.gz")))
    assert "the array does not allow this initiator" in (await page.runs("audit", 3)).out
    await lab.repairs("switch-a")
    await capture()
    await page.runs("audit --hosts")
    await lab.breaks("switch-a")
    await capture()
    await page.runs("audit --hosts", 1)
    await page.runs("bundle")
    Path("pathfleet-bundle.gz").unlink()


async def past(page, lab):
    page.real = {"2026-10-01": "90d", "2027-01-01": "now", "unity": "flash-01"}
    await lab.breaks("switch-a", wait=30)
    await lab.breaks("pve3-hba1", wait=20)
    await lab.types("lab mend --all")
    await asyncio.sleep(60)
    report = (await page.runs("report")).out
    assert re.search(r"VM 103 \(wiki\) +[\d.]+% +\d+ s +0 +never", report)
    assert re.search(r"flash-01 +12 ", report)
    assert "VM 103 (wiki)" in Path("q4.html").read_text()
    assert "reaches back only to" in (await page.runs("report unity", 3)).err  # the logs of a demo are new
    assert Path("case.tar.gz").exists()


async def proxmox(page, lab):
    await lab.types("config set no-path-retry=12 --yes")
    await lab.waits_for_rollout()
    for name in lab.demo.san.nodes:
        proxmox_demo.reporter(name).touch()
    await asyncio.sleep(30)
    await page.runs("token proxmox")
    page.steps.insert(0, page.steps.pop(1))  # the upgrade comes first
    await page.runs("config migrate", answers="y")
    await asyncio.sleep(60)
    await page.runs("config set")
    await lab.breaks("pve3", "agent")


async def quick_start(page, lab):
    await page.runs("storage add lun", answers="y\ny")
    await asyncio.sleep(15)
    await page.runs("status")
    assert "vm-data" in (await lab.types("storage list")).out


WALKS = {
    "README.md": readme,
    "docs/alerts.md": alerts,
    "docs/audit.md": audit,
    "docs/automation.md": automation,
    "docs/concepts.md": concepts,
    "docs/configuration.md": configuration,
    "docs/first-hour.md": first_hour,
    "docs/guide.md": guide,
    "docs/lab.md": the_lab,
    "docs/maintenance.md": maintenance,
    "docs/operations.md": operations,
    "docs/past.md": past,
    "docs/storage.md": storage,
    "docs/timeouts.md": timeouts,
    "docs/troubleshooting.md": troubleshooting,
}


def follow(name, walk, prepared, directory, patch):
    """Follow a page on a new cluster, in simulated time."""

    async def following():
        lab = Lab(prepared(directory / "lab"), directory / "lab")
        page.types = lab.follows
        skip_pauses(patch)
        ignore_load(patch)
        async with mailbox(patch) as lab.mails, lab.demo.running():
            page.real["mail.example.com"] = lab.mails.address
            await asyncio.sleep(15)
            await walk(page, lab)
            await page.finishes()

    page = Reader(ROOT / name)
    patch.chdir(directory)
    try:
        with without_threads():
            timelapse.run(following())
    finally:
        page.check()


def procedure(title):
    """Return the lines of a script in the page on planned work, with its comments."""
    section = (ROOT / "docs/maintenance.md").read_text().partition(f"### {title}\n")[2]
    return section.split("```")[1].splitlines()[1:]


@pytest.mark.parametrize(("array", "kind"), [(FC, "switch"), (ISCSI, "fabric")], ids=["fc", "iscsi"])
def test_a_script_takes_a_whole_site_through_maintenance_without_force(array, kind, monkeypatch):
    hardware = {"san-a": "switch-a", "san-b": "switch-b", "ctrl-a": "array1-ct0", "ctrl-b": "array1-ct1"}
    down = set()

    async def restart(admin, name):
        await asyncio.sleep(10)  # the command for a restart returns before that
        assert not down, f"{name} goes down together with {down}"
        down.add(name)
        await admin.breaks(hardware.get(name, name), wait=25)
        await admin.repairs(hardware.get(name, name), wait=0)
        down.remove(name)

    async def runs(admin, lines, on="pve1"):
        async with asyncio.TaskGroup() as restarts:
            for line in lines:
                assert "--force" not in line
                if line.startswith("# Update and restart"):
                    restarts.create_task(restart(admin, line.split()[-1].rstrip(".")))
                elif not line.startswith("#"):
                    await admin.types(line, on=on)

    async def work(admin):
        skip_pauses(monkeypatch)
        ids = (await admin.types("impact")).out.split()
        parts = [part for prefix in (f"{kind}:", "controller:") for part in ids if part.startswith(prefix)]
        for part, name in zip(parts, hardware, strict=True):
            await admin.types(f"name set {part} {name}")
        await runs(admin, procedure("Two switches") + procedure("Two controllers"))
        nodes = [*admin.demo.san.nodes]
        for guest, node in enumerate(nodes, 101):
            await admin.types(f"lab stop-guest {guest}")
            await asyncio.sleep(35)
            other = nodes[nodes.index(node) - 1]
            await runs(admin, [line.replace("pve3", node) for line in procedure("A reboot")], other)
            await admin.types(f"lab start-guest {guest} {node}")
        windows = await admin.reads("maintenance list --all")
        results = [(window["state"], window["was-down"], window["forced"], window["outages"]) for window in windows]
        assert results == [("ended", True, False, [])] * (len(hardware) + len(nodes))
        assert await admin.verdict() == "OK"

    rehearse(site(array), work)


def test_every_page_with_commands_is_followed():
    with_commands = {str(page.relative_to(ROOT)) for page in PAGES if steps(page.read_text())}
    assert with_commands == {*WALKS, "docs/proxmox.md", "docs/quick-start.md", "docs/cluster.md"}


@pytest.mark.parametrize("name", WALKS)
def test_in_the_demo(name, tmp_path, monkeypatch):
    follow(name, WALKS[name], furnished, tmp_path, monkeypatch)


@pytest.mark.parametrize(
    ("name", "walk", "transport", "upgraded"),
    [
        pytest.param("docs/proxmox.md", proxmox, "fc", (), id="upgrade"),
        pytest.param("docs/quick-start.md", quick_start, "iscsi", (), id="quick-start-9.2"),
        pytest.param("docs/quick-start.md", quick_start, "iscsi", ("pve1", "pve2", "pve3"), id="quick-start-9.3"),
    ],
)
def test_on_proxmox(name, walk, transport, upgraded, *, tmp_path, monkeypatch):
    san = Path(proxmox_demo.__file__).with_suffix(".toml").read_text()
    topology = san_file.load(san.replace("[[arrays]]", f'[[arrays]]\ntransport = "{transport}"'))
    topology = replace(topology, hosts=topology.hosts[:3])
    monkeypatch.setattr(proxmox_demo, "DIRECTORY", tmp_path / "lab")
    monkeypatch.setattr(proxmox_demo, "UPGRADED", upgraded)
    monkeypatch.setattr(proxmox_demo, "INSTALLED", [host.name for host in topology.hosts])
    monkeypatch.setattr(sqlite, "SQLiteStore", proxmox_demo.Shared)
    prepared = functools.partial(proxmox_demo.Cluster.prepared, topology)
    follow(name, walk, prepared, tmp_path, monkeypatch)


@needs_etcd
async def test_with_etcd(tmp_path, monkeypatch):
    nodes = [Node(tmp_path, f"node{number}", 30 + number) for number in (1, 2, 3)]
    first, second, third = (Shell(node, monkeypatch) for node in nodes)

    async def types(line, on=first, stdin=""):
        group, *arguments = shlex.split(line)
        if group == "cluster":
            return await on.run(*arguments, stdin=stdin.encode())
        return await run_beside("--config", str(on.settings), group, *arguments)

    page = Reader(ROOT / "docs/cluster.md", types)
    page.real = {f"10.0.0.{number}": node.address for number, node in enumerate(nodes, 1)}
    try:
        token = await page.runs("cluster token")
        await page.runs("cluster join", on=second, stdin=token.out)
        token = await types(f"cluster token node3 {third.node.address}")
        assert (await types("cluster join -", third, token.out)).code == 0
        await page.runs("cluster members")
        async with third.store() as store:
            await store.put(node_report.KEY, b"{}")
        third.node.end()
        await page.finishes()
    finally:
        for node in nodes:
            node.end()
        page.check()
