"""One node that sends alerts, with a store in memory. The other nodes only report, and never send."""

from __future__ import annotations

import asyncio
import time
from functools import cache

from pathfleet.cluster.alerts import deliveries
from pathfleet.cluster.view.live import Live
from pathfleet.core.alerts import record, routes
from pathfleet.core.alerts.routes import Route
from pathfleet.core.doctor import mutes
from pathfleet.core.fabric.observation import Known, observe
from pathfleet.core.report import failed_io, report, users
from pathfleet.core.report import node as node_report
from pathfleet.core.report.report import MapReport
from pathfleet.core.report.users import GUEST, User
from pathfleet.core.wire import wire
from pathfleet.errors import StoreUnavailable
from pathfleet.lab.fabric import san_file
from tests.cluster.senders import Alerts
from tests.core.fabric.san import Fault, San
from tests.fakes import Memory, MemoryStore

NOW = 1_800_000_000
#: The LUNs of two guests, and one without users.
ERP, WEB, SPARE = LUNS = tuple("36001405" + letter * 25 for letter in "abc")
GUESTS = (User(GUEST, "VM 100 (erp)", frozenset({ERP})), User(GUEST, "VM 101 (web)", frozenset({WEB})))
#: A record of alerts that this release must not change.
LATER = b'{"version": 99}'

_CONNECTED = observe((), {wwid: {("hba1", "port1"): "u", ("hba2", "port2"): "u"} for wwid in LUNS}, {}, Known())
_SAN = san_file.load("""
name = "three"
switches = [{ name = "switch-a", fabric = "a" }, { name = "switch-b", fabric = "b" }]
arrays = [{ name = "array", controllers = 2, ports = 2 }]
hosts = [{ name = "node", count = 3 }]
luns = [{ name = "lun", size = "1G" }]
""")


def values(now, lost=(), failures=0, **info):
    """Return what a node reports while it has `lost` all paths of some LUNs, and after `failures` of I/O."""
    maps = {wwid: MapReport("failed", 0, 2) if wwid in lost else MapReport("optimal", 2, 2) for wwid in LUNS}
    contents = {
        **report.contents(maps, limit=wire.VALUE_LIMIT),
        node_report.KEY: {"multipathd": "running", "start": 1, "versions": {}, **info},
    }
    if not lost:  # a repair counts only with the connections, and a loss has no cause without them
        contents[report.FABRIC_KEY] = _CONNECTED.content(limit=wire.VALUE_LIMIT)
    if failures:
        failed = failed_io.FailedIo(NOW - 5, NOW, failures, GUESTS[:1], until=NOW + 900)
        contents[failed_io.KEY] = failed_io.content(failed)
    stamped = {key: wire.stamp(content, int(now)) for key, content in contents.items()}
    return {**stamped, users.KEY: users.encode(GUESTS, 1)}


def muting(*luns):
    """Return the file of mutes for LUNs without a path on node a."""
    affected = mutes.Affected(frozenset("a"), frozenset(luns))
    return mutes.encode([mutes.Mute("luns-failed", mutes.FOREVER, "planned", affected=(affected,), accepted="error")])


@cache
def san(*broken):
    """Return a SAN whose nodes also report their connections, so that failures have causes."""
    return San(_SAN, [Fault("break", part) for part in broken])


class Sender:
    """The node. `tries` has the route and the message of each delivery.

    The server of a route takes its `seconds`, and then answers with its entry of `errors`, if it has one.
    """

    def __init__(self, name="a", memory=None, **options):
        self.memory = memory or Memory(online_seconds=1e6)
        self.store = MemoryStore(name, self.memory)
        self.live = Live(self.store)
        self.alerts = Alerts(self.store, self.live, self._deliver, **options)
        self.tries = []
        self.seconds = {}
        self.errors = {}

    async def start(self, nodes="a", to=("mail",)):
        """Open the store of a healthy cluster with routes, at the simulated time NOW."""
        asyncio.get_running_loop().ahead = NOW + 0.25 - time.monotonic()
        await self.store.__aenter__()
        for node in nodes:
            self.report(node, values(time.time()))
        await self.write(routes.FILE, routes.encode({name: Route(f"test://{name}") for name in to}))
        return self

    async def neighbor(self, name):
        """Return another node of the started cluster."""
        node = Sender(name, self.memory)
        await node.store.__aenter__()
        await node.live.read()
        return node

    async def _deliver(self, route, message):
        name = route.url.removeprefix("test://")
        self.tries.append((name, message))
        await asyncio.sleep(self.seconds.get(name, 0))
        if name in self.errors:
            raise self.errors[name]

    def report(self, node, reported):
        """Put the values of an online node into the store."""
        self.memory.seen[node] = time.monotonic()
        self.memory.values[node] = reported

    async def write(self, name, content):
        """Replace a file, and let the node notice that."""
        before = await self.store.read(name)
        await self.store.swap(name, content, before and before.revision)
        await self.live.read()

    def set_store(self, *, works):
        """Let the store fail or return."""
        self.memory.lost = not works
        self.live.heartbeat(None if works else StoreUnavailable("no quorum"))

    @property
    def stored(self):
        """The record of alerts in the store."""
        file = self.memory.files.get(record.FILE)
        return record.decode(file and file.content)

    async def listed(self):
        """Return the list of deliveries."""
        return (await deliveries.read(self.store, int(time.time()))).entries

    async def outcomes(self):
        """Return the outcomes in the list of deliveries."""
        return [entry.outcome for entry in await self.listed()]
