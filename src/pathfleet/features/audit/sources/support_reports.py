"""What the files in a report of sos or supportconfig mean."""

from __future__ import annotations

import io
import re
from collections.abc import Iterator
from typing import Final

from pathfleet import saved
from pathfleet.errors import CannotTell
from pathfleet.features.audit.bundle.model import SIZE_LIMIT, Kind, Output
from pathfleet.features.audit.logs.report_logs import SOS_FILES, excerpted
from pathfleet.features.audit.outputs import recognition
from pathfleet.features.audit.sources.inputs import BOOT, BOOT_FILES, FILES, TIMEOUTS, subject_of, subject_of_file
from pathfleet.features.audit.sources.streams import BLOCK

#: In bytes: the part of an archive or of an unpacked report that is held in memory.
KEPT_LIMIT: Final = 2 * SIZE_LIMIT
#: supportconfig prints this before each command and file.
SECTION: Final = b"#==["
#: The directories in which sos keeps its own output and the files of the host.
HOST_DIRECTORY: Final = re.compile(
    r"(?<![^/])(?:sos_[a-z]+|s?bin|boot|dev|etc|home|lib|lib64|opt|proc|root|run|snap|srv|sys|tmp|usr|var)/"
)
#: These have up to hundreds of thousands of files, and never a source.
KERNEL_DIRECTORY: Final = re.compile(
    r"(?<![^/])(?:sys/(?:block|bus|class|devices|firmware|fs|kernel|module)|proc/(?:[0-9]+|fs|irq|net|sys))/"
)
_ROOT: Final = re.compile(r"(?<![^/])(?:(?P<sos>sos_commands/)|basic-environment\.txt$)")
_USEFUL: Final = re.compile(
    rf"(?P<report>(?:[^/]*/)*?)(?:(?P<log>{SOS_FILES})|sos_commands/\w+/(?P<command>[^/]+)"
    r"|sys/devices/.*/(?P<nvme>nvme[0-9]+/(?:model|cntrltype|state|transport|address|subsysnqn"
    r"|nvme[0-9]+c[0-9]+n[0-9]+/(?:ana_state|wwid|size|nsid|ro)))"
    r"|(?P<sections>basic-environment|mpio|sysfs|fs-iscsi|fs-diskio|nvme|network|lvm|systemd|boot|cron|env|modules"
    r"|messages|basic-health-check)\.txt"
    r"|sys/(?P<value>firmware/acpi/tables/NBFT[0-9]*|module/scsi_mod/parameters/inq_timeout)"
    r"|sys/devices/.*/(?P<disk>[0-9]+(?::[0-9]+){3})/timeout"
    rf"|(?P<file>{FILES}|{BOOT_FILES}|proc/(?:diskstats|stat)))"
)


def root_of(path: str) -> tuple[str, Kind] | None:
    """Return the directory and the kind of the report that a path proves."""
    found = _ROOT.search(path) if "sos_commands/" in path or path.endswith(".txt") else None
    return (path[: found.start()], "sos" if found["sos"] else "supportconfig") if found else None


def useful(path: str) -> re.Match[str] | None:
    """Return a match with the directory of the `report`, if a file of this name has outputs for a capture."""
    found = _USEFUL.fullmatch(path)
    return None if found and found["command"] and not _subject(found["command"]) else found


def outputs(name: re.Match[str], stream: io.BufferedIOBase) -> Iterator[tuple[str, Output]]:
    """Yield the outputs in a `useful` file with their subjects. Raises CannotTell and errors of the stream."""
    file = name[0].removeprefix(name["report"]).encode(errors="replace").decode()
    lines = (line.decode(errors="replace") for line in iter(lambda: stream.readline(BLOCK), b""))
    if name["sections"]:
        yield from recognition.of_supportconfig(lines, file)
    elif name["log"]:
        yield from excerpted(file, lines)
    elif name["nvme"]:
        directory = f"class/nvme/{name['nvme']}"
        # a report can leave out `ana_state`, which must not look like a path without ANA
        unknown = f"file {directory.rpartition('/')[0]}/ana_grpid\n"
        yield "sysfs", Output(f"{unknown}file {directory} {stream.readline(512).decode(errors='replace')}")
    elif name["value"] or name["disk"]:
        number = re.match(rb"[0-9]*", stream.readline(20))  # NBFT can have secrets
        path = name["value"] or f"{TIMEOUTS}/{name['disk']}"
        yield "sysfs", Output(f"file {path} {number[0].decode() if number else ''}")
    elif subject := subject_of_file(f"/{file}") if name["file"] else _subject(name["command"]):
        content = bytearray()
        while block := stream.read(BLOCK):
            content += block
            if len(content) > SIZE_LIMIT:
                raise CannotTell(f"{file} has more than {SIZE_LIMIT} bytes, which is the limit")
        if file.endswith(".tailed") and subject.startswith(("pvs", "lsblk", "guids", "records", BOOT)):
            return
        if file.endswith(".tailed"):
            raise CannotTell(f"sos kept only the end of {file}")
        yield subject, Output(saved.decoded(bytes(content), file, errors="replace"), file)


def _subject(file: str) -> str | None:
    """Return the subject of the output of a command. The verbose ones have other forms, except that of `pvs`."""
    subject = subject_of(file.replace("_", " "))
    return None if "_-v" in file and subject != "pvs" else subject
