"""Who judges the facts of the nodes: the agent, or the command."""

import asyncio
import json
from threading import Event

import pytest
from msgspec.structs import replace

from pathfleet.api.client.ask import Asker
from pathfleet.api.client.client import Client
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cli.doctor import examination
from pathfleet.lab.fabric.faults import inflict
from pathfleet.settings import load
from tests.cli.commands import run_beside
from tests.lab.demos import running
from tests.patience import until


@pytest.mark.system
async def test_the_agent_finds_the_same_as_the_command_and_relays_no_facts(tmp_path, monkeypatch):
    asked = []

    def get(client, path, *arguments, get=Client.get):
        asked.append(path[-1])
        return get(client, path, *arguments)

    async def doctor():
        asked.clear()
        ran = await run_beside("--config", str(demo.settings_file("pve1")), "doctor", "-o", "json")
        said = json.loads(ran.out)
        problems = [(problem["id"], problem["remedy"]) for problem in said["problems"]]
        return ran.code, said["findings"], said["muted"], said["unexamined"], said["examined"], problems

    async def sees_more(_):
        return True

    monkeypatch.setattr(Client, "get", get)
    async with running(tmp_path, speed=100) as demo:
        inflict(demo.san, "reuse", "vm2")
        inflict(demo.san, "unlisted", "vm3", "pve1")
        inflict(demo.san, "fstab", "vm3", "pve2=disk")
        await until(doctor, lambda found: len(found[1]) > 1 and found[4] == ["pve1", "pve2"])
        of_agent = await doctor()
        assert asked == ["version", "doctor"]
        await run_beside("--config", str(demo.settings_file("pve1")), "accept", "z9z9z9", "--dry-run")
        assert (asked.count("doctor"), asked.count("facts")) == (2, 0)
        monkeypatch.setattr(ClusterNodes, "sees_more_than_agent", sees_more)
        assert await doctor() == of_agent
        assert asked.count("facts") == 2


async def test_root_examines_its_node_itself_unless_the_executor_works(tmp_path, monkeypatch):
    async with running(tmp_path) as demo:
        current = load(demo.settings_file("pve1"))
        monkeypatch.setattr(ClusterNodes, "_is_root_here", lambda _: True)
        assert not await ClusterNodes(current).sees_more_than_agent()
        assert await ClusterNodes(replace(current, executor_socket=str(tmp_path / "none"))).sees_more_than_agent()


def test_an_interrupted_command_does_not_wait_for_the_diagnosis_of_the_agent(monkeypatch):
    released, replies = Event(), []

    async def suits(*_, **__):
        return True

    async def interrupted():
        loop, command = asyncio.get_running_loop(), asyncio.current_task()

        def of_agent(*_, **__):
            loop.call_soon_threadsafe(command.cancel)  # as asyncio does at Ctrl-C
            replies.append(released.wait(10))

        monkeypatch.setattr(Asker, "of_agent", of_agent)
        await examination.diagnose_all(None, None, None)

    monkeypatch.setattr(examination, "_suits_agent", suits)
    with pytest.raises(asyncio.CancelledError):
        asyncio.run(interrupted())
    assert replies == []
    released.set()
