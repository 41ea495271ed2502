"""Run a guest on a snapshot of an image, and commands in it over SSH on a loopback port.

The guest has no access to other networks. Its cards connect only to the forwarded port and to LANs of other guests.
All its changes are lost when it is closed.
"""

import io
import json
import os
import shutil
import socket
import subprocess
import tarfile
import tempfile
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from types import TracebackType
from typing import Self

from tests.ports import free_ports
from tests.vm.image import Image, copy_out, replay_journal
from tests.vm.kvm import accelerator

TOOLS = ("qemu-system-x86_64", "ssh", "setpriv")
BOOT_SECONDS = 600
#: Only a failure takes this time.
DEADLINE_SECONDS = 300
#: Stand-ins that run the guest's Python commands preloaded.
PRELOADED = "/opt/preloaded"
# Some guests' ssh server omits the sbin directories.
_SEARCH_PATH = f"{PRELOADED}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
#: Options of a guest's kernel that save the emulator work.
_LEAN_KERNEL = (
    "clearcpuid=112",  # rep_good: the kernel would clear and copy memory with `rep`, which is slow to emulate
    "tsc=reliable",  # else each look at the clock reads an emulated device
    "no_timer_check",  # on a busy host, the check gets too few ticks, and the kernel panics
    *("init_on_alloc=0", "hardened_usercopy=off", "randomize_kstack_offset=off", "lsm=capability", "audit=0"),
    *("cgroup_disable=memory", "psi=0", "preempt=none", "nowatchdog", "cryptomgr.notests"),
)


class MachineError(Exception):
    """A guest that did not start, or a command in it that failed or took too long, with all output."""


@dataclass(frozen=True)
class Result:
    """The output and exit status of a command in the guest."""

    stdout: bytes
    stderr: bytes
    code: int


def missing_tools() -> list[str]:
    """Return the programs that a guest needs but this machine does not have."""
    return [tool for tool in TOOLS if not shutil.which(tool)]


@dataclass(frozen=True)
class Lan:
    """A network card on a LAN of guests. `group` is the multicast HOST:PORT of the LAN, on loopback only."""

    group: str
    mac: str


