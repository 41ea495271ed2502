"""The latency of ports for `pathfleet status PORT`, from the samples of the charts."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Final

from pathfleet.api.client.client import Client
from pathfleet.cli.lookup.describe import print_fact
from pathfleet.core.text.words import listed
from pathfleet.errors import PathfleetError
from pathfleet.features.load.core.port_history import SCALES, IoHistory, last_latency
from pathfleet.features.lookup.core.answer import MatchPort
from pathfleet.settings import Settings

_DEADLINE_SECONDS: Final = 6


def print_latency(current: Settings, ports: Sequence[MatchPort]) -> None:
    """Print the last latency of each port, or why it is unknown."""
    client = Client(current.api_socket_file, deadline_seconds=_DEADLINE_SECONDS)
    for port in ports:
        try:
            text = _latency_text(client, port)
        except PathfleetError as error:
            text = f"unknown: {error}"
        print_fact("latency", f"{port.address}: {text}" if len(ports) > 1 else text)


def _latency_text(client: Client, port: MatchPort) -> str:
    for span in SCALES:
        query = {"component": port.id, "span": span}
        history = client.get(("cluster", "multipath", "io", "history"), IoHistory, query)
        if sample := last_latency(history, port.id):
            measured_at, latency_ms = sample
            text = f"{latency_ms:.2f} ms at {time.strftime('%Y-%m-%d %H:%M:%S', time.localtime(measured_at))}"
            if port.state == "down":
                text += ", before the failure"
            if history.silent:
                text += f"; no samples from {listed(history.silent)}"
            return text
        if history.silent:
            return f"unknown: {next(iter(history.silent.values()))}"
    return "no I/O was measured in the last day"
