"""A fleet whose store is a real etcd. Simulated time stands still while a request is on its way."""

import shutil
from contextlib import AsyncExitStack, asynccontextmanager, closing

import pytest
from msgspec.structs import replace

from pathfleet.store import open_store
from pathfleet.store.etcd.gateway import Gateway
from tests.store.etcd_servers import EtcdServers
from tests.truth import timelapse
from tests.truth.deadlines.fleet import Fleet


class EtcdFleet(Fleet):
    """Its agents cannot be killed, and their connections have no faults. Commands do not reach its store."""

    _etcd = None

    @asynccontextmanager
    async def running(self):
        with closing(EtcdServers(self._directory / "etcd", 1)) as self._etcd, pytest.MonkeyPatch.context() as patch:
            patch.setattr(Gateway, "_request", _without_delay(Gateway._request))
            async with super().running():
                yield

    def _settings(self, host):
        settings = super()._settings(host)
        return replace(settings, store=f"etcd://{self._etcd.endpoints[0]}/test") if self._etcd else settings

    def _store_of(self, _version, _url, host):
        store = open_store(self._settings(host).store_url, node=host)
        store.failure = None
        return store

    def delete_database(self):
        self._etcd.kill()
        shutil.rmtree(self._etcd.directory / "0.etcd")
        self._etcd.start()
        self._etcd.wait_ready()


def _without_delay(request):
    """Wait in real time for a whole response, but only for the head of a watch."""

    @asynccontextmanager
    async def waited(gateway, method, url, *arguments):
        async with AsyncExitStack() as stack:
            with timelapse.standing_still():
                response = await stack.enter_async_context(request(gateway, method, url, *arguments))
                if not url.endswith("/watch"):
                    await response.aread()
            yield response

    return waited
