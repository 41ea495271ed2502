"""Read from sysfs the I/O counters and timers of paths, and the speeds and error counters of ports."""

from __future__ import annotations

import math
import os
import re
import time
from collections.abc import Iterable, Iterator
from threading import Thread

from pathfleet.core.maps.timers import Timers, on_kernel
from pathfleet.core.report.fabric import Initiator
from pathfleet.core.traffic import link_errors
from pathfleet.system.fabric.nvme import dev_loss_tmo
from pathfleet.system.maps.sysfs import Sysfs

_BYTES_PER_MBIT = 125_000
#: Each error counter is a request to the adapter's firmware, for which qla2xxx waits up to 22 s.
_SLOW_SECONDS = 2.0


class Counters:
    """The counters of a node. `release`: that of its kernel, if it is another machine. All methods block."""

    def __init__(self, sysfs: Sysfs, release: str | None = None, *, slow_seconds: float = _SLOW_SECONDS) -> None:
        self._sysfs = sysfs
        self._release = os.uname().release if release is None else release
        self._slow_seconds = slow_seconds
        self._errors: dict[str, dict[str, int]] = {}
        self._error_reader: Thread | None = None

    def stat(self, device: str) -> bytes | None:
        """Return the file `stat` of a path, map or volume."""
        return self.file(device, "stat")

    def file(self, device: str, name: str) -> bytes | None:
        """Return a file below the directory of a block device."""
        return self._sysfs.content(f"block/{device}/{name}")

    def timers(self, device: str) -> Timers:
        """Return the timers of a path device's session, remote port or controller."""
        if device.startswith("nvme"):
            names = ("kato", "reconnect_delay", "ctrl_loss_tmo", "fast_io_fail_tmo")
            queue = {name: ms / 1000 for name, ms in self._times(f"block/{device}/queue", "io_timeout").items()}
            timers = self._times(f"block/{device}/device", *names) | queue
            port = self._sysfs.nvme_ports(f"block/{device}/device")
            if limit := dev_loss_tmo(self._sysfs, port):
                timers["dev_loss_tmo"] = math.inf if limit == "off" else float(limit)
            elif port.transport == "nvme-fc":  # the other timer alone does not tell when the controller ends
                timers.pop("ctrl_loss_tmo", None)
            return on_kernel(timers, self._release)
        transport, parent = self._sysfs.parent_of(device) or (None, "")
        if transport == "iscsi":
            connection = f"class/iscsi_connection/connection{parent.removeprefix('session')}:0"
            pings = self._times(connection, "recv_tmo", "ping_tmo")
            return pings | self._times(f"class/iscsi_session/{parent}", "recovery_tmo")
        if transport == "fc":
            return self._times(f"class/fc_remote_ports/{parent}", "fast_io_fail_tmo", "dev_loss_tmo")
        return {}

    def _times(self, directory: str, *names: str) -> dict[str, float]:
        texts = {name: self._sysfs.text(f"{directory}/{name}") or "" for name in names}
        off = {name: math.inf for name, text in texts.items() if text in ("off", "-1")}
        return {name: float(text) for name, text in texts.items() if text.isdecimal()} | off

    def speeds(self, ports: Iterable[Initiator]) -> dict[str, float]:
        """Return the known speeds of initiator ports in bytes per second. A connection uses one link of a bond."""
        found: dict[str, float] = {}
        for name, directory in self._online("fc_host"):
            if gbit := re.fullmatch(r"([1-9][0-9]*) Gbit", self._sysfs.text(f"{directory}/speed") or ""):
                found[name] = int(gbit[1]) * 100e6  # what a nominal Gbit of Fibre Channel carries
        for port in ports:
            texts = (self._sysfs.attribute("net", each.name, "speed") or "" for each in port.physical or ())
            if mbit := min((int(text) for text in texts if text.isdecimal()), default=0):
                found[port.name] = mbit * _BYTES_PER_MBIT
        return found

    def errors(self) -> dict[str, dict[str, int]]:
        """Return the supported error counters of each Fibre Channel port with link.

        While an adapter does not answer, these are the last values, so that it cannot delay the report of a stall.
        """
        if self._error_reader is None or not self._error_reader.is_alive():
            self._error_reader = Thread(target=self._read_errors, daemon=True, name="error-counters")
            self._error_reader.start()
            self._error_reader.join(self._slow_seconds)
        return self._errors

    def _read_errors(self) -> None:
        errors = {}
        for kind, names in (("fc_remote_ports", link_errors.OF_TARGET), ("fc_host", link_errors.OF_INITIATOR)):
            for port, directory in dict(self._online(kind)).items():
                errors[port] = self._errors_of_port(directory, names)
        self._errors = errors

    def _errors_of_port(self, directory: str, names: Iterable[str]) -> dict[str, int]:
        """Return the counters of a port. Give up at the first slow one, and return none."""
        values = {}
        for name in names:
            began = time.monotonic()
            value = link_errors.parse(self._sysfs.text(f"{directory}/statistics/{name}"))
            if time.monotonic() - began >= self._slow_seconds:
                return {}
            if value is not None:
                values[name] = value
        return values

    def _online(self, kind: str) -> Iterator[tuple[str, str]]:
        for each in self._sysfs.names(f"class/{kind}") or ():
            name = self._sysfs.attribute(kind, each, "port_name")
            if name and self._sysfs.attribute(kind, each, "port_state") in ("Online", "Marginal"):
                yield name, f"class/{kind}/{each}"
