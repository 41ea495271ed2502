"""Real kernels share a LUN. Two writers and stale devices are found and repaired, and sound sharing stays quiet."""

import json
import time
from collections.abc import Callable, Iterator
from types import SimpleNamespace
from typing import Any

import pytest

from tests.patience import block_until
from tests.remedies.printed import commands_in
from tests.vm import following, installation
from tests.vm.cluster import power
from tests.vm.cluster.cluster import HEALTHY_SECONDS, Cluster, Node, log_in, say
from tests.vm.cluster.outages import PATIENCE_SECONDS, Webhook
from tests.vm.cluster.storages import SHARED, OnLun
from tests.vm.qemu import monitor, running_qemu

pytestmark = pytest.mark.usefixtures("shared", "webhook")

DEADLINE_SECONDS = 60
CODES = ("two-writers", "mounted-beside-writer", "stale-device", "thin-pool-full", "thin-pool-failed")
GROUP = SHARED.name
PLACE = "/mnt/data"
DISK = f"{GROUP}/vm-101-disk-0"

Page = dict[str, Any]


@pytest.fixture(autouse=True)
def empty_group(cluster: Cluster) -> Iterator[None]:
    yield
    for node in cluster.nodes:
        node.guest.run(f"umount /mnt/*; udevadm settle; vgchange -an {GROUP}", check=False)
    cluster.nodes[0].guest.run(f"lvremove --yes {GROUP}")


def page_once(cluster: Cluster, holds: Callable[[Page], object], wwid: str = SHARED.wwid) -> Page:
    """Return the page of a LUN once a condition holds."""

    def ask() -> bytes:
        return cluster.nodes[0].guest.run(f"pathfleet status {wwid} -o json", check=False, deadline=120).stdout

    printed = block_until(ask, lambda text: text and holds(json.loads(text)), seconds=PATIENCE_SECONDS, every=5)
    return json.loads(printed)


def problems(page: Page, *codes: str) -> list[dict[str, Any]]:
    return [each for each in (*page["problems"], *page["advice"]) if each["code"] in (codes or CODES)]


def states(page: Page, name: str) -> dict[str, str]:
    return {here["node"]: here["state"] for row in page["contents"] if row["name"] == name for here in row["nodes"]}


def pages_sent(webhook: Webhook) -> list[dict[str, Any]]:
    begins = [message for message in webhook.messages() if message["event"] == "begin"]
    return [message for message in begins if any(alert["id"].startswith(CODES[0]) for alert in message["alerts"])]


def paged(webhook: Webhook, node: Node, command: str) -> dict[str, Any]:
    """Run the command that makes a second writer, and return the message, which must come in time."""
    earlier = len(pages_sent(webhook))
    node.guest.run(command)
    began = time.monotonic()
    (message,) = block_until(lambda: pages_sent(webhook)[earlier:], seconds=PATIENCE_SECONDS, every=2)
    seconds = time.monotonic() - began
    say(f"paged after {seconds:.1f} s: {message['title']}\n{message['message']}")
    return message | {"seconds": seconds}


def repair(cluster: Cluster, code: str, *nodes: Node) -> dict[str, Any]:
    """Wait for a problem, run each of its commands on the next node, and wait for its end."""
    (problem,) = problems(page_once(cluster, lambda page: problems(page, code)), code)
    say(f"{problem['title']}: {problem['seen']}. {problem['remedy']}")
    assert f"On {nodes[0].name}, " in problem["remedy"]
    for node, command in zip(nodes, commands_in(problem["remedy"]), strict=True):
        following.run(SimpleNamespace(machine=node.guest), command)
    page_once(cluster, lambda page: not problems(page, code))
    return problem


def create(node: Node, volume: str, then: str = "true") -> None:
    node.guest.run(f"lvcreate --yes --size 8M --name {volume.partition('/')[2]} {GROUP} && {then}")


def mount(device: str, options: str = "rw", place: str = PLACE) -> str:
    return f"mkdir -p {place} && mount -o {options} {device} {place}"


def test_a_double_mount(cluster: Cluster, webhook: Webhook) -> None:
    _, first, second = cluster.nodes
    volume = f"{GROUP}/data"
    create(first, volume, f"mkfs.ext4 -qF /dev/{volume} && {mount(f'/dev/{volume}')}")
    page_once(cluster, lambda page: states(page, volume) == {first.name: "mounted"})
    message = paged(webhook, second, f"lvchange -ay {volume} && {mount(f'/dev/{volume}')}")
    repair(cluster, "two-writers", second)
    for word in (volume, f"lun-{GROUP}", first.name, second.name, "umount"):
        assert word in message["title"] + message["message"]
    assert message["seconds"] <= DEADLINE_SECONDS


