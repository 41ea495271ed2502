"""The Debian package on nodes with systemd, multipathd and LVM. `make test-real PART=deb` runs this."""

import os
import re
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.packaging.building import build_repository
from tests.packaging.nodes import (
    DROP_INS,
    OLDER,
    SECONDS,
    SETTINGS,
    WWID,
    become_a_member,
    check_etcd_is_kept_up,
    connect_luns,
    repeat,
    require_machines,
    services,
    wait_for_status,
)
from tests.vm import image, installation
from tests.vm.cluster import power
from tests.vm.defaults import SIZE_MIB
from tests.vm.machine import Guest, Machine

#: Debian 12 and 13.
SUITES = os.environ.get("PATHFLEET_VM_SUITE", "bookworm trixie").split()
#: Prints its own CPU time, which shows how much slower an emulated node is than this machine without other work.
PLAIN_WORK = (
    "/usr/bin/python3 -c 'import time, timeit; print(timeit.timeit(number=2 * 10**7, timer=time.process_time))'"
)
URL = "http://127.0.0.1:8000"

pytestmark = [pytest.mark.real, pytest.mark.xdist_group("package")]


@pytest.fixture
def has_package() -> bool:
    return False


@pytest.fixture(params=SUITES)
def node(request: pytest.FixtureRequest, package: Path, has_package: bool) -> Iterator[Guest]:
    """A guest with healthy LUNs. Only with `has_package`, its image has pathfleet."""
    require_machines()
    print(f"\n{request.param}:")
    plain = image.image(request.param)
    with Machine(image.with_package(plain, package) if has_package else plain) as started:
        started.run("rm -f /usr/sbin/policy-rc.d")  # forbids the start of services while the image is built
        started.run("rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*")  # the guest has no network
        connect_luns(started)
        yield started


@pytest.fixture
def publish(node: Guest, keys: tuple[str, str], tmp_path: Path) -> Callable[[Path], None]:
    """Give a function that adds a package to a signed apt repository, which the node uses."""

    def add(package: Path) -> None:
        shutil.copy(package, tmp_path / "dist")
        build_repository(tmp_path / "dist", URL, keys[0])
        node.put_tree(tmp_path / "dist/apt", "/srv/apt")
        node.run("cp /srv/apt/pathfleet.sources /etc/apt/sources.list.d/")
        serve = "/usr/bin/python3 -m http.server --bind 127.0.0.1 --directory /srv/apt 8000"
        node.run(f"systemctl is-active apt-server || systemd-run --unit=apt-server {serve}")
        node.run("until (: < /dev/tcp/127.0.0.1/8000); do sleep 1; done", deadline=SECONDS)
        apt(node, "update -o APT::Update::Error-Mode=any")

    (tmp_path / "dist").mkdir()
    return add


def with_version(package: Path, version: str, directory: Path) -> Path:
    """Return a copy of the package with another version."""
    subprocess.run(["dpkg-deb", "--raw-extract", package, directory], check=True)
    control = directory / "DEBIAN/control"
    control.write_text(re.sub(r"(?m)^Version: .*", f"Version: {version}", control.read_text()))
    name, _, architecture = package.name.split("_")
    copy = directory.with_name(f"{name}_{version}_{architecture}")
    subprocess.run(["dpkg-deb", "--root-owner-group", "-Znone", "--build", directory, copy], check=True)
    return copy


def apt(node: Guest, command: str) -> str:
    ran = node.run(f"DEBIAN_FRONTEND=noninteractive apt-get --yes {command} 2>&1", deadline=SECONDS)
    return ran.stdout.decode()


def install(node: Guest) -> None:
    """Install pathfleet, and print the time until the status is correct."""
    began = time.monotonic()
    apt(node, "install pathfleet")
    wait_for_status(node)
    passed = time.monotonic() - began
    slower = float(node.run(PLAIN_WORK).stdout) / float(subprocess.check_output(PLAIN_WORK, shell=True))
    print(f"{passed:.0f} s from `apt install` to a correct status, {slower:.0f} times slower than this machine")


def test_a_package_is_installed_upgraded_and_removed(
    node: Guest, package: Path, tmp_path: Path, publish: Callable[[Path], None]
) -> None:
    files = "find /etc/multipath* -type f | sort | xargs sha256sum"
    before = node.run(files).stdout
    publish(with_version(package, OLDER, tmp_path / "older"))
    install(node)
    assert node.run(files).stdout == before

    check_storage_tasks(node)
    check_start_without_quorum(node)
    node.put(b'log-level = "debug"', SETTINGS)
    power.reboot(node)
    connect_luns(node)
    wait_for_status(node)
    assert services(node, "NRestarts") == ["NRestarts=0"] * 2

    node.run("systemctl disable --now pathfleet-executor", deadline=SECONDS)
    publish(package)
    apt(node, "upgrade")
    check_kept(node, package.name.split("_")[1])
    apt(node, f"install --allow-downgrades pathfleet={OLDER}")
    check_kept(node, OLDER)

    check_removal(node)


