"""The process that has the services of all routes loaded, and forks for each delivery.

Its standard input is a unix socket. It gets a line with the URLs there, and answers with a byte when it is ready.
Then it gets a connection for each letter, which becomes the input and output of `delivery_process`.
"""

from __future__ import annotations

import gc
import os
import select
import signal
import socket
import sys
import threading
from contextlib import suppress
from importlib import import_module
from typing import Final, NoReturn

import msgspec

from pathfleet.system.alerts import delivery_process
from pathfleet.system.alerts.deliver import Letter

#: Python and requests would load these during the first request.
_LATE_MODULES: Final = ("encodings.idna", "netrc")
_LOGOUT_SECONDS: Final = 10


def main() -> None:
    """Serve the agent until it closes the socket."""
    gc.disable()  # collections slow the import of Apprise
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # the kernel reaps the forks
    with socket.socket(fileno=os.dup(sys.stdin.fileno())) as control:
        _load(msgspec.json.decode(sys.stdin.buffer.readline(), type=list[str]))
        gc.freeze()  # so that a fork collects only its own objects
        control.sendall(b".")
        while True:
            _, connections, _, _ = socket.recv_fds(control, 1, 1)
            if not connections:
                return
            if os.fork() == 0:
                control.close()
                _deliver(connections[0])
            os.close(connections[0])


def _load(urls: list[str]) -> None:
    for name in _LATE_MODULES:
        import_module(name)
    for url in urls:
        with suppress(Exception):  # a plug-in that crashes must fail only its own route
            delivery_process.delivered(Letter(url, message=None))


def _deliver(descriptor: int) -> NoReturn:
    """In a fork, deliver the letter of a connection, send the result, and exit."""
    try:
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        os.dup2(descriptor, sys.stdin.fileno())
        os.dup2(descriptor, sys.stdout.fileno())
        finished = threading.Event()
        threading.Thread(target=_exit_if_cancelled, args=(descriptor, finished), daemon=True).start()
        delivery_process.main()
        sys.stdout.buffer.flush()
        finished.set()
        with socket.socket(fileno=descriptor) as connection:
            connection.shutdown(socket.SHUT_WR)
        signal.alarm(_LOGOUT_SECONDS)
        gc.collect()  # services such as Matrix log out in their destructor
    finally:
        os._exit(0)


def _exit_if_cancelled(descriptor: int, finished: threading.Event) -> None:
    """Stop a delivery that the agent no longer waits for, because another node will repeat it."""
    poll = select.poll()
    poll.register(descriptor, select.POLLHUP)
    poll.poll()
    if not finished.is_set():
        os._exit(0)


if __name__ == "__main__":
    main()
