"""A node and its array. The array has a network namespace, so that the node has its own addresses and links."""

import json
from collections.abc import Callable
from typing import Any

from tests.patience import block_until
from tests.vm import installation
from tests.vm.guest import target
from tests.vm.machine import Machine

SECONDS = 300
LUNS = [target.wwid(number) for number in range(3)]
A, B = 1, 2
OWN = {A: "10.77.0.11", B: "10.78.0.11"}
PORT = {portal: f"array-port:{target.IQN}@{address}:3260" for portal, address in target.PORTALS.items()}
AT_ARRAY = "nsenter --net=/run/netns/array"
_FAILED_IO_FILE = "/var/lib/pathfleet/failing.json"
_CLEAR_FAILED_IO = """
import asyncio
from pathfleet.core.report import failed_io
from pathfleet.settings import load
from pathfleet.store import open_store

async def clear(settings):
    async with open_store(settings.store_url, node=settings.node) as store:
        await store.clear(failed_io.KEY)

asyncio.run(clear(load()))
"""


class Node:
    def __init__(self, machine: Machine) -> None:
        self.machine = machine
        self._is_used = False

    def run(self, command: str) -> str:
        return self.machine.run(command, deadline=3 * SECONDS).stdout.decode().strip()

    def make_networks(self) -> None:
        self.run("ip netns add array")
        for portal, address in target.PORTALS.items():
            link = f"san{portal}"
            self.run(
                f"ip link add {link} up type veth peer name {link} netns array && ip -n array link set {link} up"
                f" && ip address add {OWN[portal]}/24 dev {link} && ip -n array address add {address}/24 dev {link}"
            )

    def set_up(self) -> None:
        installation.install_commands(self.machine)
        self.run("modprobe scsi_dh_alua")
        self.make_networks()
        self.run(f"{AT_ARRAY} /usr/local/sbin/san target {len(LUNS)} 320")  # XFS needs 300 MiB
        # implicit ALUA, as on most arrays: the host cannot activate a standby port
        self.run(f"echo 1 | tee {target.BACKSTORES}/lun*/alua/portal*/alua_access_type")
        self.run(f"san login && san healthy {SECONDS}")
        installation.start_package(self.machine)

    def forget_outages(self) -> None:
        """Restart the agent without the outages of earlier tests, if there were tests."""
        if self._is_used:
            self.run("systemctl stop pathfleet-agent; cd /var/lib/pathfleet; rm -f connections.json impaired.json")
            self._forget_failed_io()
            self.run("systemctl start pathfleet-agent")
        self._is_used = True

    def _forget_failed_io(self) -> None:
        """Remove both copies that an agent restores. An acknowledgment would leave the problem in `status`."""
        clear = f"PYTHONPATH={installation.HOME} python3 -c '{_CLEAR_FAILED_IO}'"
        self.run(f"if test -e {_FAILED_IO_FILE}; then rm {_FAILED_IO_FILE} && {clear}; fi")

    def drop(self, portal: int) -> None:
        """Lose all packets from a portal, while the link stays up."""
        self.run(f"ip -n array route add blackhole {OWN[portal]}")

    def repair(self) -> None:
        self.run(f"ip -n array route flush type blackhole; umount /mnt; san restore {SECONDS}")

    def device(self, lun: int, portal: int) -> str:
        return self.run(f"san devices {lun}").split()[portal - 1]

    def now(self) -> int:
        return int(self.run("date +%s"))

    def text(self, command: str) -> tuple[int, str]:
        """Return the exit code and the output of a command."""
        ran = self.machine.run(f"COLUMNS=200 pathfleet {command}", check=False)
        assert ran.stdout or ran.code, ran
        if "-o json" not in command:
            print(f"\n$ pathfleet {command}\n{ran.stdout.decode()}{ran.stderr.decode()}")
        return ran.code, ran.stdout.decode()

    def until(self, command: str, condition: Callable[[Any], object] = bool) -> Any:
        """Return the document of a command once it meets a condition."""
        printed = block_until(
            lambda: self.text(f"{command} -o json")[1],
            lambda printed: printed and condition(json.loads(printed)),
            seconds=SECONDS,
            every=2,  # each command takes the guest's CPU from the agent
        )
        return json.loads(printed)

    def until_cells(self, *cells: str) -> None:
        """Wait until `status` shows the LUNs like `degraded 1/2`."""
        self.until("status", lambda status: cells_of(status) == [*cells])

    def until_causes(self, count: int) -> list[Any]:
        """Return the causes once there are so many, and all have settled."""
        found = self.until("causes", lambda told: [each["settled"] for each in told["causes"]] == [True] * count)
        for each in found["causes"]:
            print(*(each[field] for field in ("id", "severity", "title", "effect", "remedy")), sep=" | ")
        return [*found["causes"]]

    def impact(self, part: str) -> Any:
        found = self.until(f"impact {part}")
        print(f"impact {part}: {found['answer']}: {found['reason']}")
        return found

    def until_healthy(self) -> None:
        self.until_cells(*["optimal 2/2"] * len(LUNS))
        self.until("causes", lambda told: all(each["state"] == "unsteady" for each in told["causes"]))


def cells_of(status: Any) -> list[str]:
    cells = [lun["nodes"].get("guest", {}) for lun in sorted(status["luns"], key=lambda lun: lun["wwid"])]
    return [f"{cell.get('state')} {cell.get('paths-active')}/{cell.get('paths-total')}" for cell in cells]
