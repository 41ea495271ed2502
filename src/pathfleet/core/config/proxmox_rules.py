"""The names and values that Proxmox VE accepts. Its API rejects all others, and its readers ignore them."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Collection, Iterator, Mapping
from typing import Final

from pathfleet.errors import BadRequest, BadValue

NODE: Final = r"[a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?"
STORAGE: Final = r"[a-zA-Z][a-zA-Z0-9._-]*[a-zA-Z0-9]"
#: Proxmox VE always has this storage, even if storage.cfg lacks it.
LOCAL: Final = "local"
#: The types of volumes since Proxmox VE 9.3, each with the content type that includes it.
VOLUME_TYPES: Final = {"vm-vol": "images", "vm-state": "images", "ct-vol": "rootdir"}
#: The content of an lvm storage.
OF_LVM: Final = frozenset((*VOLUME_TYPES, *VOLUME_TYPES.values()))
#: Longer settings do not fit into a task.
TEXT_LIMIT: Final = 48 * 1024
#: A line of multipath.conf up to its comment.
_SETTING: Final = re.compile(r'(?:[^"#!]|"[^"]*"?)*')

#: The pattern of each value, and its description.
_FORMS: Final[Mapping[str, tuple[str, str]]] = {
    "wwid": (
        r"(?!-|[0-9]+:-?[0-9])[a-zA-Z0-9._:-]{1,128}",
        "letters, digits, `.`, `_`, `:` and `-`, but not `-` or a device number such as `8:0` at the start",
    ),
    "alias": (
        r"[a-zA-Z0-9][a-zA-Z0-9._-]{0,63}",
        "1 to 64 letters, digits, `.`, `_` and `-`, starting with a letter or digit",
    ),
    "nodes": (rf"{NODE}(?:,{NODE})*", "node names of letters and digits, with `-` between them"),
    "no-path-retry": (r"queue|fail|[0-9]+", "`queue`, `fail` or a number"),
    "paths-expected": (r"\+?0*[1-9][0-9]*", "a number from 1"),
    "storage": (STORAGE, "2 or more letters, digits, `-`, `_` and `.`, from a letter to a letter or digit"),
    "vgname": (
        r"[a-zA-Z0-9][a-zA-Z0-9._-]*[a-zA-Z0-9]",
        "2 or more letters and digits, with `-`, `_`, `.` between them",
    ),
}
_NAMESPACES: Final = ("eui.", "uuid.", "nvme.")
_SECTIONS: Final = ("blacklist", "blacklist_exceptions", "defaults", "devices", "overrides")
#: Quoted text, characters outside ASCII and comments, none of which counts for the structure.
_NO_STRUCTURE: Final = (re.compile(r'"[^"]*"|[^\x00-\x7f]'), re.compile(r"[#!].*"))
_QUOTE: Final = "; put a value with braces in double quotes"


def accepts(name: str, value: str) -> bool:
    """Return whether Proxmox VE reads this WWID, storage name, group name or property of a LUN."""
    return re.fullmatch(_FORMS[name][0], value) is not None


def check(name: str, value: str) -> None:
    """Raise BadValue unless `accepts` does."""
    if not accepts(name, value):
        raise BadValue(name, value, f"on Proxmox VE, {_FORMS[name][1]}")


def content_allows(content: Collection[str], volume_type: str) -> bool:
    """Return whether a storage with these content types can hold one of the `VOLUME_TYPES`."""
    return volume_type in content or VOLUME_TYPES[volume_type] in content


def check_new_wwid(wwid: str) -> None:
    """Raise BadValue unless a LUN can get an entry. An existing entry of a namespace stays valid."""
    check("wwid", wwid)
    if wwid.startswith(_NAMESPACES):
        raise BadValue("wwid", wwid, "on Proxmox VE, no NVMe namespace, because the kernel handles its paths")
    if not wwid[0].isalnum():  # it becomes a part of an API path
        raise BadValue("wwid", wwid, "on Proxmox VE, a WWID that starts with a letter or digit")


def in_overrides(text: str) -> Iterator[tuple[int, str]]:
    """Yield the first line for which Proxmox VE rejects the overrides, with the reason."""
    opened: list[int] = []
    for number, written in enumerate(text.split("\n"), 1):
        line = _NO_STRUCTURE[1].sub("", _NO_STRUCTURE[0].sub(" ", written)).strip()
        words = re.findall(r"\w+|\S", line)
        if why := _misplaced(words, len(opened)):
            yield number, why
            return
        if "{" in words:
            opened.append(number)
        elif "}" in words:
            opened.pop()
    if opened:
        yield opened[-1], "Proxmox VE needs a `}` for this section"


def _misplaced(words: list[str], depth: int) -> str | None:
    if words[:1] == ["multipaths"] or words[-2:] == ["multipaths", "{"]:
        return "Proxmox VE accepts no `multipaths` section here; use `pathfleet config lun set`"
    if "{" in words[:-1]:
        return f"Proxmox VE accepts `{{` only at the end of a line{_QUOTE}"
    if "}" in words and (words != ["}"] or not depth):
        return f"Proxmox VE accepts `}}` only alone in a line, at the end of a section{_QUOTE}"
    if "{" not in words:
        return None
    name = words[-2] if words[1:] else ""
    if not re.fullmatch(r"\w+", name):
        return f"Proxmox VE accepts `{{` only after the name of a section, in the same line{_QUOTE}"
    return None if depth or name in _SECTIONS else f"Proxmox VE accepts only the sections {', '.join(_SECTIONS)}"


def writable(overrides: str) -> str:
    """Return overrides that Proxmox VE stores byte for byte, so that an undo recognizes them.

    `pvesh` damages all characters outside ASCII. Comments get similar ones. Raises BadRequest for one in a setting.
    """
    for number, line in enumerate(overrides.split("\n"), 1):
        if (setting := _SETTING.match(line)) and not setting[0].isascii():
            raise BadRequest(
                {"content": f"custom configuration, line {number}: Proxmox VE can store only ASCII characters"}
            )
    letters = (each for each in unicodedata.normalize("NFKD", overrides) if not unicodedata.combining(each))
    body = "".join(letters).encode("ascii", errors="replace").decode().rstrip()
    return f"{body}\n" if body else ""