def test_a_thin_pool_on_two_nodes_that_then_fills_up(cluster: Cluster, webhook: Webhook) -> None:
    _, first, second = cluster.nodes
    first.guest.run(
        f"vgchange --setautoactivation y {GROUP} && "  # as in a group that LVM creates by default
        f"lvcreate --yes --size 8M --errorwhenfull y --thinpool pool {GROUP} && "
        f"lvcreate --yes --virtualsize 32M --name thin {GROUP}/pool",
        deadline=PATIENCE_SECONDS,
    )
    page_once(cluster, lambda page: states(page, f"{GROUP}/pool"))
    message = paged(webhook, second, f"vgchange -ay {GROUP}")
    repair(cluster, "two-writers", second, first)
    assert first.guest.run(f"dd if=/dev/zero of=/dev/{GROUP}/thin bs=1M count=9 oflag=direct", check=False).code
    assert repair(cluster, "thin-pool-full", first)["severity"] == "error"
    first.guest.run(f"dd if=/dev/zero of=/dev/{GROUP}/thin bs=1M count=9 oflag=direct")
    assert first.guest.run(f"dd if=/dev/zero of=/dev/{GROUP}/thin bs=1M count=20 oflag=direct", check=False).code
    page_once(cluster, lambda page: problems(page, "thin-pool-full"))
    # the kernel has no message for a pool that grows while it is inactive
    first.guest.run(f"udevadm settle; vgchange -an {GROUP} && lvextend -L +8M {GROUP}/pool && vgchange -ay {GROUP}")
    page_once(cluster, lambda page: states(page, f"{GROUP}/pool") == {first.name: "active"})
    assert f"thin pool {GROUP}/pool" in message["title"]
    assert message["seconds"] <= DEADLINE_SECONDS


def test_a_volume_that_is_deleted_and_made_again(cluster: Cluster) -> None:
    _, owner, other = cluster.nodes
    create(owner, DISK)
    other.guest.run(f"lvchange -ay {DISK}")
    owner.guest.run(f"udevadm settle; lvremove --yes {DISK}")
    create(owner, DISK)
    with running_qemu(owner.guest, f"/dev/{DISK}"):
        page = page_once(cluster, lambda page: states(page, DISK) == {owner.name: "open", other.name: "stale"})
        assert {row["size"] for row in page["contents"]} == {8 << 20}
        assert "resource busy" in other.guest.run(f"lvchange -ay {DISK} 2>&1", check=False).stdout.decode()
        impact = json.loads(owner.guest.run(f"pathfleet impact {owner.name} -o json", check=False).stdout)
        assert impact["destinations"][0]["reasons"][other.name] == "stale-device"
        repair(cluster, "stale-device", other)
        other.guest.run(f"lvchange -ay {DISK}")
        repair(cluster, "volume-active-elsewhere", other)


def test_a_migration_a_clone_and_shared_disks_stay_quiet(cluster: Cluster, webhook: Webhook) -> None:
    _, source, target = cluster.nodes
    earlier = pages_sent(webhook)
    original, clone = OnLun("original", 0), OnLun("clone", 1)
    create(source, DISK)
    create(source, f"{GROUP}/sbd")
    create(source, f"{GROUP}/iso", f"mkfs.ext4 -qF /dev/{GROUP}/iso")
    source.guest.run(f"mkfs.ext4 -qF {original.device} 4M && dd if={original.device} of={clone.device} bs=1M count=4")
    for node, lun in ((source, original), (target, clone)):
        node.guest.run(f"sync; vgchange -ay {GROUP} && {mount(lun.device)}")
        node.guest.run(mount(f"/dev/{GROUP}/iso", "ro", "/mnt/iso"))
        node.guest.run(f"systemd-run --collect --unit=slots sh -c 'exec sleep infinity 3<>/dev/{GROUP}/sbd'")
    both = {source.name: "open", target.name: "open"}
    address = f"tcp:{target.address}:4444"
    try:
        with running_qemu(target.guest, f"/dev/{DISK}", f"-incoming {address}"):
            with running_qemu(source.guest, f"/dev/{DISK}"):
                page = page_once(cluster, lambda page: states(page, DISK) == states(page, f"{GROUP}/sbd") == both)
                assert states(page, f"{GROUP}/iso") == dict.fromkeys(both, "read-only")
                assert not problems(page)
                monitor(source.guest, f"migrate -d {address}")
                block_until(
                    lambda: "running" in monitor(target.guest, "info status"), seconds=HEALTHY_SECONDS, every=3
                )
            source.guest.run(f"udevadm settle; lvchange -an {DISK}")
            assert not problems(page_once(cluster, lambda page: states(page, DISK) == {target.name: "open"}))
        for lun in (original, clone):
            assert not problems(page_once(cluster, lambda page: page["contents"], lun.wwid))
        assert pages_sent(webhook) == earlier
    finally:
        for node, lun in ((source, original), (target, clone)):
            node.guest.run(f"systemctl stop slots; umount {PLACE}")
            node.guest.run(f"dd if=/dev/zero of={lun.device} bs=1M count=4 oflag=direct")


def test_a_failover_after_a_node_is_killed_stays_quiet(cluster: Cluster, webhook: Webhook) -> None:
    reader, next_writer, victim = cluster.nodes
    earlier = pages_sent(webhook)
    volume = f"{GROUP}/data"
    create(victim, volume, f"mkfs.ext4 -qF /dev/{volume} && {mount(f'/dev/{volume}')} && sync")
    next_writer.guest.run(f"lvchange -ay {volume}")
    page_once(cluster, lambda page: states(page, volume) == {next_writer.name: "active", victim.name: "mounted"})
    power.off(victim.guest)
    try:
        next_writer.guest.run(mount(f"/dev/{volume}"))
        page_once(cluster, lambda page: states(page, volume) == {next_writer.name: "mounted"})
    finally:
        power.on(victim.guest)
        victim.guest.run(installation.PRELOAD)
        log_in(victim)
    victim.guest.run("until systemctl -q is-active etcd; do sleep 1; done", deadline=120)
    reader.until(cluster.all_optimal(), HEALTHY_SECONDS)
    assert not problems(page_once(cluster, lambda page: not page["contents-unknown"]))
    assert pages_sent(webhook) == earlier
