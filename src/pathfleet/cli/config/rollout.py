"""Wait for the rollout of the configuration, and print its progress."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from typing import Final

import click

from pathfleet.cli.client import this_node
from pathfleet.cli.terminal import render
from pathfleet.cluster.config import drift, rollout_state
from pathfleet.cluster.config.drift import ClusterDrift, Standing
from pathfleet.core.config.rollout.stages import Roll
from pathfleet.core.text.words import count, listed
from pathfleet.errors import PathfleetError, StoreError
from pathfleet.store import Store

WAIT_SECONDS: Final = 300
#: A node reports the error of an earlier rollout until it has tried the current one.
_RETRY_SECONDS: Final = 30


def follow_on_terminal(ctx: click.Context, output: str) -> None:
    """Follow the rollout of a written change if a person watches. The change stays, whatever happens here.

    Raises PathfleetError if a node has failed to apply it.
    """
    if output != "table" or not render.terminal_width():
        return
    try:
        result = follow(ctx)
    except KeyboardInterrupt:
        render.say("the rollout continues; see `pathfleet config status`")
    except StoreError as error:
        render.warn(f"the change is written, but its rollout is unknown: {error}")
    else:
        if failed := [node.node for node in result.nodes if node.state == Standing.FAILED]:
            raise PathfleetError(f"the change is written, but not applied on {listed(failed, 8)}")


def follow(ctx: click.Context) -> ClusterDrift:
    """Print the nodes as they apply the configuration, then all others, and return the result. Raises StoreError."""
    render.say("waiting for the rollout, which continues if you press Ctrl-C")
    result = this_node.in_store(ctx, lambda store: wait(store, WAIT_SECONDS, render.say), writing=False)
    others: dict[str, list[str]] = {}
    for node in result.nodes:
        if node.state is not Standing.APPLIED:
            others.setdefault(": ".join(filter(None, (node.state, node.reason or node.error))), []).append(node.node)
        elif node.left_out:
            others.setdefault(f"left out: {node.left_out}", []).append(node.node)
    for text, names in others.items():
        render.say(f"{listed(names, 8)}: {text}")
    advice = "; see `pathfleet config status`" if others else ""
    render.say(f"applied on {len(_applied(result))} of {count(len(result.nodes), 'node')}{advice}")
    return result


async def wait(store: Store, seconds: float, report: Callable[[str], None] = lambda _: None) -> ClusterDrift:
    """Return the state of all nodes when the rollout has ended, or after `seconds`. Raises StoreError."""
    began = progressed = time.monotonic()
    reported = set[str]()
    state = await drift.look(store)
    while True:
        now = time.monotonic()
        if new := [node for node in _applied(state) if node not in reported]:
            report(f"{listed(new, 8)}: applied")
            reported.update(new)
            progressed = now
        if now - began >= seconds or has_ended(state, await rollout_state.read(store), now - progressed):
            return state
        await asyncio.sleep(1 + len(state.nodes) // 200)  # a look reads a value of each node
        digest, state = state.digest, await drift.look(store)
        if state.digest != digest:
            report("the configuration has changed again; waiting for the new one")
            reported.clear()


def has_ended(state: ClusterDrift, roll: Roll | None, idle_seconds: float) -> bool:
    """Return whether no reporting node will still apply the configuration. None has done so for `idle_seconds`."""
    if any(map(drift.awaits_turn, state.nodes)):
        return False
    hindered = {node.node for node in state.nodes if node.state in (Standing.FAILED, Standing.PENDING)}
    if not hindered:
        return True
    if roll is not None and roll.digest == state.digest:
        if roll.failed:
            return True
        if roll.first in hindered:
            return False  # the canary node still tries
    return idle_seconds >= _RETRY_SECONDS


def _applied(state: ClusterDrift) -> list[str]:
    return [node.node for node in state.nodes if node.state is Standing.APPLIED]
