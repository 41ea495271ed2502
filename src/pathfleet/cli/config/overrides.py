"""`pathfleet config overrides` and `lint`: your own multipath.conf text for all nodes."""

from __future__ import annotations

import os
import tempfile
from collections.abc import Iterable
from pathlib import Path

import click
from msgspec import Struct
from msgspec.structs import replace

from pathfleet import saved
from pathfleet.cli.client import this_node
from pathfleet.cli.config.change import How, carry_out, change_options, print_text
from pathfleet.cli.config.importing import local_root
from pathfleet.cli.terminal import confirm, render
from pathfleet.cluster.config import config_files
from pathfleet.cluster.config.plan import BadOverrides, check
from pathfleet.core.config.language import lint as linter
from pathfleet.core.config.language.syntax import Diagnostic
from pathfleet.core.text.plan import ChangePlan
from pathfleet.errors import PathfleetError, Refused, StoreError
from pathfleet.store import Store
from pathfleet.system.maps.sysfs import Sysfs

_TEMPLATE = """\
# Custom configuration for all nodes in the syntax of multipath.conf(5): devices, blacklist, blacklist_exceptions,
# overrides (with protocol sections). For defaults and LUNs, use `pathfleet config set` and `pathfleet config lun`.
"""
_EXIT_ERRORS = 2


@click.group()
def overrides() -> None:
    """Manage custom multipath.conf text for all nodes."""


class Shown(Struct, frozen=True):
    """The text and its digest."""

    content: str
    digest: str


@overrides.command("show")
@render.output_option()
@click.pass_context
def show(ctx: click.Context, output: str) -> None:
    """Print the text."""
    current = this_node.in_store(ctx, config_files.read_to_show, writing=False)
    shown = Shown(current.overrides, current.overrides_digest)
    render.show(shown, output, lambda: print_text(shown.content.splitlines()))


@overrides.command("set")
@click.argument("file", type=click.Path(path_type=Path, allow_dash=True, dir_okay=False))
@change_options
@click.pass_context
def set_(ctx: click.Context, file: Path, how: How) -> None:
    """Replace the text with FILE or standard input (`-`). An empty text removes the custom configuration."""
    _write(ctx, _text(file), how)


@overrides.command("edit")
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
        _print_findings(error.findings, err=True)
        raise


class Linted(Struct, frozen=True):
    """The findings in a text."""

    findings: tuple[Diagnostic, ...]


@click.command()
@click.argument("file", required=False, type=click.Path(path_type=Path, allow_dash=True, dir_okay=False))
@click.option("--local", "is_local", is_flag=True, help="Check a node's own file, by default /etc/multipath.conf.")
@render.output_option()
@click.pass_context
def lint(ctx: click.Context, file: Path | None, output: str, *, is_local: bool = False) -> None:
    """Check multipath.conf text for errors. Reads FILE, standard input (`-`) or the stored custom configuration.

    Exit code: 0 without errors, 2 with errors.
    """
    try:
        if is_local:
            findings = _linted_locally(file or local_root(ctx) / "etc/multipath.conf", _maps_beside_nvme(ctx))
        else:
            findings = _linted(ctx, None if file is None else _text(file))
    except BadOverrides as error:
        findings = error.findings
    render.show(Linted(findings), output, lambda: _print_findings(findings))
    if any(finding.severity == "error" for finding in findings):
        ctx.exit(_EXIT_ERRORS)


def _maps_beside_nvme(ctx: click.Context) -> tuple[str, ...]:
    """Return the WWIDs of this node's maps if one has NVMe paths, which a blacklist must not hide then."""
    maps = Sysfs(Path(this_node.settings(ctx).sysfs)).multipath_maps() or {}
    has_nvme = any(device.startswith("nvme") for map_ in maps.values() for device in map_.slaves or ())
    return tuple(maps) if has_nvme else ()


def _linted_locally(file: Path, wwids: tuple[str, ...]) -> tuple[Diagnostic, ...]:
    content = saved.read_bytes(file, linter.SIZE_LIMIT, dash=True)
    if (encoding := saved.encoding_of(content)) != "UTF-8":
        return (Diagnostic("not-utf-8", "error", 1, 1, f"multipathd reads nothing from {encoding}; save it as UTF-8"),)
    return linter.lint(content.decode(errors="surrogateescape"), allow_listed=wwids, is_local=True)


def _linted(ctx: click.Context, text: str | None) -> tuple[Diagnostic, ...]:

    async def checked(store: Store) -> tuple[Diagnostic, ...]:
        current = await config_files.read(store)
        if text is not None:
            current = replace(current, overrides_content=text.encode(errors="surrogateescape"))
        return check(current, await config_files.published(store))

    try:
        return this_node.in_store(ctx, checked, writing=False)
    except StoreError as error:
        if text is None:
            raise
        render.warn(f"checked without the LUNs and releases of the cluster: {error}")
        return linter.lint(text)


def _print_findings(findings: Iterable[Diagnostic], *, err: bool = False) -> None:
    for found in findings:
        text = f"{found.line}:{found.column}: {found.severity}: {found.message} [{found.code}]"
        click.echo(render.clean(text), err=err)


def _text(file: Path) -> str:
    try:
        return saved.read_text(file, linter.SIZE_LIMIT, dash=True)
    except saved.TooLong as error:
        raise BadOverrides(linter.lint(error.start.decode(errors="replace"))) from error
