"""A node is upgraded from release 0.6 while it has no path."""

import asyncio
from random import Random

import pytest

from pathfleet.lab.use.workload import Workload
from tests.truth.deadlines.cases import Scene, _topology, simulate
from tests.truth.deadlines.fleet import Fleet
from tests.upgrade import released

pytestmark = pytest.mark.system


def messages_of_an_outage(programs):
    """Return the messages from the loss of all paths to their repair. Guests and some programs use the LUNs."""

    async def play(directory):
        fleet = Fleet.prepared(_topology("iscsi", retry="queue"), directory)
        scene, host = Scene(fleet, Random(0)), fleet.hosts[0]
        fleet.versions[host] = "0.6"
        async with fleet.running():
            for program in programs:
                Workload(fleet.san, fleet.groups).open(program, "vm1", host)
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

    released.load("0.6")
    return simulate(play, "during the upgrade")


def keys(messages, event):
    return {item.key for message in messages if message.event == event for item in message.alerts}


def test_an_outage_of_guests_is_sent_once():
    (page,), after_repair = messages_of_an_outage(programs=[])
    assert "VM 101" in page.text
    assert keys([page], "begin") <= keys(after_repair, "end")


def test_a_program_that_the_old_release_did_not_see_is_named_in_the_same_alert():
    (page, update), after_repair = messages_of_an_outage(programs=["postgres"])
    assert "postgres" not in page.text
    assert "program postgres" in update.text
    assert keys([page], "begin") == keys([update], "begin") <= keys(after_repair, "end")
