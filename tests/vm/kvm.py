"""Choose between KVM and emulation for a guest.

/dev/kvm alone proves nothing. On some nested hosts it runs the BIOS, and then QEMU aborts or the kernel hangs.
So a probe boots the guest's kernel.
"""

import functools
import os
import subprocess
from pathlib import Path

DEVICE = Path("/dev/kvm")
_OPTIONS = ("-accel", "kvm", "-cpu", "host")
#: With KVM, a kernel needs about two seconds.
PROBE_SECONDS = 20
#: A kernel without a disk prints this after it has started all its drivers.
_BOOTED = b"Unable to mount root fs"


def accelerator(kernel: Path, code_mib: int, *, is_emulated: bool) -> tuple[str, ...]:
    """Return QEMU's options for the processor. `code_mib`: the most memory for translated code."""
    must_emulate = is_emulated or bool(os.environ.get("PATHFLEET_VM_EMULATE"))
    if must_emulate or not _boots_with_kvm(kernel):
        return ("-accel", f"tcg,thread=multi,tb-size={code_mib}")
    return _OPTIONS


@functools.cache
def _boots_with_kvm(kernel: Path) -> bool:
    if not os.access(DEVICE, os.R_OK | os.W_OK):
        return False
    command = [
        *("setpriv", "--pdeathsig", "KILL"),
        *("qemu-system-x86_64", "-nodefaults", "-no-user-config", "-no-reboot", "-display", "none", *_OPTIONS),
        *("-m", "256", "-serial", "stdio", "-kernel", str(kernel), "-append", "console=ttyS0 quiet panic=-1"),
    ]
    try:
        probe = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, timeout=PROBE_SECONDS, check=False
        )
    except subprocess.TimeoutExpired:
        return False
    return probe.returncode == 0 and _BOOTED in probe.stdout
