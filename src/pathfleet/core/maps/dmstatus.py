"""Read the paths of multipath maps from the output of `dmsetup status --target multipath`.

The format is that of `multipath_status` in the kernel's drivers/md/dm-mpath.c (STATUSTYPE_INFO). Each list starts with
its length, so unknown selectors and features can be skipped.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from msgspec import Struct

#: The options of `dmsetup status`. `--target` only filters the output. Without `--select`, it asks every device, and a
#: thin pool waits for its metadata on a lost LUN.
ONLY_MAPS = "--target", "multipath", "--select", "uuid=~^mpath-"

# Greedy, because a name may contain ": 0 8 multipath", but the parameters cannot.
_LINE = re.compile(r"(?P<name>.+): [0-9]+ [0-9]+ multipath (?P<parameters>.*)")
_DEV_T = re.compile(r"[0-9]+:[0-9]+")
_FAIL_COUNT = re.compile(r" ([0-9]+:[0-9]+) [AF] ([0-9]{1,10})\b")
#: The characters that libdevmapper mangles. udev escapes the same ones in links.
_NOT_PLAIN = re.compile(r"[^A-Za-z0-9#+\-.:=@_]")
_NEVER_IN_WWID = re.compile(r"[^!#-.0-~]")
_MANGLED = re.compile(r"(?:\\x[0-9A-Fa-f]{2})+")
# One status has at most a few pages, so a larger count is invalid.
_COUNT = re.compile(r"[0-9]{1,5}")


class KernelPath(Struct, frozen=True):
    """A path in the kernel's map: its device number `MAJOR:MINOR`, and whether I/O may use it."""

    dev_t: str
    active: bool


def parse(text: str) -> dict[str, tuple[KernelPath, ...]]:
    """Return the paths of each map by its unmangled name.

    A map is left out if its line is invalid or if two lines have its name: its paths are unknown.
    """
    maps: dict[str, tuple[KernelPath, ...] | None] = {}
    for line in text.split("\n"):
        match = _LINE.fullmatch(line)
        if match is None:
            continue
        name = unmangled(match["name"])
        maps[name] = None if name in maps else _paths(match["parameters"])
    return {name: paths for name, paths in maps.items() if paths is not None}


def fail_counts(text: str) -> dict[str, int]:
    """Return by device number how often each path has failed since its map was loaded."""
    counts = {}
    for line in filter(None, map(_LINE.fullmatch, text.split("\n"))):
        if _paths(line["parameters"]):
            for dev_t, count in _FAIL_COUNT.findall(line["parameters"]):
                counts[dev_t] = int(count)
    return counts


def queueing(table: str) -> frozenset[str]:
    """Return the unmangled names of the maps that have queueing turned on, from the output of `dmsetup table`."""
    lines = filter(None, map(_LINE.fullmatch, table.split("\n")))
    return frozenset(unmangled(line["name"]) for line in lines if "queue_if_no_path" in line["parameters"].split())


def unmangled(name: str) -> str:
    r"""Return a device-mapper name without libdevmapper's `\xNN` (dmsetup(8), --manglename).

    Unmangle both names to compare them, because multipathd prints an alias in either form.
    """
    return _MANGLED.sub(lambda run: _unhex(run[0]), name)


def mangled(name: str) -> str:
    r"""Return a name or UUID as libdevmapper passes it to the kernel, with special characters as `\xNN`.

    One that contains `\xNN` stays unchanged. udev uses the result in its links.
    """
    return name if _MANGLED.search(name) else _NOT_PLAIN.sub(_hex, name)


def wwid_of(uuid: str) -> str:
    r"""Return the WWID from the part after `mpath-` in the UUID of a map.

    A WWID has no quotes or blanks. If unmangling would make some, `\xNN` is part of the WWID.
    """
    plain = unmangled(uuid)
    return uuid if _NEVER_IN_WWID.search(plain) else plain


def name_of(name: str, uuid: str) -> str:
    r"""Return the plain name of a map with this UUID after `mpath-`.

    Without an alias, it is the WWID, which the array chooses. Unmangling that could add lines to a file of multipathd.
    """
    return wwid_of(uuid) if name == uuid else unmangled(name)


def _hex(character: re.Match[str]) -> str:
    return "".join(f"\\x{byte:02x}" for byte in character[0].encode(errors="surrogateescape"))


def _unhex(run: str) -> str:
    return bytes.fromhex(run.replace("\\x", "")).decode(errors="replace")


def _paths(parameters: str) -> tuple[KernelPath, ...] | None:
    words = iter(parameters.split())
    try:
        paths = _walk(words)
    except (StopIteration, ValueError):
        return None
    # A remaining word means that a count was wrong.
    return tuple(paths) if next(words, None) is None else None


def _walk(words: Iterator[str]) -> list[KernelPath]:
    _skip(words, _count(words))  # features
    _skip(words, _count(words))  # hardware handler
    groups = _count(words)
    _count(words)  # number of the active group
    found = []
    for _ in range(groups):
        _skip(words, 1)  # state of the group
        _skip(words, _count(words))  # arguments of its selector
        paths, arguments = _count(words), _count(words)
        for _ in range(paths):
            found.append(_path(words))
            _skip(words, arguments)
    return found


def _path(words: Iterator[str]) -> KernelPath:
    dev_t, state, _fail_count = next(words), next(words), int(next(words))
    if not _DEV_T.fullmatch(dev_t) or state not in ("A", "F"):
        raise ValueError(f"invalid path: {dev_t} {state}")
    return KernelPath(dev_t, active=state == "A")


def _count(words: Iterator[str]) -> int:
    word = next(words)
    if not _COUNT.fullmatch(word):
        raise ValueError(f"invalid count: {word}")
    return int(word)


def _skip(words: Iterator[str], count: int) -> None:
    for _ in range(count):
        next(words)
