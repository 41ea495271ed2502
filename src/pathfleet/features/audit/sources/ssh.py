"""Run the script on a host with the user's own ssh."""

from __future__ import annotations

import os
import re
import select
import subprocess
import tempfile
import threading
import time
from importlib.resources import files
from pathlib import Path
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet import saved
from pathfleet.errors import BadRequest, CannotTell
from pathfleet.features.audit.bundle.model import SIZE_LIMIT, Capture
from pathfleet.features.audit.outputs import recognition

SCHEME: Final = "ssh://"
_HOSTS_LIMIT: Final = 1 << 20
_URL: Final = re.compile(
    r"ssh://(?:(?P<user>\w[\w.@\\-]*)@)?(?P<host>\w[\w.-]*|\[[0-9a-f:.]+(?:%\w+)?\])(?::(?P<port>[0-9]{1,5}))?/?",
    re.IGNORECASE,
)
#: Nobody could answer the prompts of many hosts. The others undo what a configuration sets up for a terminal.
_OPTIONS: Final = ("-T", "-a", "-x", "-oBatchMode=yes", "-oClearAllForwardings=yes", "-oRemoteCommand=none")
#: ssh prints these after the reason, such as a refusal by a jump host.
_AFTER_REASON: Final = (b"Disconnected from ", b"Connection closed by UNKNOWN ", b"kex_exchange_identification: ")
#: Threads would only take turns, and each would hold a parsed sysfs.
_PARSING: Final = threading.Lock()


class Ssh(Struct, frozen=True):
    """How to reach hosts. Each has `seconds` to answer. `config` replaces ~/.ssh/config."""

    sudo: bool = False
    seconds: float = 60.0
    parallel: int = 8
    config: Path | None = None


def script() -> bytes:
    """Return the script that runs on a host."""
    return files("pathfleet.features.audit").joinpath("script.sh").read_bytes()


def address(url: str, where: str = "source") -> re.Match[str]:
    """Return `user`, `host` and `port`. Raises BadRequest."""
    found = _URL.fullmatch(url) if len(url) < 512 else None
    if found is None:
        raise BadRequest({where: f"{url[:80]!r} is not ssh://[USER@]HOST[:PORT]"})
    return found


def hosts_in(file: Path | str) -> list[str]:
    """Return the URLs of a file with one host on each line. Raises Unreadable, BadRequest."""
    return [
        address(host if "://" in host else SCHEME + host, f"{file}, line {number}")[0]
        for number, line in enumerate(saved.read_text(file, _HOSTS_LIMIT, dash=True).split("\n"), 1)
        if (host := line.partition("#")[0].strip())
    ]


def read(url: re.Match[str], how: Ssh) -> Capture:
    """Return the capture of a host. If that fails, it has the reason."""
    host = url["host"].strip("[]")
    options = {"-F": how.config, "-l": url["user"], "-p": url["port"]}
    chosen = [f"{flag}{value}" for flag, value in options.items() if value]
    try:
        printed = _run(["ssh", *_OPTIONS, *chosen, "--", host, "sudo -n sh -s" if how.sudo else "sh -s"], how.seconds)
    except CannotTell as error:
        return Capture(host, "ssh", trouble=str(error))
    except OSError as error:
        return Capture(host, "ssh", trouble=f"cannot run ssh: {error.strerror}")
    now = int(time.time())  # the clocks of hosts can differ
    with _PARSING:
        return replace(recognition.read(printed, host)[0], kind="ssh", time=now)


def _run(command: list[str], seconds: float) -> bytes:
    # ssh can leave a shared connection behind, which would keep a pipe for errors open
    with tempfile.TemporaryFile() as given, tempfile.TemporaryFile() as errors:
        given.write(script())
        given.seek(0)
        with subprocess.Popen(command, stdin=given, stdout=subprocess.PIPE, stderr=errors) as process:  # noqa: S603 - no shell
            try:
                printed = _output(process, errors.fileno(), seconds)
            finally:
                process.kill()
        if recognition.SCRIPT_START.encode() in printed:
            return printed
        errors.seek(0)
        last = _reason(errors.read(SIZE_LIMIT).strip() or printed.strip())
        raise CannotTell(last.decode(errors="replace") or f"ssh ended with code {process.returncode} and no output")


def _reason(errors: bytes) -> bytes:
    """Return the last line, and those before it if it says only that the connection has ended."""
    lines = [line.strip() for line in errors.rsplit(b"\n", 3)[-3:]]
    first = max((place for place, line in enumerate(lines) if not line.startswith(_AFTER_REASON)), default=0)
    return b"; ".join(filter(None, lines[first:]))[:300]


def _output(process: subprocess.Popen[bytes], errors: int, seconds: float) -> bytes:
    end, printed = time.monotonic() + seconds, bytearray()
    pipes = [process.stdout.fileno()] if process.stdout else []
    while pipes or process.poll() is None:
        if time.monotonic() > end:
            raise CannotTell(f"no complete answer within {seconds:g} s")
        if len(printed) + os.fstat(errors).st_size > SIZE_LIMIT:
            raise CannotTell(f"the host printed more than {SIZE_LIMIT} bytes, which is the limit")
        for pipe in select.select(pipes, [], [], 0.05)[0]:
            block = os.read(pipe, 1 << 16)
            printed += block
            pipes = pipes if block else []
    return bytes(printed)
