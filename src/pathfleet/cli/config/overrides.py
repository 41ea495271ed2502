"""`pathfleet config overrides set` and `edit`: your own multipath.conf text for all nodes."""

from __future__ import annotations

import os
import tempfile
from pathlib import Path

import click
from msgspec.structs import replace

from pathfleet.cli.client import this_node
from pathfleet.cli.config.change import How, carry_out, change_options
from pathfleet.cli.config.lint import print_findings, read_text
from pathfleet.cli.terminal import confirm
from pathfleet.cluster.config import config_files
from pathfleet.cluster.config.plan import BadOverrides
from pathfleet.core.text.plan import ChangePlan
from pathfleet.errors import PathfleetError, Refused, StoreError

_TEMPLATE = """\
# Custom configuration for all nodes in the syntax of multipath.conf(5): devices, blacklist, blacklist_exceptions,
# overrides (with protocol sections). For defaults and LUNs, use `pathfleet config set` and `pathfleet config lun`.
"""


@click.command("set")
@click.argument("file", type=click.Path(path_type=Path, allow_dash=True, dir_okay=False))
@change_options
@click.pass_context
def set_(ctx: click.Context, file: Path, how: How) -> None:
    """Replace the text with FILE or standard input (`-`). An empty text removes the custom configuration."""
    _write(ctx, read_text(file), how)


@click.command("edit")
@change_options
@click.pass_context
def edit(ctx: click.Context, how: How) -> None:
    """Edit the text in $VISUAL or $EDITOR. A text with errors opens again, and a text that is not written is kept."""
    current = this_node.in_store(ctx, config_files.read, writing=False)
    how = replace(how, digest=how.digest or current.overrides_digest)
    text = current.overrides or _TEMPLATE
    while (edited := click.edit(text, extension=".conf")) is not None:
        text = edited
        try:
            _write(ctx, text, how)
        except BadOverrides as error:
            if not confirm.confirmed("Edit it again?", default=True):
                raise _kept(text, "it has errors") from error
        except (StoreError, Refused) as error:
            raise _kept(text, str(error)) from error
        else:
            return
    how.consent.allows(ChangePlan(no_change="the editor did not save"))


def _kept(text: str, why: str) -> PathfleetError:
    """Save a text that was not written, and return the error that names its file."""
    descriptor, name = tempfile.mkstemp(".conf", "pathfleet-overrides-")
    with os.fdopen(descriptor, "w") as file:
        file.write(text)
    return StoreError(
        f"the custom configuration was not written: {why}; your text is in {name}: "
        "see `pathfleet config overrides set`"
    )


def _write(ctx: click.Context, text: str, how: How) -> None:
    try:
        carry_out(ctx, lambda store: config_files.plan_overrides(store, text, digest=how.digest), how)
    except BadOverrides as error:
        print_findings(error.findings, err=True)
        raise
