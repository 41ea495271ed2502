"""Words for LUNs and nodes that several commands share."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from pathfleet.api.client.ask import Asker
from pathfleet.cli.terminal import render
from pathfleet.core.fabric.answers.messages import LastOutage
from pathfleet.core.matrix.matrix import WORST_FIRST, Lun, NodeRow
from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.words import SHORT_DIGEST, listed

_NAMES = 3
ONLINE = {True: "online", False: "offline", None: "unknown"}


def counted(names: Iterable[str], what: str) -> str:
    """Return up to three names, else their number (`12 LUNs`)."""
    names = list(names)
    return ", ".join(names) if len(names) <= _NAMES else f"{len(names)} {what}s"


def tally(luns: Sequence[Lun]) -> str:
    """Return the number of LUNs in each state, the worst first."""
    states = Counter(lun.cluster_state for lun in luns)
    return ", ".join(f"{states[state]} {state.value}" for state in WORST_FIRST if states[state])


def short(digest: str | None) -> str:
    """Return the first characters of a configuration's digest."""
    return digest[:SHORT_DIGEST] if digest else "none"


def needs_attention(node: NodeRow) -> bool:
    """Return whether a node has a problem of its own."""
    return not node.maps_known or bool(node.warnings) or bool(node.apply and node.apply.error)


def daemon_of(node: NodeRow) -> str:
    """Return the state of multipathd, as `was …` if the report is out of date."""
    is_past = not (node.maps_known or node.by_proxmox) and node.daemon in ("running", "no-maps")
    return f"was {node.daemon}" if (node.online is not True or is_past) and node.daemon != "unknown" else node.daemon


def print_last_outage(asker: Asker, guest: str | None = None) -> None:
    """Print the last outage of the cluster or a guest, if the agent has one, so that a green page does not hide it."""
    last = asker.of_agent("history/last-outage", LastOutage, {"guest": guest} if guest else {})
    if last is None:
        return
    command = f"`pathfleet history --guest {argument(guest, 'GUEST')}`" if guest else "`pathfleet history`"
    text = f"Last outage: {last.harm} on {listed(last.nodes)}. It began {render.moment(last.start)}."
    render.print_paragraph(f"{text} See {command}.")
