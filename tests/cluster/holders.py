"""A cluster on a real etcd, in which some nodes hold the view for the others."""

from contextlib import AsyncExitStack, asynccontextmanager, closing
from functools import partial
from pathlib import Path

import httpx2

from pathfleet import member
from pathfleet.agent.maps import own_maps
from pathfleet.agent.report import loop
from pathfleet.api.client import relay
from pathfleet.cluster.alerts import sender
from pathfleet.cluster.view import holders, scaled_live
from pathfleet.cluster.view.scaled_live import Pace
from pathfleet.features.history import tasks as history_tasks
from pathfleet.features.history.agent import recorder
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.clock import Clock
from pathfleet.lab.fabric.san import San
from pathfleet.lab.host.sysfs_tree import Tree
from pathfleet.settings import Settings
from pathfleet.store import open_store
from pathfleet.system.services.sd_notify import Notifier
from tests.api.site import running
from tests.patience import until
from tests.ports import free_ports
from tests.store.etcd_peers import GeneratedPeers, topology
from tests.store.etcd_servers import EtcdServers
from tests.store.needs import require_etcd

MULTIPATH = "/cluster/multipath"


class Cluster:
    """31 generated nodes, so that the second real node makes the cluster large."""

    def __init__(self, stack, directory):
        self.stack, self.directory, self.sent, self.alerts = stack, directory, [], []
        self.etcd = stack.enter_context(closing(EtcdServers(directory / "etcd", 1)))
        self.url, shape = f"etcd://{self.etcd.endpoints[0]}/test", san_file.load(topology(4, 2))
        self.san = San(shape, sockets=lambda host: f"{directory}/{host}.s", files=directory / "files", clock=Clock())
        self.peers = GeneratedPeers(self.url, shape, 31)
        self.store = open_store(self.url, node="operator")

    async def start(self, name, *, is_reachable=True):
        host, own, (port, closed) = self.san.nodes[name], self.directory / name, free_ports(2)
        own.mkdir()
        Tree(host.kernel, own / "sys").write()
        settings = Settings(
            node=name,
            store=self.url,
            state_directory=str(own),
            multipathd_socket=host.multipathd_socket,
            sysfs=f"{own}/sys",
            api_listen=f"127.0.0.1:{port}",
            api_address=f"localhost:{port if is_reachable else closed}",
            api_socket=f"{own}.api",
            executor_socket=f"{own}.executor",
        )
        made = member.Member(
            settings, own_maps.collector(settings, remembers=True), uevents=host.uevents, notifier=Notifier(None)
        )
        self.alerts.append(made.agent._on_store["alerts"].args[0].__self__)
        await made.prepare()
        life = await self.stack.enter_async_context(AsyncExitStack())
        await life.enter_async_context(running(made.agent.serve))
        transport = httpx2.AsyncHTTPTransport(uds=settings.api_socket)
        api = httpx2.AsyncClient(transport=transport, base_url="http://a/api2/json", timeout=60)
        await self.stack.enter_async_context(api)
        await until(lambda: Path(settings.api_socket).exists() and made.agent.snapshot)
        return Running(made._server._relay, api, life.aclose, f"https://127.0.0.1:{port}/api2/json")

    async def pair(self, **holder):
        """Return the holder, which began in a small cluster, and a node without the view."""
        first = await self.start("real1", **holder)
        await until(lambda: first.role.live.ready and "real1" in first.role.live.columns)
        assert (first.role.is_large, await self.store.seats()) == (False, ())
        async with open_store(self.url, node="real2") as store:
            await store.alive()
        await until(lambda: first.role.names == ["real1"])
        second = await self.start("real2")
        await until(lambda: second.role.live.pace is Pace.NEVER and first.role.live.columns["real2"].published.info)
        return first, second

    async def deliver(self, _, message):
        self.sent += [message] if message else []


class Running:
    def __init__(self, relay, api, stop, url):
        self.relay, self.role, self.api, self.stop, self.url = relay, relay.holders, api, stop, url

    async def data(self, path):
        response = await self.api.get(path)
        assert response.status_code == 200, (path, response.text)
        return response.json()["data"]


@asynccontextmanager
async def large_cluster(tmp_path, monkeypatch):
    require_etcd()
    for module, values in {
        holders: {"HOLDERS": 1, "STEP_SECONDS": 0.2},
        scaled_live: {"READ_SECONDS": 0.05, "UPDATE_SECONDS": 0.1},
        sender: {"STEP_SECONDS": 0.2},
        loop: {"POLL_SECONDS": 0.5},
        relay: {"AVOID_SECONDS": 0},
        history_tasks: {"Recorder": partial(recorder.Recorder, gather_seconds=0, quiet_seconds=0.2)},
    }.items():
        for name, value in values.items():
            monkeypatch.setattr(module, name, value)
    async with AsyncExitStack() as stack:
        made = Cluster(stack, tmp_path)
        monkeypatch.setattr("pathfleet.system.alerts.deliver.deliver", made.deliver)
        for context in (made.store, made.san.running(), made.peers.running()):
            await stack.enter_async_context(context)
        yield made
