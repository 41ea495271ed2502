"""A cluster of guests: an array, and nodes that access its LUNs over two fabrics and each other over a third LAN.

`pathfleet cluster` creates the etcd cluster of the nodes. They run the Debian package.
"""

import json
import random
import shlex
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, TypeVar

from tests.packaging.building import package_in
from tests.patience import block_until
from tests.vm import image, installation
from tests.vm.installation import START_SECONDS
from tests.vm.machine import Guest, Lan, Machine, MachineError

T = TypeVar("T")

NODES = 3
LUNS = 4
SIZE_MIB = 128
HEALTHY_SECONDS = 180
ROLL_SECONDS = 180
#: The network of each card, by its name in every guest.
LANS = {"fabric-a": "10.77.0", "fabric-b": "10.78.0", "cluster": "10.79.0"}
ARRAY = 1
FIRST_NODE = 11
#: A change of storage is refused, and changes nothing, if emulated nodes use up the time of its lock.
TRY_AGAIN = b"try again when they respond faster"
UNITS = "pathfleet-agent pathfleet-executor"
HERE = Path(__file__).parent
CARD = (
    'ACTION=="add", SUBSYSTEM=="net", ATTR{{address}}=="{mac}", NAME="{name}",'
    ' RUN+="/sbin/ip address add {address}/24 dev {name}", RUN+="/sbin/ip link set {name} up"\n'
)

# Emulated members respond late. With etcd's defaults, they would elect new leaders all the time, and log
# nearly every request as slow. Each request waits for two of them, so they come before the programs that ask. The
# slack joins the many short sleeps of Go's runtime, each of which makes the emulator drop its caches.
PATIENCE = """[Service]
Environment=ETCD_HEARTBEAT_INTERVAL=1000 ETCD_ELECTION_TIMEOUT=5000 ETCD_LOGGER=zap ETCD_LOG_LEVEL=error
Nice=-15
TimerSlackNSec=20ms
"""


@dataclass(frozen=True)
class Node:
    """A member of the cluster."""

    name: str
    number: int
    guest: Guest

    @property
    def address(self) -> str:
        """Its address for the other nodes."""
        return f"{LANS['cluster']}.{self.number}"

    def until(self, condition: str, seconds: float = 60) -> dict[str, Any]:
        """Return the matrix of this node once a condition holds, see `guest/matrix.py`."""
        command = f"matrix {seconds} {shlex.quote(condition)}"
        found = json.loads(self.guest.run(command, deadline=seconds + 60).stdout)
        document: dict[str, Any] = found["document"]
        assert found["reached"], f"{self.name}, not within {seconds} s: {condition}\n{json.dumps(document, indent=1)}"
        return document

    def pathfleet(self, arguments: str, *, check: bool = True, deadline: float = 120) -> str:
        """Run `pathfleet` and return its output, including errors. Repeat it if it asks for that."""
        result = block_until(
            lambda: self.guest.run(f"pathfleet {arguments} 2>&1", check=False, deadline=deadline),
            lambda result: TRY_AGAIN not in result.stdout,
            seconds=HEALTHY_SECONDS,
        )
        output = result.stdout.decode()
        if check and result.code:
            raise MachineError(f"status {result.code}: pathfleet {arguments}\n{output}")
        return output

    def document(self, arguments: str) -> Any:
        """Run `pathfleet` and return the document that it prints as JSON."""
        return json.loads(self.guest.run(f"pathfleet {arguments} -o json", deadline=120).stdout)


@dataclass(frozen=True)
class Cluster:
    """The running guests."""

    array: Guest
    nodes: tuple[Node, ...]

    def all_optimal(self) -> str:
        """Return the condition that every LUN is optimal on every node."""
        return f"len(cells) == {len(self.nodes)} and {all_are('optimal')}"

    def wait_applied(self) -> None:
        """Wait until every node has applied the cluster configuration."""
        block_until(
            # A slow store adds a notice on stderr. If it fails, nothing is printed.
            lambda: self.nodes[-1].guest.run("pathfleet config status -o json", check=False).stdout,
            lambda printed: printed and all(row["state"] == "applied" for row in json.loads(printed)["nodes"]),
            seconds=ROLL_SECONDS,
            every=1,
        )


def all_are(state: str, node: str | None = None) -> str:
    """Return the condition that all LUNs have a state, on one node or on every node."""
    columns = "cells.values()" if node is None else f"[cells[{node!r}]]"
    return f"all([*column.values()] == [{state!r}] * {LUNS} for column in {columns})"


@contextmanager
def started(suite: str, nodes: int = NODES, more: tuple[str, ...] = ()) -> Iterator[Cluster]:
    """Run guests without any configuration, and with `more` packages. Raises MachineError."""
    with TemporaryDirectory() as directory:
        built = image.with_journal(image.with_package(image.image(suite, more=more), package_in(Path(directory))))
    numbers = {"array": ARRAY} | {f"node{number + 1}": FIRST_NODE + number for number in range(nodes)}
    groups = _groups()
    with ExitStack() as stack:
        machines = {
            # An emulator stops with the thread that started it.
            name: stack.enter_context(Machine(built, name=name, lans=_lans(groups, number), connected=False))
            for name, number in numbers.items()
        }
        with _timed(f"{len(machines)} guests start"):
            each(machines.values(), Machine.connect)
        yield Cluster(
            machines.pop("array"), tuple(Node(name, numbers[name], machine) for name, machine in machines.items())
        )


