"""dpkg replaces the package of the previous release under its running agent. `make test-real PART=deb` runs this.

All changes go to overlays in a mount namespace, in which a stand-in answers for systemd. The SAN is simulated.
"""

import asyncio
import os
import re
import shutil
import signal
from contextlib import asynccontextmanager

import httpx2
import pytest

from pathfleet.lab.fabric import faults, san_file
from pathfleet.lab.fabric.san import San
from pathfleet.store import open_store
from tests.executor.apply_bench import FRAGILE
from tests.packaging.building import released_package
from tests.patience import until
from tests.system import receivers
from tests.upgrade import previous
from tests.upgrade.previous import Member

pytestmark = [
    pytest.mark.real,
    pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("dpkg"), reason="needs root and dpkg"),
]

SECONDS = 300
#: Failed I/O would be a second alert.
QUEUEING = FRAGILE.replace("no_path_retry = 6", 'no_path_retry = "queue"')
HBAS = "pve1-hba0", "pve1-hba1"
OVERLAYS = """
mount -t tmpfs tmpfs /run
for top in usr etc var; do
    mkdir /run/$top /run/$top.work
    mount -t overlay overlay -o lowerdir=/$top,upperdir=/run/$top,workdir=/run/$top.work /$top
done
echo ready
exec cat
"""
#: It knows the process of the agent, and starts nothing.
SYSTEMD = """
mkdir -p /run/systemd/system
echo 0 >/run/agent.pid
cat >/usr/bin/systemctl <<'END'
#!/bin/sh
case "$*" in
show*MainPID*agent*) cat /run/agent.pid ;;
show*MainPID*) echo 0 ;;
esac
END
chmod +x /usr/bin/systemctl
"""
#: Like the agent's unit, this gives the process its own mounts.
AS_SERVICE = "unshare", "--mount", "--propagation", "slave"


class Host:
    """Runs programs in the mount namespace of a process."""

    def __init__(self, pid, settings):
        self._enter = "nsenter", "--mount", "--target", str(pid)
        self._environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", **settings}

    async def start(self, *command, output):
        return await asyncio.create_subprocess_exec(
            *self._enter, *command, env=self._environment, stdout=output, stderr=asyncio.subprocess.STDOUT
        )

    async def run(self, *command):
        """Return the exit code and all output."""
        process = await self.start(*command, output=asyncio.subprocess.PIPE)
        said, _ = await process.communicate()
        return process.returncode, said.decode()

    async def dpkg(self, *arguments):
        code, said = await self.run("dpkg", "--force-depends", *arguments)
        assert code == 0, said
        assert "unable to delete" not in said
        assert "no copy" not in said

    async def has_new_release(self):
        """Return whether the host sees exactly the modules of this source."""
        modules = "cd {} && find . -name '*.py' | sort | xargs cat | cksum"
        installed = await self.run("sh", "-c", modules.format("/usr/lib/pathfleet/pathfleet"))
        current = await self.run("sh", "-c", modules.format(previous.REPOSITORY / "src/pathfleet"))
        return installed == current

    @asynccontextmanager
    async def agent(self, log, launcher=AS_SERVICE):
        with log.open("ab") as file:
            process = await self.start(*launcher, "pathfleet", "agent", output=file)
        try:
            await self.run("sh", "-c", f"echo {process.pid} >/run/agent.pid")
            yield
        finally:
            process.terminate()
            await process.wait()


@asynccontextmanager
async def isolated(settings):
    pipe = asyncio.subprocess.PIPE
    holder = await asyncio.create_subprocess_exec("unshare", "--mount", "sh", "-ec", OVERLAYS, stdin=pipe, stdout=pipe)
    try:
        assert await holder.stdout.readline() == b"ready\n"
        yield Host(holder.pid, settings)
    finally:
        await holder.communicate(b"")


