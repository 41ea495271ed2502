"""`pathfleet bundle`: save captures for a bug report. Also the options that it shares with `audit`."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

import click

from pathfleet.cli.client import this_node
from pathfleet.cli.terminal import render
from pathfleet.core.text.words import count
from pathfleet.errors import PathfleetError
from pathfleet.features.audit.bundle import bundle as bundles
from pathfleet.features.audit.bundle.anonymize import Anonymizer
from pathfleet.features.audit.bundle.model import Capture
from pathfleet.features.audit.sources import sources, ssh
from pathfleet.features.audit.sources import this_node as node

F = TypeVar("F", bound=Callable[..., Any])

FILE = click.Path(path_type=Path, dir_okay=False)
_USUAL = ssh.Ssh()
_OPTIONS = (
    click.argument("names", metavar="[SOURCE]...", nargs=-1, type=click.Path(allow_dash=True, readable=False)),
    click.option("--hosts", type=FILE, help="Also read the hosts in FILE over ssh, one on each line."),
    click.option("--sudo", is_flag=True, help="Run the script with `sudo -n`."),
    click.option("--ssh-config", type=FILE, help="Give FILE to ssh instead of ~/.ssh/config."),
    click.option(
        "--timeout",
        type=click.IntRange(1, 86400),
        default=int(_USUAL.seconds),
        metavar="SECONDS",
        show_default=True,
        help="Give up a host after this time.",
    ),
    click.option(
        "--parallel",
        type=click.IntRange(1, 128),
        default=_USUAL.parallel,
        metavar="N",
        show_default=True,
        help="Read N hosts at a time.",
    ),
    click.option("--anonymize", is_flag=True, help="Replace names, addresses, ids and all free text by numbers."),
)


def source_options(command: F) -> F:
    """Add the sources and the options that `captures_of` reads."""
    for option in reversed(_OPTIONS):
        command = option(command)
    return command


def captures_of(ctx: click.Context) -> list[Capture]:
    """Read the sources of the command line. A terminal shows the progress."""
    given = ctx.params
    hosts = ssh.hosts_in(given["hosts"]) if given["hosts"] else []
    if given["hosts"] and not hosts:
        raise click.UsageError(f"{given['hosts']} names no host")
    how = ssh.Ssh(given["sudo"], given["timeout"], given["parallel"], given["ssh_config"])
    progress = _progress if sys.stderr.isatty() else None
    return sources.read([*given["names"], *hosts], how, progress, None if given["anonymize"] else _origin)


def _origin(node: str, source: str) -> None:
    render.tell(f"{node} is from {source}")


def _progress(done: int, total: int, capture: Capture) -> None:
    result = capture.trouble or count(len(capture.luns), "LUN")
    render.tell(f"[{done}/{total}] {capture.node}: {result}")


def refuse_unwritable(file: Path, *, may_exist: bool = False) -> None:
    """Raise PathfleetError before any host is read. An earlier capture cannot be taken again."""
    try:
        file.parent.stat()
        if file.exists() and not may_exist:
            raise PathfleetError(f"{file} exists already; choose another name, or remove it")
    except OSError as error:
        raise PathfleetError(f"cannot write {file}: {error.strerror}") from error


@click.command()
@source_options
@click.option("--save", type=FILE, default="pathfleet-bundle.gz", show_default=True, help="Write to this new file.")
@click.pass_context
def bundle(ctx: click.Context, /, save: Path, *, anonymize: bool, **_: object) -> None:
    """Save what this node reads of its SAN, for a bug report.

    With SOURCE, save these sources instead, as `pathfleet audit` takes them. A bundle has maps, paths, ports, disks
    and the files of multipath, but no secrets and no comments. As root, it also has LVM and the WWID that each disk
    gives. `zcat` shows it, and `pathfleet audit` judges it.

    Exit code: 0; 69 if the file exists or cannot be written.
    """
    refuse_unwritable(save)
    captures = captures_of(ctx) or [asyncio.run(node.read(this_node.settings(ctx)))]
    bundles.write([*map(Anonymizer().capture, captures)] if anonymize else captures, save)
    for capture in captures:
        if capture.trouble:
            render.say(f"{capture.node} is unknown: {capture.trouble}")
    render.say(f"saved {count(len(captures), 'node')} in {save}")
