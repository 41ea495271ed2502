"""Run commands on the model. A wrong answer raises AssertionError, because its time would mean nothing."""

from __future__ import annotations

import asyncio

from bench.scale.cluster import LUNS, Cluster
from tests.cli.commands import Ran

SWITCH = "Switch 1 of fabric A is down"


async def is_well(cluster: Cluster) -> bool:
    """Return whether all nodes report all LUNs as optimal."""
    await asyncio.sleep(1)
    return _has(await cluster.model.run("status --one-line"), f" optimal={LUNS};", f" online={cluster.size};")


async def one_line(cluster: Cluster, **environment: str) -> None:
    ran = await cluster.model.run("status --one-line", **environment)
    if cluster.is_switch_broken:
        _expect(ran, 1, SWITCH, _harm(cluster), f" degraded={LUNS};")
    else:
        _expect(ran, 0, f"OK - {LUNS} LUNs optimal on {cluster.size} nodes")


async def doctor(cluster: Cluster) -> None:
    """The advice comes from the examination of each node. The route and the rollout come before the broken switch."""
    ran, examined = await cluster.model.run("doctor"), f"{cluster.size} nodes examined"
    if cluster.is_switch_broken:
        _expect(ran, 1, SWITCH, _harm(cluster), f"1 warning; {examined}")
    else:
        _expect(ran, 1, "no-notification-target", "recheck-wwid-off", f"1 warning 2 suggestions; {examined}")


def _harm(cluster: Cluster) -> str:
    return f"{LUNS} LUNs on {cluster.size} nodes run on half their paths"


def _has(ran: Ran, *texts: str) -> bool:
    plain = " ".join(ran.out.replace(",", "").split())
    return all(text in plain for text in texts)


def _expect(ran: Ran, code: int, *texts: str) -> None:
    assert ran.code == code and _has(ran, *texts), (code, texts, ran.code, ran.out[-3000:], ran.err)  # noqa: PT018
