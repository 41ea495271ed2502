"""Debian's fence_mpath removes the key of a node, which keeps running. No advice may stop the node that takes over."""

import json
import re
from types import SimpleNamespace

import pytest

from tests.patience import block_until
from tests.remedies.printed import commands_in
from tests.vm import following
from tests.vm.cluster import cluster as clusters
from tests.vm.cluster import outages
from tests.vm.cluster.cluster import say
from tests.vm.guest.target import TARGET, wwid

#: A fenced node logs nothing about a file system to which it does not write.
BUSY, IDLE = wwid(1), wwid(2)
LUNS = BUSY, IDLE
#: Two writers page within this time.
DEADLINE_SECONDS = 60


@pytest.fixture(scope="module")
def cluster():
    with clusters.started("trixie", nodes=2, more=("fence-agents-mpath", "e2fsprogs")) as started:
        clusters.assemble(started)
        started.array.run(f"mkdir -p $(cat {TARGET}/dbroot)/pr")  # for reservations
        started.nodes[0].until(started.all_optimal(), clusters.HEALTHY_SECONDS)
        yield started


def fence(action, node):
    """Return the command that registers or removes the key of a node, which is its number."""
    devices = ",".join(f"/dev/mapper/{lun}" for lun in LUNS)
    return f"fence_mpath --action {action} --plug {node.number} --devices {devices} --power-timeout 120"


def register(node):
    node.guest.put(f"defaults {{\n  reservation_key 0x{node.number}\n}}\n".encode(), "/etc/multipath/conf.d/key.conf")
    node.guest.run(f"multipathd reconfigure && udevadm settle && {fence('on', node)}")


def mount(node, lun):
    node.guest.run(f"mkdir -p /mnt/{lun} && mount /dev/mapper/{lun} /mnt/{lun} && {write(lun)}")


def write(lun):
    return f"dd if=/dev/zero of=/mnt/{lun}/file bs=4k count=1 conv=fsync && sync"


def until(node, command, holds):
    """Return the document of a command once a condition holds."""

    def ask():
        return node.guest.run(f"pathfleet {command} -o json", check=False).stdout

    printed = block_until(
        ask, lambda text: text and holds(json.loads(text)), seconds=outages.PATIENCE_SECONDS, every=5
    )
    return json.loads(printed)


def until_problem(node, code):
    def with_code(status):
        return [problem for problem in status["problems"] if problem["code"] == code]

    (problem,) = with_code(until(node, "status", with_code))
    say(f"{problem['title']}. First step: {problem['action']}. {problem['remedy']}")
    return problem


def test_no_first_step_stops_the_survivor(cluster):
    survivor, victim = cluster.nodes
    for node in cluster.nodes:
        register(node)
    for lun in LUNS:
        victim.guest.run(f"mkfs.ext4 -qF -E lazy_itable_init=0,lazy_journal_init=0,nodiscard /dev/mapper/{lun} 8M")
        mount(victim, lun)
    with outages.routed(cluster) as webhook:
        for lun in LUNS:
            until(survivor, f"status {lun}", lambda page: "/mnt/" in json.dumps(page["contents"]))
        survivor.guest.run(fence("off", victim))
        assert victim.guest.run(write(BUSY), check=False).code
        assert f"/mnt/{BUSY} ext4 rw" in victim.guest.get("/proc/mounts").decode()

        mount(survivor, BUSY)
        failure = until_problem(survivor, "io-failed")
        survivor.guest.run(f"sleep {DEADLINE_SECONDS}")
        say(survivor.pathfleet("status --details", check=False))
        for message in webhook.messages():
            say(f"{message['title']}\n{message['message']}")
        assert "two-writers" not in str([webhook.messages(), until(survivor, "status", bool)["problems"]])
        assert f"reboot {victim.name}" in until_problem(survivor, "io-failed")["action"]
        assert survivor.name not in failure["action"] + failure["remedy"]

        mount(survivor, IDLE)
        problem = until_problem(survivor, "two-writers")
        pages = block_until(
            lambda: [message for message in webhook.messages() if "two-writers" in str(message["alerts"])],
            seconds=outages.PATIENCE_SECONDS,
            every=2,
        )
        say(f"{pages[0]['title']}\n{pages[0]['message']}")
        assert IDLE in problem["id"]
        first_step, *_ = commands_in(problem["remedy"])
        assert commands_in(pages[0]["message"])[0] == first_step == f"mpathpersist --in -k /dev/mapper/{IDLE}"
        following.run(SimpleNamespace(machine=survivor.guest), first_step)
        assert {*re.findall(r"(?m)^\s+0x(\w+)", survivor.guest.run(first_step).stdout.decode())} == {
            str(survivor.number)
        }
        for message in webhook.messages():
            assert not re.search(
                f"(?i)(stop using it on|reboot) {survivor.name}|on {survivor.name}, stop", str(message)
            )
        survivor.guest.run(f"{write(BUSY)} && {write(IDLE)}")
