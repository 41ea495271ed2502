"""Record faults on a real kernel: `python -m tests.vm.san.record PACKAGE TRANSPORT [CASE...]`.

Moments are times, not conditions, because a condition would assume what the recording is to show.
"""

import io
import sys
import tarfile
import time
from contextlib import suppress
from importlib import resources
from pathlib import Path

from tests.vm.san import real, transports
from tests.vm.san.recordings import CASES, DIRECTORY, moments, recorded

_SCRIPT = resources.files("pathfleet.features.audit").joinpath("script.sh").read_bytes()


def record(san: real.RealSan, transport: str, cases: tuple[str, ...]) -> None:
    captures, healthy = {}, san.readable()
    with suppress(FileNotFoundError):
        captures |= recorded(transport)
    for case in cases or CASES[transport]:
        for moment, faults, seconds in moments(transport, case):
            print(time.strftime("%T"), case, moment, flush=True)
            san.have(faults)
            if not faults:
                san.until_readable(healthy)
                san.run("udevadm settle")  # an emulator takes long to add disks
            time.sleep(seconds)
            captures[f"{case}/{moment}"] = san.machine.run("sh", stdin=_SCRIPT).stdout
        _save(transport, captures)


def _save(transport: str, captures: dict[str, bytes]) -> None:
    with tarfile.open(DIRECTORY / f"{transport}.tar.xz", "w:xz", preset=3) as archive:
        for name, content in captures.items():
            member = tarfile.TarInfo(name)
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))


def main(package: str, transport: str, *cases: str) -> None:
    with real.running(transports.of(transport), Path(package)) as san:
        record(san, transport, cases)


if __name__ == "__main__":
    main(*sys.argv[1:])