@pytest.mark.parametrize("has_package", [True])
def test_an_upgrade_leaves_etcd_running_and_a_purge_leaves_its_files(
    node: Guest, package: Path, tmp_path: Path, publish: Callable[[Path], None]
) -> None:
    installation.start_package(node)
    wait_for_status(node)
    process = become_a_member(node)
    publish(with_version(package, "99.0.0", tmp_path / "newer"))
    apt(node, "upgrade")
    check_etcd_is_kept_up(node, process)
    wait_for_status(node)

    assert "/etc/pathfleet/etcd stays" in apt(node, "purge pathfleet")
    assert services(node, "ActiveState") == ["ActiveState=inactive"] * 2
    assert node.run("ls -d /etc/pathfleet/* /usr/lib/pathfleet", check=False).stdout == b"/etc/pathfleet/etcd\n"


@pytest.mark.parametrize("has_package", [True])
def test_a_running_agent_keeps_its_release_until_its_restart(node: Guest, package: Path) -> None:
    installation.start_package(node)
    wait_for_status(node)
    node.put(package, "/root/pathfleet.deb")
    pid = "$(systemctl show --value -p MainPID pathfleet-agent)"
    kind = f"stat --file-system --format %T /proc/{pid}/root/usr/lib/pathfleet/pathfleet /usr/lib/pathfleet"
    said = node.run("dpkg --unpack /root/pathfleet.deb 2>&1", deadline=SECONDS).stdout
    of_agent, of_host = node.run(kind).stdout.split()
    assert of_agent == b"tmpfs" != of_host, said
    assert b"no copy" not in said
    wait_for_status(node)
    node.run("dpkg --configure pathfleet", deadline=SECONDS)
    assert node.run(kind).stdout.split() == [of_host, of_host]


def check_start_without_quorum(node: Guest) -> None:
    """Check that both services start in time although one of two members of etcd is missing."""
    members = "--initial-cluster a=http://127.0.0.1:2380,b=http://127.0.0.1:2390"
    own = "--name a --data-dir /run/a --initial-advertise-peer-urls http://127.0.0.1:2380"
    node.run(f"systemd-run --unit=lonely etcd {own} {members}")
    node.put(b'store = "etcd://127.0.0.1:2379"', SETTINGS)
    node.run("systemctl restart pathfleet-agent pathfleet-executor", deadline=SECONDS)
    assert services(node, "ActiveState", "NRestarts") == ["NRestarts=0", "ActiveState=active"] * 2


def check_removal(node: Guest) -> None:
    """Check that the drop-ins of the running maps stay, with the command that removes them, and nothing else."""
    said = apt(node, "remove pathfleet")
    assert f"rm {DROP_INS} && multipathd reconfigure" in said
    assert services(node, "ActiveState") == ["ActiveState=inactive"] * 2
    node.run(f"test -e /var/lib/pathfleet/cluster.db && ls {DROP_INS}")
    apt(node, "purge pathfleet")
    others = " ".join(f"-not -path '{path}/*'" for path in ("/srv", "*/apt", "*/iscsi"))
    left = node.run(f"find / -xdev -name '*pathfleet*' {others}").stdout
    assert sorted(left.split()) == sorted(node.run(f"ls {DROP_INS}").stdout.split())


def check_storage_tasks(node: Guest) -> None:
    """Create and grow a volume group: LVM and sysfs work within the limits of the executor's unit."""
    for command in (
        f"config lun add {WWID} --yes",
        "storage add multipath san",
        f"storage add lvm vms --base san:{WWID} --vgname vms --yes",
        "storage allocate vms 8M --name disk",
        "storage activate vms:disk",
        "storage deactivate vms:disk",
    ):
        repeat(node, command)
    node.run(f"san resize 0 {2 * SIZE_MIB}")
    repeat(node, "storage grow vms")
    assert float(node.run("vgs --noheadings --nosuffix --units m -o vg_size vms").stdout) > SIZE_MIB


def check_kept(node: Guest, version: str) -> None:
    """Check that another version runs with the state and the settings of the previous one."""
    wait_for_status(node)
    assert node.run("dpkg-query -W -f '${Version}' pathfleet").stdout.decode() == version
    assert services(node, "ActiveState", "UnitFileState") == [
        *("ActiveState=active", "UnitFileState=enabled"),
        *("ActiveState=inactive", "UnitFileState=disabled"),
    ]
    assert "vms" in node.run("pathfleet storage list").stdout.decode()
    assert b"debug" in node.get(SETTINGS)


def test_lintian_finds_no_error(package: Path) -> None:
    if shutil.which("lintian") is None:
        pytest.skip("needs lintian")
    command = ["lintian", "--allow-root", "--fail-on", "error", str(package)]
    checked = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
    assert checked.returncode == 0, checked.stdout + checked.stderr
