"""What the tests of both packages do on a node."""

import json

import pytest

from tests.patience import block_until
from tests.vm import image, installation, machine
from tests.vm.defaults import HEALTHY_SECONDS, LUNS, SIZE_MIB
from tests.vm.machine import Guest

#: An emulated node needs many times as long as a real one.
SECONDS = 1800
OLDER = "0.1.9"
WWID = "360014055a00000000000000000000000"
SETTINGS = "/etc/pathfleet/pathfleet.toml"
DROP_INS = "/etc/multipath/conf.d/zz-pathfleet-*.conf"


def require_machines() -> None:
    lacking = image.missing_tools() + machine.missing_tools()
    if lacking:
        pytest.skip(f"a virtual machine needs {', '.join(lacking)}: run tools/system_deps")


def connect_luns(node: Guest) -> None:
    installation.install_commands(node)
    # a preloaded command would keep the modules of the package before an upgrade
    node.run(f"rm -f {machine.PRELOADED}/pathfleet {installation.HOME}")
    node.run(f"san target {LUNS} {SIZE_MIB} && san login", deadline=SECONDS)
    node.run(f"san healthy {HEALTHY_SECONDS}", deadline=SECONDS)


def wait_for_status(node: Guest) -> None:
    """Wait until `pathfleet status` shows every LUN as optimal, and the node as configured by its executor."""

    def is_healthy(ran):
        shown = json.loads(ran.stdout) if ran.code == 0 else {"luns": [], "nodes": []}
        luns = [lun["cluster-state"] for lun in shown["luns"]]
        errors = [each["apply"]["error"] for each in shown["nodes"] if each["apply"]]
        return (luns, errors) == (["optimal"] * LUNS, [None])

    block_until(lambda: node.run("pathfleet status -o json", check=False), is_healthy, seconds=SECONDS)


def services(node: Guest, *properties: str) -> list[str]:
    """Return properties of the agent, then those of the executor."""
    show = f"systemctl show -p {','.join(properties)} pathfleet-agent pathfleet-executor"
    return node.run(show).stdout.decode().split()


def repeat(node: Guest, command: str) -> None:
    """Run a command until it succeeds. A task can exceed its deadline on an overloaded machine."""
    node.run(f"until pathfleet {command}; do sleep 1; done", deadline=SECONDS)


def become_a_member(node: Guest) -> str:
    """Set up etcd, and return the ID of its process."""
    repeat(node, "cluster init 10.0.2.15")
    return _of_etcd(node, "MainPID")


def check_etcd_is_kept_up(node: Guest, process: str) -> None:
    """Check that an upgrade has left etcd running, and that systemd starts it again after it has exited."""
    assert (_of_etcd(node, "MainPID"), _of_etcd(node, "Restart")) == (process, "always")
    node.run(f"kill {process}")
    block_until(lambda: _of_etcd(node, "MainPID"), lambda now: now not in {process, "0"}, seconds=SECONDS, every=2)


def _of_etcd(node: Guest, name: str) -> str:
    return node.run(f"systemctl show --value -p {name} etcd", deadline=SECONDS).stdout.decode().strip()
