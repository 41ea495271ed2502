"""The RPM, with the real rpm and systemd on a node with Debian. `make test-real PART=rpm` runs this."""

import importlib
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType

import pytest

from pathfleet import __version__
from tests.packaging.building import REPOSITORY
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
from tests.vm import image
from tests.vm.machine import Guest, Machine

#: What Debian has installed, under the names of RHEL, because rpm does not know the packages of dpkg.
SYSTEM = """\
Name: system
Version: 1
Release: 1
Summary: system
License: none
Provides: python3.11, glibc = 2.36, openssl, systemd, findutils, /bin/sh, /usr/bin/systemd-sysusers
%description
%files
"""
#: A module that only the older release has.
FORMER = "usr/lib/pathfleet/pathfleet/former"
RUNNING = ["ActiveState=active", "UnitFileState=enabled"]
OFF = ["ActiveState=inactive", "UnitFileState=disabled"]

pytestmark = [pytest.mark.real, pytest.mark.xdist_group("package")]


@pytest.fixture(scope="module")
def built(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    """The package of each architecture."""
    directory, machines = tmp_path_factory.mktemp("rpm"), ("x86_64", "aarch64")
    command = [sys.executable, "tools/build_rpm.py", directory, *machines]
    subprocess.run(command, cwd=REPOSITORY, check=True, timeout=SECONDS)
    return {machine: directory / f"pathfleet-{__version__}-1.{machine}.rpm" for machine in machines}


@pytest.fixture
def builder(monkeypatch: pytest.MonkeyPatch) -> ModuleType:
    monkeypatch.syspath_prepend(REPOSITORY / "tools")
    return importlib.import_module("build_rpm")


@pytest.fixture
def node(built: dict[str, Path], builder: ModuleType, tmp_path: Path) -> Iterator[Guest]:
    """A guest with healthy LUNs, and with system.rpm, older.rpm and newer.rpm in root's home."""
    require_machines()
    root = unpack(built["x86_64"], tmp_path / "older")
    (root / FORMER).mkdir()
    (root / FORMER / "__init__.py").touch()
    (root / f".{SETTINGS}").write_text("# The defaults of an older release.\n")
    packages = {
        "system": builder.pack(SYSTEM, "x86_64", tmp_path),
        "older": builder.pack(builder.spec(root, OLDER).replace("w6.xzdio", "w1.gzdio"), "x86_64", tmp_path),
        "newer": built["x86_64"],
    }
    with Machine(image.image("bookworm", rpm=True), memory_mib=768) as started:
        for name, file in packages.items():
            started.put(file, f"/root/{name}.rpm")
        # as on RHEL and SLES
        started.put(b"disable *\n", "/usr/lib/systemd/system-preset/99-default-disable.preset")
        connect_luns(started)
        yield started


def unpack(package: Path, root: Path) -> Path:
    root.mkdir()
    with package.open("rb") as file:
        archive = subprocess.run(["rpm2archive", "--nocompression", "-"], stdin=file, capture_output=True, check=True)
    subprocess.run(["tar", "-x", "-C", root], input=archive.stdout, check=True)
    return root


def rpm(node: Guest, arguments: str) -> str:
    """Return what rpm says. It reports a failed script only there."""
    said = node.run(f"cd /root && rpm {arguments} 2>&1", deadline=SECONDS).stdout.decode()
    print(f"rpm {arguments}\n{said}")
    assert not re.search(r"(?i)failed|error|not found|no copy", said)
    return said


@pytest.mark.parametrize("machine", ["x86_64", "aarch64"])
def test_compiled_code_fits_each_python_and_the_c_library(
    built: dict[str, Path], machine: str, tmp_path: Path
) -> None:
    root = unpack(built[machine], tmp_path / "root")
    versions = re.findall(r"for version in ([\d. ]+);", (root / "usr/libexec/pathfleet/python").read_text())[0].split()
    compiled = [*root.rglob("*.so")]
    assert {file.name for file in compiled} == {
        f"_core.cpython-{version.replace('.', '')}-{machine}-linux-gnu.so" for version in versions
    }
    assert max(int(minor) for file in compiled for minor in re.findall(rb"GLIBC_2\.(\d+)", file.read_bytes())) <= 28


def test_an_rpm_is_installed_upgraded_removed_and_replaces_pip(node: Guest) -> None:
    check_installation(node)
    repeat(node, f"config lun add {WWID} --yes")
    node.run(f"until ls {DROP_INS}; do sleep 1; done", deadline=SECONDS)
    etcd = become_a_member(node)
    settings = node.get(SETTINGS)
    check_upgrade(node)
    check_etcd_is_kept_up(node, etcd)
    assert node.get(SETTINGS) == settings

    node.run("cp -a /usr/lib/pathfleet /opt/", deadline=SECONDS)
    check_removal(node)
    assert node.get(SETTINGS) == settings
    check_installation_over_pip(node)
    assert node.get(SETTINGS) == settings


def test_the_preset_of_a_site_counts_only_at_the_first_installation(node: Guest) -> None:
    node.run("mkdir -p /etc/systemd/system-preset")
    node.put(b"disable pathfleet-executor.service\n", "/etc/systemd/system-preset/90-site.preset")
    rpm(node, "--install system.rpm")
    rpm(node, "--install older.rpm")
    assert services(node, "ActiveState", "UnitFileState") == RUNNING + OFF
    node.run("systemctl enable --now pathfleet-executor && systemctl disable --now pathfleet-agent", deadline=SECONDS)
    rpm(node, "--upgrade newer.rpm")
    assert services(node, "ActiveState", "UnitFileState") == OFF + RUNNING


def check_installation(node: Guest) -> None:
    refused = node.run("rpm --install --test /root/older.rpm", check=False, deadline=SECONDS)
    assert b"python3.11) is needed" in refused.stderr
    rpm(node, "--install system.rpm")
    files = "find /etc/multipath* -type f | sort | xargs sha256sum"
    before = node.run(files).stdout
    assert "override" not in rpm(node, "--install older.rpm")
    assert services(node, "ActiveState", "UnitFileState") == RUNNING * 2
    wait_for_status(node)
    assert node.run(files).stdout == before
    assert node.run("stat -c %U /proc/$(systemctl show --value -p MainPID pathfleet-agent)").stdout == b"pathfleet\n"
    rpm(node, "--verify pathfleet")


def check_upgrade(node: Guest) -> None:
    """Check that only the running service restarts, and that nothing of the older release stays."""
    node.run("systemctl stop pathfleet-executor", deadline=SECONDS)
    before = services(node, "MainPID")
    rpm(node, "--upgrade newer.rpm")
    assert services(node, "ActiveState", "UnitFileState") == [
        *RUNNING,
        "ActiveState=inactive",
        "UnitFileState=enabled",
    ]
    assert services(node, "MainPID")[0] != before[0]
    node.run(f"test ! -e /{FORMER}")
    assert node.get(f"{SETTINGS}.rpmnew") == (REPOSITORY / "packaging/pathfleet.toml").read_bytes()


def check_removal(node: Guest) -> None:
    """Check that the drop-ins of the running maps stay, with the command that removes them, and so does the state."""
    assert f"rm {DROP_INS} && multipathd reconfigure" in rpm(node, "--erase pathfleet")
    assert services(node, "LoadState", "ActiveState") == ["LoadState=not-found", "ActiveState=inactive"] * 2
    assert node.run("systemctl list-units --no-legend --state=active 'pathfleet*'").stdout == b""
    node.run(f"ls {DROP_INS} /var/lib/pathfleet/* /etc/pathfleet/etcd/node.json")
    assert node.run("find /usr /etc/systemd -name '*pathfleet*' -not -path '*/etcd.service.d/*'").stdout == b""


def check_installation_over_pip(node: Guest) -> None:
    """Check that the package leaves copied units alone, and that the commands of the manual replace them."""
    launcher = (REPOSITORY / "packaging/launcher").read_text().replace("$python", "/usr/bin/python3")
    node.put(launcher.replace("/usr/lib/", "/opt/").encode(), "/usr/local/bin/pathfleet")
    node.run("chmod +x /usr/local/bin/pathfleet")
    for unit in (*REPOSITORY.glob("packaging/*.service"), *REPOSITORY.glob("packaging/*.target")):
        node.put(unit, f"/etc/systemd/system/{unit.name}")
    node.run("systemctl enable --now pathfleet-agent", deadline=SECONDS)
    before = services(node, "ActiveState", "UnitFileState")
    said = rpm(node, "--install newer.rpm")
    assert {"/usr/local/bin/pathfleet", "/etc/systemd/system/pathfleet-agent.service"} <= {*said.split()}
    assert services(node, "ActiveState", "UnitFileState") == before

    notes = (REPOSITORY / "docs/reference/upgrades.md").read_text()
    commands = re.findall(r"(?s)## From an installation with pip\n.*?```sh\n(.*?)```", notes)[0]
    node.run(f"set -e\n{commands}", deadline=SECONDS)
    assert services(node, "ActiveState", "UnitFileState") == RUNNING * 2
    assert node.run("find /etc/systemd/system -type f -name 'pathfleet-*'").stdout == b""
    wait_for_status(node)
