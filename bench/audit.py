"""`pathfleet audit` as a process: many captures, and a large archive."""

from __future__ import annotations

import io
import os
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path

from bench.row import Row
from tests.capture.hosts import UP, listing

MAPS = 1000
#: Prints the processor time without imports, and the peak of memory in KiB. `ru_maxrss` would count the parent too.
_MEASURED = """
import sys, time, pathfleet.cli.audit
start = time.process_time()
try:
    pathfleet.cli.main()
finally:
    print(time.process_time() - start, open("/proc/self/status").read().split("VmHWM:")[1].split()[0], file=sys.stderr)
"""


def _audit(*sources: Path) -> tuple[float, float]:
    ran = subprocess.run([sys.executable, "-c", _MEASURED, "audit", *sources], capture_output=True, check=True)
    assert ran.stdout.startswith(f"healthy: {MAPS} LUNs".encode())
    seconds, peak = map(float, ran.stderr.split())
    return seconds, peak / 1024


def _write_archive(file: Path, text: str) -> None:
    """Write 1 GB in 50,000 files, and then the maps."""
    contents = {f"sos/var/log/{number}": each for number, each in enumerate([os.urandom(20_000)] * 50_000)}
    with tarfile.open(file, "w:gz", compresslevel=0) as archive:
        for name, content in (contents | {"sos/sos_commands/multipath/multipath_-ll": text.encode()}).items():
            member = tarfile.TarInfo(name)
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))


def rows() -> Iterator[Row]:
    text = "".join(listing(UP, UP, UP, UP, lun=lun, name=f"lun{lun}") for lun in range(MAPS))
    with tempfile.TemporaryDirectory() as directory:
        files = [Path(directory, f"node{number}.txt") for number in range(100)]
        for file in files:
            file.write_text(text)
        (few, _), (many, peak) = map(min, zip(*((_audit(*files[:10]), _audit(*files)) for _ in range(2)), strict=True))
        yield Row("100 captures of 1,000 maps with 4 paths, processor time", many, unit="s")
        yield Row("the same, compared with 10 captures", many / few, unit="x", at_most=12)
        yield Row("the same, peak memory", peak, unit="MiB", at_most=500)
        _write_archive(archive := Path(directory, "sos.tar.gz"), text)
        seconds, peak = _audit(archive)
        yield Row("an archive of 1 GB with 50,000 files, processor time", seconds, unit="s")
        yield Row("the same, peak memory", peak, unit="MiB", at_most=200)