class Site:
    """A node with the package of the previous release. `received`: what its webhook got."""

    def __init__(self, san, member, host, received, log):
        self._san, self._member, self.host, self.received, self.log = san, member, host, received, log

    def change_ports(self, change):
        for hba in HBAS:
            change(self._san, "break", hba)
        self._member.tree.write()

    def pages(self):
        return [sent for sent in self.received if (sent.get("event"), sent.get("severity")) == ("begin", "error")]

    async def logs(self, pattern, times=1):
        """Wait until the agent has logged something so often, and return the matches."""
        matches = lambda: re.findall(pattern, self.log.read_text())  # noqa: E731
        return await until(matches, lambda found: len(found) >= times, seconds=SECONDS)

    async def request(self, method, route):
        transport = httpx2.AsyncHTTPTransport(uds=self._member.environment["PATHFLEET_API_SOCKET"])
        async with httpx2.AsyncClient(transport=transport, timeout=SECONDS) as client:
            response = await client.request(method, f"http://localhost/api2/json/cluster/multipath/{route}")
        assert response.status_code == 200, response.text
        return response.json()["data"]

    async def ends_after_repair(self, page):
        assert not receivers.keys(self.received, "end")
        self.change_ports(faults.relieve)
        paged = receivers.keys([page], "begin")
        await until(lambda: paged <= receivers.keys(self.received, "end"), seconds=SECONDS)
        assert [sent for sent in self.pages() if paged & receivers.keys([sent], "begin")] == [page]


@pytest.fixture
async def site(tmp_path):
    san = San(san_file.load(QUEUEING), sockets=lambda host: str(tmp_path / f"{host}.socket"), files=tmp_path / "files")
    released = released_package(previous.COMMIT)
    async with san.running(), receivers.webhook() as (url, received):
        member = Member(san.nodes["pve1"], tmp_path)
        async with isolated(member.environment) as host, open_store(member.environment["PATHFLEET_STORE"], node="x"):
            await host.dpkg("--install", released)
            assert await host.run("sh", "-ec", SYSTEMD) == (0, "")
            assert (await host.run("pathfleet", "alerts", "routes", "add", "pager", url))[0] == 0
            yield Site(san, member, host, received, tmp_path / "agent.log")
            assert "Traceback" not in (tmp_path / "agent.log").read_text()
            await host.dpkg("--purge", "pathfleet")
            assert await host.run("test", "-e", "/usr/lib/pathfleet") == (1, "")


async def test_an_outage_between_unpacking_and_restart_is_sent_and_ends(package, site):
    async with site.host.agent(site.log):
        (standby,) = await site.logs(r"alert-standby-ready pid=(\d+)")
        await site.host.dpkg("--unpack", package)
        assert await site.host.has_new_release()
        await site.request("GET", "impact?component=fabric:A")  # the agent loads its code only now

        os.kill(int(standby), signal.SIGKILL)  # so that the agent starts both of its programs by their names
        await site.logs("alert-standby-fails")
        await site.request("POST", "alerts/routes/pager/test")
        assert [sent["event"] for sent in site.received] == ["test"]
        await site.logs("alert-standby-ready", times=2)

        site.change_ports(faults.inflict)
        (page,) = await until(site.pages, seconds=SECONDS)
        await site.host.dpkg("--configure", "pathfleet")
    async with site.host.agent(site.log):
        await site.logs(r"loop maps 3 failed", times=2)
        await site.ends_after_repair(page)


async def test_an_outage_that_is_not_yet_sent_at_the_restart_is_sent_by_the_new_agent(package, site):
    async with site.host.agent(site.log):
        await site.logs("alert-standby-ready")
        await site.host.dpkg("--install", package)
        site.change_ports(faults.inflict)
        await site.logs(r"loop maps 3 failed")
    assert site.pages() == []
    async with site.host.agent(site.log):
        (page,) = await until(site.pages, seconds=SECONDS)
        await site.ends_after_repair(page)


async def test_an_agent_without_its_own_mounts_does_not_hide_the_new_release(package, site):
    async with site.host.agent(site.log, launcher=()):
        await site.logs("alert-standby-ready")
        assert not await site.host.has_new_release()
        await site.host.dpkg("--install", package)
        assert await site.host.run("findmnt", "--mountpoint", "/usr/lib/pathfleet") == (1, "")
        assert await site.host.has_new_release()
