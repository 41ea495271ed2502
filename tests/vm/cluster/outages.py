"""A LUN in use that loses its paths, and a webhook that hears of it."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from tests.patience import block_until
from tests.vm.cluster.cluster import ARRAY, HEALTHY_SECONDS, HERE, LANS, Cluster, Node, restore, say
from tests.vm.cluster.storages import SHARED
from tests.vm.machine import Guest

#: A late message is awaited this long, to show how late it is.
PATIENCE_SECONDS = 240
ADDRESS = f"{LANS['cluster']}.{ARRAY}"
PORT = 8080
MESSAGES = "/run/webhook.jsonl"
MOUNT_POINT = "/mnt/in-use"
CUT_FABRICS = "ip link set fabric-a down && ip link set fabric-b down"


@dataclass(frozen=True)
class Webhook:
    """A receiver of alerts on the array's machine. It leaves out the `earlier` first messages."""

    guest: Guest
    earlier: int = 0

    def messages(self) -> list[dict[str, Any]]:
        *whole_lines, _ = self.guest.get(MESSAGES).split(b"\n")
        return [json.loads(line) for line in whole_lines[self.earlier :]]

    def errors_about(self, node: Node) -> list[dict[str, Any]]:
        return [message for message in self.messages() if is_error_about(message, node)]

    def has_ended(self, begin: dict[str, Any]) -> bool:
        """Return whether the errors that a message announced have ended."""
        ends = [message for message in self.messages() if message["event"] == "end"]
        ended = {alert["key"] for message in ends for alert in message["alerts"]}
        return all(alert["key"] in ended for alert in begin["alerts"] if alert["severity"] == "error")

    def wait_for_error(self, node: Node) -> dict[str, Any]:
        """Follow the messages. Polling would take processor time from the nodes."""
        number = self.earlier + 1
        while True:
            line = self.guest.run(f"tail --follow --lines +{number} {MESSAGES} | head -n 1", deadline=PATIENCE_SECONDS)
            message = json.loads(line.stdout)
            if is_error_about(message, node):
                return message
            number += 1


def is_error_about(message: dict[str, Any], node: Node) -> bool:
    """Return whether a message announces an error of the shared LUN on a node."""
    errors = [alert for alert in message["alerts"] if message["event"] == "begin" and alert["severity"] == "error"]
    return any(node.name in alert["nodes"] and SHARED.wwid in alert["luns"] for alert in errors)


@contextmanager
def routed(running: Cluster) -> Iterator[Webhook]:
    """Add a route to a new webhook."""
    array, first = running.array, running.nodes[0]
    array.run(f"systemctl stop webhook; rm -f {MESSAGES}")  # a kept cluster can have those of a failed run
    array.put(HERE / "guest/webhook.py", "/run/webhook.py")
    array.run(f"systemd-run --collect --unit=webhook python3 /run/webhook.py {ADDRESS} {PORT} {MESSAGES}")
    array.run(f"until test -e {MESSAGES}; do sleep 0.2; done")
    began = int(first.guest.run("date +%s").stdout)
    # an emulated guest can be too slow for the check of the URL, since it needs most of a minute to load Apprise
    add = f"pathfleet alerts routes add pager json://{ADDRESS}:{PORT}/"
    first.guest.run(f"{add} || {add} || {add}", deadline=2 * PATIENCE_SECONDS)
    for node in running.nodes:
        log = f"journalctl --unit pathfleet-agent --since @{began} --quiet"
        node.guest.run(f"until {log} | grep -q alert-standby-ready; do sleep 5; done", deadline=PATIENCE_SECONDS)
    receiver = Webhook(array)
    yield receiver
    for message in receiver.messages():
        say(f"from {message['sender']}: {message['title']}")
    first.pathfleet("alerts routes remove pager --yes")
    array.run("systemctl stop webhook")


@contextmanager
def in_use(node: Node) -> Iterator[None]:
    """Keep a volume mounted on a node whose agent reports that. A writer would starve an emulated sender.

    Every release names a mount in the same way, so an upgrade finds no further user to report.
    """
    device = f"/dev/{SHARED.name}/in-use"
    node.guest.run(f"lvcreate --yes --size 4M --name in-use {SHARED.name}")
    node.guest.run(f"mkfs.ext4 -qF {device} && mkdir -p {MOUNT_POINT} && mount -o ro {device} {MOUNT_POINT}")
    try:
        block_until(
            lambda: node.pathfleet(f"status {SHARED.wwid} -o json", check=False),
            lambda status: MOUNT_POINT in status,
            seconds=HEALTHY_SECONDS,
            every=5,
        )
        yield
    finally:
        restore(node)
        node.guest.run(f"umount {MOUNT_POINT}; udevadm settle; lvremove --yes {SHARED.name}/in-use")
