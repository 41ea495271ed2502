"""dpkg replaces the package of release 0.6 under its running agent. `make test-real PART=deb` runs this.

All changes go to overlays in a mount namespace, in which no systemd runs. The SAN is simulated.
"""

import asyncio
import os
import shutil
from contextlib import asynccontextmanager

import httpx2
import pytest

from pathfleet.lab.fabric import faults, san_file
from pathfleet.lab.fabric.san import San
from pathfleet.store import open_store
from tests.executor.apply_bench import FRAGILE
from tests.packaging.building import released_package
from tests.patience import until
from tests.system.receivers import keys, webhook
from tests.upgrade import previous
from tests.upgrade.previous import Member

pytestmark = [
    pytest.mark.real,
    pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("dpkg"), reason="needs root and dpkg"),
]

SECONDS = 300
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

    @asynccontextmanager
    async def agent(self, log):
        with log.open("ab") as file:
            process = await self.start("pathfleet", "agent", output=file)
        try:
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


async def test_an_outage_between_unpacking_and_restart_is_sent_and_ends(package, tmp_path):
    san = San(san_file.load(FRAGILE), sockets=lambda host: str(tmp_path / f"{host}.socket"), files=tmp_path / "files")
    released, log = released_package(previous.COMMIT), tmp_path / "agent.log"
    async with san.running(), webhook() as (url, received):
        member = Member(san.nodes["pve1"], tmp_path)
        async with isolated(member.environment) as host, open_store(member.environment["PATHFLEET_STORE"], node="x"):
            await host.dpkg("--install", released)
            assert (await host.run("pathfleet", "alerts", "routes", "add", "pager", url))[0] == 0

            async with host.agent(log):
                await until(lambda: "alert-standby-ready" in log.read_text(), seconds=SECONDS)
                await host.dpkg("--unpack", package)
                assert await status_of_impact(member) == 200  # the agent loads its code only now
                for hba in HBAS:
                    faults.inflict(san, "break", hba)
                member.tree.write()
                (page,) = await until(lambda: [each for each in received if is_page(each)], seconds=SECONDS)
                await host.dpkg("--configure", "pathfleet")
            assert "Traceback" not in log.read_text()

            async with host.agent(log):
                for hba in HBAS:
                    faults.relieve(san, "break", hba)
                member.tree.write()
                await until(lambda: keys([page], "begin") <= keys(received, "end"), seconds=SECONDS)

            await host.dpkg("--purge", "pathfleet")
            assert await host.run("test", "-e", "/usr/lib/pathfleet") == (1, "")


async def status_of_impact(member):
    transport = httpx2.AsyncHTTPTransport(uds=member.environment["PATHFLEET_API_SOCKET"])
    async with httpx2.AsyncClient(transport=transport, timeout=SECONDS) as client:
        response = await client.get("http://localhost/api2/json/cluster/multipath/impact?component=fabric:A")
    return response.status_code


def is_page(message):
    return (message.get("event"), message.get("severity")) == ("begin", "error")