def assemble(cluster: Cluster, serve: str = f"san target {LUNS} {SIZE_MIB}") -> None:
    """Set up the SAN with the array's command `serve`, etcd and the agents. Raises MachineError, InstallationError."""
    with _timed("LANs"):
        each([(ARRAY, cluster.array), *((node.number, node.guest) for node in cluster.nodes)], _set_up_lans)
    with _timed("LUNs"):
        cluster.array.run(serve, deadline=180)
    with _timed("every node logs in"):
        each(cluster.nodes, log_in)
    with _timed("pathfleet is configured"):
        each(cluster.nodes, configure)
    _found(cluster.nodes)
    with _timed("its units start"):
        each(cluster.nodes, start)


def _groups() -> list[str]:
    """Return a random multicast group for each LAN, so that clusters on this machine do not share any."""
    own = random.SystemRandom()
    second, port = own.randrange(1, 255), own.randrange(20000, 60000)
    return [f"239.77.{second}.{number}:{port + number}" for number in range(1, len(LANS) + 1)]


def _lans(groups: list[str], number: int) -> list[Lan]:
    return [Lan(group, _mac(lan, number)) for lan, group in enumerate(groups)]


def _mac(lan: int, number: int) -> str:
    return f"52:54:00:77:{lan:02x}:{number:02x}"


def _set_up_lans(numbered: tuple[int, Guest]) -> None:
    number, guest = numbered
    cards = (
        CARD.format(mac=_mac(lan, number), name=name, address=f"{network}.{number}")
        for lan, (name, network) in enumerate(LANS.items())
    )
    guest.put("".join(cards).encode(), "/etc/udev/rules.d/71-lans.rules")
    guest.run("udevadm control --reload && udevadm trigger -c add -s net && udevadm settle")
    installation.install_commands(guest)


def log_in(node: Node) -> None:
    """Log a node in to the array over both fabrics."""
    initiator = f"InitiatorName=iqn.2025-01.test.pathfleet:{node.name}\n"
    node.guest.put(initiator.encode(), "/etc/iscsi/initiatorname.iscsi")
    # Detect an unreachable portal within 4 s instead of 10 s. The path fails after fast_io_fail_tmo more.
    node.guest.run("sed -Ei 's/^(node.conn.*noop_out_(interval|timeout) =).*/\\1 2/' /etc/iscsi/iscsid.conf")
    node.guest.run("san login", deadline=HEALTHY_SECONDS)


def restore(node: Node) -> None:
    """Connect a node to both fabrics again."""
    node.guest.run("ip link set fabric-a up && ip link set fabric-b up")


def configure(node: Node) -> None:
    """Add the settings and the programs of the tests."""
    guest = node.guest
    installation.install_programs(guest, *(HERE / "guest").glob("*.py"))
    guest.run("mkdir -p /etc/systemd/system/etcd.service.d")
    guest.put(PATIENCE.encode(), "/etc/systemd/system/etcd.service.d/patience.conf")
    settings = f'api-listen = "{node.address}:8440"\n'
    guest.run("mkdir -p /etc/pathfleet && systemctl daemon-reload")
    if guest.run("test -e /etc/pathfleet/pathfleet.toml", check=False).code:
        guest.put(settings.encode(), "/etc/pathfleet/pathfleet.toml")


def _found(nodes: tuple[Node, ...]) -> None:
    first, *others = nodes
    with _timed("the store is created"):
        first.pathfleet(f"cluster init {first.address}", deadline=240)
    for other in others:
        with _timed(f"{other.name} joins"):
            _join(first, other, nodes)
    with _timed("the first nodes update their settings"):
        each(nodes[:-1], lambda node: node.pathfleet("cluster settings"))


def _join(first: Node, other: Node, nodes: tuple[Node, ...]) -> None:
    token = first.guest.run(f"pathfleet cluster token {other.name} {other.address}", deadline=120).stdout
    each(nodes, _set_clock)
    other.guest.run("pathfleet cluster join -", stdin=token, deadline=240)


def _set_clock(node: Node) -> None:
    """A guest on a busy machine loses time, and would find new certificates not yet valid."""
    node.guest.run(f"date --set @{time.time() + 5:.0f}")


def start(node: Node) -> None:
    """Start the units now and at every boot."""
    node.guest.run(f"systemctl enable {UNITS} && systemctl restart {UNITS}", deadline=START_SECONDS)


def each(things: Iterable[T], do: Callable[[T], object]) -> None:
    """Call `do` for all things in parallel. Wait for all, then raise the first error."""
    with ThreadPoolExecutor(max_workers=8) as pool:
        for done in [pool.submit(do, thing) for thing in things]:
            done.result()


@contextmanager
def _timed(what: str) -> Iterator[None]:
    began = time.monotonic()
    yield
    say(f"{what}: {time.monotonic() - began:.1f} s")


def say(text: str) -> None:
    """Print progress."""
    print(f"vm cluster: {text}", file=sys.stderr, flush=True)
