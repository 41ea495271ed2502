"""Print the matrix of this node as JSON once a condition holds: `matrix.py SECONDS CONDITION`.

The condition is a Python expression. It can use `cells` (state by node, then by WWID), `luns` (rows by WWID), `nodes`
(rows by name) and `document`, the output of `pathfleet status -o json`.
"""

from __future__ import annotations

import asyncio
import json
import sys
import time
from collections.abc import AsyncIterator
from contextlib import aclosing
from typing import Any

import msgspec

from pathfleet.cluster.view import live
from pathfleet.errors import StoreError
from pathfleet.settings import load
from pathfleet.store import open_store


async def looks(store_url: str) -> AsyncIterator[dict[str, Any]]:
    """Read the store again and again. It stays open, because a TLS handshake takes an emulated guest seconds."""
    while True:
        try:
            async with open_store(store_url) as store:
                while True:
                    yield msgspec.to_builtins((await live.look(store)).document())
        except StoreError as error:
            yield {"luns": [], "nodes": [], "trouble": str(error)}


def names(document: dict[str, Any]) -> dict[str, object]:
    nodes = {row["node"]: row for row in document["nodes"]}
    return {
        "document": document,
        "nodes": nodes,
        "luns": {row["wwid"]: row for row in document["luns"]},
        "cells": {
            node: {row["wwid"]: row["nodes"][node]["state"] for row in document["luns"] if node in row["nodes"]}
            for node in nodes
        },
    }


async def main(seconds: float, condition: str) -> None:
    deadline = time.monotonic() + seconds
    async with aclosing(looks(load().store_url)) as documents:
        async for document in documents:
            try:
                reached = bool(eval(condition, names(document)))
            except KeyError:
                reached = False
            if reached or time.monotonic() > deadline:
                print(json.dumps({"reached": reached, "document": document}))
                return
            await asyncio.sleep(1)  # the guests share the processors with this loop


if __name__ == "__main__":
    asyncio.run(main(float(sys.argv[1]), sys.argv[2]))
