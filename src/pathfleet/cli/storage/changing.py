"""The options and the printed steps that the changes of storages, volumes and LUNs share."""

from __future__ import annotations

import asyncio

import click

from pathfleet.cli.terminal import render
from pathfleet.cluster.client.node_tasks import Step, together

#: For commands that need a response of every node.
without_option = click.option("--without", multiple=True, metavar="NODE", help="Leave out a node that is off.")
nodes_option = click.option("--nodes", help="Make it available only on these nodes, separated by commas.")
content_option = click.option("--content", help="Content types, separated by commas, such as images,rootdir.")
digest_option = click.option("--digest", help="Change nothing if storage.cfg has another digest.")


class Follower:
    """Collects steps, and prints them if the output is a table. Nodes that do the same together share a line."""

    def __init__(self, output: str) -> None:
        self.steps: list[Step] = []
        self._prints = output == "table"
        self._unprinted: list[Step] = []

    def tell(self, step: Step) -> None:
        """Add a step."""
        self.steps.append(step)
        if self._prints:
            self._unprinted.append(step)
            try:
                asyncio.get_running_loop().call_soon(self._print)
            except RuntimeError:  # no loop runs
                self._print()

    def _print(self) -> None:
        steps, self._unprinted = self._unprinted, []
        for step in together(steps):
            render.say(str(step))
