"""The Python API, which `pathfleet` exports."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING

from pathfleet.api.client.ask import Asker
from pathfleet.core.maps.listing import Answer
from pathfleet.core.view.status import Status
from pathfleet.errors import BadRequest
from pathfleet.local_maps import maps_of
from pathfleet.settings import Settings, load

if TYPE_CHECKING:
    from pathfleet.features.audit.audit import Audit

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
    from pathfleet.features.audit import audit  # noqa: PLC0415 - only an audit needs them
    from pathfleet.features.audit.sources import ssh  # noqa: PLC0415 - only an audit needs them
    from pathfleet.features.audit.sources.sources import read  # noqa: PLC0415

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
