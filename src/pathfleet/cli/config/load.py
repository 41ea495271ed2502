"""`pathfleet config load`: make the cluster match a file of `pathfleet config export`."""

from __future__ import annotations

from functools import partial
from pathlib import Path

import click
from msgspec.structs import asdict

from pathfleet import saved
from pathfleet.cli.client import this_node
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cli.config.change import How, change_options, finish, written_with_consent
from pathfleet.cli.terminal import render
from pathfleet.cluster.config import loading
from pathfleet.cluster.config.effects import AliasTaken, Changed
from pathfleet.cluster.config.plan import Plan
from pathfleet.core.config import description
from pathfleet.core.text.placed_yaml import BadLine, line_of
from pathfleet.store import Store


class Loaded(Changed, frozen=True, kw_only=True):
    """The result of a load. `differs`: the cluster did not match the file when the command began."""

    differs: bool


@click.command()
@click.argument("file", type=click.Path(path_type=Path, allow_dash=True, dir_okay=False))
@change_options
@click.pass_context
def load(ctx: click.Context, file: Path, how: How) -> None:
    """Make the cluster match a file of `pathfleet config export`. Reads FILE or standard input (`-`).

    All differences are one change with one rollout. It asks before it removes anything. A section that the file
    lacks stays as it is, and so do reservation keys. To detect drift, read `differs` of `--dry-run -o json`.
    """
    described = description.read(saved.read_text(file, description.SIZE_LIMIT, dash=True))
    disks = partial(ClusterNodes(this_node.settings(ctx)).disks, brief=True)
    plans: list[Plan] = []

    async def prepare(store: Store) -> Plan:
        plans.append(await loading.plan(store, disks, described, digest=how.digest))
        return plans[0]

    try:
        outcome = written_with_consent(ctx, prepare, how)
    except AliasTaken as error:
        lines = [line_of(wwid) for wwid in described.luns or () if wwid in error.wwids]
        if not lines:
            raise
        raise BadLine(lines[0], error.cause) from error
    result = Loaded(**asdict(outcome), differs=not outcome.plan.no_change)
    if outcome.written and not plans[0].changes:  # names need no rollout
        render.show(result, how.output, lambda: render.say("written"))
    else:
        finish(ctx, outcome, how, result)
