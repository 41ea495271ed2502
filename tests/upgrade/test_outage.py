"""A node is upgraded from the previous release while it has no path."""

import asyncio
from random import Random

import pytest

from pathfleet.lab.use.workload import Workload
from tests.truth.deadlines.cases import Scene, _topology, simulate
from tests.truth.deadlines.fleet import Fleet
from tests.upgrade import previous, released

pytestmark = pytest.mark.system


def messages_of_an_outage():
    """Return the messages from the loss of all paths to their repair. Guests and a program use the LUNs."""

    async def play(directory):
        fleet = Fleet.prepared(_topology("iscsi", retry="queue"), directory)
        scene, host = Scene(fleet, Random(0)), fleet.hosts[0]
        fleet.versions[host] = previous.VERSION
        async with fleet.running():
            Workload(fleet.san, fleet.groups).open("postgres", "vm1", host)
            await scene.start()
            fleet.inflict("break", scene.cables(host))
            await asyncio.sleep(90)
            del fleet.versions[host]
            await fleet.restart(host, after=0)
            await asyncio.sleep(90)
            sent = [arrival.message for arrival in fleet.received]
            fleet.repair("break", scene.cables(host))
            await asyncio.sleep(120)
        return sent, [arrival.message for arrival in fleet.received[len(sent) :]]

    released.load(previous.VERSION)
    return simulate(play, "during the upgrade")


def keys(messages, event):
    return {item.key for message in messages if message.event == event for item in message.alerts}


def test_an_outage_of_guests_is_sent_once():
    (page,), after_repair = messages_of_an_outage()
    assert "VM 101" in page.text
    assert "program postgres" in page.text
    assert keys([page], "begin") <= keys(after_repair, "end")
