from __future__ import annotations

import asyncio
import json
import stat
import sys
import time
from pathlib import Path

import pytest
import yaml

from pathfleet.cli.config import luns
from pathfleet.cluster.storage.lun_list import LunSeen, LunsSeen, LunThere
from pathfleet.core.config import configuration, properties
from pathfleet.core.config.rollout import applied, stages
from pathfleet.core.report import report
from pathfleet.core.report.report import MapReport
from pathfleet.core.wire import wire
from pathfleet.store.sqlite.engine import SQLiteStore
from tests.cli.commands import Ran, run
from tests.fakes import FakeDaemon

LUN = "3600a098038314c6c6e3f4b6f4c6c5a30"
OTHER = "3600a098038314c6c6e3f4b6f4c6c5a31"


class Cluster:
    """A cluster on this machine. Commands run on node `a`."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.variables = {
            "state_directory": str(directory),
            "node": "a",
            "sysfs": str(directory / "sys"),
            "multipathd_socket": str(directory / "multipathd"),
            "executor_socket": str(directory / "executor"),
        }

    def run(self, *arguments: str, stdin: str = "") -> Ran:
        return run("config", *arguments, stdin=stdin.encode(), **self.variables)

    async def run_beside(self, *arguments: str) -> Ran:
        return await asyncio.to_thread(self.run, *arguments)

    def show(self) -> dict[str, object]:
        ran = self.run("show", "-o", "json")
        assert ran.code == 0, ran.err
        found = json.loads(ran.out)
        assert isinstance(found, dict)
        return found

    def store(self, node: str = "a") -> SQLiteStore:
        return SQLiteStore(self.directory / "cluster.db", node=node)


@pytest.fixture
def cluster(tmp_path: Path) -> Cluster:
    """One LUN and one default."""
    there = Cluster(tmp_path)
    assert there.run("lun", "add", LUN, "--alias", "db", "--force").code == 0
    assert there.run("set", "no-path-retry=12").code == 0
    return there


def test_all_formats_show_the_same_configuration(cluster: Cluster) -> None:
    shown = cluster.show()
    assert shown["defaults"] == {"no-path-retry": "12"}
    assert shown["wwids"] == [{"wwid": LUN, "properties": {"alias": "db"}}]
    assert yaml.safe_load(cluster.run("show", "-o", "yaml").out) == shown
    table = cluster.run("show").out
    assert [line.split() for line in table.splitlines()] == [
        ["DEFAULT", "VALUE"],
        ["no-path-retry", "12"],
        ["WWID", "ALIAS", "PROPERTIES"],
        [LUN, "db", "-"],
        ["FILE", "DIGEST"],
        ["multipath.cfg", str(shown["digest"])[:8]],
        ["overrides", configuration.digest(b"")[:8]],
    ]


async def test_empty_configuration_is_explained(tmp_path: Path) -> None:
    cluster = Cluster(tmp_path)
    async with cluster.store():
        pass
    ran = await cluster.run_beside("show")
    assert ran.out.startswith("nothing is configured, so nodes use only their own files")


def test_change_shows_the_diff_and_writes(cluster: Cluster) -> None:
    ran = cluster.run("set", "failback=immediate", "polling-interval=3")
    assert ran.code == 0
    assert '+\tfailback "immediate"' in ran.out.splitlines()
    assert ran.out.splitlines()[-1].startswith("written, digest ")
    assert cluster.show()["defaults"] == {"failback": "immediate", "no-path-retry": "12", "polling-interval": "3"}


def test_a_property_can_be_written_as_in_multipath_conf(cluster: Cluster) -> None:
    assert cluster.run("set", "polling_interval=3", "no_path_retry=6").code == 0
    assert cluster.show()["defaults"] == {"no-path-retry": "6", "polling-interval": "3"}
    assert cluster.run("unset", "no_path_retry").code == 0
    assert cluster.show()["defaults"] == {"polling-interval": "3"}


def test_dry_run_shows_the_diff_and_writes_nothing(cluster: Cluster) -> None:
    before = cluster.show()
    ran = cluster.run("set", "failback=immediate", "--dry-run")
    assert '+\tfailback "immediate"' in ran.out.splitlines()
    assert ran.out.splitlines()[-1] == "nothing was changed"
    assert cluster.show() == before


def test_change_without_effect_is_reported(cluster: Cluster) -> None:
    ran = cluster.run("set", "no-path-retry=12")
    assert (ran.code, ran.out, ran.err) == (0, "", "no change: the cluster configuration is already like this\n")


@pytest.mark.parametrize(
    "arguments", [("lun", "add", LUN, "--alias", "db"), ("lun", "remove", OTHER), ("unset", "failback")]
)
def test_a_change_that_is_done_succeeds_without_a_question(cluster, arguments):
    before = cluster.show()
    ran = cluster.run(*arguments)
    assert (ran.code, ran.err.startswith("no change: "), cluster.show()) == (0, True, before)


def test_json_output_of_a_change_has_the_digests(cluster: Cluster) -> None:
    done = json.loads(cluster.run("set", "failback=manual", "-o", "json").out)
    assert done["written"] is True
    shown = cluster.show()
    for name in ("digest", "overrides-digest", "combined-digest"):
        assert done[name] == shown[name]
    again = cluster.run("unset", "failback", "--digest", done["digest"], "-o", "json")
    assert json.loads(again.out)["written"] is True


@pytest.mark.parametrize(
    "arguments",
    [
        ("set", "failback=manual"),
        ("unset", "no-path-retry"),
        ("set", "prio=alua", "--wwid", LUN),
        ("lun", "add", OTHER),
        ("lun", "set", LUN, "prio=alua"),
        ("lun", "remove", LUN),
        ("alias", LUN, "data"),
        ("overrides", "set", "/dev/null"),
    ],
)
def test_old_digest_changes_nothing(cluster: Cluster, arguments: tuple[str, ...]) -> None:
    before = cluster.show()
    ran = cluster.run(*arguments, "--digest", "0" * 40)
    assert (ran.code, ran.out) == (69, "")
    assert "read it again, merge and retry" in ran.err
    assert cluster.show() == before


def test_lun_can_be_added_changed_named_and_removed(cluster: Cluster) -> None:
    for arguments in (
        ("lun", "add", OTHER, "--force"),
        ("lun", "set", OTHER, "no-path-retry=queue", "prio=alua"),
        ("unset", "prio", "--wwid", OTHER),
        ("alias", OTHER, "data"),
    ):
        assert cluster.run(*arguments).code == 0
    assert cluster.show()["wwids"] == [
        {"wwid": LUN, "properties": {"alias": "db"}},
        {"wwid": OTHER, "properties": {"alias": "data", "no-path-retry": "queue"}},
    ]
    assert cluster.run("lun", "remove", OTHER).code == 69
    ran = cluster.run("lun", "remove", OTHER, "--yes")
    assert f"-/{OTHER}/" in ran.out.splitlines()
    assert cluster.show()["wwids"] == [{"wwid": LUN, "properties": {"alias": "db"}}]


@pytest.mark.parametrize(
    ("arguments", "says"),
    [
        (("set", "polling-interval=0"), "allowed: a number from 1"),
        (("set", "pathretry=3"), "pathretry"),
        (("unset", "pathretry"), "pathretry"),
        (("lun", "add", LUN, "--alias", "other"), "change this one instead"),
        (("lun", "set", OTHER, "failback=manual"), "add the LUN first"),
        (("alias", LUN, "a/b"), "alias: 'a/b' is invalid"),
    ],
)
def test_rejected_change_explains_the_accepted_values(cluster: Cluster, arguments: tuple[str, ...], says: str) -> None:
    before = cluster.show()
    ran = cluster.run(*arguments)
    assert ran.code != 0
    assert ran.out == ""
    assert says in ran.err
    assert cluster.show() == before


@pytest.mark.parametrize("assignment", ["failback", "=manual", ""])
def test_invalid_assignment_is_a_usage_error(cluster: Cluster, assignment: str) -> None:
    ran = cluster.run("set", assignment)
    assert ran.code == 64
    assert "write PROPERTY=VALUE" in ran.err


def test_repeated_property_is_a_usage_error(cluster: Cluster) -> None:
    assert "given twice" in cluster.run("set", "failback=manual", "failback=immediate").err


async def test_lun_in_use_is_removed_only_with_force(cluster: Cluster) -> None:
    async with cluster.store() as store:
        text = f"multipath: san\n\tcontent none\n\nlvm: vg\n\tvgname vg\n\tbase san:{LUN}\n\n"
        await store.swap("storage.cfg", text.encode(), None)
    for option in ("--yes", "--dry-run"):
        ran = await cluster.run_beside("lun", "remove", LUN, option)
        assert ran.code == 69
        assert "storage vg uses LUN" in ran.err
        assert "--force" not in ran.err
    ran = await cluster.run_beside("lun", "remove", LUN, "--force", "--yes")
    assert ran.code == 0


def test_clear_without_yes_writes_nothing(cluster: Cluster) -> None:
    before = cluster.show()
    ran = cluster.run("clear")
    assert ran.code == 69
    assert '-\tno_path_retry "12"' in ran.out
    assert "--yes" in ran.err
    assert cluster.show() == before


def test_clear_removes_the_whole_configuration(cluster: Cluster) -> None:
    assert cluster.run("clear", "--yes").code == 0
    assert cluster.run("show").out.startswith("nothing is configured")


async def test_without_a_configuration_nothing_is_applied_and_nothing_removed(tmp_path: Path) -> None:
    cluster = Cluster(tmp_path)
    await apply(cluster, "a", None)
    ran = await cluster.run_beside("status")
    assert (ran.code, ran.out.splitlines()[2].split()[:2]) == (0, ["a", "unconfigured"])
    assert json.loads((await cluster.run_beside("status", "-o", "json")).out)["nodes"][0]["state"] == "applied"
    for options in ((), ("--yes",), ()):
        ran = await cluster.run_beside("clear", *options)
        assert (ran.code, ran.err) == (0, "no change: the cluster store has no configuration\n")


async def test_clear_names_the_nodes_that_keep_a_configuration_which_the_store_lost(tmp_path: Path) -> None:
    cluster = Cluster(tmp_path)
    await apply(cluster, "b", "old")
    ran = await cluster.run_beside("clear")
    assert ("is left on b" in ran.err, "--yes" in ran.err) == (True, True)
    assert "written" in (await cluster.run_beside("clear", "--yes")).out


async def test_clear_removes_luns_in_use_only_with_force(cluster: Cluster) -> None:
    async with cluster.store() as store:
        text = f"multipath: san\n\tcontent none\n\nlvm: vg\n\tvgname vg\n\tbase san:{LUN}\n\n"
        await store.swap("storage.cfg", text.encode(), None)
    ran = await cluster.run_beside("clear", "--yes")
    assert ran.code == 69
    assert "storage vg uses" in ran.err
    assert (await cluster.run_beside("clear", "--yes", "--force")).code == 0


async def test_no_canary_is_saved_for_the_nodes(cluster: Cluster) -> None:
    ran = await cluster.run_beside("set", "failback=manual", "--no-canary")
    assert "all nodes apply it now" in ran.out
    async with cluster.store() as store:
        file = await store.read(stages.FILE)
    found = stages.decode(file.content if file else None)
    assert found is not None
    assert found.no_canary


async def test_list_has_allowed_and_other_luns(cluster: Cluster) -> None:
    async with cluster.store("b") as store:
        await store.put(report.KEY, report.plain({OTHER: MapReport("optimal", 2, 2)}, int(time.time())))
        await store.alive()
    async with cluster.store("a") as store:
        await store.put(report.KEY, report.plain({}, int(time.time())))
        await store.alive()
    disk = cluster.directory / "sys/block/sda/device"
    disk.mkdir(parents=True)
    (disk / "wwid").write_text(f"naa.{LUN[1:]}\n")
    ran = await cluster.run_beside("lun", "list", "-o", "json")
    said = json.loads(ran.out)
    assert [(row["wwid"], row["allowed"], row["alias"], row["nodes"]) for row in said["luns"]] == [
        (LUN, True, "db", {"a": {"map": False, "disks": ["sda"], "holds": []}}),
        (OTHER, False, None, {"b": {"map": True, "disks": None, "holds": []}}),
    ]
    assert list(said["silent"]) == ["b"]
    ran = await cluster.run_beside("lun", "list")
    first, second = ran.out.splitlines()[1:]
    assert first.endswith("  1 on a, ? on b  ? on b")
    assert second.split()[-8:] == ["b", "-", "?", "on", "b", "?", "on", "b"]
    assert "the disks of b are unknown: cannot reach the agent" in ran.err


async def test_unknown_disks_are_shown_as_unknown(cluster: Cluster) -> None:
    async with cluster.store("a") as store:
        await store.alive()
    ran = await cluster.run_beside("lun", "list")
    assert "warning: the disks of a are unknown" in ran.err
    assert "warning: not all maps of a are known" in ran.err
    assert ran.out.splitlines()[1].split()[-4:] == ["?", "-", "?", "?"]


async def test_control_characters_of_other_nodes_are_removed(cluster: Cluster) -> None:
    async with cluster.store("a") as store:
        await store.alive()
    block = cluster.directory / "sys\x1b[2J"
    cluster.variables["sysfs"] = str(block)
    ran = await cluster.run_beside("lun", "list")
    assert "sys\N{REPLACEMENT CHARACTER}[2J" in ran.err
    assert "\x1b" not in ran.err + ran.out


def test_equal_holders_are_grouped() -> None:
    everywhere = {node: LunThere(map=False, disks=("sda", "sdb"), holds=("sda1",)) for node in "abcdef"}
    lun = LunSeen(OTHER, False, None, 1 << 30, None, None, [], everywhere)
    some = LunSeen(OTHER, False, None, None, None, None, [], {"a": LunThere(map=None, disks=("sda",))})
    found = LunsSeen(list("abcdef"), [], {}, ["a"])
    assert luns._row(lun, found)[4:] == ("? on a", "-", "2 on all", "sda1 on all")
    assert luns._row(some, found)[4:] == ("? on a", "-", "1 on a", "-")
    silent = LunsSeen([*"abcdef", "g"], [], {"g": "why"}, [])
    said = ("2 on a b c d +2, ? on g", "sda1 on a b c d +2, ? on g")
    assert luns._row(lun, silent)[4:] == ("-", "-", *said)


TEXT = 'blacklist {\n\tdevnode "^sda$"\n}\n'
BAD = "blacklist {\n\tfrobnicate x\n}\n"


def test_overrides_can_be_read_from_standard_input(cluster: Cluster) -> None:
    assert cluster.run("overrides", "set", "-", stdin=TEXT).code == 0
    assert cluster.run("overrides", "show").out == TEXT
    shown = json.loads(cluster.run("overrides", "show", "-o", "json").out)
    assert shown == {"content": TEXT, "digest": configuration.digest(TEXT.encode())}


def test_all_errors_of_overrides_are_listed_by_line(cluster: Cluster) -> None:
    ran = cluster.run("overrides", "set", "-", stdin=BAD)
    assert (ran.code, ran.out) == (64, "")
    assert ran.err.startswith("2:2: error: ")
    assert cluster.show()["overrides"] == ""


@pytest.mark.parametrize(("content", "says"), [(None, "cannot read "), (b"# a\n\xff", "line 2: invalid UTF-8")])
def test_unreadable_text_file_is_an_error(cluster: Cluster, content: bytes | None, says: str) -> None:
    file = cluster.directory / "file"
    if content is not None:
        file.write_bytes(content)
    ran = cluster.run("overrides", "set", str(file))
    assert ran.code == 78
    assert f"{file}" in ran.err
    assert says in ran.err


def editor(cluster: Cluster, monkeypatch: pytest.MonkeyPatch, script: str) -> None:
    """Set $EDITOR to a script that gets the file as $1."""
    program = cluster.directory / "editor"
    program.write_text(f"#!/bin/sh\n{script}\n")
    program.chmod(0o755)
    monkeypatch.delenv("VISUAL", raising=False)
    monkeypatch.setenv("EDITOR", str(program))
    monkeypatch.setattr("tempfile.tempdir", str(cluster.directory))


def kept(cluster: Cluster, ran: Ran) -> Path:
    (file,) = cluster.directory.glob("pathfleet-overrides-*")
    assert str(file) in ran.err
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    return file


def test_overrides_can_be_edited(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    editor(cluster, monkeypatch, f"printf '{TEXT}' > \"$1\"".replace("\n", "\\n").replace("\t", "\\t"))
    ran = cluster.run("overrides", "edit")
    assert ran.code == 0, ran.err
    assert cluster.show()["overrides"] == TEXT


def test_editor_without_saving_changes_nothing(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    editor(cluster, monkeypatch, "exit 0")
    assert cluster.run("overrides", "edit").err == "no change: the editor did not save\n"


def test_editor_opens_again_after_errors(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    good, bad = cluster.directory / "good", cluster.directory / "bad"
    good.write_text(TEXT)
    bad.write_text(BAD)
    editor(cluster, monkeypatch, f'if [ -e {bad} ]; then mv {bad} "$1"; else cp {good} "$1"; fi')
    ran = cluster.run("overrides", "edit", stdin="y\n")
    assert ran.code == 0, ran.err
    assert "2:2: error: " in ran.err
    assert cluster.show()["overrides"] == TEXT


@pytest.mark.parametrize("answer", ["n\n", ""])
def test_abandoned_text_is_saved(cluster: Cluster, monkeypatch: pytest.MonkeyPatch, answer: str) -> None:
    (cluster.directory / "bad").write_text(BAD)
    editor(cluster, monkeypatch, f'cp {cluster.directory}/bad "$1"')
    ran = cluster.run("overrides", "edit", stdin=answer)
    assert ran.code == 69
    assert kept(cluster, ran).read_text() == BAD
    assert cluster.show()["overrides"] == ""


def test_text_is_saved_after_a_conflict(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    (cluster.directory / "mine").write_text(TEXT)
    settings = " ".join(f"PATHFLEET_{name.upper()}={value}" for name, value in cluster.variables.items())
    other = f"echo '# theirs' | {settings} {sys.executable} -m pathfleet config overrides set - >/dev/null"
    editor(cluster, monkeypatch, f'{other}\ncp {cluster.directory}/mine "$1"')
    ran = cluster.run("overrides", "edit")
    assert ran.code == 69
    assert "has changed since it was read" in ran.err
    assert kept(cluster, ran).read_text() == TEXT
    assert cluster.show()["overrides"] == "# theirs\n"


def test_lint_writes_nothing(cluster: Cluster) -> None:
    ran = cluster.run("lint", "-", stdin=BAD)
    assert ran.code == 2
    assert ran.out.startswith("2:2: error: ")
    assert cluster.run("lint", "-", stdin=TEXT).code == 0
    assert json.loads(cluster.run("lint", "-o", "json").out) == {"findings": []}


def test_lint_works_without_a_store(tmp_path: Path) -> None:
    ran = Cluster(tmp_path).run("lint", "-", stdin=BAD)
    assert ran.code == 2
    assert "warning: checked without the LUNs and releases of the cluster" in ran.err


EFFECTIVE = f"""defaults {{
	no_path_retry RETRY
	user_friendly_names "no"
	find_multipaths "strict"
}}
multipaths {{
	multipath {{
		wwid "{LUN}"
		alias "db"
	}}
}}
"""


async def look(cluster: Cluster, *arguments: str, retry: str = "12") -> Ran:
    async with FakeDaemon(cluster.variables["multipathd_socket"]) as daemon:
        daemon.replies["show config local"] = EFFECTIVE.replace("RETRY", retry).encode()
        return await cluster.run_beside(*arguments)


async def apply(cluster: Cluster, node: str, digest: str | None, error: str | None = None) -> None:
    async with cluster.store(node) as store:
        await store.alive()
        await store.put(applied.KEY, wire.stamp(applied.content(digest, error), int(time.time())))


async def test_exit_code_is_0_if_all_nodes_have_applied_it(cluster: Cluster) -> None:
    digest = json.loads((await look(cluster, "show", "-o", "json")).out)["combined-digest"]
    await apply(cluster, "a", digest)
    for command in ("diff", "status"):
        ran = await look(cluster, command)
        assert ran.code == 0, ran.out
    assert "`pathfleet config diff`" not in (await look(cluster, "status")).out
    assert "a: no effective value differs" in (await look(cluster, "diff")).out


async def test_diff_lists_drift_by_node_and_keyword(cluster: Cluster) -> None:
    digest = json.loads((await look(cluster, "show", "-o", "json")).out)["combined-digest"]
    await apply(cluster, "a", digest)
    await apply(cluster, "b", "old", "multipathd died")
    ran = await look(cluster, "diff", retry='"queue"')
    assert ran.code == 1
    assert ["defaults", "no_path_retry", "12", "queue"] in [line.split() for line in ran.out.splitlines()]
    assert "b     failed" in ran.out
    assert "multipathd died" in ran.out
    assert "b: the effective values are unknown" in ran.out
    assert "cannot reach the agent" in ran.out
    found = json.loads((await look(cluster, "diff", "-o", "json", retry='"queue"')).out)
    assert [(node["node"], node["state"]) for node in found["nodes"]] == [("a", "drifted"), ("b", "failed")]


async def test_node_without_a_report_is_unknown(cluster: Cluster) -> None:
    async with cluster.store("b") as store:
        await store.alive()
        await store.put("other", b"x")
    ran = await look(cluster, "status")
    assert ran.code == 3
    assert "it has not reported its configuration" in ran.out


@pytest.fixture
def node_files(tmp_path: Path) -> Path:
    root = tmp_path / "node"
    (root / "etc/multipath").mkdir(parents=True)
    (root / "etc/multipath.conf").write_text(
        'defaults {\n\tuser_friendly_names yes\n\tfailback manual\n\tuid_attribute "X"\n}\n' + TEXT
    )
    (root / "etc/multipath/wwids").write_text(f"/{LUN}/\n/{OTHER}/\n")
    (root / "etc/multipath/bindings").write_text(f"mpatha {OTHER}\n")
    return root


def test_import_writes_after_confirmation(cluster: Cluster, node_files: Path) -> None:
    ran = cluster.run("import", "--node-files", str(node_files), "--yes")
    assert ran.code == 0, ran.err
    assert '+\tfailback "manual"' in ran.out.splitlines()
    assert "/etc/multipath.conf:4" in ran.out
    shown = cluster.show()
    assert shown["defaults"] == {"failback": "manual", "no-path-retry": "12"}
    assert shown["wwids"] == [
        {"wwid": LUN, "properties": {"alias": "db"}},
        {"wwid": OTHER, "properties": {"alias": "mpatha"}},
    ]
    assert shown["overrides"] == TEXT


@pytest.mark.parametrize("output", ["table", "json"])
def test_import_without_confirmation_writes_nothing(cluster: Cluster, node_files: Path, output: str) -> None:
    before = cluster.show()
    assert cluster.run("import", "--node-files", str(node_files), "-o", output).code == 69
    assert cluster.show() == before


def test_import_with_json_output_requires_yes(cluster: Cluster, node_files: Path) -> None:
    ran = cluster.run("import", "--node-files", str(node_files), "--without", OTHER, "--yes", "-o", "json")
    found = json.loads(ran.out)
    assert found["written"] is True
    assert f"LUN {OTHER}" in [left["what"] for left in found["left"]]
    again = cluster.run("import", "--node-files", str(node_files), "--without", OTHER, "--yes")
    assert again.err.splitlines()[-1] == "no change: the cluster has all settings that can be imported"


def test_the_properties_are_listed() -> None:
    assert len(json.loads(run("config", "properties", "-o", "json").out)) == len(properties.PROPERTIES)
    assert run("config", "properties", "-o", "markdown").out == properties.reference()
    assert "polling-interval" in run("config", "properties").out


def test_a_change_is_listed_with_its_comment_and_can_be_reverted(cluster: Cluster) -> None:
    before = cluster.show()
    assert cluster.run("set", "no-path-retry=5", "--comment", "less queueing").code == 0
    found = json.loads(cluster.run("history", "-o", "json").out)
    assert [(change["id"], change["node"], change["comment"]) for change in found] == [
        (3, "a", "less queueing"), (2, "a", None), (1, "a", None)
    ]  # fmt: skip
    assert found[0]["author"]
    assert '-\tno_path_retry "12"' in cluster.run("history", "3").out
    assert "nothing was changed" in cluster.run("revert", "3", "--dry-run").out
    refused = cluster.run("revert", "2")
    assert (refused.code, "no-path-retry of the defaults" in refused.err) == (69, True)
    reverted = cluster.run("revert", "3", "--comment", "too early")
    assert (reverted.code, "one node applies it first" in reverted.out) == (0, True)
    assert cluster.show() == before
    assert "too early" in cluster.run("history").out


def test_a_refused_revert_names_each_change_in_its_way(cluster):
    for setting in ("no-path-retry=5", "failback=manual", "no-path-retry=6"):
        assert cluster.run("set", setting).code == 0
    for later in ("5", "3"):
        assert f"revert change {later} first" in cluster.run("revert", "2").err
        assert cluster.run("revert", later).code == 0
    assert cluster.run("revert", "2").code == 0


def test_a_selector_needs_no_count(cluster):
    assert cluster.run("set", "path-selector=round-robin").code == 0
    assert cluster.run("lun", "set", LUN, "path-selector=queue-length").code == 0
    assert all(f'"{name} 0"' in json.dumps(cluster.show()) for name in ("round-robin", "queue-length"))


@pytest.mark.parametrize("setting", ["rr-min-io=1", "rr-min-io-rq=10", "rr-weight=priorities"])
def test_a_setting_that_the_kernel_ignores_says_so_once(cluster, setting):
    ran = cluster.run("set", setting)
    assert (ran.code, "no effect, because the kernel" in ran.both) == (0, True)
    assert "no effect, because" not in cluster.run("set", "failback=manual").both


def test_import_dry_run_warns_and_writes_nothing(cluster, tmp_path):
    before = cluster.show()
    (tmp_path / "multipath.conf").write_text("defaults {\r\nchecker_timeout 7\r\n}\r\n", "utf-16")
    (tmp_path / "wwids").write_text(f"/{OTHER}/\n/{OTHER.upper()}/\n")
    ran = cluster.run("import", "--node-files", str(tmp_path), "--without", "boot", "--dry-run", "--yes", "-o", "json")
    found = json.loads(ran.out)
    assert (found["written"], found["renames"], cluster.show()) == (False, [], before)
    assert '+\tchecker_timeout "7"' in found["diff"]
    for words in ("is UTF-16", "no LUN 'boot'", "only in letter case"):
        assert words in str(found["warnings"])
    assert "[not-utf-8]" in cluster.run("lint", "--local", str(tmp_path / "multipath.conf")).out


def test_one_key_for_all_nodes_is_a_warning(cluster):
    assert "fence_mpath" in cluster.run("set", "reservation_key=0x1", "--dry-run", "-o", "json").out
