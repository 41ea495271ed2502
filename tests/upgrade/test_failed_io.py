"""Failed I/O beside a release for which it ends after 15 minutes."""

import time

import pytest

from pathfleet.agent import users
from pathfleet.core.doctor.mutes import FOREVER
from pathfleet.core.doctor.problems import acceptance
from pathfleet.core.report.users import GUEST, User, Users
from pathfleet.lab.faults import inflict, relieve
from tests.truth.site import FC
from tests.upgrade.mixed import run

pytestmark = pytest.mark.system
ALERT = "io-failed:cluster"


async def passes(cluster, seconds, step=30):
    """Let time pass, with the tasks of the agents that follow users."""
    for _ in range(seconds // step):
        await cluster.after(step, step)
        for name, host in cluster.hosts.items():
            guest = User(GUEST, f"VM {name}", frozenset(host.snapshot.devices), "first")
            async with host.store:
                await users._publish(host.store, Users(users=(guest,)))
            if host.version is None:
                columns, mutes = host.live.view.matrix.columns, host.live.files.mutes
                host.collector.failures.unchecked.see_cluster(name, columns, mutes, time.time())


def shown(cluster, name):
    return [(problem.severity, *problem.nodes) for problem in cluster.hosts[name].live.view.problems(time.time())]


async def until_warning(cluster):
    await passes(cluster, 30)
    inflict(cluster.san, "break", "array1")
    await passes(cluster, 180)
    relieve(cluster.san, "break", "array1")
    await passes(cluster, 1140)
    assert (shown(cluster, "pve1"), shown(cluster, "pve2")) == ([], [("warning", "pve2", "pve3")])


def test_neither_an_older_node_nor_its_upgrade_repeats_the_alert():
    async def story(cluster):
        await until_warning(cluster)
        cluster.versions["pve1"] = None
        await passes(cluster, 180)
        assert shown(cluster, "pve1") == [("warning", "pve2", "pve3")]
        assert (cluster.told("begin")[ALERT], cluster.told("end")[ALERT], cluster.opened) == (1, 1, set())
        assert "] Not repeated: " in cluster.sent[-1].title

    run(story, FC, ("0.5", None, None))


def test_an_acknowledgment_holds_after_an_older_node_has_deleted_it():
    async def story(cluster):
        await until_warning(cluster)
        view, now = cluster.hosts["pve2"].live.view, time.time()
        cluster.mute(acceptance(*view.problems(now), view.examined(now), FOREVER, "checked"))
        await passes(cluster, 30)
        cluster.mute()
        await passes(cluster, 60)
        assert shown(cluster, "pve2") == []

    run(story, FC, ("0.5", None, None))
