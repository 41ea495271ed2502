"""Run a guest's SAN and cause faults in it: `san COMMAND`. Each command is a function.

The guest is both the array (see `target`) and the host. The initiator logs in over loopback, and multipathd creates
the maps. Standard library only, Python 3.9 or later.
"""

from __future__ import annotations

import argparse
import json
import subprocess
from pathlib import Path
from typing import TYPE_CHECKING, Any

from . import target
from .ask import ask
from .steps import STEP_SECONDS, run, settle, wait, write

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

SCSI_DEBUG = Path("/sys/module/scsi_debug/parameters")
SCSI_DEBUG_HOSTS = Path("/sys/bus/pseudo/drivers/scsi_debug/add_host")
DEBUG_RULES = Path("/run/udev/rules.d/65-debug-disk.rules")
# A debug disk has no registered identifier, so its WWID would contain the inquiry strings, and multipathd 0.9.4
# removes maps with an escape in their name. Real arrays have a registered identifier.
DEBUG_RULE = r'ENV{ID_SERIAL}=="*\\x*", ENV{ID_SERIAL}="$env{ID_WWN}"' + "\n"
DROP_INS = Path("/etc/multipath/conf.d")


def login(portal: int | None = None) -> None:
    """Log in to one portal or to all, and wait for the devices."""
    addresses = {target.PORTALS[portal]} if portal else {*target.PORTALS.values()}
    missing = sorted(addresses - _session_addresses())
    if missing:
        run("systemctl", "start", "iscsid")
    for address in missing:
        _node("-p", address, "-o", "new")
        _node("-p", address, "--login")
    settle()


def logout(portal: int) -> None:
    """Log out of a portal, which removes its paths."""
    _node("-p", target.PORTALS[portal], "--logout")
    settle()


def offline(device: str) -> None:
    """Make the kernel reject all I/O to a path device."""
    _write_state(device, "offline")


def online(device: str) -> None:
    """Make the kernel use a path device again."""
    _write_state(device, "running")


def delete(device: str) -> None:
    """Remove a path device from the kernel. `restore` adds it again."""
    write(Path(f"/sys/block/{device}/device/delete"), 1)
    settle()


def devices(lun: int) -> list[str]:
    """Return the path devices of a LUN, such as sda, with the one of portal 1 first."""
    found = []
    for disk in Path("/sys/block").glob("sd*"):
        try:
            if (disk / "device/wwid").read_text().strip() == f"naa.{target.wwid(lun)[1:]}":
                group = _port_group(disk)
                found.append((group, disk.name))
        except OSError:
            continue  # removed meanwhile
    return [name for _, name in sorted(found)]


def _port_group(disk: Path) -> str:
    session = next(part for part in disk.resolve().parts if part.startswith("session"))
    return (Path("/sys/class/iscsi_session") / session / "tpgt").read_text().strip()


def resize(lun: int, size_mib: int) -> None:
    """Change the size of a LUN and rescan its path devices. `restore` does not undo this."""
    target.resize(lun, size_mib)
    for device in devices(lun):
        write(Path(f"/sys/block/{device}/device/rescan"), 1)


def debug_disk(vendor: str, product: str, revision: str) -> None:
    """Attach a disk with these inquiry strings, which can break JSON."""
    DEBUG_RULES.parent.mkdir(parents=True, exist_ok=True)
    DEBUG_RULES.write_text(DEBUG_RULE)
    run("udevadm", "control", "--reload")
    run("modprobe", "scsi_debug", "add_host=0", "dev_size_mb=8")
    # The parser of the module's command line would remove quotation marks.
    for parameter, value in {"inq_vendor": vendor, "inq_product": product, "inq_rev": revision}.items():
        write(SCSI_DEBUG / parameter, value)
    write(SCSI_DEBUG_HOSTS, 1)
    wait("no debug disk", STEP_SECONDS, lambda: any(_debug_disks()), _debug_disks)
    settle()


def no_debug_disk() -> None:
    """Detach all debug disks."""
    if SCSI_DEBUG_HOSTS.exists():
        for _ in range(int(SCSI_DEBUG_HOSTS.read_text())):
            write(SCSI_DEBUG_HOSTS, -1)
        settle()


def _debug_disks() -> list[str]:
    return [disk.name for disk in Path("/sys/block").glob("sd*") if "/adapter" in str(disk.resolve())]


def healthy(seconds: int) -> None:
    """Wait until every LUN has a map with two usable paths and no other maps exist."""
    wait("the SAN is not healthy", seconds, _is_healthy, _usable_paths)


def _is_healthy() -> bool:
    return _usable_paths() == {target.wwid(lun): len(target.PORTALS) for lun in target.luns()} and _idle()


