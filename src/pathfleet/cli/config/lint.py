"""`pathfleet config lint`: check multipath.conf text."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

import click
from msgspec import Struct
from msgspec.structs import replace

from pathfleet import saved
from pathfleet.cli.client import this_node
from pathfleet.cli.terminal import render
from pathfleet.cluster.config import config_files
from pathfleet.cluster.config.plan import BadOverrides, check
from pathfleet.core.config.language import lint as linter
from pathfleet.core.config.language.syntax import Diagnostic
from pathfleet.errors import StoreError
from pathfleet.store import Store
from pathfleet.system.maps.sysfs import Sysfs

_EXIT_ERRORS = 2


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
            findings = _linted_locally(
                file or this_node.local_root(ctx) / "etc/multipath.conf", _maps_beside_nvme(ctx)
            )
        else:
            findings = _linted(ctx, None if file is None else read_text(file))
    except BadOverrides as error:
        findings = error.findings
    render.show(Linted(findings), output, lambda: print_findings(findings))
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


def print_findings(findings: Iterable[Diagnostic], *, err: bool = False) -> None:
    """Print a line for each finding."""
    for found in findings:
        text = f"{found.line}:{found.column}: {found.severity}: {found.message} [{found.code}]"
        click.echo(render.clean(text), err=err)


def read_text(file: Path) -> str:
    """Return the text of a file, or of standard input for `-`. Raises BadOverrides if it is too long."""
    try:
        return saved.read_text(file, linter.SIZE_LIMIT, dash=True)
    except saved.TooLong as error:
        raise BadOverrides(linter.lint(error.start.decode(errors="replace"))) from error
