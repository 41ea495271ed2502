"""Break and repair a running lab from another process. A client sends one line of JSON and gets one back."""

from __future__ import annotations

import os
import socket
from pathlib import Path
from typing import Literal

import msgspec
from msgspec import Struct

from pathfleet.errors import SettingsError
from pathfleet.lab.fabric.topology import Applied
from pathfleet.system.process import unix_socket

LINE_LIMIT = 1 << 20
DEADLINE_SECONDS = 10.0


class GuestChange(Struct, frozen=True, forbid_unknown_fields=True):
    """A change of a guest, with the arguments of that method of `Workload`."""

    do: Literal["start", "stop", "add-disk", "move-disk", "set-status"]
    guest: int
    host: str = ""
    lun: str = ""
    source: str = ""
    by_plugin: bool = False
    status: Literal["running", "paused", "io-error"] = "running"


class Question(Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True):
    """A request. `do`: show, break, repair, repair-all, run, attach, detach or guest. `text`: a timeline."""

    do: str
    component: str = ""
    fault: str = "break"
    value: str = ""
    text: str = ""
    guest: GuestChange | None = None


class Answer(Struct, frozen=True):
    """The components (kind by name) and the current faults, or an `error`.

    `devices`, only for `show`: the names such as `pve3/host2` that other commands have for FC ports of hosts.
    """

    components: dict[str, str] = {}
    faults: tuple[Applied, ...] = ()
    error: str | None = None
    devices: dict[str, str] = {}


def ask(address: Path, question: Question) -> Answer:
    """Return the answer of a running lab. Raises SettingsError if there is no lab or it rejects the question."""
    line = msgspec.json.encode(question) + b"\n"
    if len(line) > LINE_LIMIT:
        raise SettingsError(f"the timeline is too long: the limit is {LINE_LIMIT} bytes, the request has {len(line)}")
    try:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(DEADLINE_SECONDS)
            connection.connect(str(address))
            if (user := unix_socket.peer_user(connection)) not in (0, os.geteuid()):
                raise SettingsError(f"the lab at {address} belongs to user {user}; name your own with --directory")
            connection.sendall(line)
            with connection.makefile("rb") as reader:
                answer = msgspec.json.decode(reader.readline(), type=Answer)
    except (OSError, msgspec.DecodeError) as error:
        raise SettingsError(
            f"no lab responds at {address} ({error}); start one with `pathfleet demo`, or name it with --directory"
        ) from error
    if answer.error is not None:
        raise SettingsError(answer.error)
    return answer
