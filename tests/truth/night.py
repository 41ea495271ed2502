"""A bad night: eight double faults, each from its first message to its last.

`python -m tests.truth.night [NAME…]` prints what a mailbox, a pager and a webhook get.
"""

import argparse
import asyncio
import logging
from functools import partial
from random import Random

from tests.truth.deadlines.cases import Scene, _topology, simulate
from tests.truth.deadlines.fleet import WORKING, Fleet
from tests.truth.deadlines.store import Failure

#: After this time, a warning has been sent.
_WARNED_SECONDS = 150
#: I/O is queued for a minute, so only the second outage fails it.
_SHORT_SECONDS, _LONG_SECONDS = 45, 100
#: Failed I/O is an error for 15 minutes.
_MORNING_SECONDS = 1100
_MAILBOX, _PHONE = "mailto://mail.example.com", "ntfy://phone"


async def _for(scene, seconds, fault, parts, value=""):
    scene.fleet.note(f"{fault} {' '.join(parts)} {value}".strip())
    scene.fleet.inflict(fault, parts, value)
    await asyncio.sleep(seconds)
    scene.fleet.note(f"repair {' '.join(parts)}")
    scene.fleet.repair(fault, parts, value)


async def _within(scene, first, second, *, lead=_WARNED_SECONDS, lag=10):
    """Let the `second` fault begin `lead` seconds after the `first`, and end `lag` seconds before it."""
    seconds, *_ = second
    outer = scene.fleet.spawn(_for(scene, lead + seconds + lag, *first))
    await asyncio.sleep(lead)
    await _for(scene, *second)
    await outer


async def wrong_cable(scene):
    """A switch is in maintenance, and the cable to the other one is pulled."""
    await scene.command("maintenance start switch:A/1 --for 1h --reason firmware --yes")
    await _within(scene, ("break", ["switch-a"]), (_SHORT_SECONDS, "break", ["cable:pve2-hba1"]), lead=40, lag=30)


async def full_pool(scene):
    """A controller restarts, and a pool is full."""
    await _within(scene, ("break", ["array1-ct0"]), (_LONG_SECONDS, "full", ["vm1"]), lead=40)


async def array_off(scene):
    """A link flaps, and the array loses power."""
    for _ in range(4):
        await _for(scene, 6, "break", ["cable:pve3-hba0"])
        await asyncio.sleep(35)
    await _for(scene, _SHORT_SECONDS, "break", ["array1"])


async def crashed_sender(scene):
    """The sending node crashes, and a LUN is unmapped."""
    await scene.fleet.power_off("pve1", cleanly=False)
    await asyncio.sleep(_WARNED_SECONDS + 60)
    await _for(scene, _SHORT_SECONDS, "unmap", ["vm1"], "pve2")
    await asyncio.sleep(120)
    await scene.fleet.boot("pve1")


async def failed_store(scene):
    """The store fails, and a node loses both its ports."""
    for store in scene.fleet.stores.values():
        store.failure = Failure.REFUSES
    await asyncio.sleep(_WARNED_SECONDS + 30)
    await _for(scene, _SHORT_SECONDS, "break", scene.cables("pve2"))
    await asyncio.sleep(120)
    for store in scene.fleet.stores.values():
        store.failure = None


async def other_nic(scene):
    """A switch fails, and then the interface of a node to the other one, until I/O fails."""
    await _within(scene, ("break", ["switch-a"]), (_LONG_SECONDS, "break", ["cable:pve3-hba1"]), lead=15, lag=30)


async def dropped_frames(scene):
    """A port drops frames, and multipathd hangs on a node."""
    await _within(scene, ("hung", ["pve4"]), (110, "drop", ["array1-ct0-p0"]), lead=20)


async def wrong_secret(scene):
    """A controller is down, and the other one rejects the CHAP secret of a node."""
    await _within(scene, ("break", ["array1-ct0"]), (_SHORT_SECONDS, "chap", ["array1-ct1"], "pve2"), lag=40)


SCENARIOS = {
    "wrong-cable": (wrong_cable, "fc"),
    "full-pool": (full_pool, "fc"),
    "array-off": (array_off, "fc"),
    "crashed-sender": (crashed_sender, "fc"),
    "failed-store": (failed_store, "fc"),
    "other-nic": (other_nic, "iscsi"),
    "dropped-frames": (dropped_frames, "fc"),
    "wrong-secret": (wrong_secret, "iscsi"),
}


def fleet_after(name, morning_seconds=_MORNING_SECONDS):
    """Play a scenario, and return its fleet."""
    return fleet_after_scenario(*SCENARIOS[name], morning_seconds)


def fleet_after_scenario(scenario, transport, morning_seconds):
    """Play any function of a scene, and return its fleet."""
    return simulate(partial(_play, scenario, transport, morning_seconds), f"in the scenario {scenario.__name__}")


async def _play(scenario, transport, morning_seconds, directory):
    fleet = Fleet.prepared(_topology(transport, retry="12"), directory)
    fleet.route_urls = {"mail": _MAILBOX, "pager": _PHONE, "webhook": WORKING}
    fleet.only_errors = {"pager"}
    scene = Scene(fleet, Random(0))
    async with fleet.running():
        await scene.start()
        await scenario(scene)
        await asyncio.sleep(morning_seconds)
    return fleet


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", default=[*SCENARIOS])
    parser.add_argument("--morning", type=int, default=_MORNING_SECONDS, help="seconds after the last repair")
    options = parser.parse_args()
    logging.disable(logging.CRITICAL)
    for name in options.names:
        fleet = fleet_after(name, options.morning)
        print(f"===== {name}", *(line for line in fleet.log if " sends " not in line), sep="\n")
        for arrival in fleet.received:
            print(f"--- {arrival.time - fleet.start_time:.0f} s, {arrival.route}: {arrival.message.title}")
            if arrival.route == "mail":
                print(arrival.message.text)


if __name__ == "__main__":
    main()
