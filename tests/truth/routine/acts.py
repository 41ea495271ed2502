"""Routine work on the `Scene` of a fleet, mostly on its `victim`. It runs pathfleet only as the manual asks."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass

from pathfleet.lab.maps.commands import Commands
from pathfleet.lab.use import plugin
from tests.truth.routine.sites import OLD_ARRAY, OLD_LUN, SPARE

#: Between two steps of an admin. The longest outlasts the delay of a warning.
_PAUSES = (0, 5, 45, 45, 150)
#: multipathd has checked each path after this time.
_CHECKED_SECONDS = 25


async def _on_each_host(scene, lun, step):
    scene.fleet.note(f"{step.__name__.strip('_')} {lun.lun.name}")
    seconds = scene.random.choice((0, 4))
    for host in lun.lun.hosts:
        scene.fleet.impacts.look()
        step(scene.fleet.san.node(host), lun)
        await asyncio.sleep(seconds)


def _switch_guests(scene, host, luns, *, on):
    scene.fleet.note(f"{'start' if on else 'stop'} the guests of {host} on {[lun.name for lun in luns]}")
    for lun in luns:
        scene.fleet.san.node(host).kernel.set_open(lun.wwid, is_open=on)
        scene.fleet.impacts.switch(host, lun, on=on)
    scene.fleet.impacts.look()


def _detach_namespace(node, lun):
    """The target announces it, so the kernel removes the disks."""
    plugin.unmap(node, lun)
    plugin.delete_disks(node, lun)


async def remove_lun(scene):
    """Remove the unused LUN from the array and the hosts, in any order."""
    array, lun = scene.fleet.san.topology.arrays[0], scene.fleet.san.fabric.lun(SPARE)
    steps = [_detach_namespace] if array.transport == "nvme-tcp" else [plugin.unmap, plugin.delete_disks]
    steps += [] if array.native else [plugin.remove_map]
    first, *others = scene.random.sample(steps, len(steps))
    scene.fleet.faulty_parts.add(SPARE)
    await _on_each_host(scene, lun, first)
    for step in others:
        await asyncio.sleep(scene.random.choice(_PAUSES))
        await _on_each_host(scene, lun, step)


async def use_and_remove_lun(scene):
    """Present a LUN, run a guest on it, and remove both. A namespace may still hold its disks, so it is retired."""
    lun = scene.fleet.san.fabric.lun(SPARE)
    await _on_each_host(scene, lun, plugin.attach)
    await asyncio.sleep(5)
    _switch_guests(scene, scene.victim, [lun.lun], on=True)
    await asyncio.sleep(40)
    _switch_guests(scene, scene.victim, [lun.lun], on=False)
    await asyncio.sleep(scene.random.choice((5, 40)))
    await remove_lun(scene)
    if scene.fleet.san.topology.arrays[0].transport == "nvme-tcp":
        await asyncio.sleep(scene.random.choice(_PAUSES))
        scene.fleet.note(f"retire {SPARE}")
        await scene.fleet.admin.types(f"storage retire {lun.wwid} --yes", on=scene.victim)


async def disconnect_array(scene):
    """End the iSCSI sessions or NVMe connections to an unused array, now and for later boots."""
    scene.fleet.inflict("manual", [OLD_ARRAY])
    await _on_each_host(scene, scene.fleet.san.fabric.lun(OLD_LUN), plugin.remove_map)
    scene.fleet.inflict("logout", [OLD_ARRAY])


async def shut_down(scene, host):
    """Stop the guests of a host, and then the host. Return their LUNs."""
    luns = [lun for lun in scene.fleet.san.topology.luns if scene.fleet.impacts.runs(host, lun)]
    _switch_guests(scene, host, luns, on=False)
    await asyncio.sleep(scene.random.choice((1, 40)))
    await scene.fleet.power_off(host, cleanly=True)
    return luns


async def reboot(scene, *, away=(30, 200, 200, 780), late=(0, 20, 45, 140)):
    """Reboot cleanly. The links come up `late`, one after the other, and then the guests start."""
    fleet, host = scene.fleet, scene.victim
    first, *others = cables = scene.cables(host)
    luns = await shut_down(scene, host)
    await asyncio.sleep(scene.random.choice(away))
    if seconds := scene.random.choice(late):
        fleet.inflict("break", cables)
    await fleet.boot(host)
    if seconds:
        await asyncio.sleep(seconds)
        fleet.note(f"the links of {host} come up")
        fleet.repair("break", [first])
        await asyncio.sleep(scene.random.choice((0, 15)))
        fleet.repair("break", others)
    await asyncio.sleep(5)
    _switch_guests(scene, host, luns, on=True)


async def restart_iscsid(scene):
    """Restart it as often as a flapping port fails."""
    for _ in range(3):
        scene.fleet.note(f"restart iscsid on {scene.victim}")
        scene.fleet.san.node(scene.victim).restart_iscsid()
        scene.fleet.impacts.look()
        await asyncio.sleep(scene.random.uniform(20, 45))


async def restart_multipathd(scene):
    scene.fleet.note(f"restart multipathd on {scene.victim}")
    scene.fleet.inflict("dead", [scene.victim])
    await asyncio.sleep(scene.random.uniform(1, 4))
    scene.fleet.repair("dead", [scene.victim])


async def restart_agents(scene):
    for host in scene.fleet.hosts:
        await scene.fleet.restart(host, after=scene.random.uniform(0, 10))


async def restart_controller(scene, number=-1):
    name = scene.fleet.san.topology.arrays[0].controllers[number].name
    scene.fleet.note(f"restart {name}")
    scene.fleet.inflict("break", [name])
    await asyncio.sleep(45)
    scene.fleet.repair("break", [name])


async def update_controllers(scene):
    await restart_controller(scene, 0)
    await asyncio.sleep(_CHECKED_SECONDS)
    await restart_controller(scene, 1)


async def step_clock(scene):
    """Set a wrong time, and correct it."""
    for offset in (scene.random.choice((-3600, -300, 300, 3600)), 0):
        scene.fleet.note(f"the clock of {scene.victim} is off by {offset:+} s")
        scene.fleet.clock_offsets[scene.victim] = offset
        await asyncio.sleep(scene.random.uniform(15, 45))


async def grow_lun(scene):
    """Grow a LUN in use on the array, and then its map on one host after the other."""
    san = scene.fleet.san
    lun = next(lun for lun in san.fabric.luns.values() if lun.lun.in_use)
    scene.fleet.note(f"grow {lun.lun.name}")
    san.fabric.resize(lun.lun.name, 2 * lun.size)
    for host in lun.lun.hosts:
        await asyncio.sleep(scene.random.uniform(5, 25))
        Commands(san.node(host).daemon).answer(f"resize map {lun.wwid}", uid=0)


@dataclass(frozen=True)
class Act:
    """`warnings`: how many may be sent. `transports`: those with which it is possible, if not with all."""

    do: Callable
    warnings: int = 0
    transports: tuple = ()


ACTS = {
    "remove-lun": Act(remove_lun, warnings=1),
    "use-and-remove-lun": Act(use_and_remove_lun, warnings=1),
    "disconnect-array": Act(disconnect_array, transports=("iscsi", "nvme-tcp")),
    "reboot": Act(reboot),
    "restart-iscsid": Act(restart_iscsid, transports=("iscsi",)),
    "restart-multipathd": Act(restart_multipathd),
    "restart-agents": Act(restart_agents),
    "update-controllers": Act(update_controllers),
    "step-clock": Act(step_clock, warnings=1),  # the clocks do differ, and the step can end the delay of that alert
    "grow-lun": Act(grow_lun),
}
