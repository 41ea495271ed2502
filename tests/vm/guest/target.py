"""The array: LUNs that the guest's kernel serves over iSCSI, configured through configfs.

Each LUN has two paths, through portal 1 (optimized) and portal 2 (non-optimized). Each portal is a target port group.
If no card of the guest has a portal's address, the loopback interface gets it.
"""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

from .steps import STEP_SECONDS, run, write

IQN = "iqn.2025-01.test.pathfleet:san"
PORTALS = {1: "10.77.0.1", 2: "10.78.0.1"}
ALUA_STATES = {"optimized": 0, "non-optimized": 1, "standby": 2, "unavailable": 3}
HEALTHY_ALUA = {1: "optimized", 2: "non-optimized"}

TARGET = Path("/sys/kernel/config/target")
BACKSTORES = TARGET / "core/fileio_0"
BACKING_FILES = Path("/var/lib/san")
#: A LUN of another host, and the number in its WWID.
STRANGER, STRANGER_NUMBER = "stranger", 99


def serial(lun: int) -> str:
    """Return the unit serial number of a LUN, the last 25 hexadecimal digits of its WWID."""
    return f"5a{lun:023x}"


def wwid(lun: int) -> str:
    """Return the WWID of a LUN, which is the NAA identifier of the kernel's target."""
    return f"36001405{serial(lun)}"


def luns() -> list[int]:
    """Return all LUNs, including hidden ones."""
    return sorted(int(store.name[3:]) for store in BACKSTORES.glob("lun*"))


def serve(count: int, size_mib: int) -> None:
    """Serve LUNs 0 to `count` - 1 through both portals."""
    for module in ("target_core_mod", "target_core_file", "iscsi_target_mod"):
        run("modprobe", module)
    if not TARGET.exists():
        run("mount", "-t", "configfs", "configfs", "/sys/kernel/config")
    run("ip", "link", "set", "lo", "up")
    for portal, address in PORTALS.items():
        if not _has_address(address):
            run("ip", "address", "add", f"{address}/24", "dev", "lo")
        _make_portal(portal, address)
    for lun in range(count):
        _make_backstore(f"lun{lun}", lun, size_mib)
        map_lun(lun)
    for portal in PORTALS:
        portal_state(portal, "up")


def _has_address(address: str) -> bool:
    shown = subprocess.run(["ip", "-brief", "address"], stdout=subprocess.PIPE, timeout=STEP_SECONDS, check=True)
    return f" {address}/".encode() in shown.stdout


def _make_portal(portal: int, address: str) -> None:
    group = _portal_group(portal)
    (group / f"np/{address}:3260").mkdir(parents=True)
    for attribute, value in {
        "authentication": 0,
        "generate_node_acls": 1,
        "cache_dynamic_acls": 1,
        "demo_mode_write_protect": 0,
    }.items():
        write(group / "attrib" / attribute, value)


def _make_backstore(name: str, lun: int, size_mib: int) -> None:
    BACKING_FILES.mkdir(exist_ok=True)
    backing = BACKING_FILES / name
    with backing.open("wb") as file:
        file.truncate(size_mib << 20)
    store = BACKSTORES / name
    store.mkdir(parents=True)
    write(store / "control", f"fd_dev_name={backing},fd_dev_size={size_mib << 20},fd_buffered_io=1")
    write(store / "wwn/vpd_unit_serial", serial(lun))
    write(store / "enable", 1)
    for portal in PORTALS:
        group = store / f"alua/portal{portal}"
        group.mkdir()
        write(group / "tg_pt_gp_id", portal)
        write(group / "alua_access_state", ALUA_STATES[HEALTHY_ALUA[portal]])


def map_lun(lun: int) -> None:
    """Map a LUN to both portals."""
    for portal in PORTALS:
        if not _port(portal, lun).exists():
            _serve_at(portal, lun, f"lun{lun}")
            write(_port(portal, lun) / "alua_tg_pt_gp", f"portal{portal}")


def unmap_lun(lun: int) -> None:
    """Hide a LUN from both portals. The initiator keeps its devices."""
    for portal in PORTALS:
        port = _port(portal, lun)
        if port.exists():
            (port / "backstore").unlink()
            port.rmdir()


def reuse_number(lun: int) -> None:
    """Serve a new LUN of the same size under the number of an unmapped one. `unmap` undoes this.

    It stays in the default port group. A change of the group would make the initiator read its identity again.
    """
    if not (BACKSTORES / STRANGER).exists():
        _make_backstore(STRANGER, STRANGER_NUMBER, (BACKING_FILES / f"lun{lun}").stat().st_size >> 20)
    for portal in PORTALS:
        _serve_at(portal, lun, STRANGER)


def _serve_at(portal: int, lun: int, name: str) -> None:
    port = _port(portal, lun)
    port.mkdir(parents=True)
    (port / "backstore").symlink_to(BACKSTORES / name)


def portal_state(portal: int, state: str) -> None:
    """Stop a portal and its sessions, or start it. The initiator logs in again automatically."""
    switch = _portal_group(portal) / "enable"
    wanted = {"up": "1", "down": "0"}[state]
    if switch.read_text().strip() != wanted:
        write(switch, wanted)


def alua(lun: int, portal: int, state: str) -> None:
    """Set the ALUA state of a LUN at a portal."""
    if _alua_state(lun, portal) != ALUA_STATES[state]:
        write(BACKSTORES / f"lun{lun}/alua/portal{portal}/alua_access_state", ALUA_STATES[state])


def _alua_state(lun: int, portal: int) -> int:
    return int((BACKSTORES / f"lun{lun}/alua/portal{portal}/alua_access_state").read_text())


def is_healthy() -> bool:
    """Return whether both portals are up and have all LUNs in their normal ALUA state."""
    return all(
        (_portal_group(portal) / "enable").read_text().strip() == "1"
        and all(_port(portal, lun).exists() and _alua_state(lun, portal) == ALUA_STATES[state] for lun in luns())
        for portal, state in HEALTHY_ALUA.items()
    )


def resize(lun: int, size_mib: int) -> None:
    """Change the size of a LUN. The initiator needs a rescan to see it."""
    os.truncate(BACKING_FILES / f"lun{lun}", size_mib << 20)
    write(BACKSTORES / f"lun{lun}/control", f"fd_dev_size={size_mib << 20}")  # the kernel ignores the file's size


def _portal_group(portal: int) -> Path:
    return TARGET / f"iscsi/{IQN}/tpgt_{portal}"


def _port(portal: int, lun: int) -> Path:
    return _portal_group(portal) / f"lun/lun_{lun}"
