"""Commands in a cluster that Proxmox VE configures: they change its configuration through its own command."""

from __future__ import annotations

import json
import os
import time
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from pathfleet.cluster.platform import proxmox_change
from pathfleet.cluster.platform.proxmox_change import Timing
from pathfleet.core.config import configuration
from pathfleet.core.report import node, users
from pathfleet.core.report.plugin_disks import PluginDisk
from pathfleet.core.storage import storagecfg
from pathfleet.executor.server.service import TaskSocket
from pathfleet.store import Store, open_store
from tests.cli.commands import Ran, run_beside
from tests.cli.executor import Node
from tests.cli.pseudo_terminal import answered
from tests.cluster.hosts import WWID, Host, San
from tests.proxmox import value
from tests.proxmox.pvesh import Pvesh

FILES = {
    configuration.FILE: f"wwid: {WWID}\n\talias db\n\n",
    configuration.OVERRIDES_FILE: "",
    storagecfg.FILE: "lvm: vms\n\tvgname vms\n\tshared 1\n\n",
}
ENTRY = "set /cluster/multipath/wwid/3600a"
OVERRIDES = "set /cluster/multipath/overrides"
#: The command, what it asks of Proxmox VE, and a line of the changed file.
CHANGES = [
    ("config set failback=immediate", [OVERRIDES], "\tfailback immediate"),
    ("config lun add 3600b --force", ["create /cluster/multipath/wwid"], "wwid: 3600b"),
    ("config lun set LUN no-path-retry=5", [ENTRY], "\tno-path-retry 5"),
    ("config alias LUN other --yes", [ENTRY], "\talias other"),
    ("config overrides set FILE", [OVERRIDES], "\tno_path_retry 9"),
    ("storage set vms nodes=a", ["set /storage/vms"], "\tnodes a"),
]
#: What Proxmox VE cannot express, and the reason.
REFUSED = [
    ("config lun set LUN failback=immediate", "Proxmox VE cannot set failback for a single LUN"),
    ("config alias LUN other", "rename the maps?"),
    ("config alias LUN a+b --dry-run", "on Proxmox VE, 1 to 64 letters"),
    ("config alias LUN _x --dry-run", "starting with a letter or digit"),
    (f"config alias LUN {'x' * 65} --yes", "1 to 64"),
    ("config lun add 1:2abc --force --dry-run", "device number"),
    ("config lun add 3600b+ --force --dry-run", "on Proxmox VE, letters"),
    ("config lun add eui.00a0 --force --dry-run", "no NVMe namespace"),
    ("config lun add .. --force --dry-run", "starts with a letter or digit"),
    ("config overrides set BRACES --dry-run", "2:2: error"),
    ("config overrides set LONG --dry-run", "shorten the custom configuration"),
    pytest.param(
        "config apply",
        "Proxmox VE configures multipath in this cluster",
        marks=pytest.mark.skipif(os.geteuid() != 0, reason="applying is for root"),
    ),
    ("config lun remove LUN", "storage vms uses LUN"),
    ("config clear --force --yes", "belong to Proxmox VE"),
]


class Cluster:
    def __init__(self, directory: Path, store: Store) -> None:
        self.directory = directory
        self.store = store
        self.pvesh = Pvesh(store)
        (directory / "overrides").write_text("defaults {\n\tno_path_retry 9\n}\n")
        (directory / "braces").write_text("blacklist {\n\twwid 9[0-9]{31}\n}\n")
        (directory / "long").write_text("# a comment\n" * 5000)

    async def run(self, command: str) -> Ran:
        return await run_beside(*self._words(command), **self._variables())

    async def on_terminal(self, answer: str, command: str) -> Ran:
        return await answered(answer, *self._words(command), **self._variables())

    def _words(self, command: str) -> list[str]:
        files = {"FILE": "overrides", "BRACES": "braces", "LONG": "long", "ROOT": "root"}
        names = {"LUN": WWID} | {word: str(self.directory / name) for word, name in files.items()}
        return [names.get(word, word) for word in command.split()]

    def _variables(self) -> dict[str, str]:
        return {
            "node": "a",
            "store": f"sqlite://{self.directory}/cluster.db",
            "state_directory": str(self.directory),
            "executor_socket": str(self.directory / "executor.sock"),
        }

    async def write(self, name: str, text: str) -> None:
        file = await self.store.read(name)
        await self.store.swap(name, text.encode(), file and file.revision)

    async def files(self) -> dict[str, str]:
        found = {name: await self.store.read(name) for name in FILES}
        return {name: file.content.decode() if file else "" for name, file in found.items()}


@pytest.fixture
async def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Cluster]:
    monkeypatch.setattr(proxmox_change, "TIMING", Timing(watched=0, steady=10, pause=0.01))
    san = San({"a": Host()})
    async with open_store(f"sqlite://{tmp_path}/cluster.db", node="a") as store:
        await store.alive()
        lun = {"wwid": WWID, "state": "optimal", "name": "db", "vgname": "vms", "paths-total": 2, "paths-active": 2}
        await store.put("multipath", value(time.time(), [lun]))
        for name, content in FILES.items():
            await store.swap(name, content.encode(), None)
        here = Cluster(tmp_path, store)
        san.pvesh = here.pvesh
        async with TaskSocket(Node(san), ()).open(tmp_path / "executor.sock"):
            yield here