class Guest:
    """A running guest with an SSH connection. The process that started it stops it."""

    def __init__(self, image: Image, directory: Path, port: int) -> None:
        self.directory = directory
        self.port = port
        self._image = image
        self._control = directory / f"ssh-{os.getpid()}"
        self._ssh: subprocess.Popen[bytes] | None = None

    def run(
        self,
        command: str,
        *,
        deadline: float = DEADLINE_SECONDS,
        check: bool = True,
        stdin: bytes | None = None,
    ) -> Result:
        """Run a shell command as root and return its output.

        Raises MachineError after `deadline` seconds and, with `check`, for an exit status other than 0.
        After a missed deadline, each command logs in by itself until the next `connect`.
        """
        line = [*self._ssh_command(), "guest", f"export PATH={_SEARCH_PATH}; {command}"]
        try:
            done = subprocess.run(line, input=stdin or b"", capture_output=True, timeout=deadline, check=False)
        except subprocess.TimeoutExpired as late:
            # The command goes on. When it ends, Dropbear before 2024.86 closes any channel of the same connection
            # whose command is about to start.
            self.disconnect()
            written = (late.stdout or b"") + (late.stderr or b"")
            raise MachineError(
                f"still running after {deadline} s: {command}\n{_text(written)}{self._tail()}"
            ) from None
        if check and done.returncode:
            output = _text(done.stdout) + _text(done.stderr)
            more = self._tail() if done.returncode == 255 else ""  # the status of ssh's own errors
            raise MachineError(f"status {done.returncode}: {command}\n{output}{more}")
        return Result(done.stdout, done.stderr, done.returncode)

    def put(self, local: Path | bytes, remote: str) -> None:
        """Write a file in the guest. Its directory must exist."""
        content = local if isinstance(local, bytes) else local.read_bytes()
        self.run(f"cat > '{remote}'", stdin=content)

    def put_tree(self, local: Path, remote: str) -> None:
        """Copy the files of a directory into a directory of the guest. Root owns the copies."""
        packed = io.BytesIO()
        with tarfile.open(fileobj=packed, mode="w") as archive:
            for path in local.rglob("*"):
                # Unpacking an existing directory such as /usr closes it to other users for a moment.
                if path.is_symlink() or not path.is_dir():
                    archive.add(path, path.relative_to(local))
        unpack = f"mkdir -p '{remote}' && tar -x --no-same-owner -C '{remote}' -f -"
        self.run(unpack, stdin=packed.getvalue())

    def get(self, remote: str) -> bytes:
        """Return the bytes of a file in the guest."""
        return self.run(f"cat '{remote}'").stdout

    def order(self, *orders: dict[str, object]) -> None:
        """Send QMP commands to the emulator. Raises MachineError."""
        with socket.socket(socket.AF_UNIX) as connection, connection.makefile("rb") as lines:
            connection.settimeout(DEADLINE_SECONDS)
            connection.connect(str(self.directory / "orders"))
            answers = (said for said in map(json.loads, lines) if "event" not in said)
            next(answers)  # its greeting
            for order in ({"execute": "qmp_capabilities"}, *orders):
                connection.sendall(json.dumps(order).encode() + b"\n")
                if error := next(answers, {"error": "it closed the connection"}).get("error"):
                    raise MachineError(f"the emulator rejects {order}: {error}")

    def console(self) -> str:
        """Return the output of the serial console."""
        return self._printed("console")

    def connect(self) -> None:
        """Wait until the guest has started, and log in. Raises MachineError."""
        deadline = time.monotonic() + BOOT_SECONDS
        while not self._answers():
            self._check_running()
            if time.monotonic() > deadline:
                raise MachineError(f"no ssh within {BOOT_SECONDS} s{self._tail()}")
            time.sleep(0.1)
        while not self._has_logged_in(deadline):
            if time.monotonic() > deadline:
                raise MachineError(f"ssh cannot log in{self._tail()}")

    def _has_logged_in(self, deadline: float) -> bool:
        """Open a connection for all commands, because each key exchange takes a second."""
        self.disconnect()
        with (self.directory / "ssh.log").open("wb") as log:
            master = [*self._ssh_command(), "-M", "-N", "guest"]
            self._ssh = subprocess.Popen(master, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        while not self._control.exists():
            # A guest that is still starting can close the connection.
            if self._ssh.poll() is not None or time.monotonic() > deadline:
                return False
            time.sleep(0.02)
        return True

    def disconnect(self) -> None:
        """Log out. Repeated calls have no effect."""
        if self._ssh is not None:
            _end(self._ssh)
            self._ssh = None
        self._control.unlink(missing_ok=True)

    def _answers(self) -> bool:
        try:
            # OpenSSH starts a process for each connection. Attempts that end sooner would pile up in a busy guest.
            patience = 20 if self._image.audited else 2
            with socket.create_connection(("127.0.0.1", self.port), timeout=patience) as connection:
                return connection.recv(4) == b"SSH-"
        except OSError:
            return False

    def _ssh_command(self) -> list[str]:
        options = (
            f"ControlPath={self._control}",
            "BatchMode=yes",
            "IdentitiesOnly=yes",
            "StrictHostKeyChecking=no",
            "UserKnownHostsFile=/dev/null",
            "LogLevel=ERROR",
            "HostName=127.0.0.1",
            f"Port={self.port}",
            "User=root",
        )
        flags = [flag for option in options for flag in ("-o", option)]
        return ["ssh", "-F", "none", "-i", str(self._image.key), *flags]

    def _tail(self) -> str:
        lines = self.console().splitlines()[-30:]
        return "\n".join(["", "output of ssh:", self._printed("ssh.log"), "end of the console output:", *lines])

    def _printed(self, name: str) -> str:
        file = self.directory / name
        return file.read_text(errors="replace") if file.exists() else ""

    def _check_running(self) -> None:
        """Raise MachineError if the guest cannot start."""


class Machine(Guest):
    """A guest and its emulator. Use it as a context manager, or call `close`."""

    #: Further words for the kernel's command line at the next boot.
    words = ""

    def __init__(
        self,
        image: Image,
        *,
        memory_mib: int = 512,
        code_mib: int = 1024,
        name: str = "guest",
        lans: Sequence[Lan] = (),
        options: Sequence[str] = (),
        connected: bool = True,
        is_emulated: bool = False,
    ) -> None:
        """Start a guest. Without `connected`, call `connect` to wait for it.

        `code_mib`: the most memory for translated code. When it is full, the emulator translates all code again.
        The guest has one CPU. A second costs a quarter more time, and can crash a kernel that patches its own code.
        `options` are further ones of the emulator. A test that needs a slow guest sets `is_emulated`, to avoid KVM.
        """
        super().__init__(image, Path(tempfile.mkdtemp(prefix="pathfleet-vm-")), free_ports(1)[0])
        self._hardware = (memory_mib, name, lans)
        self._accelerator = accelerator(image.kernel, code_mib, is_emulated=is_emulated)
        self._options = options
        self._qemu = self._start(*self._hardware)
        try:
            if connected:
                self.connect()
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.close()

    @property
    def pid(self) -> int:
        """The process ID of the emulator."""
        return self._qemu.pid

    def close(self) -> None:
        """Stop the guest immediately, like a power failure. Repeated calls have no effect."""
        self.disconnect()
        _end(self._qemu)
        shutil.rmtree(self.directory, ignore_errors=True)

    def _start(self, memory_mib: int, name: str, lans: Sequence[Lan]) -> subprocess.Popen[bytes]:
        # With random addresses, the emulator would translate the same libraries again for each process.
        boot = "root=/dev/nvme0n1 rw console=ttyS0 net.ifnames=0 mitigations=off norandmaps quiet panic=-1"
        boot += f" systemd.hostname={name} {self.words}"
        forward = f"user,id=lan,restrict=on,hostfwd=tcp:127.0.0.1:{self.port}-:22"
        # setpriv stops the guest when the tests are killed.
        command = [
            *("setpriv", "--pdeathsig", "TERM"),
            *("qemu-system-x86_64", "-nodefaults", "-no-user-config", "-no-reboot", "-name", name),
            *("-display", "none", *self._accelerator),
            *("-m", str(memory_mib)),
            *("-kernel", str(self._image.kernel), "-append", " ".join((boot, *_LEAN_KERNEL))),
            *self._storage(),
            *("-device", "nvme,drive=root,serial=root"),
            *("-netdev", forward, "-device", "virtio-net-pci,netdev=lan,romfile="),
            *(word for number, lan in enumerate(lans) for word in _card(number, lan)),
            *("-device", "virtio-rng-pci"),
            *self._options,
            *("-serial", f"file:{self.directory / 'console'}"),
            *("-qmp", f"unix:{self.directory / 'orders'},server=on,wait=off"),
        ]
        huge_pages = {**os.environ, "GLIBC_TUNABLES": "glibc.malloc.hugetlb=1"}  # for its index of translated code
        with (self.directory / "qemu.log").open("wb") as log:
            return subprocess.Popen(command, env=huge_pages, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def _storage(self) -> list[str]:
        """Return the emulator's options for the initrd and the disks."""
        return [
            *(("-initrd", str(self._image.initrd)) if self._image.full_kernel else ()),
            *("-drive", f"file={self._image.disk},format=raw,if=none,id=root,snapshot=on"),
        ]

    def _check_running(self) -> None:
        if self._qemu.poll() is not None:
            log = (self.directory / "qemu.log").read_text(errors="replace")
            raise MachineError(f"the emulator has exited: {log}{self._tail()}")


class RebootingMachine(Machine):
    """A guest that keeps its disks until it is closed, and boots the initramfs on its own disk."""

    def __init__(
        self, image: Image, *, memory_mib: int, wwns: Sequence[str] = (), words: str = "", is_emulated: bool = False
    ) -> None:
        """Start a guest of a `rebooting` image. Each of `wwns` is a disk with two paths, as behind two HBAs."""
        self._wwns, self.words = wwns, words
        super().__init__(image, memory_mib=memory_mib, is_emulated=is_emulated)

    def boot_again(self, seconds: float) -> bool:
        """Wait for the shutdown, start the guest and log in. Raises MachineError.

        Returns whether the shutdown ended within `seconds`. If not, the guest has lost its power.
        """
        self.disconnect()
        with suppress(subprocess.TimeoutExpired):
            self._qemu.wait(seconds)
        has_ended = self._qemu.poll() == 0
        _end(self._qemu)
        self._qemu = self._start(*self._hardware)
        self.connect()
        return has_ended

    def _storage(self) -> list[str]:
        disk, initrd = self.directory / "root.img", self.directory / "initrd"
        if not disk.exists():
            subprocess.run(["cp", "--sparse=always", "--no-preserve=mode", self._image.disk, disk], check=True)
        replay_journal(disk)
        copy_out(disk, f"/boot/initrd.img-{_release(self._image.kernel)}", initrd)
        options = ["-initrd", str(initrd), "-drive", f"file={disk},format=raw,if=none,id=root,cache=unsafe"]
        for hba in range(2):
            options += ["-device", f"virtio-scsi-pci,id=hba{hba}"]
            for number, wwn in enumerate(self._wwns):
                with (self.directory / wwn).open("ab") as file:
                    file.truncate(64 << 20)
                path = f"path{hba}{number}"
                options += ["-drive", f"file={file.name},format=raw,if=none,id={path},file.locking=off"]
                options += ["-device", f"scsi-hd,bus=hba{hba}.0,drive={path},wwn=0x{wwn},serial={wwn}"]
        return options


def _release(kernel: Path) -> str:
    """Return what `uname -r` prints. The header of an x86 kernel points to it."""
    head = kernel.read_bytes()
    start = 0x200 + int.from_bytes(head[0x20E:0x210], "little")
    return head[start : head.index(b" ", start)].decode()


def _card(number: int, lan: Lan) -> tuple[str, ...]:
    network = f"socket,id=lan{number},mcast={lan.group},localaddr=127.0.0.1"
    return ("-netdev", network, "-device", f"virtio-net-pci,netdev=lan{number},mac={lan.mac},romfile=")


def _end(process: subprocess.Popen[bytes]) -> None:
    process.terminate()
    try:
        process.wait(10)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait(10)


def _text(output: bytes) -> str:
    return output.decode(errors="replace")
