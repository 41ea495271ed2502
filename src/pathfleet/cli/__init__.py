"""The command line `pathfleet`.

Exit codes of all commands: 0 done; 1 to 4 the result of a check (degraded, failed, unknown, multipathd not running);
64 wrong usage; 69 not done, because something is missing or prevents it; 78 invalid setting (sysexits.h);
130 interrupted; 141 output closed by its reader. After an unexpected error or on a full disk, `audit` and `--one-line`
exit with 3, and all others with 69.

To add a command, write a module with its name in the folder of its subject, list it in the tables of this file, and
add a row to `tests/store/common/test_commands.py`. A subcommand is a row in the `LazyGroup` of its command.

A command must start quickly, which `tests/cli/client/test_start.py` and `tests/test_imports.py` check. So let the
agent compute its answer (`api/view/answers.py`), and keep the type of that answer apart from the code that makes it.
"""

from __future__ import annotations

import atexit
import gc
import io
import os
import shlex
import sys
from collections.abc import Sequence
from pathlib import Path

import click
from click.shell_completion import CompletionItem

from pathfleet.__about__ import __version__
from pathfleet.cli.terminal import crash, second_process
from pathfleet.cli.terminal.lazy_group import LazyGroup
from pathfleet.errors import BadRequest, CannotTell, NotRunning, PathfleetError, SettingsError, StoreUnavailable

_EXIT_UNKNOWN = 3
EXIT_USAGE = 64
EXIT_UNAVAILABLE = 69
_EXIT_INTERRUPTED = 130
_EXIT_CLOSED = 141
#: A command searches for garbage after this many new objects. At Python's 700, that takes a seventh of its start.
_GARBAGE_THRESHOLD = 100_000
_USUAL_THRESHOLDS = gc.get_threshold()

#: All commands by purpose, as the manual lists them.
COMMANDS = {
    "Daily work": {
        "status": "Show the health of every LUN on every node.",
        "doctor": "Find problems in the cluster and print the fix for each.",
        "impact": "Check whether a port, switch, array or node can be taken out.",
        "ready": "Check whether a node can take guests.",
        "maintenance": "Announce work on a component, and wait until its paths are back.",
        "accept": "Acknowledge a problem, or decommission what is gone.",
        "alerts": "Show alerts, and choose where they are sent.",
        "config": "Show, check and change the multipath configuration.",
        "storage": "Manage storages, volumes and LUNs.",
    },
    "Look closer": {
        "causes": "Name what broke in the SAN, its effect and the fix.",
        "top": "Show I/O and latency by guest, LUN, port or path.",
        "node": "Show one node with its HBAs, NICs, maps, paths and versions.",
        "maps": "Show the multipath maps and NVMe namespaces of this node.",
        "events": "Follow changes of LUNs and nodes.",
        "history": "Show the incidents of the cluster, or its changes.",
        "report": "Report on redundancy, availability, trends and capacity.",
        "inspect": "Show the health of maps in saved output of one host.",
        "audit": "Check hosts without installing anything on them.",
        "bundle": "Save what this node reads of its SAN, for a bug report.",
    },
    "Describe the SAN": {
        "baseline": "Show or update the LUNs and paths expected on a node.",
        "fabric": "Set fabric letters, join arrays, or declare LUNs on demand.",
        "name": "Name the cluster, LUNs, switches, arrays and ports.",
    },
    "Set up": {
        "cluster": "Set up an etcd cluster and manage its members.",
        "store": "Check, back up, restore or repair the cluster store.",
        "token": "Manage the access tokens of the API.",
        "completion": "Print the completion script for a shell.",
    },
    "Services": {
        "agent": "Run the service that reports this node's health.",
        "executor": "Run the service for root tasks on this node.",
    },
    "Lab": {
        "demo": "Simulate a SAN and run an agent on each of its hosts.",
        "lab": "Break and repair the simulated SAN of a running demo.",
    },
}

#: Help and completion leave these out, because another command does their job. A subcommand has `hidden` for that.
_HIDDEN = frozenset(("causes", "node", "events", "inspect", "baseline"))
_SHOWN = {
    purpose: {name: text for name, text in group.items() if name not in _HIDDEN} for purpose, group in COMMANDS.items()
}
_FULL_LIST = "`man pathfleet` and the manual's reference/cli.md list all commands, including those for scripts."

