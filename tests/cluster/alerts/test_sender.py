"""Alerts of a cluster: one message for a failure and one for its end, whatever fails meanwhile."""

from __future__ import annotations

import asyncio
import os
import re
import time
from collections import Counter
from functools import partial
from pathlib import Path
from random import Random

import pytest

from pathfleet.core.alerts import record, routes
from pathfleet.core.alerts.record import Message, Record
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report import node as node_report
from pathfleet.core.wire import wire
from pathfleet.store import change_file
from pathfleet.store.sqlite.engine import SQLiteStore
from pathfleet.system.alerts.deliver import NotDelivered, deliver_with
from tests.cluster.alert_cluster import Cluster, cluster
from tests.system.proxmox_node import Node
from tests.truth import timelapse

RUNS = int(os.environ.get("PATHFLEET_ALERT_RUNS", "2"))


@pytest.mark.parametrize("seed", range(RUNS), ids="seed-{}".format)
@pytest.mark.system
def test_a_broken_switch_is_one_message_and_its_repair_another(seed: int, tmp_path: Path) -> None:
    """The sending node dies, the store loses its quorum, and the mail server is down for an hour."""

    async def story() -> Cluster:
        random = Random(seed)
        async with cluster(tmp_path) as here:
            here.is_mail_down = random.random() < 0.5
            here.is_broken = True
            first = here.nodes["node1"].nerves
            first.uses_left = random.randrange(30)
            await here.pass_time(random.uniform(0, 200), step=10)
            here.is_store_lost = True
            await here.pass_time(random.uniform(0, 400), step=20)
            here.is_store_lost = False
            here.is_mail_down = True
            await here.pass_time(1800, step=150)
            first.is_dead = True
            await here.boot("node1")
            here.is_broken = False
            await here.pass_time(1800, step=150)
            here.is_mail_down = False
            await here.pass_time(2400, step=150)
            return here

    found = timelapse.run(story())
    for messages in (found.mails, found.hooks):
        copies = Counter(message for message in messages if "Switch" in message[1])
        assert sorted(title.partition(", and ")[0] for _, title in copies) == [
            "[cluster of node1] Resolved: Switch 1 of fabric A is down",
            "[cluster of node1] warning: 16 nodes run on half their paths. Switch 1 of fabric A is down",
        ]
        # only a node that died before it could write the server's OK causes a repetition
        assert copies.total() <= 3
        # alerts that began in one message can end in several
        told = Counter()
        for _, title in {*messages}:
            told["Resolved: " in title] += 1 + sum(map(int, re.findall(r", and (\d+) more$", title)))
        assert told[True] == told[False]


def test_a_route_that_hangs_delays_no_other_and_is_reported_there(tmp_path: Path) -> None:
    async def story() -> None:
        async with cluster(tmp_path) as here:
            for node in here.nodes.values():

                async def deliver(route, message, works=node.alerts.deliver):
                    if route.url.startswith("mailto") and here.is_mail_down:
                        await asyncio.sleep(25)
                        raise NotDelivered("the service did not respond")
                    await works(route, message)

                node.alerts.deliver = deliver
            file = await here.observer.read(record.FILE)
            waiting = [
                Message(f"<{n}@x>", "begin", "error", int(time.time()), "Down", "x", ("mail", "hook")) for n in "123"
            ]
            await here.observer.swap(
                record.FILE, record.encode(Record(messages=tuple(waiting))), file and file.revision
            )
            here.is_mail_down = True
            await here.pass_time(1, step=1)
            assert [name for name, _ in here.hooks] == ["<1@x>", "<2@x>", "<3@x>"]
            assert not here.live.view.problems(time.time())
            await here.pass_time(900, step=30)
            assert [title for _, title in here.hooks[3:]] == [
                "[cluster of node1] warning: Alerts do not reach the notification target mail"
            ]
            here.is_mail_down = False
            await here.pass_time(1200, step=60)
            assert sorted(here.mails) == sorted(here.hooks)
            assert here.mails[-1][1] == "[cluster of node1] Resolved: Alerts do not reach the notification target mail"

    timelapse.run(story())


def test_without_a_route_alerts_count_as_reported_at_the_times_of_their_messages(tmp_path: Path) -> None:
    async def story(name: str) -> list[tuple[list[str], int]]:
        (tmp_path / name).mkdir()
        async with cluster(tmp_path / name) as here:
            if name == "without":
                file = await here.observer.read(routes.FILE)
                await here.observer.swap(routes.FILE, None, file.revision)
            found = []
            for step in range(14):
                here.is_broken = 0 < step < 8
                await here.pass_time(1, step=35)
                found.append(([*here.nodes["node1"].alerts.reported()], len(here.hooks)))
            return found

    sent, unsent = (timelapse.run(story(name)) for name in ("with", "without"))
    assert [ids for ids, _ in unsent] == [ids for ids, _ in sent]
    assert {(len(ids), messages) for ids, messages in sent} == {(0, 0), (1, 1), (0, 2)}


@pytest.mark.parametrize(("returns", "end"), [(True, "Resolved"), (False, "No longer expected")])
def test_the_silence_of_a_node_without_multipathd_ends(returns: bool, end: str, tmp_path: Path) -> None:
    info = node_report.content(node_report.NodeInfo(Daemon.NOT_RUNNING, 1, node_report.Versions()))

    async def story() -> list[str]:
        bare = SQLiteStore(tmp_path / "cluster.db", node="bare", online_seconds=100)
        async with cluster(tmp_path) as here, bare:

            async def reports() -> None:
                await bare.alive()
                await bare.put(node_report.KEY, wire.stamp(info, int(time.time())))

            await reports()
            await here.pass_time(400, step=130)
            if not returns:
                await here.observer.forget("bare")
            for _ in range(5):
                if returns:
                    await reports()
                await here.pass_time(1, step=45)
            return [title.partition("] ")[2] for _, title in here.hooks]

    assert timelapse.run(story()) == ["warning: bare does not report", f"{end}: bare does not report"]


def test_alerts_do_not_recover_while_the_store_is_lost(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    async def story() -> tuple[bool, bool]:
        async with cluster(tmp_path) as here:
            here.is_store_lost = True
            here.live.file_changes += 1
            await here.nodes["node1"].alerts.step()  # before the agent has noticed
            assert "alerts-fail" in caplog.text
            await here.pass_time(1, step=5)
            meanwhile, here.is_store_lost = "alerts-recovered" in caplog.text, False
            await here.pass_time(1, step=5)
            return meanwhile, "alerts-recovered" in caplog.text

    with caplog.at_level("INFO", "pathfleet.cluster.alerts.sender"):
        assert timelapse.run(story()) == (False, True)


@pytest.mark.system
def test_the_next_node_hands_over_what_the_first_one_cannot(tmp_path: Path) -> None:
    """The first node passes `proxmox:` to Apprise, as release 0.4 does."""
    proxmox = Node()

    async def story() -> Record:
        async with cluster(tmp_path) as here:
            second = here.nodes[sorted(here.nodes)[1]]
            second.alerts.deliver = partial(deliver_with, proxmox.do)
            chosen = routes.encode({"pve": routes.Route(routes.PROXMOX)})
            await change_file(second.store, routes.FILE, lambda _: chosen)
            here.is_broken = True
            await here.pass_time(200, step=5)
            return second.alerts.record

    known = timelapse.run(story())
    assert [got.subject for got in proxmox.got] == [
        "[cluster of node1] warning: 16 nodes run on half their paths. Switch 1 of fabric A is down"
    ]
    assert (known.messages, known.routes["pve"].failing) == ((), None)
