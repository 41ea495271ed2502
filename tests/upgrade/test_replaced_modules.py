"""The modules of the previous release are replaced under its running agent, after the package's step for that.

tests/packaging/test_upgrade.py does the same with dpkg and real packages.
"""

import asyncio
import os
import re
import shutil
import signal
import subprocess

import pytest

from pathfleet.lab.fabric import faults, san_file
from pathfleet.lab.fabric.san import San
from pathfleet.store import open_store
from tests.executor.apply_bench import FRAGILE
from tests.patience import until
from tests.system.receivers import keys, webhook
from tests.upgrade.previous import REPOSITORY, Member

SECONDS = 300
#: This gives a process its own mounts, with the propagation that systemd sets for the units.
AS_SERVICE = "unshare", "--mount", "--propagation", "slave", "sh", "-ec", 'mount --make-rshared /; exec "$@"', "sh"


@pytest.fixture(autouse=True)
def _needs_mounts():
    if not shutil.which("unshare") or subprocess.run([*AS_SERVICE, "true"], check=False).returncode:
        pytest.skip("needs the right to create a mount namespace")


def keep_release(library, pid):
    """Run the step for an agent that has its modules in `library`, beside a stopped executor. Return its output."""
    run = library.parent / "run"
    (run / "systemd/system").mkdir(parents=True, exist_ok=True)
    steps = (REPOSITORY / "packaging/steps.sh").read_text()
    steps = steps.replace("/run/", f"{run}/").replace("/usr/lib/pathfleet", str(library))
    systemctl = f'systemctl() {{ case "$*" in *agent*) echo {pid} ;; *) echo 0 ;; esac; }}'
    script = f"{steps}\n{systemctl}\nkeep_release_of_running_services"
    output = subprocess.check_output(["sh", "-ec", script], stderr=subprocess.STDOUT, text=True)
    assert [path.name for path in run.iterdir()] == ["systemd"]
    return output


@pytest.mark.parametrize(("launcher", "seen"), [(AS_SERVICE, "old\n"), ((), "third\n")], ids=["own mounts", "shared"])
def test_only_a_service_with_its_own_mounts_keeps_its_files(tmp_path, launcher, seen):
    module = tmp_path / "library/module"
    module.parent.mkdir()
    module.write_text("old\n")
    command = [*launcher, "sh", "-c", f"echo; read line; cat {module}"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as service:
        service.stdout.readline()
        for content in ("second\n", "third\n"):  # two upgrades without a restart
            assert keep_release(module.parent, service.pid) == ""
            module.write_text(content)
        assert not module.parent.is_mount()
        assert service.communicate("\n")[0] == seen


def test_an_upgrade_goes_on_if_the_copy_fails(tmp_path):
    command = [*AS_SERVICE, "sh", "-c", "echo; read line"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as service:
        service.stdout.readline()
        assert "has no copy" in keep_release(tmp_path / "absent", service.pid)


async def test_an_outage_between_unpacking_and_restart_is_sent_once_and_ends(tmp_path, previous):
    library = tmp_path / "library"
    shutil.copytree(previous, library)
    queueing = FRAGILE.replace("no_path_retry = 6", 'no_path_retry = "queue"')  # failed I/O would be a second alert
    san = San(san_file.load(queueing), sockets=lambda host: str(tmp_path / f"{host}.socket"), files=tmp_path / "files")

    def change_ports(change):
        for port in ("pve1-hba0", "pve1-hba1"):
            change(san, "break", port)
        member.tree.write()

    async def logged(pattern, times=1):
        return await until(lambda: re.findall(pattern, member.log()), lambda hits: len(hits) >= times, seconds=SECONDS)

    async with san.running(), webhook() as (url, received):
        member = Member(san.nodes["pve1"], tmp_path, library)
        async with open_store(member.environment["PATHFLEET_STORE"], node="operator"):
            pass  # commands do not create a store
        assert (await member.run("alerts", "routes", "add", "pager", url, "--only-errors")).code == 0
        async with member.running(*AS_SERVICE) as pids:
            (standby,) = await logged(r"alert-standby-ready pid=(\d+)")
            for pid in pids:
                assert await asyncio.to_thread(keep_release, library, pid) == ""
            await asyncio.to_thread(shutil.rmtree, library / "pathfleet")  # the worst case: no module still fits
            os.kill(int(standby), signal.SIGKILL)  # so that the agent must start a program to deliver the page
            change_ports(faults.inflict)
            paged = await until(lambda: keys(received, "begin"), seconds=SECONDS)
            await logged("alert-delivered")
        assert "Traceback" not in member.log()

        await asyncio.to_thread(shutil.copytree, REPOSITORY / "src/pathfleet", library / "pathfleet")
        async with member.running():
            await logged("loop maps 3 failed")
            assert not keys(received, "end")
            change_ports(faults.relieve)
            await until(lambda: paged <= keys(received, "end"), seconds=SECONDS)
    assert len([sent for sent in received if paged & keys([sent], "begin")]) == 1
