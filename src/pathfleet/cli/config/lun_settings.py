"""`pathfleet config show LUN`: the effective settings of a LUN, which the agent collects."""

from __future__ import annotations

from typing import Final

import click

from pathfleet.api.client.client import Client
from pathfleet.cli.client import this_node
from pathfleet.cli.terminal import render
from pathfleet.core.config.lun_settings import LunSettings, SettingsOnNodes
from pathfleet.core.maps.timers import Stall
from pathfleet.core.text.words import count, listed

_LUN_SECONDS: Final = 90


def show_lun(ctx: click.Context, name: str, node: str | None, output: str) -> None:
    """Print the settings, and exit with 3 if those of a node are unknown. Raises PathfleetError."""
    client = Client(this_node.settings(ctx).api_socket_file, deadline_seconds=_LUN_SECONDS)
    query = {"name": name} | ({"node": node} if node else {})
    lun = client.get(("cluster", "multipath", "lun", "settings"), LunSettings, query)
    render.show(lun, output, lambda: _print_lun_settings(lun))
    ctx.exit(3 if lun.unknown or not lun.groups else 0)


def _print_lun_settings(lun: LunSettings) -> None:
    render.say(f"LUN {lun.wwid}" if lun.label == lun.wwid else f"LUN {lun.label} ({lun.wwid})")
    for group in lun.groups:
        render.print_line("")
        _print_group(group)
    for node, reason in lun.unknown.items():
        render.say(f"the settings on {node} are unknown: {reason}")
    if not (lun.groups or lun.unknown):
        render.say("no node has a map of it")
    if lun.unasked:
        render.say(f"not queried: {count(lun.unasked, 'node')}; choose one with --node")


def _print_group(group: SettingsOnNodes) -> None:
    stall = group.stall
    render.say(f"on {listed(group.nodes, 8)}")
    render.say(f"failover: {_failover(stall)}")
    render.say(f"queueing: {_queueing(stall)}")
    if stall.timers:
        render.say("timers:   " + " ".join(f"{name}={value}" for name, value in stall.timers.items()))
    if stall.limit:
        render.say(stall.limit)
    if not group.settings:
        render.say("NVMe native multipath does not use multipath.conf")
        return
    rows = [(row.keyword, row.value or "-", "; ".join((row.source, *row.remarks))) for row in group.settings]
    render.print_table(("KEYWORD", "VALUE", "SOURCE"), rows)


def _failover(stall: Stall) -> str:
    if not stall.has_spare:
        return "not possible, because fewer than two paths work"
    return "unknown" if stall.pause is None else f"if one path drops, I/O pauses for {stall.pause} s"


def _queueing(stall: Stall) -> str:
    if stall.hold:
        return str(stall.hold)
    if stall.queues:
        return "if all paths drop, I/O is queued indefinitely"
    return "unknown" if stall.fails_after is None else f"if all paths drop, I/O fails after {stall.fails_after} s"