def restore(seconds: int) -> None:
    """Undo all faults, remove drop-in configuration files and wait until all LUNs are healthy. Keep their sizes."""
    if _is_untouched():  # each step starts a program, which takes a second in an emulated guest
        return
    no_debug_disk()
    for lun in target.luns():
        target.map_lun(lun)
        for portal, state in target.HEALTHY_ALUA.items():
            target.alua(lun, portal, state)
    for portal in target.PORTALS:
        target.portal_state(portal, "up")
    for device in _offline_devices():
        online(device)
    _restore_daemon()  # before waiting for udev, which can be reading a map that queues I/O
    login()
    if any(len(devices(lun)) < len(target.PORTALS) for lun in target.luns()):
        # the kernel skips a session that has not logged in again yet
        wait("a session is down", seconds, lambda: _session_states() == {"LOGGED_IN"}, _session_states)
        run("iscsiadm", "-m", "session", "--rescan")
    healthy(seconds)


def _session_states() -> set[str]:
    return {state.read_text().strip() for state in Path("/sys/class/iscsi_session").glob("*/state")}


def _is_untouched() -> bool:
    return (
        not any(DROP_INS.iterdir())
        and not any(_debug_disks())
        and target.is_healthy()
        and all(len(devices(lun)) == len(target.PORTALS) for lun in target.luns())
        and not any(_offline_devices())
        and _is_healthy()
    )


def _offline_devices() -> list[str]:
    states = Path("/sys/block").glob("sd*/device/state")
    return [state.parts[-3] for state in states if state.read_text().strip() == "offline"]


def _restore_daemon() -> None:
    drop_ins = list(DROP_INS.iterdir())
    for drop_in in drop_ins:
        drop_in.unlink()
    if subprocess.run(["systemctl", "is-active", "-q", "multipathd"], check=False).returncode:
        run("systemctl", "reset-failed", "multipathd.service", "multipathd.socket")
        run("systemctl", "start", "multipathd")
    elif drop_ins:
        ask("reconfigure")
    # multipathd does not check a path that `fail path` failed.
    for path in _paths():
        if path["dm_st"] == "failed" and path["dev_st"] == "running":
            ask(f"reinstate path {path['dev']}")


def _maps() -> list[dict[str, Any]]:
    """Return the maps of multipathd, or none if its reply is missing or invalid."""
    try:
        maps: list[dict[str, Any]] = json.loads(ask("show maps json"))["maps"]
    except (OSError, ValueError):
        return []
    return maps


def _idle() -> bool:
    """Return whether multipathd has finished its work. It replies to `reconfigure` before it starts."""
    state = ask("show daemon")
    return b"pending" not in state and (b" idle" in state or b" running" in state)


def _paths() -> Iterator[dict[str, Any]]:
    for shown in _maps():
        for group in shown["path_groups"]:
            yield from group["paths"]


def _usable_paths() -> dict[str, int]:
    return {
        shown["uuid"]: sum(
            path["dm_st"] == "active" and path["dev_st"] == "running" and path["chk_st"] == "ready"
            for group in shown["path_groups"]
            for path in group["paths"]
        )
        for shown in _maps()
    }


def _session_addresses() -> set[str]:
    connections = Path("/sys/class/iscsi_connection").glob("*/persistent_address")
    return {address.read_text().strip() for address in connections}


def _node(*arguments: str) -> None:
    run("iscsiadm", "-m", "node", "-T", target.IQN, *arguments)


def _write_state(device: str, state: str) -> None:
    # The kernel needs the line end.
    write(Path(f"/sys/block/{device}/device/state"), f"{state}\n")


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="san", description=__doc__)
    commands = parser.add_subparsers(required=True, metavar="COMMAND")

    def command(name: str, function: Callable[..., object]) -> argparse.ArgumentParser:
        added = commands.add_parser(name, help=(function.__doc__ or "").splitlines()[0])
        added.set_defaults(function=function)
        return added

    def of_lun(name: str, function: Callable[..., object]) -> argparse.ArgumentParser:
        added = command(name, function)
        added.add_argument("lun", type=int)
        return added

    array = command("target", target.serve)
    array.add_argument("count", type=int)
    array.add_argument("size_mib", type=int)
    command("login", login).add_argument("portal", type=int, nargs="?", choices=target.PORTALS)
    command("logout", logout).add_argument("portal", type=int, choices=target.PORTALS)
    switch = command("portal", target.portal_state)
    switch.add_argument("portal", type=int, choices=target.PORTALS)
    switch.add_argument("state", choices=("up", "down"))
    access = of_lun("alua", target.alua)
    access.add_argument("portal", type=int, choices=target.PORTALS)
    access.add_argument("state", choices=target.ALUA_STATES)
    for of_device in (offline, online, delete):
        command(of_device.__name__, of_device).add_argument("device")
    of_lun("map", target.map_lun)
    of_lun("unmap", target.unmap_lun)
    of_lun("reuse", target.reuse_number)
    of_lun("devices", devices)
    of_lun("resize", resize).add_argument("size_mib", type=int)
    disk = command("debug-disk", debug_disk)
    for name in ("vendor", "product", "revision"):
        disk.add_argument(name)
    command("no-debug-disk", no_debug_disk)
    for waits in (healthy, restore):
        command(waits.__name__, waits).add_argument("seconds", type=int)
    return parser.parse_args()


def main() -> None:
    """Run the command and print its results, one per line."""
    given = vars(_arguments())
    outcome = given.pop("function")(**given)
    if outcome:
        print(*outcome, sep="\n")
