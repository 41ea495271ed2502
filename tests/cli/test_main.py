from __future__ import annotations

import asyncio
import logging
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

from pathfleet import __version__
from pathfleet.cli import COMMANDS, pathfleet
from pathfleet.cli.services import logs
from tests.cli.commands import offered, run, spawn
from tests.fakes import FakeDaemon
from tests.replies import group, map_, path, reply

HIDDEN = {"causes", "node", "events", "inspect", "baseline"}


@pytest.mark.parametrize("command", ["", "agent", "baseline show", "completion", "status"])
@pytest.mark.parametrize("option", ["-h", "--help"])
def test_every_command_has_help(command: str, option: str) -> None:
    ran = run(*command.split(), option)
    assert (ran.code, ran.err) == (0, "")
    assert ran.out.startswith(f"Usage: pathfleet {command}".rstrip() + " ")


@pytest.mark.parametrize(
    ("arguments", "variables"),
    [(("--help",), {}), ((), {"_PATHFLEET_COMPLETE": "bash_complete", "COMP_WORDS": "pathfleet ", "COMP_CWORD": "1"})],
    ids=["help", "completion"],
)
async def test_listing_the_commands_imports_none_of_them(
    arguments: tuple[str, ...], variables: dict[str, str]
) -> None:
    """Imports take most of the time of a short command."""
    code = "import atexit, sys; atexit.register(lambda: print(*sys.modules, file=sys.stderr))"
    process = await asyncio.create_subprocess_exec(
        sys.executable, "-c", f"{code}; from pathfleet.cli import main; main()", *arguments,
        env={**os.environ, **variables}, stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.PIPE,
    )  # fmt: skip
    out, modules = await asyncio.wait_for(process.communicate(), 30)
    ours = {name for name in modules.decode().split() if name.startswith("pathfleet")}
    assert ours == {
        "pathfleet",
        "pathfleet.__about__",
        "pathfleet.cli",
        "pathfleet.cli.terminal",
        "pathfleet.cli.terminal.second_process",
        "pathfleet.cli.terminal.crash",
        "pathfleet.cli.terminal.lazy_group",
        "pathfleet.errors",
    }
    assert all(name in out.decode() for group in COMMANDS.values() for name in {*group} - HIDDEN)


@pytest.mark.system
@pytest.mark.parametrize(
    ("service", "unused"),
    [
        ("agent", ["store.etcd.errors"]),
        ("executor", ["store.etcd.errors", "core.doctor", "core.fabric.model.graph"]),
    ],
)
async def test_a_service_starts_without_large_modules_that_it_may_never_need(service: str, unused: list[str]) -> None:
    code = f"import sys, pathfleet.cli.services.{service}; print(*sys.modules)"
    process = await asyncio.create_subprocess_exec(sys.executable, "-c", code, stdout=asyncio.subprocess.PIPE)
    out, _ = await asyncio.wait_for(process.communicate(), 30)
    loaded = {name.removeprefix("pathfleet.") for name in out.decode().split()}
    assert loaded & {f"cli.services.{service}", *unused} == {f"cli.services.{service}"}


@pytest.mark.system
@pytest.mark.parametrize(("command", "is_usual"), [("status", False), ("executor", True)])
async def test_only_a_service_collects_garbage_as_often_as_usual(command: str, is_usual: bool) -> None:
    report = "atexit.register(lambda usual=gc.get_threshold(): print(gc.get_threshold() == usual))"
    code = f"import atexit, gc; {report}; from pathfleet.cli import main; main()"
    process = await asyncio.create_subprocess_exec(
        sys.executable, "-c", code, command, "--help", stdout=asyncio.subprocess.PIPE
    )
    out, _ = await asyncio.wait_for(process.communicate(), 30)
    assert out.decode().split()[-1] == str(is_usual)