@pytest.mark.parametrize(("command", "calls", "line"), CHANGES, ids=lambda each: each if isinstance(each, str) else "")
async def test_a_change_goes_through_proxmox_ve(cluster: Cluster, command: str, calls: list[str], line: str) -> None:
    ran = await cluster.run(command if command.startswith("storage") else f"{command} --yes")
    assert ran.code == 0, ran
    assert cluster.pvesh.calls == calls
    assert line in "\n".join((await cluster.files()).values()).split("\n")


@pytest.mark.parametrize(("command", "why"), REFUSED)
async def test_what_proxmox_ve_cannot_do_is_refused_with_the_reason(cluster: Cluster, command: str, why: str) -> None:
    ran = await cluster.run(command)
    assert ran.code in (64, 69), ran
    assert why in ran.err
    assert (cluster.pvesh.calls, await cluster.files()) == ([], FILES)


@pytest.mark.parametrize("command", ["status", "config show", "config lint FILE", "storage list"])
async def test_read_commands_work_on_proxmox_ve(cluster: Cluster, command: str) -> None:
    ran = await cluster.run(command)
    assert ran.code == 0, ran


@pytest.mark.system
async def test_a_rename_through_nodes_needs_an_answer(cluster: Cluster) -> None:
    command = "config lun set LUN nodes=b"
    declined = await cluster.on_terminal("n", command)
    assert (declined.code, "rename the maps?" in declined.err, cluster.pvesh.calls) == (69, True, [])
    assert f"a: map db gets the name {WWID}" in declined.err
    ran = await cluster.run(command)
    assert (ran.code, cluster.pvesh.calls) == (69, [])


@pytest.mark.parametrize("command", ["config lun remove LUN --force", "config lun set LUN nodes=b"])
async def test_yes_confirms_a_rename(cluster: Cluster, command: str) -> None:
    ran = await cluster.run(f"{command} --yes")
    assert (ran.code, "map db gets the name" in ran.out, len(cluster.pvesh.calls)) == (0, True, 1), ran
    assert "confirm" not in ran.err


async def test_an_import_leaves_out_what_proxmox_ve_ignores_and_yes_confirms_its_renames(cluster: Cluster) -> None:
    await cluster.write(configuration.FILE, "")
    luns = {WWID: "alias other\nfailback immediate", "3600b": "alias a+b", "eui.00a0": "alias flash"}
    sections = "".join(f"multipath {{\nwwid {wwid}\n{lines}\n}}\n" for wwid, lines in luns.items())
    (cluster.directory / "root").mkdir()
    (cluster.directory / "root/multipath.conf").write_text(f"multipaths {{\n{sections}}}\n")
    ran = await cluster.run("config import --node-files ROOT --yes -o json")
    assert ran.code == 0, ran
    found = json.loads(ran.out)
    assert [each["after"] for each in found["renames"]] == ["other"]
    left = [f"failback immediate of LUN {WWID}", "alias a+b of LUN 3600b", "the WWID eui.00a0"]
    assert [each["what"] for each in found["left"]] == left
    assert (await cluster.files())[configuration.FILE] == f"wwid: {WWID}\n\talias other\n\nwwid: 3600b\n\n"


@pytest.mark.system
@pytest.mark.parametrize("setting", ["alias vm+prod", "failback immediate"])
@pytest.mark.parametrize("command", ["config set no-path-retry=20", "config lun add 3600c --force"])
async def test_no_change_loses_a_setting_before_the_migration(cluster: Cluster, setting: str, command: str) -> None:
    old = f"defaults: defaults\n\tno-path-retry 7\n\n{FILES[configuration.FILE]}wwid: 3600b\n\t{setting}\n"
    await cluster.write(configuration.FILE, old)
    refused = await cluster.run(command)
    assert (refused.code, cluster.pvesh.calls) == (69, [])
    assert f"{setting} of LUN 3600b; run `pathfleet config migrate` first" in refused.err
    assert setting.removesuffix(" immediate") in (await cluster.run("doctor")).out
    assert f"does not support {setting} of LUN 3600b" in (await cluster.run("config migrate --yes")).err
    assert (await cluster.run(f"{command} --yes")).code == 0


async def test_a_wwid_that_proxmox_ve_cannot_reach_is_named_with_the_way_out(cluster: Cluster) -> None:
    await cluster.write(configuration.FILE, "wwid: 1:2abc\n")
    for command in ("config migrate --yes", "config lun remove 1:2abc"):
        ran = await cluster.run(command)
        assert (ran.code, "delete the section in /etc/pve/multipath.cfg" in ran.err) == (69, True), ran


async def test_lint_knows_the_rules_of_proxmox_ve(cluster: Cluster) -> None:
    (cluster.directory / "overrides").write_text("multipaths {\n\tmultipath {\n\t\twwid 3600b\n\t}\n}\n")
    ran = await cluster.run("config lint FILE")
    assert (ran.code, "1:1: error: Proxmox VE accepts no `multipaths` section" in ran.out) == (2, True)


