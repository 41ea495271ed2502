"""A cluster of whole agents in simulated time. Each has its own view, API, clock and connection to the store."""

import asyncio
import copy
import time
from contextlib import asynccontextmanager
from contextvars import Context, ContextVar
from dataclasses import dataclass
from functools import partial

import msgspec
import pytest
from prometheus_client.parser import text_string_to_metric_families

from pathfleet.core.alerts import routes
from pathfleet.core.alerts.record import Message
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric.faults import inflict
from pathfleet.store import open_store
from tests.truth import hardware, timelapse
from tests.truth.admin import Admin
from tests.truth.deadlines.impacts import Impacts
from tests.truth.deadlines.store import Failure, faulty_store
from tests.upgrade.released import old

WORKING, REFUSING, HANGING = "lab://working", "lab://refusing", "lab://hanging"
#: The time to start the program that delivers a message, and to get a reply.
_DELIVERY_SECONDS = 1
#: The time for which Apprise waits for a connection.
_CONNECT_SECONDS = 4
#: `RestartSec` of the agent's unit.
_RESTART_SECONDS = 5

_current_host = ContextVar("current_host")


@dataclass(frozen=True)
class Received:
    """A message that a working route accepted."""

    time: float
    message: Message
    route: str = ""


class Fleet(Demo):
    """Set `versions` and `route_urls` before the agents start. A change of `clock_offsets` steps a clock.

    `before_delivery` is called with the sender and the message. `killed` has the time at which each agent died.
    The `later_hosts` claim to run the next release.
    `faulty_parts` are the components of the lab that have had a fault. The hosts `without_route` reach no route.
    """

    def __init__(self, topology, directory):
        super().__init__(topology, directory)
        self.admin = Admin(self, directory)
        self.impacts = Impacts(self.san)
        self.groups = self.impacts.groups
        self.hosts = [*self.san.nodes]
        self.versions = {}
        self.later_hosts = set()
        self.clock_offsets = {}
        self.route_urls = {"pager": WORKING}
        self.only_errors = set()
        self.before_delivery = lambda _sender, _message: None
        self.without_route = set()
        self.has_lost_files = False
        self.stores = {}
        self.killed = {}
        self.faulty_parts = set()
        self.received = []
        self.log = []
        self.start_time = time.time()
        self._agents = {}
        self._executors = {}
        self._counters = {}
        self._tasks = []

    @asynccontextmanager
    async def running(self):
        self._write_sysfs()
        with pytest.MonkeyPatch.context() as self._patch:
            async with self.san.running(), asyncio.TaskGroup() as self._group:
                try:
                    yield
                finally:
                    for task in self._tasks:
                        task.cancel()

    def spawn(self, work):
        """Run a coroutine as long as the fleet runs."""
        task = self._group.create_task(work)
        self._tasks.append(task)
        return task

    def open_store(self):
        """Return a connection to the store that has no faults."""
        return open_store(self._settings(self.hosts[0]).store_url, node=self.hosts[0])

    def _store_of(self, version, url, host):
        return faulty_store(version, url, host)

    def delete_database(self):
        for file in self._store.glob("cluster.db*"):
            file.unlink()

    async def add_routes(self):
        urls = self.route_urls.items()
        content = routes.encode({name: routes.Route(url, only_errors=name in self.only_errors) for name, url in urls})
        async with self.open_store() as store:
            await store.swap(routes.FILE, content, None)

    async def start(self, host):
        """Start the executor and the agent of a host."""
        self._executors[host] = self.spawn(self._on_host(host, self._execute))
        await asyncio.sleep(0.1)  # without its executor, an agent would examine the machine of the test
        self.start_agent(host)

    def start_agent(self, host):
        self._agents[host] = self.spawn(self._on_host(host, self._run_agent))

    async def _on_host(self, host, run):
        _current_host.set(host)
        timelapse.clock_offset.set(lambda: self.clock_offsets.get(host, 0))
        await run(self.san.nodes[host])

    async def _run_agent(self, node):
        version = self.versions.get(node.name)
        module = partial(old, version)
        self._connect_to_lab(module)
        node = copy.copy(node)
        node.sysfs = module("lab.host.node").LabSysfs(node.kernel)
        demo = module("lab.demo.demo")
        settings = demo.Demo._settings(self, node.name)
        self.stores[node.name] = self._store_of(version, settings.store_url, node.name)
        # the kernel's counters outlive an agent
        counters = self._counters.setdefault(node.name, module("lab.host.traffic").LabCounters(node))
        self._patch.setattr(demo, "LabCounters", lambda _: counters)
        member = module("member").Member(
            settings,
            demo.collector_of(node, self._directory / node.name),
            uevents=node.uevents,
            notifier=module("system.services.sd_notify").Notifier(None),
            users=module("lab.storage.lvm").Tools(self.groups, node.kernel).users,
            tidy=lambda: None,
        )
        if node.name in self.later_hosts:
            member.agent._introduce = partial(_as_later_release, member.agent._introduce)
        await member.agent.serve()

    def _connect_to_lab(self, module):
        """Give the modules of a release the routes and the stores of this fleet."""
        delivery = module("system.alerts.deliver")
        self._patch.setattr(delivery, "_run", partial(self._deliver, delivery.Result))
        self._patch.setattr(module("member"), "open_store", lambda _, node, **__: self.stores[node])

    def kill(self, host):
        """End an agent at once. Its locks stay until they expire."""
        self.note(f"kill the agent of {host}")
        self.killed[host] = true_time()
        self.stores[host].failure = Failure.REFUSES
        self._agents[host].cancel()

    async def power_off(self, host, *, cleanly):
        """Shut a host down, or let it crash. This stops no guest."""
        self.note(f"{host} {'shuts down' if cleanly else 'crashes'}")
        if cleanly:
            self.san.node(host).shut_down()
        else:
            self.san.node(host).power(on=False)
        services = self._executors[host], self._agents[host]
        for service in services:
            service.cancel()
        await asyncio.wait(services)

    async def boot(self, host):
        self.note(f"{host} boots")
        self.san.node(host).power(on=True)
        await self.start(host)

    async def restart(self, host, after):
        """Stop an agent `after` some seconds, and start it again."""
        await asyncio.sleep(after)
        self.note(f"restart the agent of {host}")
        self._agents[host].cancel()
        await asyncio.sleep(_RESTART_SECONDS)
        self.start_agent(host)

    def inflict(self, fault, parts, value=""):
        self.faulty_parts.update(parts)
        self._change(inflict, fault, parts, value)

    def repair(self, fault, parts, value=""):
        self._change(hardware.repair, fault, parts, value)

    def _change(self, change, fault, parts, value):
        self.impacts.look()
        for part in parts:
            change(self.san, fault, part, value)
        self.impacts.look()

    def note(self, text):
        self.log.append(f"{true_time() - self.start_time:6.1f} s  {text}")

    async def _deliver(self, result, route, message, deadline_seconds):
        """Stand in for the program that delivers a message, which cannot run in simulated time."""
        sender = _current_host.get()
        self.before_delivery(sender, message)
        if sender in self.without_route:
            await asyncio.sleep(_DELIVERY_SECONDS + _CONNECT_SECONDS)
            return result("the connection timed out")
        if route.url == HANGING:
            await asyncio.sleep(deadline_seconds)
            return result("the service did not respond")
        await asyncio.sleep(_DELIVERY_SECONDS)
        if route.url == REFUSING:
            return result("status code 503")
        as_stored = msgspec.json.decode(msgspec.json.encode(message), type=Message)
        name = next(name for name, url in self.route_urls.items() if url == route.url)
        self.received.append(Received(true_time(), as_stored, name))
        alerts = "; ".join(f"{alert.id} on {','.join(alert.nodes)}" for alert in message.alerts)
        self.note(f"{sender} sends {message.event}: {message.title} ({alerts})")
        return result()

    async def get(self, host, path):
        """Return the body of a response of a host's API. Raises OSError."""
        reader, writer = await asyncio.open_unix_connection(self._settings(host).api_socket)
        try:
            writer.write(f"GET /api2/json/{path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n".encode())
            response = (await reader.read()).decode()
        finally:
            writer.close()
        if not response.startswith("HTTP/1.1 200"):
            raise ConnectionError(response)
        return response.partition("\r\n\r\n")[2]

    async def scrape(self, host):
        """Return the labels of each series of `pathfleet_alert` that a host exports."""
        if self._agents[host].done():
            return []
        response = await self.get(host, "metrics")
        lines = [line for line in response.splitlines() if line.startswith("pathfleet_alert{")]
        families = text_string_to_metric_families("\n".join(lines))
        return [sample.labels for family in families for sample in family.samples]


def _as_later_release(introduce, info):
    versions = msgspec.structs.replace(info.versions, pathfleet="99.0.0")
    return introduce(msgspec.structs.replace(info, versions=versions))


def true_time():
    """Return the time of day without the offset of any host."""
    return Context().run(time.time)
