"""`pathfleet config show`, `overrides show` and `history`: the stored files and their changes."""

from __future__ import annotations

from collections.abc import Mapping

import click
from msgspec import Struct

from pathfleet.cli.client import this_node
from pathfleet.cli.terminal import render
from pathfleet.cluster.config import config_files
from pathfleet.cluster.config import revert as config_revert
from pathfleet.core.config.record import Change
from pathfleet.core.text.words import SHORT_DIGEST


class LunRow(Struct, frozen=True, rename="kebab"):
    """A LUN of the allowlist with its properties."""

    wwid: str
    properties: Mapping[str, str]


class Shown(Struct, frozen=True, rename="kebab"):
    """The whole configuration, with the digest of each file."""

    digest: str
    overrides_digest: str
    combined_digest: str
    defaults: Mapping[str, str]
    wwids: list[LunRow]
    overrides: str
    problems: list[str]
    skipped: list[str]


def show_files(ctx: click.Context, output: str) -> None:
    """Print the whole configuration. Raises StoreError."""
    current = this_node.in_store(ctx, config_files.read_to_show, writing=False)
    found = current.configuration
    shown = Shown(
        current.digest,
        current.overrides_digest,
        current.combined_digest,
        current.defaults,
        [LunRow(wwid, values) for wwid, values in found.wwids.items()],
        current.overrides,
        [f"line {problem.line}: {problem.message}" for problem in found.problems],
        [f"line {problem.line}: {problem.message}" for problem in found.skipped],
    )
    render.show(shown, output, lambda: _print(shown))


def _print(shown: Shown) -> None:
    if not (shown.defaults or shown.wwids or shown.overrides):
        render.say(
            "nothing is configured, so nodes use only their own files; "
            "see `pathfleet config import` and `pathfleet config set`"
        )
    if shown.defaults:
        render.print_table(("DEFAULT", "VALUE"), list(shown.defaults.items()))
    if shown.wwids:
        rows = [(row.wwid, row.properties.get("alias", "-"), _others(row.properties) or "-") for row in shown.wwids]
        render.print_table(("WWID", "ALIAS", "PROPERTIES"), rows)
    render.print_text(shown.overrides.splitlines())
    for problem in shown.problems:
        render.say(f"invalid, so nodes do not apply the file: multipath.cfg, {problem}")
    for problem in shown.skipped:
        render.say(f"left out: multipath.cfg, {problem}")
    digests = (("multipath.cfg", shown.digest[:SHORT_DIGEST]), ("overrides", shown.overrides_digest[:SHORT_DIGEST]))
    render.print_table(("FILE", "DIGEST"), digests)


def _others(values: Mapping[str, str]) -> str:
    return " ".join(f"{name}={value}" for name, value in values.items() if name != "alias")


@click.command()
@click.argument("number", metavar="[ID]", type=int, required=False)
@render.output_option()
@click.pass_context
def history(ctx: click.Context, number: int | None, output: str) -> None:
    """Show who changed configuration, storages and tokens. With ID, show the difference of one change."""
    if number is None:
        found = this_node.in_store(ctx, config_revert.changes, writing=False)
        render.show(found, output, lambda: _print_changes(found))
        return
    detail = this_node.in_store(ctx, lambda store: config_revert.detail(store, number), writing=False)

    def show() -> None:
        _print_changes((detail.change,))
        render.print_text(["the files of this change are no longer kept"] if detail.diff is None else detail.diff)

    render.show(detail, output, show)


def _print_changes(changes: tuple[Change, ...]) -> None:
    if not changes:
        render.print_line("no change is recorded yet")
        return
    rows = [
        (
            str(change.id),
            render.moment(change.time),
            change.author or "unknown",
            change.node or "-",
            change.summary or "-",
            _comment(change),
        )
        for change in changes
    ]
    render.print_table(("ID", "TIME", "AUTHOR", "NODE", "CHANGE", "COMMENT"), rows)


def _comment(change: Change) -> str:
    if change.is_action:
        return "-"
    return change.comment or ("-" if change.author else "changed without pathfleet, or by an earlier release")


class OverridesShown(Struct, frozen=True):
    """The text and its digest."""

    content: str
    digest: str


@click.command("show")
@render.output_option()
@click.pass_context
def show_overrides(ctx: click.Context, output: str) -> None:
    """Print the text."""
    current = this_node.in_store(ctx, config_files.read_to_show, writing=False)
    shown = OverridesShown(current.overrides, current.overrides_digest)
    render.show(shown, output, lambda: render.print_text(shown.content.splitlines()))