async def test_numbers_that_only_proxmox_ve_writes_are_valid(cluster: Cluster) -> None:
    await cluster.write(configuration.FILE, f"wwid: {WWID}\n\tno-path-retry 0\n\tpaths-expected 04\n")
    shown = json.loads((await cluster.run("config show -o json")).out)
    assert shown["problems"] == []
    assert shown["wwids"][0]["properties"] == {"no-path-retry": "fail", "paths-expected": "4"}


async def test_a_file_is_loaded_through_proxmox_ve_and_keeps_its_key(cluster: Cluster) -> None:
    stored = "# ours\ndefaults {\n\treservation_key 0xc0ffee\n\tfailback manual\n}\n"
    await cluster.write(configuration.OVERRIDES_FILE, stored)
    file = cluster.directory / "overrides"

    async def loads(text: str, options: str = "--yes") -> Ran:
        file.write_text(text)
        return await cluster.run(f"config load FILE {options}")

    text = (await cluster.run("config export")).out
    assert "defaults:\n  failback: manual\n" in text
    assert "custom: |\n  # ours\n\n" in text
    assert "no change" in (await loads(text)).err
    text = text.replace("names: {}", "names: {cluster: prod}")
    assert ((await loads(text)).code, cluster.pvesh.calls) == (0, [])

    for old, new, why in (
        ("alias: db", "failback: manual", "line 8: Proxmox VE cannot set failback"),
        ("# ours", "# ours\n  blacklist {\n   wwid 9{3}\n  }", "line 14: "),
        ("# ours", "defaults {\n   verbosity 3\n  }", "line 11: move verbosity"),
    ):
        refused = await loads(text.replace(old, new))
        assert (refused.code, why in refused.err) == (64, True), refused

    text = text.replace("manual", "immediate").replace("# ours", "# new")
    text = text.replace("alias: db\n", "alias: db\n  3600b:\n  3600c:\n    paths-expected: 2\n")
    loaded = await loads(text, "--yes --force -o json")
    assert loaded.code == 0, loaded
    assert "c0ffee" not in text + loaded.both
    assert cluster.pvesh.calls == [OVERRIDES, *["create /cluster/multipath/wwid"] * 2]
    expected = "defaults {\n\tfailback immediate\n\treservation_key 0xc0ffee\n}\n# new\n"
    assert (await cluster.files())[configuration.OVERRIDES_FILE] == expected
    assert json.loads((await loads(text, "--dry-run -o json")).out)["differs"] is False


async def test_a_first_configuration_gets_the_safe_default_and_keeps_it_until_it_is_set(cluster: Cluster) -> None:
    async def overrides_after(command: str) -> str:
        ran = await cluster.run(f"{command} --yes")
        assert ran.code == 0, ran
        return (await cluster.files())[configuration.OVERRIDES_FILE]

    await cluster.write(configuration.FILE, "")
    assert await overrides_after(f"config lun add {WWID}") == "defaults {\n\trecheck_wwid yes\n}\n"
    both = await overrides_after("config overrides set FILE")
    assert {"\trecheck_wwid yes", "\tno_path_retry 9"} <= {*both.split("\n")}
    (cluster.directory / "overrides").write_text("version: 1\ndefaults:\n  no-path-retry: 9\nend: true\n")
    assert await overrides_after("config load FILE") == both
    assert "\trecheck_wwid no\n" in await overrides_after("config set recheck-wwid=no")
    assert await overrides_after("config unset recheck-wwid") == both


async def test_the_disk_of_a_plugin_gets_an_entry_only_by_force_and_the_advice_removes_it(cluster: Cluster) -> None:
    disk = PluginDisk(WWID, ("pure:vm-104-disk-1",), int(time.time()))
    info = node.content(node.NodeInfo("running", 1, node.Versions()))
    await cluster.store.put(node.KEY, json.dumps({**info, "time": int(time.time())}).encode())
    await cluster.store.put(users.KEY, users.encode_report(users.Users(1, plugin_disks=(disk,))))
    await cluster.write(storagecfg.FILE, "purestorage: pure\n")
    await cluster.write(configuration.FILE, "wwid: 3600b\n\n")
    (cluster.directory / "overrides").write_text(f"version: 1\nluns:\n  3600b:\n  {WWID}:\nend: true\n")
    for command in ("config lun add LUN --yes", "config load FILE --yes"):
        refused = await cluster.run(command)
        assert (refused.code, "is a disk of a storage plug-in" in refused.err) == (69, True), refused
    assert "lun-not-configured" not in (await cluster.run("doctor -o json")).out
    assert (await cluster.run("config lun add LUN --yes --force")).code == 0
    assert f"pathfleet config lun remove {WWID}" in (await cluster.run("doctor -o json")).out
    assert (await cluster.run("config lun remove LUN --yes")).code == 0
    assert "plugin-lun-configured" not in (await cluster.run("doctor -o json")).out
