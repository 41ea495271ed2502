"""A guest of QEMU that writes once a second, and its stopwatch. It needs neither a BIOS nor an operating system."""

from itertools import count, pairwise

from tests.patience import block_until
from tests.vm.guest.pvestatd import RUN
from tests.vm.installation import GUEST_HOME
from tests.vm.routine.host import SECONDS

#: The guest writes to 128 places that are 128 KiB apart, so each of its first writes needs a new block of a thin pool.
DISK_MIB = 16
FIRMWARE = "/var/lib/writer.bios"
# A BIOS would poll its disk during an outage, and so starve the agent. This program halts instead.
_PROGRAM = (
    "bc0070 66c706c001f5ff00f0",  # set the stack, and the handler of the clock's interrupt
    "66b91b000000 6631c0 6631d2 0f30",  # turn the local APIC off
    "b011e620e6a0 b008e621b070e6a1 b004e621b002e6a1 b003e621e6a1",  # set up both PICs
    "b0fbe621 b0fee6a1 b00be670b012e671",  # let only the clock interrupt, once a second
    "baf601b0f0ee 4ab000ee 4a88d8247fee 4ab000ee 4ab001ee",  # write: choose disk 2, sector 256 * (bx % 128)
    "b2f7b030ee b2f0b9000131f6f36f",  # send the command and the data
    "b00ce670e471 fbf4fa",  # wait: halt until the next second
    "b2f7ec a880 75f0",  # while the disk is busy, go to `wait`
    "baf803ee 43 ebc3",  # send the disk's status to the serial port, and go to `write`
)
#: The jump of the processor's reset, and then the handler, which only returns.
_LAST_BYTES = bytes.fromhex("ea000000f0 cf").ljust(16, b"\0")
FIRMWARE_IMAGE = bytes.fromhex(" ".join(_PROGRAM)).ljust((64 << 10) - 16, b"\0") + _LAST_BYTES
_DOMAIN = """<domain type="qemu">
  <name>{name}</name><memory unit="MiB">16</memory>
  <os><type arch="x86_64" machine="pc">hvm</type><loader type="rom">{firmware}</loader></os>
  <clock><timer name="pit" present="no"/><timer name="hpet" present="no"/></clock>
  <features><tcg><tb-cache unit="MiB">16</tb-cache></tcg></features>
  <devices>
    <disk type="block">
      <driver name="qemu" type="raw" cache="none" {policy}/><source dev="{disk}"/><target dev="hdb" bus="ide"/>
    </disk>
    <serial type="udp"><source mode="connect" host="127.0.0.1" service="{port}"/></serial>
    <controller type="usb" model="none"/><memballoon model="none"/>
  </devices>
</domain>"""
_PORTS = count(7000)


class Writer:
    """The writes of a guest, as the guest itself has seen them."""

    def __init__(self, host, name, title):
        self.name = name
        self.title = title
        self._host = host
        self._port = next(_PORTS)
        self._log = f"/run/{name}.writes"
        host.shell(
            f": > {self._log}; systemd-run -q --collect --unit=stopwatch-{name} -p StandardOutput=append:{self._log}"
            f" python3 -S {GUEST_HOME}/guest/stopwatch.py {self._port}"
        )

    def times(self, result):
        """Return the times of the writes that are `written`, or that have `failed`."""
        rows = map(str.split, self._host.run(f"cat {self._log}").splitlines())
        return [float(row[0]) for row in rows if row[1:] == [result]]

    def until_it_writes(self):
        before = len(self.times("written"))
        block_until(lambda: len(self.times("written")), lambda now: now > before + 1, seconds=SECONDS, every=2)

    def silent_seconds(self):
        """Return the time since the last write that succeeded."""
        return self._host.now() - self.times("written")[-1]

    def seconds_without_io(self):
        """Return the longest time between two writes that succeeded, less the usual second."""
        return max(later - earlier for earlier, later in pairwise(self.times("written"))) - 1

    def close(self):
        self._host.succeeds(f"systemctl stop stopwatch-{self.name}")


class Domain(Writer):
    """A guest of libvirt. Without an `error_policy`, it has QEMU's default, as on Proxmox VE."""

    def __init__(self, host, name, disk, error_policy=None):
        super().__init__(host, name, f"VM {name}")
        policy = f'error_policy="{error_policy}"' if error_policy else ""
        definition = _DOMAIN.format(name=name, firmware=FIRMWARE, policy=policy, disk=disk, port=self._port)
        host.write(f"/run/{name}.xml", definition)
        host.shell(f"virsh 'define /run/{name}.xml; start {name}'")

    def state(self):
        """Return libvirt's state with its reason, such as `paused (I/O error)`."""
        return self._host.run(f"virsh domstate --reason {self.name}")

    def close(self):
        self._host.succeeds(f"virsh 'destroy {self.name}; undefine {self.name}'")
        super().close()


class ProxmoxVm(Writer):
    """A guest with the command line and the files of Proxmox VE, and a stand-in for the daemon that publishes them."""

    def __init__(self, host, number, disk):
        super().__init__(host, f"vm{number}", f"VM {number} (vm{number})")
        self._number = number
        # Only the QEMU of Proxmox VE has `-id`. Debian's takes it as the directory of `-L`, and the number as a disk.
        host.shell(f"""
            mkdir -p {RUN}; cd {RUN}; truncate -s 1M {number}
            systemd-run -q --scope --collect --slice=qemu --unit={number} /usr/bin/kvm -L -id {number} \\
                -name {self.name},debug-threads=on -daemonize -pidfile {RUN}/{number}.pid -nodefaults -display none \\
                -accel tcg,tb-size=16 -m 16 -machine pc,pit=off,hpet=off -bios {FIRMWARE} \\
                -qmp unix:{RUN}/{number}.qmp,server=on,wait=off -serial udp:127.0.0.1:{self._port} \\
                -drive file={disk},format=raw,cache=none,if=ide,index=1
            systemd-run -q --collect --unit=pvestatd python3 -S {GUEST_HOME}/guest/pvestatd.py
        """)

    def resume(self):
        """Do what `qm resume` does."""
        send = f"python3 -S {GUEST_HOME}/guest/qmp.py {RUN}/{self._number}.qmp"
        self._host.machine.run(send, stdin=b'[{"execute": "cont"}]')

    def close(self):
        self._host.succeeds(f"systemctl stop pvestatd {self._number}.scope; rm -r /etc/pve {RUN}")
        super().close()
