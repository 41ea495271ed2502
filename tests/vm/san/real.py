"""A topology of the lab on the kernel of a guest, with the faults of the lab under the same names."""

import json
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from pathfleet.lab.fabric import identity
from pathfleet.lab.fabric.fabric import Nexus
from pathfleet.lab.fabric.topology import Applied, Initiator, Lun, Target
from pathfleet.lab.maps.configuration import DEFAULTS
from tests.patience import block_until
from tests.vm import image, installation
from tests.vm.machine import Guest, Machine
from tests.vm.san.transports import Transport
from tests.vm.verdicts.node import SECONDS, Node, cells_of

#: What the lab's multipathd assumes of its arrays.
_KEYWORDS = ("path_grouping_policy", "failback", "find_multipaths", "prio", "user_friendly_names")
#: Else udev reads a megabyte from each new path, which takes the switch seconds.
_QUICK_UDEV = 'KERNEL=="sd*", ENV{UDEV_DISABLE_PERSISTENT_STORAGE_BLKID_FLAG}="1"'
#: These start several programs at each event of a path. The LUNs have no partitions, and udev reads WWIDs itself.
_SLOW_RULES = ("55-scsi-sg3_id", "60-kpartx", "68-del-part-nodes", "60-persistent-storage-dm")
_READ_SECONDS = 3
#: The guest's `sg_turs` fails before it sends this command.
_TEST_UNIT_READY = "00 00 00 00 00 00"
_ASK = (
    'socket(S, 1, 1, 0); connect(S, pack("S Z*", 1, "/run/pathfleet/api.sock")); syswrite(S, join "", <>); print <S>'
)


@contextmanager
def running(transport: Transport, package: Path) -> Iterator["RealSan"]:
    """Start a guest that has the package, with a healthy SAN."""
    built = image.with_package(image.image("trixie", full_kernel=True, audited=True), package)
    with Machine(built, memory_mib=1024, options=[*transport.cards()]) as machine:
        san = RealSan(machine, transport)
        san.set_up()
        yield san


