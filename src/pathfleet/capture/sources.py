"""Read sources of any kind, recognized by content. One that cannot be read is a capture with the reason."""

from __future__ import annotations

import bz2
import gzip
import io
import lzma
import os
import re
import sys
import tarfile
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor, as_completed
from itertools import count, islice
from pathlib import Path
from typing import Final, cast

from msgspec.structs import replace

from pathfleet.capture import bundle, reports, ssh, texts
from pathfleet.capture.model import CAPTURES_LIMIT, SIZE_LIMIT, Capture
from pathfleet.errors import BadRequest, CannotTell

_COMPRESSED: Final[Mapping[bytes, Callable[[io.BufferedReader], io.BufferedIOBase]]] = {
    b"\x1f\x8b": gzip.open,
    b"\xfd7zXZ": lzma.open,
    b"BZh": bz2.open,
}
_UNSUPPORTED: Final = {b"PK\x03\x04": "zip", b"\x28\xb5\x2f\xfd": "zstd", b"7z\xbc\xaf": "7z"}
_TOO_MANY: Final = {"sources": f"more than {CAPTURES_LIMIT} captures, which is the limit"}


def read(
    sources: Iterable[str], how: ssh.Ssh, progress: Callable[[int, int, Capture], None] | None = None
) -> list[Capture]:
    """Return the captures, each with a name of its own. `progress` gets each host that is done. Raises BadRequest."""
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
    every = (each for name in names for each in ([running[name].result()] if name in hosts else of_path(Path(name))))
    found = [*islice(every, CAPTURES_LIMIT + 1)]
    if len(found) > CAPTURES_LIMIT:
        raise BadRequest(_TOO_MANY)
    return [*_distinct(found)]


def _distinct(captures: Iterable[Capture]) -> Iterator[Capture]:
    taken = set[str]()
    for capture in captures:
        # these characters separate the parts of an id
        name = re.sub(r"[/|@]", "_", capture.node[:100]) or "node"
        if name in taken:
            name = next(each for number in count(2) if (each := f"{name}~{number}") not in taken)
        taken.add(name)
        yield replace(capture, node=name)


def of_path(path: Path, *, is_inner: bool = False) -> Iterator[Capture]:
    """Yield the captures in a file, a report, or a directory of them. `-` is standard input."""
    name = os.fsencode(path.absolute().name).decode(errors="replace")
    name = re.sub(r"(?<=.)(\.[A-Za-z]{1,6})??(\.gz|\.xz|\.bz2)?$", "", "stdin" if name == "-" else name, count=1)
    try:
        if str(path) == "-":
            yield from _of_stream(io.BufferedReader(_Borrowed()), name)
        elif not path.is_dir():
            with path.open("rb") as stream:
                yield from _of_stream(stream, name)
        elif reports.is_report(path):
            yield from reports.of_directory(path, name)
        else:
            inner = [] if is_inner else sorted(filter(_is_source, path.iterdir()))
            yield from (capture for each in inner for capture in of_path(each, is_inner=True))
            if not inner:
                yield Capture(
                    name, "unreadable", trouble="the directory is empty, or no report of sos or supportconfig"
                )
    except CannotTell as error:
        yield Capture(name, "unreadable", trouble=str(error))
    except (OSError, EOFError, lzma.LZMAError, zlib.error) as error:
        why = getattr(error, "strerror", None) or f"it is cut off or damaged: {error}"
        yield Capture(name, "unreadable", trouble=f"cannot read {os.fsencode(path).decode(errors='replace')}: {why}")


class _Borrowed(io.RawIOBase):
    """The standard input, which stays open."""

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: memoryview, /) -> int:  # type: ignore[override]
        return cast("io.BufferedIOBase", sys.stdin.buffer).readinto(buffer)


def _is_source(path: Path) -> bool:
    """Leave out hidden files, the checksums beside reports, and reports of an earlier audit."""
    is_other = path.name.startswith(".") or path.suffix in (".md5", ".sha256", ".html")
    return not is_other and (path.is_file() or path.is_dir() or not path.exists())


def _of_stream(file: io.BufferedReader, name: str) -> Iterable[Capture]:
    mark = file.peek(8)
    if kind := next((kind for start, kind in _UNSUPPORTED.items() if mark.startswith(start)), None):
        raise CannotTell(f"pathfleet reads no {kind} files; unpack it first")
    with next((opened(file) for start, opened in _COMPRESSED.items() if mark.startswith(start)), file) as stream:
        start = stream.readline(tarfile.BLOCKSIZE)
        if bundle.START in start:
            return [*bundle.read(start[start.index(bundle.START) :], stream)]
        if start[257:262] == b"ustar":
            return reports.of_archive(start, stream, name)
        content = start + stream.read(SIZE_LIMIT)
    if len(content) > SIZE_LIMIT:
        raise CannotTell(f"it has more than {SIZE_LIMIT} bytes, which is the limit")
    return texts.read(content, name)
