"""Derive values from the sentences of releases before 0.5. No other module of the alerts reads a sentence of ours.

These releases drop the fields that they do not know whenever they write the record. The structs derive them on access
and do not store them, because a missing field also shows that an older release wrote the value.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

_TO_CHECK: Final = re.compile(r"^I/O failed .*? UTC on .*?\. (Check .*)", re.MULTILINE)


def part_down(title: str) -> str:
    """Return the part that a title calls down, empty for another title."""
    return title.removesuffix(" is down") if title.endswith(" is down") else ""


def is_about_latency(title: str) -> bool:
    """Return whether a title calls a part slow."""
    return title.endswith(" is slow")


def lost_clause(effect: str) -> str:
    """Return the clause of an effect about LUNs without a path, empty if it has none."""
    luns, no_path, _ = effect.partition(" no path")
    return luns + no_path if no_path else ""


def topic(title: str, cluster: str, event: str, severity: str) -> str:
    """Return the title of a message without the cluster and the state."""
    state = "Resolved" if event == "end" else severity
    return title.removeprefix(f"[{cluster}] ").removeprefix(f"{state}: ")


def is_resolved(title: str, cluster: str) -> bool:
    """Return whether the title of a message reports a repair."""
    return title.removeprefix(f"[{cluster}] ").startswith("Resolved: ")


def outline(text: str) -> tuple[int, tuple[str, ...]]:
    """Return `summary` and `checks` of the `Outline` of a text."""
    paragraphs = text.strip("\n").split("\n\n")
    summary = paragraphs.index("Details:") if "Details:" in paragraphs else 0
    return summary, tuple(_TO_CHECK.findall(text))


def paragraph_numbers(text: str, alerts: Sequence[tuple[str, str]]) -> dict[str, int]:
    """Return by key the number of the first paragraph about each alert. `alerts` has their keys and titles."""
    numbers: dict[str, int] = {}
    for number, paragraph in enumerate(text.split("\n\n")):
        if " is late. " in paragraph:  # this notice only quotes titles
            continue
        heading = paragraph.partition("\n")[0]
        for key, title in alerts:
            if heading.endswith(f"{title}."):
                numbers.setdefault(key, number)
    return numbers


def are_routes_unread(trouble: str) -> bool:
    """Return whether the trouble of an agent is that it cannot read the routes."""
    return trouble.startswith("cannot read the routes")
