"""Sections of Proxmox VE's files, as its own parser reads and writes them: comments and invalid lines are lost."""

from __future__ import annotations

import re
from collections.abc import Collection

#: By id: the type and the properties.
Sections = dict[str, tuple[str, dict[str, str]]]


def read(text: str) -> Sections:
    found: Sections = {}
    properties: dict[str, str] | None = None
    for line in text.split("\n"):
        if line.lstrip().startswith("#"):
            continue
        if not line:
            properties = None
        elif properties is None:
            if head := re.fullmatch(r"(\S+):\s*(\S+)\s*", line):
                properties = {}
                found[head[2]] = head[1], properties
        elif pair := re.fullmatch(r"\s+(\S+)(?:\s+(.*\S))?\s*", line):
            properties.setdefault(pair[1], pair[2] if pair[2] is not None else "1")
    return found


def write(sections: Sections, required: Collection[str] = ()) -> str:
    """Return a file: first `disable`, without a value and only if it is on, then the required properties."""
    text = ""
    for name, (kind, properties) in sections.items():
        text += f"{kind}: {name}\n" + ("\tdisable\n" if properties.get("disable") == "1" else "")
        keys = sorted(properties.keys() - {"disable"}, key=lambda key: (key not in required, key))
        text += "".join(f"\t{key} {properties[key]}\n" for key in keys if properties[key]) + "\n"
    return text


def names(text: str | None) -> list[str]:
    """Return the names in a list, such as nodes."""
    return sorted(filter(None, re.split(r"[,;\s]+", text or "")))
