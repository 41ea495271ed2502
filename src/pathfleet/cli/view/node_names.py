"""The names of nodes on the command line.

Only completion reads the store, so it is imported late.
"""
# ruff: noqa: PLC0415

from __future__ import annotations

from collections.abc import Collection

import click
from click.shell_completion import CompletionItem

from pathfleet.cli.client import this_node
from pathfleet.cli.terminal import render
from pathfleet.core.text import typed_names
from pathfleet.core.text.words import listed
from pathfleet.core.wire.cluster_size import SMALL
from pathfleet.errors import NotFound, PathfleetError
from pathfleet.settings import Settings

_COMPLETION_SECONDS = 2.0


def complete_node(ctx: click.Context, _: click.Parameter, incomplete: str) -> list[CompletionItem]:
    """Complete the names of nodes."""
    import asyncio

    from pathfleet.store import open_store

    async def known(current: Settings) -> list[str]:
        async with asyncio.timeout(_COMPLETION_SECONDS), open_store(current.store_url) as store:
            return typed_names.in_order((await store.members()).nodes)

    try:
        names = asyncio.run(known(this_node.settings(ctx)))
    except (PathfleetError, TimeoutError):
        return []
    return render.completions(dict.fromkeys(names), incomplete)


def unknown_node(name: str, nodes: Collection[str]) -> NotFound:
    """Return the error for a name that none of the nodes has."""
    known = (listed if len(nodes) > SMALL else ", ".join)(typed_names.in_order(nodes)) or "none"
    return NotFound(f"no node {name!r} in the cluster store{typed_names.hint(name, nodes)}; its nodes: {known}")