def test_the_help_describes_the_daily_commands_first_and_names_the_others() -> None:
    _, _, daily, others, _, options = run("--help").out.split("\n\n")
    first = [line.split()[0] for line in daily.splitlines()[1:]]
    assert first == ["status", "doctor", "impact", "ready", "maintenance", "accept", "alerts", "config", "storage"]
    assert {*pathfleet.list_commands(click.Context(pathfleet))} - {*others.replace(",", "").split()} == {
        *first,
        *HIDDEN,
    }
    assert len(others.splitlines()) <= 8
    assert options.startswith("Options:")


def groups(group: click.Group = pathfleet, name: str = "") -> Iterator[str]:
    yield name
    context = click.Context(group)
    for each in group.list_commands(context):
        command = group.get_command(context, each)
        if isinstance(command, click.Group):
            yield from groups(command, f"{name} {each}")


@pytest.mark.parametrize("group", [*groups()])
def test_each_description_in_a_list_of_commands_fits_into_80_columns(group: str) -> None:
    lines = run(*group.split(), "--help").out.splitlines()
    assert max(map(len, lines)) <= 80
    assert [line for line in lines[1:] if line.endswith("...")] == []


@pytest.mark.parametrize(("name", "text"), [item for group in COMMANDS.values() for item in group.items()])
def test_a_command_describes_itself_as_the_list_does(name: str, text: str) -> None:
    command = pathfleet.get_command(click.Context(pathfleet), name)
    assert command is not None
    assert (command.help or "").startswith(text)


def test_the_version_is_printed() -> None:
    assert run("--version").out == f"pathfleet, version {__version__}\n"


@pytest.mark.parametrize(
    "arguments",
    [
        ["nonsense"], ["maps", "--nonsense"], ["maps", "a", "b"], ["inspect"], ["status", "-o", "xml"],
        ["maps", "-o", "wire"], ["baseline"], ["baseline", "nonsense"], ["completion", "tcsh"], ["--config"], [],
    ],
    ids=" ".join,
)  # fmt: skip
def test_wrong_usage_exits_with_64_and_shows_the_right_one(arguments: list[str]) -> None:
    ran = run(*arguments)
    assert (ran.code, ran.out) == (64, "")
    assert "Usage: pathfleet" in ran.err or "--config" in ran.err
    assert "Error: " in ran.err or "--help" in ran.err


@pytest.mark.parametrize("command", [["maps"], ["status"], ["agent", "--once"], ["baseline", "show"]], ids=" ".join)
@pytest.mark.parametrize(
    ("text", "reason"),
    [("node = 7\n", "node"), ("colour = 1\n", "colour"), ("node\n", "is not TOML"), (None, "no such file")],
)
def test_invalid_settings_exit_with_78_and_name_the_cause(
    tmp_path: Path, command: list[str], text: str | None, reason: str
) -> None:
    file = tmp_path / "settings.toml"
    if text is not None:
        file.write_text(text)
    ran = run("--config", str(file), *command)
    assert (ran.code, ran.out) == (78, "")
    assert ran.err.startswith("pathfleet: ")
    assert str(file) in ran.err
    assert reason in ran.err


@pytest.mark.parametrize("url", ["mailtos://me:secret@mail.invalid", "slack://secret'\\\"/x", "json://h?key=secret"])
@pytest.mark.parametrize("words", ["add my mail", "add mail --remind", ""])
def test_wrong_usage_does_not_repeat_a_url(words: str, url: str) -> None:
    ran = run("alerts", "routes", *words.split(), url)
    assert (ran.code, "://…" in ran.err, "secret" in ran.err) == (64, True, False)


async def test_wrong_usage_prints_no_traceback() -> None:
    ran = await spawn("nonsense")
    assert ran.code == 64
    assert "Traceback" not in ran.err


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_a_completion_script_calls_the_command(shell: str) -> None:
    ran = run("completion", shell)
    assert (ran.code, ran.err) == (0, "")
    assert f"_PATHFLEET_COMPLETE={shell}_complete" in ran.out
    assert 'split ","' not in ran.out, "cuts descriptions at each comma"


TWO = reply(map_("3600a1", group(path("sda"))), map_("3600b2", group(path("sdb")), name="data"))


