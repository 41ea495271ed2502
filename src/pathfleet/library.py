"""The Python API, which `pathfleet` exports, and the setup that the commands share with it."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.agent.maps.own_maps import collector as collector  # noqa: PLC0414 - also a name of this module
from pathfleet.api.client.ask import Asker
from pathfleet.api.client.client import AGENT_SECONDS, Client
from pathfleet.core.maps.listing import Answer, with_io_errors, with_other_luns, with_stalls
from pathfleet.core.matrix.column import UNREAD_STATE
from pathfleet.core.view.status import Status
from pathfleet.errors import BadRequest, PathfleetError
from pathfleet.settings import Settings, load
from pathfleet.system.process.deadlines import begun

if TYPE_CHECKING:
    from pathfleet.capture.audit.audit import Audit

File = str | os.PathLike[str]


def read_node(settings: File | None = None) -> Answer:
    """Return the maps and NVMe namespaces of this node, as `pathfleet maps` does. Raises PathfleetError."""
    return asyncio.run(maps_of(_loaded(settings)))


def read_cluster(settings: File | None = None) -> Status:
    """Return the matrix, causes and problems of the cluster, as `pathfleet status` does. Raises PathfleetError."""
    asker = Asker(_loaded(settings))
    return asker.ask("status", Status, asker.status)


def read_captures(
    sources: File | Iterable[File],
    *,
    compare: File | Iterable[File] = (),
    impact: str | Iterable[str] = (),
    sudo: bool = False,
    timeout: float = 60,
    ssh_config: File | None = None,
) -> Audit:
    """Judge files and `ssh://` hosts, as `pathfleet audit` does. Raises PathfleetError.

    A source that cannot be read raises nothing: it is an unknown node.
    """
    from pathfleet.capture.audit import audit  # noqa: PLC0415 - other commands start faster without them
    from pathfleet.capture.sources import ssh  # noqa: PLC0415 - other commands start faster without them
    from pathfleet.capture.sources.sources import read  # noqa: PLC0415

    names = _names(sources)
    if not names:
        raise BadRequest({"sources": "name at least one"})
    if not timeout > 0:
        raise BadRequest({"timeout": "must be above 0"})
    how = ssh.Ssh(sudo, timeout, config=Path(ssh_config) if ssh_config else None)
    return audit.Audited(read(names, how), read(_names(compare), how)).document(_names(impact))


def _names(given: File | Iterable[File]) -> list[str]:
    return [os.fspath(each) for each in ([given] if isinstance(given, str | os.PathLike) else given)]


def _loaded(settings: File | None) -> Settings:
    file = settings or os.environ.get("PATHFLEET_CONFIG")
    return load(Path(file) if file else None)


class _Examined(Struct, frozen=True, rename="kebab"):
    """What only the agent knows of a map."""

    wwid: str
    other_lun: bool = False
    io_errors: bool = False
    stalled: bool = False


async def maps_of(current: Settings, paths_expected: Mapping[str, int] | None = None) -> Answer:
    """Return the current maps of this node, with what its agent found by asking the disks, if it has an agent."""
    reader = collector(current)
    reader.paths_expected = lambda: paths_expected or {}
    snapshot = await reader.collect()
    found, unchecked = snapshot.answer(paths_expected), [f"{UNREAD_STATE}: {why}" for why in snapshot.unread_state]
    if found.maps and os.path.exists(current.api_socket_file):  # noqa: PTH110, ASYNC240 - Path raises without access
        client = Client(current.api_socket_file, deadline_seconds=AGENT_SECONDS)
        try:
            rows = await begun(lambda: client.get(("nodes", current.node, "disks", "multipath"), list[_Examined]))
            found = with_other_luns(found, {row.wwid for row in rows if row.other_lun}.__contains__)
            found = with_io_errors(found, frozenset(row.wwid for row in rows if row.io_errors))
            found = with_stalls(found, {row.wwid for row in rows if row.stalled})
        except PathfleetError as error:
            unchecked.append(f"stalls, I/O errors and paths to another LUN may not be shown: {error}")
    return replace(found, unchecked=tuple(unchecked))