class RealSan(Node):
    """A host and its SAN. A reader keeps each LUN open."""

    def __init__(self, machine: Guest, transport: Transport) -> None:
        super().__init__(machine)
        self.transport, self.topology = transport, transport.topology
        self.faults: tuple[Applied, ...] = ()

    def set_up(self) -> None:
        installation.install_commands(self.machine)
        defaults = {key: DEFAULTS[key] for key in _KEYWORDS} | self.topology.defaults
        lines = "".join(f"    {key} {value}\n" for key, value in defaults.items())
        self.machine.put(f"defaults {{\n{lines}}}\n".encode(), "/etc/multipath.conf")
        transport, luns = self.transport, self.topology.luns
        self.script(
            *(f"echo /{lun.wwid}/ >> /etc/multipath/wwids" for lun in luns if lun.listed),
            *(f": > /etc/udev/rules.d/{name}.rules" for name in _SLOW_RULES),
            f"echo '{_QUICK_UDEV}' > /etc/udev/rules.d/50-quick.rules; udevadm control --reload",
            "systemctl restart multipathd",
            "echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6",
            *transport.cable(),
            *(line for lun in (*luns, *self._others().values()) for line in transport.server.create(lun)),
            *dict(self._of_array()).values(),
            *transport.start(),
            *dict(self._of_sessions()).values(),
        )
        self.until_readable({(each.name, lun.name) for each in transport.nexuses for lun in luns})
        self.script("udevadm settle", *dict(self._of_users()).values())
        installation.start_package(self.machine)

    def script(self, *lines: str) -> str:
        """Run shell commands, up to the first that fails."""
        return self.run("\n".join(("set -e", *lines)))

    def have(self, faults: Iterable[Applied]) -> None:
        """Begin and end faults, so that the SAN has exactly these."""
        before, self.faults = self._commands(), tuple(faults)
        changed = {key: command for key, command in self._commands().items() if command != before[key]}
        # a reader cannot stop without a path, and a login needs the link
        first = (*dict(self._of_users()), *(("link", port) for port in self.transport.ports))
        self.script(*(changed.pop(key, ":") for key in first))
        for port in self.transport.host.ports:
            self.machine.order({"execute": "set_link", "arguments": {"name": port.name, "up": self.has_link(port)}})
        self.script(*changed.values())

    def connect(self) -> None:
        """Do what the kernel leaves to the admin after a repair: connect, scan, and set disks online."""
        transport, lines = self.transport, []
        for nexus in filter(self._is_reachable, transport.nexuses):
            lines.append(transport.reconnect(nexus))
            for lun in () if transport.array.native else self.topology.luns:
                lines.append(
                    f"disk=$(echo {transport.device(nexus, lun)}); test -e $disk || {transport.scan(nexus, lun)}"
                )
                if self._has("dead", nexus.host) or self._has("hung", nexus.host):
                    # without a path checker, the kernel goes on refusing reads by the last ALUA state that it knows
                    lines.append(f"(cd $disk/block && sg_raw /dev/$(echo *) {_TEST_UNIT_READY})")
                lines.append("grep -qx 0 $disk/block/*/size && echo 1 > $disk/rescan")
                if not self._has("offline", self._path(nexus, lun)):
                    lines.append("grep -qx offline $disk/state && echo running > $disk/state")
        self.machine.run("\n".join(lines), check=False)

    def readable(self) -> set[tuple[str, str]]:
        """Return the connection and the LUN of each path on which a direct read succeeds.

        The kernel has no device for one path of an NVMe namespace. There, the array's ANA log is read over each
        connection, and a namespace counts only if a direct read of its own disk succeeds as well.
        """
        transport, luns = self.transport, self.topology.luns
        if not transport.array.native:
            disks = {(each.name, lun.name): transport.device(each, lun) for each in transport.nexuses for lun in luns}
            reads = {key: f"cd {disk}/block && {_read('/dev/$(echo *)')}" for key, disk in disks.items()}
            return {*self._succeeding(reads)}
        ask = "c={}; nvme ana-log /dev/${{c##*/}} -o json"
        asked = {each.name: ask.format(transport.remote(each)) for each in transport.nexuses}
        answers = self._succeeding(asked | {lun.name: _read(self.disk(lun)) for lun in luns})
        return {
            (name, lun.name)
            for name in asked.keys() & answers.keys()
            for lun in luns
            if lun.name in answers and lun.number in _served(answers[name])
        }

    def until_readable(self, paths: set[tuple[str, str]]) -> None:
        """Wait until exactly these paths can be read. Call `connect` every 20 s while some are missing."""
        began = time.monotonic()

        def ask() -> set[tuple[str, str]]:
            nonlocal began
            if paths - (found := self.readable()) and time.monotonic() > began + 20:
                self.connect()
                began = time.monotonic()
            return found

        block_until(ask, paths.__eq__, seconds=SECONDS, every=2, explain=lambda: self.run("dmesg | tail -n 30"))

    def api(self, path: str) -> Any:
        """Return a document of the agent, None if it does not run. This costs the guest less than a command."""
        request = f"GET /api2/json/cluster/multipath/{path} HTTP/1.0\r\nHost: localhost\r\n\r\n"
        reply = self.machine.run(f"perl -e '{_ASK}'", stdin=request.encode(), check=False).stdout
        return json.loads(reply.partition(b"\r\n\r\n")[2])["data"] if reply else None

    def published(self) -> str:
        """Return the values that the agent has written to its store, for the message of a failure."""
        rows = 'sqlite3.connect("/var/lib/pathfleet/cluster.db").execute("SELECT key, value FROM node_value")'
        return self.run(f"python3 -c 'import sqlite3; print(*{rows}, sep=chr(10))'")

    def until_status(self, cells: str, *causes: str) -> Any:
        """Return the status once both LUNs are like `degraded 2/4`, and the settled causes have these kinds."""

        def is_so(status: Any) -> bool:
            if status is None:  # a restarted agent has not read its store yet
                return False
            found = [each["settled"] and each["kind"] for each in status["causes"]]
            return {*cells_of(status)} == {cells} and found == [*causes]

        return block_until(lambda: self.api("status"), is_so, seconds=SECONDS, every=2)

    def disk(self, lun: Lun) -> str:
        return f"/dev/disk/by-id/nvme-{lun.wwid}" if self.transport.array.native else f"/dev/mapper/{lun.wwid}"

    def troubled_reads(self) -> list[dict]:
        """Return the reads of the LUNs' users that have failed or taken more than a second."""
        return [json.loads(line) for line in self.run("cat /run/reads").splitlines()]

    def _succeeding(self, commands: dict) -> dict:
        """Run commands side by side, and return the output of those that succeed in time. Others can hang."""
        jobs = (
            f"(out=$({command}) && echo {number} $out || echo) >> $answers 2> /dev/null < /dev/null &"
            for number, command in enumerate(commands.values())
        )
        wait = f"for _ in $(seq {2 * _READ_SECONDS}); do sleep .5; test $(wc -l < $answers) = {len(commands)} && break"
        printed = self.run("\n".join(("answers=$(mktemp)", *jobs, f"{wait}; done; cat $answers")))
        answers = (line.partition(" ") for line in printed.splitlines() if line)
        return {[*commands][int(number)]: output for number, _, output in answers}

    def _commands(self) -> dict[object, str]:
        """Return for each thing that a fault can change the command that sets it right, in the order to run them."""
        return dict((*self._of_users(), *self._of_array(), *self._of_cables(), *self._of_sessions(), *self._of_host()))

    def _path(self, nexus: Nexus, lun: Lun) -> str:
        return f"{nexus.host}:{nexus.name}:{lun.name}"

    def _has(self, fault: str, *components: str) -> bool:
        return bool(self._values(fault, *components))

    def _values(self, fault: str, *components: str) -> list[str]:
        return [each.value for each in self.faults if each.fault == fault and each.component in components]

    def _is_reachable(self, nexus: Nexus) -> bool:
        return not any(self._has(fault, *nexus.parts) for fault in ("break", "drop", "logout"))

    def _of_users(self) -> Iterator[tuple[object, str]]:
        start = f"systemd-run -q --collect --working-directory={installation.GUEST_HOME}"
        for lun in self.topology.luns:
            unit, disk = f"read-{lun.name}", self.disk(lun)
            read = f"{start} -u {unit} -p StandardOutput=append:/run/reads python3 -m guest.reader {disk}"
            is_closed = self._has("unused", lun.name) or self._has("detach", lun.name)
            yield unit, f"systemctl stop {unit}" if is_closed else read

    def _of_array(self) -> Iterator[tuple[object, str]]:
        server = self.transport.server
        for lun in self.topology.luns:
            for nexus in self.transport.nexuses:
                is_owner = (nexus.controller == lun.controller) != self._has("swap", lun.name)
                told = (value.partition("=") for value in self._values("alua", lun.name))
                states = (state for where, _, state in told if where in nexus.parts)
                file, state = server.access(lun, nexus.target, next(states, "non-" * (not is_owner) + "optimized"))
                yield file, f"echo {state} > {file}"
            shown = next((other for fault, other in self._others().items() if self._has(fault, lun.name)), lun)
            is_hidden = self._has("unmap", lun.name) or self._has("detach", lun.name)
            yield ("shown", lun), server.present(lun, None if is_hidden else shown)
            sizes = map(identity.size_bytes, self._values("resize", lun.name))
            yield ("size", lun), server.resize(lun, next(sizes, lun.size))

    def _others(self) -> dict[str, Lun]:
        """Return the LUNs that faults show in place of another. The clone has the WWID of the last LUN."""
        last = self.topology.luns[-1]
        stranger = replace(last, name="stranger", number=99, wwid=f"{last.wwid[:-2]}99")
        others = {"reuse": stranger, "clone": replace(last, name="clone", number=98)}
        return {} if self.transport.array.native else others

    def _of_cables(self) -> Iterator[tuple[object, str]]:
        transport = self.transport
        for port in transport.ports:
            yield ("link", port), transport.link(port, is_up=self.has_link(port))
        for nexus in transport.nexuses:
            is_unzoned, drops = self._has("break", nexus.name), self._has("drop", *nexus.parts)
            yield ("traffic", nexus), transport.traffic(nexus, is_unzoned=is_unzoned, drops=drops)
            queue = "netem delay 200ms" if self._has("lag", *nexus.parts) else "noqueue"
            yield ("delay", nexus), f"tc qdisc replace dev sw-{nexus.target.name} root {queue}"

    def has_link(self, port: Initiator | Target) -> bool:
        array = self.transport.array
        above = [name for each in array.controllers if port in each.ports for name in (each.name, array.name)]
        return not self._has("break", port.name, f"cable:{port.name}", port.switch, *above)

    def _of_sessions(self) -> Iterator[tuple[object, str]]:
        for nexus in self.transport.nexuses:
            command = ":"  # the kernel decides what becomes of a broken one
            if self._has("logout", *nexus.parts):
                command = self.transport.session(nexus, is_open=False)
            elif self._is_reachable(nexus):  # this can fail right after a repair; `until_readable` repeats it
                command = f"{self.transport.session(nexus, is_open=True)} || :"
            yield ("session", nexus), command

    def _of_host(self) -> Iterator[tuple[object, str]]:
        host = self.transport.host.name
        for lun in () if self.transport.array.native else self.topology.luns:
            action = "suspend --noflush --nolockfs" if self._has("suspend", lun.name) else "resume"
            yield ("map", lun), f"dmsetup {action} {lun.wwid}"
            for nexus in self.transport.nexuses:
                path, device = self._path(nexus, lun), self.transport.device(nexus, lun)
                state = "offline" if self._has("offline", path) else "running"
                yield path, f"echo {state} | tee {device}/state"
                # With these faults, the lab's host reads the disk again. The comment makes the command a new one.
                yield ("size", path), f"echo 1 | tee {device}/rescan # {self._values('resize', lun.name)}"
                again = f"echo 1 | tee {device}/delete || :; {self.transport.scan(nexus, lun)}"
                yield ("disk", path), f"{again} # {self._has('clone', lun.name)} {self._has('detach', lun.name)}"
        yield "hung", f"systemctl kill -s {'STOP' if self._has('hung', host) else 'CONT'} multipathd"
        for fault, units in (("dead", "multipathd.socket multipathd"), ("agent", "pathfleet-agent")):
            yield fault, f"systemctl {'stop' if self._has(fault, host) else 'start'} {units}"


def _read(disk: str) -> str:
    """Return a command that fails unless it gets data. The disk of an unmapped LUN can have the size 0."""
    return f"[[ $(dd if={disk} of=/dev/null iflag=direct bs=4096 count=1 2>&1) = 1+0* ]]"


def _served(ana_log: str) -> set[int]:
    (groups,) = [each for each in json.loads(ana_log).values() if isinstance(each, list)]
    return {each["nsid"] for group in groups if group["state"].endswith("optimized") for each in group["NSIDS"]}
