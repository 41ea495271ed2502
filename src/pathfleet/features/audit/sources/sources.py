"""Read sources of any kind, recognized by content. One that cannot be read is a capture with the reason."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor, as_completed
from itertools import count, islice
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from pathfleet.errors import BadRequest
from pathfleet.features.audit.bundle.model import CAPTURES_LIMIT, Capture
from pathfleet.features.audit.logs.pasted import joining
from pathfleet.features.audit.sources import contents, ssh

_TOO_MANY: Final = {"sources": f"more than {CAPTURES_LIMIT} captures, which is the limit"}


def read(
    sources: Iterable[str],
    how: ssh.Ssh,
    progress: Callable[[int, int, Capture], None] | None = None,
    alike: Callable[[str, str], None] | None = None,
) -> list[Capture]:
    """Return the captures, each with a name of its own. Raises BadRequest.

    `progress` gets each host that is done. `alike` gets the node and the source of captures that had the same name.
    """
    names = [*dict.fromkeys(sources)]
    if len(names) > CAPTURES_LIMIT:
        raise BadRequest(_TOO_MANY)
    hosts = {name: ssh.address(name) for name in names if name.lower().startswith(ssh.SCHEME)}
    pool = ThreadPoolExecutor(how.parallel)
    try:
        running = {name: pool.submit(ssh.read, url, how) for name, url in hosts.items()}
        for done, each in enumerate(as_completed(running.values()), 1):
            if progress:
                progress(done, len(hosts), each.result())
    finally:
        pool.shutdown(cancel_futures=True)

    def captures_of(name: str) -> Iterable[Capture]:
        return [running[name].result()] if name in hosts else contents.of_path(Path(name))

    every = ((name, capture) for name in names for capture in captures_of(name))
    found = [*islice(every, CAPTURES_LIMIT + 1)]
    if len(found) > CAPTURES_LIMIT:
        raise BadRequest(_TOO_MANY)
    with_logs = joining.across_files([capture for _, capture in found])
    found = [(found[place][0], capture) for place, capture in with_logs.items()]
    captures, times = [*_distinct(each for _, each in found)], Counter(each.node for _, each in found)
    for (source, given), capture in zip(found, captures, strict=True):
        if alike and times[given.node] > 1 and names[1:]:
            alike(capture.node, source)
    return captures


def _distinct(captures: Iterable[Capture]) -> Iterator[Capture]:
    taken = set[str]()
    for capture in captures:
        # these characters separate the parts of an id
        name = re.sub(r"[/|@]", "_", capture.node[:100]) or "node"
        if name in taken:
            name = next(each for number in count(2) if (each := f"{name}~{number}") not in taken)
        taken.add(name)
        yield replace(capture, node=name)
