"""Failed I/O beside a release for which it ends after 15 minutes."""

import time

import pytest

from pathfleet.agent.use import publisher
from pathfleet.core.doctor.diagnosis import acceptance
from pathfleet.core.doctor.mutes import FOREVER
from pathfleet.core.report.users import GUEST, User, Users
from pathfleet.lab.fabric.faults import inflict, relieve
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
                await publisher._publish(host.store, Users(users=(guest,)))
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


def test_incidents_are_one_problem_beside_release_0_6_and_their_acknowledgment_outlasts_its_upgrade():
    def failed_io(cluster, name):
        view = cluster.hosts[name].live.view
        return [problem for problem in view.problems(time.time()) if problem.code == "io-failed"]

    async def story(cluster):
        await passes(cluster, 30)
        inflict(cluster.san, "full", "vm1")
        await passes(cluster, 60)
        relieve(cluster.san, "full", "vm1")
        inflict(cluster.san, "break", "array1")
        await passes(cluster, 180)
        relieve(cluster.san, "break", "array1")
        await passes(cluster, 120)
        (old,), (new,) = failed_io(cluster, "pve1"), failed_io(cluster, "pve2")
        assert (old.id, old.nodes, old.luns) == (new.id, new.nodes, new.luns)

        cluster.mute(acceptance(new, cluster.hosts["pve2"].live.view.examined(time.time()), FOREVER, "checked"))
        await passes(cluster, 30)
        assert all(problem.mute for name in cluster.hosts for problem in failed_io(cluster, name))
        messages = len(cluster.sent)
        cluster.versions["pve1"] = None
        await passes(cluster, 120)
        assert {bool(problem.mute) for problem in failed_io(cluster, "pve1")} == {True}
        assert len(failed_io(cluster, "pve1")) > 1
        assert [sent for sent in cluster.sent[messages:] if sent.event == "begin"] == []

    run(story, FC, ("0.6", None, None))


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
