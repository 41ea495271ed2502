"""A QEMU process inside a guest, with a device as its disk."""

from collections.abc import Iterator
from contextlib import contextmanager

from tests.vm.machine import Guest

#: The further packages that the guest's image needs.
PACKAGES = ("qemu-system-x86",)
#: A BIOS and its timers in a nested emulator would starve the agent.
_HALTING_FIRMWARE = b"\xf4" * (64 << 10)


@contextmanager
def running_qemu(guest: Guest, device: str, options: str = "") -> Iterator[None]:
    """Run a VM that has the device open for writing."""
    guest.put(_HALTING_FIRMWARE, "/run/halting.bios")
    guest.run(
        "qemu-system-x86_64 -name web -daemonize -pidfile /run/web.pid -nodefaults -display none -m 16"
        " -accel tcg,tb-size=16 -machine pc,pit=off -bios /run/halting.bios"
        f" -drive file={device},format=raw,cache=none,if=virtio {options}"
        " -monitor unix:/run/web.monitor,server,nowait </dev/null >/dev/null"
    )
    try:
        yield
    finally:
        guest.run("pid=$(cat /run/web.pid); kill $pid; while [ -e /proc/$pid ]; do sleep 0.2; done")


def monitor(guest: Guest, command: str) -> str:
    """Give a command to the monitor of the running VM, and return its answer."""
    program = f"""
import socket
monitor = socket.socket(socket.AF_UNIX)
monitor.connect("/run/web.monitor")
monitor.sendall(b"{command}\\n")
answer = b""
while answer.count(b"(qemu) ") < 2:
    answer += monitor.recv(4096)
print(answer.decode())
"""
    return guest.run("python3 -", stdin=program.encode()).stdout.decode()
