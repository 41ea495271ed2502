"""An NVMe/TCP target with two ports in this guest, and the guest as its host. Needs only the standard library.

Each argument is one step, such as `python3 -m guest.nvmet 'ana 1 inaccessible' observe`.
"""

import contextlib
import json
import os
import re
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path("/sys/kernel/config/nvmet")
NQN = "nqn.2025-01.test.pathfleet:flash"
SUBSYSTEM = ROOT / "subsystems" / NQN
#: By NSID. The first namespace is in ANA group 1, the other one in group 2.
UUIDS = {"1": "11111111-1111-4111-8111-111111111111", "7": "77777777-7777-4777-8777-777777777777"}
PORTS = ("1", "2")
RECORDED = re.compile(
    "state|transport|address|cntrltype|subsysnqn|hostnqn|hostid|model|ctrl_loss_tmo|fast_io_fail_tmo|iopolicy|"
    "wwid|size|nsid|ro|ana_state|ana_grpid"
)


def write(directory, **files):
    directory.mkdir(exist_ok=True)
    for name, text in files.items():
        (directory / name).write_text(str(text))


def target():
    subprocess.run(["modprobe", "-a", "nvmet-tcp", "nvme-tcp"], check=True)
    write(SUBSYSTEM, attr_allow_any_host=1)
    for group, (nsid, uuid) in enumerate(UUIDS.items(), 1):
        file = Path(f"/var/tmp/namespace{nsid}")
        file.touch()
        os.truncate(file, 64 << 20)
        write(SUBSYSTEM / "namespaces" / nsid, buffered_io=1, device_path=file, device_uuid=uuid, ana_grpid=group)
    for port in PORTS:
        directory = ROOT / "ports" / port
        write(directory, addr_adrfam="ipv4", addr_trtype="tcp", addr_traddr=f"127.0.{port}.1", addr_trsvcid=4420)
        write(directory / "ana_groups/2", ana_state="optimized")


def controllers(port):
    found = Path("/sys/class/nvme").iterdir()
    return [each for each in found if f"traddr=127.0.{port}.1," in (each / "address").read_text()]


def connect(port, nqn=NQN):
    options = f"nqn={nqn},transport=tcp,traddr=127.0.{port}.1,trsvcid=4420,host_traddr=127.0.{port}.11"
    Path("/dev/nvme-fabrics").write_text(f"{options},reconnect_delay=1,keep_alive_tmo=30")


def restore():
    namespace("1", "1")
    namespace("7", "1")
    for port in PORTS:
        ana(port, "optimized")
        with contextlib.suppress(FileExistsError):
            (ROOT / "ports" / port / "subsystems" / NQN).symlink_to(SUBSYSTEM)
        if not controllers(port):
            connect(port)
        host(port, "fast_io_fail_tmo", "-1")


def off(port):
    (ROOT / "ports" / port / "subsystems" / NQN).unlink()


def ana(port, state):
    write(ROOT / "ports" / port / "ana_groups/1", ana_state=state)


def namespace(nsid, enable):
    write(SUBSYSTEM / "namespaces" / nsid, enable=enable)


def resize(mib):
    os.truncate("/var/tmp/namespace1", int(mib) << 20)
    write(SUBSYSTEM / "namespaces/1", revalidate_size=1)


def host(port, attribute, value):
    for controller in controllers(port):
        write(controller, **{attribute: value})


def disk():
    for each in Path("/sys/block").glob("nvme*"):
        if "c" not in each.name and UUIDS["1"] in (each / "wwid").read_text():
            return f"/dev/{each.name}"
    return None


def started(*command, stdin=subprocess.DEVNULL):
    return subprocess.Popen(command, stdin=stdin, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def hold():
    """Keep the first namespace open for a while."""
    started("sleep", "30", stdin=os.open(disk(), os.O_RDONLY))


def read():
    if disk() is None:
        return "absent"
    try:
        return "fails" if started("dd", f"if={disk()}", "iflag=direct", "bs=4096", "count=1").wait(4) else "works"
    except subprocess.TimeoutExpired:
        return "hangs"


def observe():
    """Print sysfs, and the result of a direct read of the first namespace."""
    links, files = {}, {}
    for pattern in ("class/nvme/*", "class/nvme-subsystem/*", "block/nvme*"):
        for link in Path("/sys").glob(pattern):
            directory = links[str(link.relative_to("/sys"))] = str(link.resolve().relative_to("/sys"))
            files[directory] = {
                each.name: each.read_text() for each in link.iterdir() if RECORDED.fullmatch(each.name)
            }
    print(json.dumps({"kernel": os.uname().release, "links": links, "files": files, "read": read()}))


def noticed():
    """Wait until sysfs shows a fault of the first port."""
    files = [file for each in controllers(1) for file in (each / "state", *each.glob("nvme*/ana_state"))]
    while {file.read_text().strip() for file in files} <= {"live", "optimized"}:
        time.sleep(0.02)


def now():
    print(time.time())


if __name__ == "__main__":
    for step in sys.argv[1:]:
        name, *arguments = step.split()
        globals()[name](*arguments)