#: `pathfleet NAME` is the function NAME in the module NAME of this folder.
_FOLDERS = {
    "accept": "doctor",
    "agent": "services",
    "alerts": "alerts",
    "audit": "audit",
    "baseline": "maps",
    "bundle": "audit",
    "causes": "fabric",
    "cluster": "etcd",
    "completion": "terminal",
    "config": "config",
    "demo": "lab",
    "doctor": "doctor",
    "events": "view",
    "executor": "services",
    "fabric": "fabric",
    "history": "history",
    "impact": "fabric",
    "inspect": "audit",
    "lab": "lab",
    "maintenance": "fabric",
    "maps": "maps",
    "name": "fabric",
    "node": "view",
    "ready": "view",
    "report": "review",
    "status": "view",
    "storage": "storage",
    "store": "store",
    "token": "store",
    "top": "traffic",
}
_FUNCTIONS = {name: f"{folder}.{name}:{name}" for name, folder in _FOLDERS.items()}
_FUNCTIONS["acknowledge"] = _FUNCTIONS["accept"]

#: What a group without a subcommand runs on a terminal. A script gets the usage and 64 for the missing word.
_STATES = {
    "maintenance": "list",
    "alerts": "list",
    "config": "status",
    "config lun": "list",
    "config overrides": "show",
    "storage": "status",
    "baseline": "show",
    "fabric": "list",
    "name": "list",
    "cluster": "members",
    "token": "list",
    "lab": "show",
}

#: Commands of several steps that work without the store. `interruption.py` reports for those that change it.
_REPEATABLE = ("cluster init", "cluster token", "cluster join", "cluster promote", "cluster demote", "cluster leave")
_ABOUT_PATHS = frozenset(("status", "impact", "causes", "maintenance"))
_WITHOUT_STORE = (
    "I/O to the LUNs does not depend on the cluster store. Run `pathfleet store check` to find its fault, and "
    "`pathfleet maps` on a node to see its paths."
)


class _Called:
    """The command and its arguments, once they are known."""

    words: Sequence[str] = ()

    @property
    def is_plugin(self) -> bool:
        return [*self.words[:1]] == ["status"] and "--one-line" in self.words

    @property
    def crash_code(self) -> int:
        """The exit code without a result. Monitoring knows only 0 to 3."""
        return _EXIT_UNKNOWN if self.is_plugin or [*self.words[:1]] == ["audit"] else EXIT_UNAVAILABLE


class _Commands(LazyGroup):
    """The group of `COMMANDS`. Lists and completes them without an import."""

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        group = " ".join(args)
        if group in _STATES and sys.stdout and sys.stdout.isatty():
            args = [*args, _STATES[group]]
            hint = f"more commands: `pathfleet {shlex.join(args[:-1])} --help`"
            ctx.call_on_close(lambda: click.secho(hint, dim=True, err=True))
        ctx.ensure_object(_Called).words = tuple(args)
        return super().resolve_command(ctx, args)

    def list_commands(self, ctx: click.Context) -> list[str]:  # noqa: ARG002 - click's signature
        return [name for group in COMMANDS.values() for name in group]

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """List the commands before the options."""
        self.format_commands(ctx, formatter)
        click.Command.format_options(self, ctx, formatter)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:  # noqa: ARG002 - click's
        """Describe the commands of the first group, and only name the others."""
        (title, daily), *others = _SHOWN.items()
        with formatter.section(title):
            formatter.write_dl([*daily.items()])
        with formatter.section("Other commands (`pathfleet COMMAND --help` explains each)"):
            formatter.write_dl([(purpose, ", ".join(group)) for purpose, group in others])
        formatter.write_paragraph()
        formatter.write_text(_FULL_LIST)

    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[CompletionItem]:
        commands = [item for group in _SHOWN.values() for item in group.items() if item[0].startswith(incomplete)]
        options = click.Command.shell_complete(self, ctx, incomplete)
        return [*(CompletionItem(name, help=text) for name, text in commands), *options]


