"""The configurations of guests, in a store that has them."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final, Protocol, runtime_checkable

from pathfleet.core.facts.boot.autostart import HA_RESOURCES, node_file
from pathfleet.errors import StoreUnavailable

_CONFIGURATION: Final = re.compile(r"[0-9]+\.conf")
_TRIES: Final = 5


@runtime_checkable
class GuestStore(Protocol):
    """A store that has the guests of Proxmox VE. Methods raise StoreError."""

    async def guests_revision(self) -> str | None:
        """Return a word that changes with any configuration, None if there is none."""

    async def guest_files(self) -> dict[str, bytes | None]:
        """Return the configurations as `read_below` does."""


def read_below(mount: Path, read: Callable[[str], bytes] | None = None) -> dict[str, bytes | None]:
    """Return the configurations by path, with None for a file or directory that cannot be read. Blocks.

    The files that tell which guests a boot starts are among them, if they exist. `read` returns a file without opening
    it. Raises StoreUnavailable.
    """
    for _ in range(_TRIES):
        names = {*_names(mount)}
        files = {name: _content(mount, name, read) for name in names}
        if names == {*_names(mount)}:  # a migration moves a file, which one pass could miss in both places
            return files | _autostart_files(mount, names, read)
    raise StoreUnavailable("guests are created or moved too often to read their configurations; try again")


def _autostart_files(mount: Path, guests: set[str], read: Callable[[str], bytes] | None) -> dict[str, bytes]:
    nodes = {path.split("/")[1] for path in guests if "/" in path}
    names = (HA_RESOURCES, *map(node_file, nodes))
    return {name: content for name in names if (content := _content(mount, name, read))}


def _names(mount: Path, directory: str = "nodes") -> Iterator[str]:
    """Yield the paths of the configurations, and of the directories that cannot be listed."""
    try:
        names = [each.name for each in (mount / directory).iterdir()]
    except (FileNotFoundError, NotADirectoryError):
        return
    except OSError:
        yield directory
        return
    for name in names:
        if directory == "nodes":
            yield from (each for kind in ("qemu-server", "lxc") for each in _names(mount, f"nodes/{name}/{kind}"))
        elif _CONFIGURATION.fullmatch(name):
            yield f"{directory}/{name}"


def _content(mount: Path, name: str, read: Callable[[str], bytes] | None) -> bytes | None:
    try:
        return read(name) if read else (mount / name).read_bytes()
    except OSError:
        return None
