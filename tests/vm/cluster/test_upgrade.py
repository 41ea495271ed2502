"""Nodes of a real cluster run the package of the last release, and are upgraded during an outage or under I/O."""

import json

import pytest

from pathfleet import __version__
from tests.packaging.building import package_in, released_package
from tests.patience import block_until
from tests.upgrade import previous
from tests.vm import installation
from tests.vm.cluster.cluster import HEALTHY_SECONDS, all_are, say
from tests.vm.cluster.outages import CUT_FABRICS, MOUNT_POINT, PATIENCE_SECONDS, in_use
from tests.vm.cluster.writing import Writer
from tests.vm.guest import target

pytestmark = pytest.mark.usefixtures("shared", "webhook")

LUN = target.wwid(1)
#: The delay of the error about a node that falls silent in an outage. An emulated restart can take longer.
SILENT_SECONDS = 60


def install(cluster, node, package, version):
    """Install a package, and wait until another node has a report from it."""
    installation.replace_package(node.guest, package)
    reported = f"nodes[{node.name!r}]['versions']['pathfleet']"
    cluster.nodes[-1].until(f"str({reported}).startswith({version!r})", HEALTHY_SECONDS)


def restart_seconds(node):
    """Return the time from the last stop of the agent to its first report."""
    lines = node.guest.run("journalctl --unit pathfleet-agent --output short-unix").stdout.decode().splitlines()
    stop = max(float(line.split()[0]) for line in lines if "Stopping pathfleet-agent" in line)
    reports = (float(line.split()[0]) for line in lines if ".loop maps" in line)
    return min(report for report in reports if report > stop) - stop


@pytest.fixture(scope="module")
def old(running):
    """The node with the last release. The test of the outage upgrades it."""
    node = running.nodes[0]
    install(running, node, released_package(previous.COMMIT), previous.VERSION)
    return node


def test_each_release_sees_a_lost_fabric_of_the_other(old, cluster):
    new = cluster.nodes[1]
    for victim, reader in ((old, new), (new, old)):
        victim.guest.run("ip link set fabric-b down")
        reader.until(f"{all_are('degraded', victim.name)} and {all_are('optimal', reader.name)}", HEALTHY_SECONDS)
        causes = json.loads(reader.guest.run("pathfleet causes -o json", check=False).stdout)["causes"]
        assert [victim.name] in [cause["nodes"] for cause in causes]
        victim.guest.run("ip link set fabric-b up")
        reader.until(cluster.all_optimal(), HEALTHY_SECONDS)


def test_each_release_applies_a_change_of_the_other(old, cluster):
    new = cluster.nodes[1]
    new.pathfleet(f"config lun add {LUN} --alias from-new --yes")
    cluster.wait_applied()
    assert b"from-new" in old.guest.run("dmsetup ls").stdout
    old.pathfleet(f"config lun set {LUN} alias=from-old --yes")
    cluster.wait_applied()
    assert b"from-old" in new.guest.run("dmsetup ls").stdout


def test_an_outage_of_the_old_node_is_sent_once_although_it_is_upgraded(old, cluster, webhook, tmp_path):
    package = package_in(tmp_path)
    with in_use(old):
        assert not webhook.errors_about(old)
        old.guest.run(CUT_FABRICS)
        message = webhook.wait_for_error(old)
        assert MOUNT_POINT in message["message"]
        install(cluster, old, package, __version__)
        old.until(all_are("failed", old.name), HEALTHY_SECONDS)
        assert not webhook.has_ended(message)
    block_until(lambda: webhook.has_ended(message), seconds=3 * PATIENCE_SECONDS, every=10)
    seconds = restart_seconds(old)
    say(f"the upgraded agent reported after {seconds:.0f} s")
    first, *further = webhook.errors_about(old)
    kinds = [alert["kind"] for page in further for alert in page["alerts"] if alert["severity"] == "error"]
    assert first == message
    assert kinds == [] or (kinds == ["last-report-failed"] and seconds >= SILENT_SECONDS)


def test_a_writer_notices_nothing_of_an_upgrade(cluster, volume, webhook, tmp_path):
    node, package = cluster.nodes[1], package_in(tmp_path)
    install(cluster, node, released_package(previous.COMMIT), previous.VERSION)
    cluster.wait_applied()
    writer = Writer(node, node.pathfleet(f"storage activate {volume}").split()[-1])
    # a failed path or a reloaded map raises the number of events
    multipathing = "pidof multipathd; dmsetup table; dmsetup info --columns --options name,events"
    with writer.writing():
        writer.goes_on()
        before = node.guest.run(multipathing).stdout
        install(cluster, node, package, __version__)
        cluster.wait_applied()
        cluster.nodes[0].until(cluster.all_optimal(), HEALTHY_SECONDS)
        writer.goes_on()
        assert node.guest.run(multipathing).stdout == before
    say(f"upgraded under I/O: {writer.found()}")
    assert not webhook.errors_about(node)