@pytest.mark.system
@pytest.mark.parametrize(
    ("words", "offers"),
    [
        ("pathfleet map", ["maps"]),
        ("pathfleet --con", ["--config"]),
        ("pathfleet maps ", ["3600a1", "3600b2", "data"]),
        ("pathfleet maps 3600a", ["3600a1"]),
        ("pathfleet maps da", ["data"]),
        ("pathfleet status --out", ["--output"]),
        ("pathfleet inspect x -o wi", ["wire"]),
    ],
)
async def test_bash_completes_commands_options_and_wwids(tmp_path: Path, words: str, offers: list[str]) -> None:
    async with FakeDaemon(str(tmp_path / "socket"), TWO) as daemon:
        assert await offered(words, tmp_path, PATHFLEET_MULTIPATHD_SOCKET=daemon.address) == offers


def test_bash_completes_a_word_with_a_colon() -> None:
    script = (
        run("completion", "bash").out
        + """
        pathfleet() { echo "plain,$COMP_CWORD"; echo "plain,switch:A/1"; }
        COMP_LINE="pathfleet impact switch:A" COMP_POINT=25 COMP_WORDS=(pathfleet impact switch : A) COMP_CWORD=4
        _pathfleet_completion pathfleet; echo "${COMPREPLY[@]}"
    """
    )
    done = subprocess.run(["bash", "-c", script], capture_output=True, text=True, check=True)
    assert (done.stdout, done.stderr) == ("2 A/1\n", "")


async def test_completion_uses_the_settings_of_the_command_line(tmp_path: Path) -> None:
    async with FakeDaemon(str(tmp_path / "socket"), TWO) as daemon:
        (tmp_path / "settings.toml").write_text(f'multipathd-socket = "{daemon.address}"\n')
        assert await offered(f"pathfleet --config {tmp_path}/settings.toml maps d", tmp_path) == ["data"]


@pytest.mark.system
async def test_completion_prints_nothing_if_multipathd_does_not_respond(tmp_path: Path) -> None:
    assert await offered("pathfleet maps ", tmp_path, PATHFLEET_MULTIPATHD_SOCKET=str(tmp_path / "absent")) == []
    assert await offered("pathfleet maps ", tmp_path, PATHFLEET_LOG_LEVEL="loud") == []


async def test_a_closed_output_is_not_a_crash() -> None:
    reader, writer = os.pipe()
    os.close(reader)
    try:
        process = await asyncio.create_subprocess_exec(
            sys.executable, "-m", "pathfleet", "--help", stdout=writer, stderr=asyncio.subprocess.PIPE
        )
    finally:
        os.close(writer)
    _, err = await asyncio.wait_for(process.communicate(), 30)
    assert (process.returncode, err) == (141, b"")


def test_an_error_contains_no_terminal_control_characters() -> None:
    ran = run("--config", "/nowhere/\x1b[2J", "maps")
    assert (ran.code, ran.err) == (78, "pathfleet: cannot read /nowhere/\N{REPLACEMENT CHARACTER}[2J: no such file\n")


def test_a_device_cannot_add_a_line_to_the_log() -> None:
    record = logging.LogRecord("x", logging.WARNING, "", 0, "lun=%s", ("a\nx task-done",), None)
    for formatter in (logs.JournalFormatter(), logs.Formatter("%(message)s")):
        assert formatter.format(record).splitlines()[1:] == []


def test_a_mistyped_command_gets_a_suggestion():
    ran = run("stauts")
    assert (ran.code, "'status'" in ran.err) == (64, True)


@pytest.mark.parametrize("words", [("config", "set", "path-selector=x"), ("status", "-o", "a-format-that-nobody-has")])
def test_errors_wrap_between_words_on_a_terminal(words, tmp_path, monkeypatch):
    piped = run(*words, state_directory=str(tmp_path)).err
    monkeypatch.setattr("pathfleet.cli.terminal.render.terminal_width", lambda **_: 60)
    shown = run(*words, state_directory=str(tmp_path)).err
    assert max(map(len, shown.splitlines())) <= 60 < max(map(len, piped.splitlines()))
    assert shown.split() == piped.split()
