from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from pathfleet.cluster.change.consent import Consent
from pathfleet.errors import SettingsError
from pathfleet.features.etcd_setup import join
from pathfleet.features.etcd_setup.node_setup import write_settings
from pathfleet.lab import MARKER
from pathfleet.settings import load
from pathfleet.store.etcd.messages import Nothing
from tests.cli.commands import run_beside
from tests.cli.shell import Shell, needs_etcd
from tests.features.etcd_setup.nodes import Node

pytestmark = pytest.mark.system


@pytest.fixture
def shells(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[list[Shell]]:
    nodes = [Node(tmp_path, name, number) for number, name in enumerate(("a", "b"), 21)]
    yield [Shell(node, monkeypatch) for node in nodes]
    for node in nodes:
        node.end()


@needs_etcd
async def test_two_nodes_form_a_cluster_with_a_token(shells: list[Shell]) -> None:
    a, b = shells
    await b.configure(**{"multipath.cfg": b"defaults\n\tfailback manual\n"})
    founded = await a.run("init", a.node.address, "--print")
    assert founded.code == 0, founded.err
    assert founded.out.startswith(f'store = "etcd://{a.node.address}:2379/pathfleet?ca=')
    assert a.settings.read_text() == a.lines
    assert not any("pathfleet" in command for command in a.node.asked)

    token = await a.run("token", "b", b.node.address)
    assert (token.code, token.out.count("\n")) == (0, 1), token.err
    assert "which is secret" in token.err

    assert (await b.run("join", token.out.strip(), "--dry-run")).code == 0
    assert not b.node.machine.directory.exists()
    b.node.stopped = {"pathfleet-executor"}
    joined = await b.run("join", "-", stdin=token.out.encode())
    assert (joined.code, joined.out) == (0, ""), joined.err
    assert "replaced by those of the cluster: configuration\n" in joined.err
    assert b.settings.read_text().endswith(f"\n{b.lines}")
    found = load(b.settings, {})
    assert found.store.startswith(f"etcd://{b.node.address}:2379,{a.node.address}:2379/pathfleet?")
    assert found.api_listen == f"{b.node.address}:8440"
    assert b.node.asked[-4:-2] == [f"systemctl try-restart pathfleet-{name}" for name in ("agent", "executor")]
    assert "not running: pathfleet-executor; run: systemctl start pathfleet-executor\n" in joined.err
    assert ("with two members" in founded.err, "with two members" in joined.err) == (False, True)

    assert (await b.run("members")).out.splitlines()[0].split()[:4] == ["NAME", "STATE", "LEADER", "HEALTHY"]
    listed = json.loads((await b.run("members", "-o", "json")).out)
    assert listed == yaml.safe_load((await b.run("members", "-o", "yaml")).out)
    assert {member["name"]: (member["state"], member["healthy"]) for member in listed} == {
        "a": ("started", True),
        "b": ("started", True),
    }
    shown = await a.run("settings", "--print")
    assert shown.out.startswith(f'store = "etcd://{a.node.address}:2379,{b.node.address}:2379/pathfleet?')
    written = await a.run("settings")
    assert (written.code, "not running" in written.err) == (0, False)
    assert a.settings.read_text() == f"{shown.out}{a.lines}"

    assert (await b.run("leave", "--dry-run")).out.startswith("remove b from")
    assert "b is running" in (await a.run("leave", "B", "--dry-run")).err
    assert (await b.run("leave")).code == 69
    left = await b.run("leave", "--yes")
    history = await run_beside("--config", str(a.settings), "config", "history", "-o", "json")
    assert "began to remove b from" in history.out
    assert (left.code, left.out) == (0, ""), left.err
    assert left.err.count("kept: ") == 2
    assert "new tokens need" not in left.err
    assert "`pathfleet store forget b`" in left.err
    assert "no change" in (await b.run("leave")).err
    again = await b.run("members")
    assert (again.code, again.out) == (69, "")
    assert "is not a member of an etcd cluster" in again.err


@needs_etcd
async def test_a_repeated_command_and_a_dry_run_change_nothing(shells: list[Shell]) -> None:
    a, b = shells
    assert (await a.run("init", a.node.address, "--dry-run")).code == 0
    assert (a.node.asked, a.node.machine.directory.exists()) == ([], False)
    await a.run("init", a.node.address)
    assert "restart pathfleet's services" in (await a.run("token", "b", b.node.address, "--dry-run")).out
    token = await a.run("token", "b", b.node.address)
    await b.run("join", token.out.strip())
    b.node.asked.clear()
    for shell, *arguments in ((a, "token", "b", b.node.address), (b, "join", token.out.strip()), (b, "promote")):
        repeated = await shell.run(*arguments)
        assert (repeated.code, repeated.out, "no change" in repeated.err) == (0, "", True), repeated.err
    for command in ("demote", "leave"):
        preview = await b.run(command, "--dry-run")
        assert (preview.code, "the loss of one more member" in preview.err) == (0, True)
    assert (b.node.asked, b.node.runs) == ([], True)


@needs_etcd
async def test_without_a_quorum_the_members_show_which_one_to_start(shells: list[Shell]) -> None:
    a, b = shells
    await a.run("init", a.node.address)
    await b.run("join", (await a.run("token", "b", b.node.address)).out.strip())
    b.node.end()
    ran = await a.run("members")
    _, running, stopped = ran.out.splitlines()
    assert (ran.code, running.endswith("runs, but no quorum"), stopped.endswith("does not respond")) == (0, True, True)
    assert "with two members" in ran.err


@needs_etcd
async def test_a_new_cluster_has_the_configuration_of_its_first_node(shells: list[Shell]) -> None:
    a = shells[0]
    files = {"multipath.cfg": b"", "storage.cfg": b"lvm: vms\n", "multipath-changes.json": b"[]"}
    await a.configure(**files)
    a.node.stopped = {"pathfleet-agent", "pathfleet-executor"}
    created = await a.run("init", a.node.address)
    assert created.code == 0, created.err
    assert "run: systemctl start pathfleet-agent pathfleet-executor\n" in created.err
    checked = await run_beside("--config", str(a.settings), "store", "check")
    assert re.search(r"^warning +members .* 0 of 0 nodes are online; start", checked.out, re.MULTILINE), checked.out
    assert "copied from this node: storages\n" in created.err
    assert not (a.node.directory / "cluster.db").exists(), "it would apply again after the node left"
    async with a.store() as store:
        found = {name: await store.read(name) for name in files}
    assert {name: file and file.content for name, file in found.items()} == files


@needs_etcd
@pytest.mark.parametrize("command", ["init", "settings"])
async def test_an_interrupted_init_keeps_the_own_store_until_it_is_copied(shells: list[Shell], command: str) -> None:
    a = shells[0]
    again = (command, a.node.address) if command == "init" else (command,)
    await a.configure(**{"storage.cfg": b"lvm: vms\n"})
    record = await join.init(a.node.machine, "a", a.node.address, print, Consent())
    for action, code in (("ACTIVATE", 69), ("DEACTIVATE", 0)):
        assert a.settings.read_text() == a.lines
        alarm = {"action": action, "memberID": record.ident, "alarm": "NOSPACE"}
        await a.node.machine.cluster(record)._ask("maintenance/alarm", alarm, Nothing)
        ran = await a.run(*again)
        assert (ran.code, "copied from this node: storages" in ran.err) == (code, code == 0), ran.err
    async with a.store() as store:
        assert (await store.read("storage.cfg")).content == b"lvm: vms\n"
    assert "no change" in (await a.run("init", a.node.address)).err


@needs_etcd
async def test_a_join_that_was_interrupted_before_the_settings_can_run_again(shells: list[Shell]) -> None:
    a, b = shells
    await a.run("init", a.node.address)
    token = await join.token(a.node.machine, "b", b.node.address, print, Consent(), client=True)
    await join.join(b.node.machine, "b", token, print, Consent())
    assert (await b.run("join", token.text())).code == 0
    assert load(b.settings, {}).store.startswith("etcd:")


@needs_etcd
async def test_the_first_node_can_use_the_etcd_of_a_node_that_joins_later(shells: list[Shell]) -> None:
    a, b = shells
    await a.run("init", a.node.address)
    a.node.asked.clear()
    for _ in range(2):
        token = await a.run("token", "b", b.node.address)
        assert (token.code, token.out.count("\n")) == (0, 1), token.err
        both = f"etcd://{a.node.address}:2379,{b.node.address}:2379/pathfleet?"
        assert load(a.settings, {}).store.startswith(both)
    assert "systemctl try-restart pathfleet-agent" in a.node.asked


@needs_etcd
async def test_a_member_has_a_drop_in_until_it_leaves_and_an_older_one_gets_it(shells: list[Shell]) -> None:
    a, _ = shells
    await a.run("init", a.node.address)
    text = a.node.drop_in.read_text()
    assert {"After=network-online.target", "Restart=always", "StartLimitIntervalSec=0"} <= {*text.splitlines()}
    a.node.drop_in.unlink()
    a.node.asked.clear()
    assert (await a.run("settings")).code == 0
    assert a.node.drop_in.read_text() == text
    assert [each for each in a.node.asked if "pathfleet" not in each] == ["systemctl daemon-reload"]
    assert (await a.run("leave", "--force", "--yes")).code == 0
    assert not a.node.drop_in.parent.exists()
    assert a.node.asked[-1] == "systemctl daemon-reload"
    assert not a.node.machine.service.keep_up(), "the etcd of others gets none"


@needs_etcd
async def test_leaving_with_the_authority_key_prints_a_hint(shells: list[Shell]) -> None:
    a = shells[0]
    await a.run("init", a.node.address)
    refused = await a.run("leave", "--yes")
    assert (refused.code, refused.out) == (69, "")
    assert ("the last member" in refused.err, "--force" in refused.err) == (True, False)
    left = await a.run("leave", "--force", "--yes")
    assert left.code == 0, left.err
    assert "ca.key; move it to" in left.err


@pytest.mark.parametrize("token", ["garbage", "-"])
async def test_an_invalid_token_is_not_printed(shells: list[Shell], token: str) -> None:
    ran = await shells[0].run("join", token, stdin=b"garbage\n")
    assert (ran.code, ran.out) == (78, "")
    assert "token is incomplete" in ran.err
    assert "garbage" not in ran.err


@pytest.mark.parametrize(
    "line",
    ["init 127.0.0.1", "token b 127.0.0.1", "join x", "promote", "demote", "leave --yes", "settings", "members"],
)
async def test_the_settings_of_a_simulated_host_are_refused(shells: list[Shell], line: str) -> None:
    a = shells[0]
    (a.node.directory.parent / MARKER).touch()
    ran = await a.run(*line.split())
    assert (ran.code, "simulated host a" in ran.err) == (69, True)
    assert (a.node.asked, a.node.machine.directory.exists(), a.settings.read_text()) == ([], False, a.lines)


async def test_on_proxmox_ve_the_error_names_its_store(shells: list[Shell]) -> None:
    (shells[0].node.directory / "pve").mkdir()
    for arguments in (("init", shells[0].node.address), ("members",), ("leave",), ("token", "b", "127.0.0.1")):
        ran = await shells[0].run(*arguments)
        assert (ran.code, ran.out) == (69, "")
        assert "Proxmox VE has its own cluster store" in ran.err


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (None, 'store = "etcd://x"\n'),
        ("", 'store = "etcd://x"\n'),
        ('node = "a"', 'store = "etcd://x"\nnode = "a"'),
        ('# c\nstore = "old" # why\nnode = "a"\n', '# c\nstore = "etcd://x"\nnode = "a"\n'),
        ('# store = "old"\n', 'store = "etcd://x"\n# store = "old"\n'),
    ],
)
def test_only_the_store_of_a_settings_file_changes(tmp_path: Path, before: str | None, after: str) -> None:
    file = tmp_path / "pathfleet.toml"
    if before is not None:
        file.write_text(before)
        file.chmod(0o640)
    write_settings(file, {"store": "etcd://x"})
    assert file.read_text() == after
    assert file.stat().st_mode & 0o777 == (0o644 if before is None else 0o640)


@pytest.mark.parametrize("text", ['"store" = "x"\n', "store = '''\nx'''\n", 'node = """\nstore = 1\n"""\n', "garbage"])
def test_an_unusual_settings_file_is_not_changed(tmp_path: Path, text: str) -> None:
    file = tmp_path / "pathfleet.toml"
    file.write_text(text)
    with pytest.raises(SettingsError, match=r'these settings( yourself)?:\nstore = "etcd://x"'):
        write_settings(file, {"store": "etcd://x"})
    assert file.read_text() == text