@click.group(cls=_Commands, lazy=_FUNCTIONS, context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(__version__, prog_name="pathfleet")
@click.option(
    "--config",
    "config_file",
    type=click.Path(path_type=Path, dir_okay=False),
    envvar="PATHFLEET_CONFIG",
    help="Read settings from FILE instead of /etc/pathfleet/pathfleet.toml. PATHFLEET_CONFIG does the same.",
)
@click.pass_context
def pathfleet(ctx: click.Context, config_file: Path | None) -> None:
    """Show multipath health and manage its configuration on all nodes of a cluster."""
    if ctx.invoked_subcommand in (*COMMANDS["Services"], "demo"):
        gc.set_threshold(*_USUAL_THRESHOLDS)
    # a service manager follows the process that it started
    is_service = ctx.invoked_subcommand in COMMANDS["Services"] or "NOTIFY_SOCKET" in os.environ
    if not is_service and ctx.invoked_subcommand != "audit" and _is_on_pmxcfs(config_file):
        second_process.begin()


def _is_on_pmxcfs(config_file: Path | None) -> bool:
    from pathfleet.settings import load  # noqa: PLC0415 - completion, help and --version need no settings

    try:
        return load(config_file).store_url.startswith("pmxcfs:")
    except SettingsError:  # the command reports it, if it needs settings
        return False


def main() -> None:
    """Run the command line. Print an error as one sentence and exit with the code of its kind."""
    called = _Called()
    gc.set_threshold(_GARBAGE_THRESHOLD)
    atexit.register(gc.freeze)  # the last searches for garbage take a tenth of a quick command's time
    try:
        crash.buffer_output()
        code = _run(called)
        if sys.stdout:
            sys.stdout.flush()
    except BrokenPipeError:
        code = _EXIT_CLOSED
    except KeyboardInterrupt:
        code = _EXIT_INTERRUPTED
    except BaseException as error:  # noqa: BLE001 - Python would exit with 1, which is a mild result of many commands
        crash.report(error, is_plugin=called.is_plugin)
        code = called.crash_code
    if code == _EXIT_INTERRUPTED and " ".join(called.words[:2]) in _REPEATABLE:
        _complain("pathfleet: interrupted; the steps above stay; to continue, run the same command again")
    crash.drop_unwritten()
    second_process.end(code)
    sys.exit(code)


def _run(called: _Called) -> int:
    """Run the command, print an expected error, and return the exit code."""
    try:
        with crash.ungrouped():
            status = pathfleet(prog_name="pathfleet", standalone_mode=False, obj=called)
    except click.exceptions.Exit as end:
        status = end.exit_code
    except click.Abort as end:
        if isinstance(end.__cause__, EOFError):  # click takes the end of any file for Ctrl-D
            raise end.__cause__ from None
        status = _EXIT_INTERRUPTED
    except click.ClickException as error:
        error.show(message := io.StringIO())
        _complain(_without_urls(message.getvalue()).removesuffix("\n"))
        status = EXIT_USAGE if isinstance(error, click.UsageError) else error.exit_code
    except SystemExit as end:
        # Completion exits with 0. Click and rich exit with 1 if the reader closed the output.
        status = _EXIT_CLOSED if end.code == 1 else end.code
    except PathfleetError as error:
        _complain(f"pathfleet: {error}")
        if isinstance(error, StoreUnavailable) and _ABOUT_PATHS.intersection(called.words[:1]):
            _complain(_WITHOUT_STORE)
        status = called.crash_code if crash.is_full_disk(error) else _exit_code(error)
    except UnicodeEncodeError as error:
        status = _not_text(error)
    return status if isinstance(status, int) else 0


def _without_urls(text: str) -> str:
    """Return a text with only the scheme of each URL in the arguments. Any other part can be a password or a token."""
    for argument in sorted(sys.argv[1:], key=len, reverse=True):
        if rest := argument.partition("://")[2]:
            for form in (rest, repr(argument)[:-1].partition("://")[2]):
                text = text.replace(f"://{form}", "://…")
    return text


def _not_text(error: UnicodeEncodeError) -> int:
    """Report the argument that caused an error. They are not checked earlier, because a file name has any bytes."""
    from pathfleet.cli.terminal.arguments import is_text  # noqa: PLC0415 - only failures need it

    for argument in sys.argv[1:]:
        if not is_text(argument):
            shown = os.fsencode(_without_urls(argument)[:80]).decode(errors="backslashreplace")
            _complain(f"pathfleet: '{shown}' is not valid UTF-8; set the terminal to UTF-8")
            return EXIT_USAGE
    raise error


def _exit_code(error: PathfleetError) -> int:
    match error:
        case CannotTell():
            return _EXIT_UNKNOWN
        case NotRunning():
            return 4
        case BadRequest(status=400):  # with another status the request is valid, but cannot run now
            return EXIT_USAGE
        case SettingsError():
            return 78
        case _:
            return EXIT_UNAVAILABLE


def _complain(text: str) -> None:
    """Print an error, wrapped for a terminal, without control characters that a device or a node may have sent."""
    from pathfleet.cli.terminal.render import tell  # noqa: PLC0415 - only failures need it

    tell(*text.split("\n"))
