"""Run the guest's Python commands in forks of one process, which has imported their modules before.

An emulated guest takes seconds to start Python and to import the project. `CLIENT` is the command's stand-in: a Perl
script that starts at once. The fork takes over its open files, directory, environment and arguments.
Standard library only, Python 3.9 or later.
"""

from __future__ import annotations

import ctypes
import gc
import importlib
import os
import runpy
import select
import signal
import socket
import struct
import sys
import traceback
from contextlib import suppress
from pathlib import Path
from typing import NoReturn

ADDRESS = "/run/preloaded"
#: Without a server, and for users other than root, it starts the command itself.
CLIENT = f"""#!/usr/bin/perl
socket(my $server, 1, 1, 0);  # AF_UNIX and SOCK_STREAM, because the module Socket is slow to load
connect($server, pack("S Z*", 1, "{ADDRESS}")) or exec "{{program}}", @ARGV;
syswrite($server, "{{program}}");
sysread($server, my $code, 1) or die "{{program}} ended without a status\\n";
exit ord $code;
"""
_PIDFD_GETFD = 438  # the system call, which Python has no function for


def serve(import_paths: list[str]) -> NoReturn:
    """Run commands until the process is stopped."""
    sys.path[:0] = import_paths
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # the kernel reaps the forks
    imported, report = os.pipe()
    Path(ADDRESS).unlink(missing_ok=True)
    os.umask(0o077)
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(ADDRESS)
        os.umask(0o022)
        listener.listen(64)
        while True:
            ready, _, _ = select.select([imported, listener.fileno()], [], [])
            if imported in ready:
                _import(os.read(imported, 1 << 16).decode().split())
            else:
                client, _ = listener.accept()
                if os.fork() == 0:
                    os._exit(_run(client, report))
                client.close()


def _import(names: list[str]) -> None:
    """Import what a command needed, for those that follow."""
    for name in names:
        with suppress(Exception):
            importlib.import_module(name)
    gc.freeze()  # else a collection in a fork would visit, and so copy, all their objects


def _run(client: socket.socket, report: int) -> int:
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    before = set(sys.modules)
    program = client.recv(4096).decode()
    _take_over(struct.unpack("3i", client.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0], program)
    code = _exit_code(program)
    os.write(report, " ".join([*(name for name in sys.modules if name not in before), ""]).encode())
    client.send(bytes([code]))
    return code


def _take_over(pid: int, program: str) -> None:
    """Continue in place of the client: its standard streams, directory, environment and arguments."""
    client = os.pidfd_open(pid)
    for descriptor in range(3):
        os.dup2(ctypes.CDLL(None).syscall(_PIDFD_GETFD, client, descriptor, 0), descriptor)
    process = Path(f"/proc/{pid}")
    os.chdir(process / "cwd")
    os.environ.clear()
    for line in (process / "environ").read_text().split("\0"):
        name, _, value = line.partition("=")
        if name:
            os.environ[name] = value
    _perl, _script, *arguments, _end = (process / "cmdline").read_text().split("\0")
    sys.argv = [program, *arguments]


def _exit_code(program: str) -> int:
    code: object = 0
    try:
        runpy.run_path(program, run_name="__main__")
    except SystemExit as end:
        code = end.code or 0
    except Exception:  # noqa: BLE001 - prints it as Python would
        traceback.print_exc()
        code = 1
    if not isinstance(code, int):
        print(code, file=sys.stderr)
        code = 1
    with suppress(OSError):
        sys.stdout.flush()
        sys.stderr.flush()
    return code & 0xFF


if __name__ == "__main__":
    serve(sys.argv[1:])
