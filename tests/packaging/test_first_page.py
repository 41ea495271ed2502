"""The shortest way from the Debian package to a page, on a real kernel with a real multipathd."""

import json

import pytest

from tests.packaging.nodes import SECONDS, WWID, connect_luns, repeat, require_machines, services, wait_for_status
from tests.patience import block_until
from tests.vm import image, installation
from tests.vm.defaults import SUITE
from tests.vm.machine import Machine

PORT, MESSAGES = 8099, "/run/messages"
#: An emulated guest needs about a tenth of this.
PAGE_SECONDS = 300


@pytest.fixture
def node(package):
    """A guest with healthy LUNs and a webhook, on which the package has just been installed."""
    require_machines()
    with Machine(image.image(SUITE)) as guest:
        guest.run("rm /usr/sbin/policy-rc.d")  # forbids the start of services while the image is built
        connect_luns(guest)
        guest.run(f"systemd-run --unit=webhook python3 {installation.GUEST_HOME}/guest/webhook.py {PORT} {MESSAGES}")
        installation.replace_package(guest, package)
        yield guest


def until_messages(node, count):
    def received():
        return [json.loads(line) for line in node.run(f"cat {MESSAGES}").stdout.splitlines()]

    def status():
        return node.run("pathfleet status", check=False).stdout.decode()

    return block_until(
        received, lambda messages: len(messages) >= count, seconds=PAGE_SECONDS, every=2, explain=status
    )


def test_a_new_installation_pages_for_a_lost_lun_and_names_its_user(node):
    node.run(f"mke2fs -q /dev/mapper/{WWID} && mount -o ro /dev/mapper/{WWID} /srv", deadline=SECONDS)
    agent, executor = (int(start.partition("=")[2]) for start in services(node, "ExecMainStartTimestampMonotonic"))
    assert executor < agent, "on Proxmox VE, the agent writes its reports through the executor"
    wait_for_status(node)
    repeat(node, f"alerts routes add hook json://127.0.0.1:{PORT}/")

    node.run("san unmap 0")
    (page,) = until_messages(node, 1)

    assert (page["event"], page["severity"]) == ("begin", "error")
    assert [alert["luns"] for alert in page["alerts"]] == [[WWID]]
    assert "/srv" in page["message"]
    assert node.run("pathfleet status --one-line", check=False).code == 2
    assert services(node, "NRestarts") == ["NRestarts=0"] * 2
