"""What else is wrong during an outage. Each function starts the agents, and returns when the outage may begin."""

import asyncio
from functools import partial

from pathfleet.cluster.store import store_files
from pathfleet.core.config.rollout.stages import LOCK
from tests.truth.deadlines.fleet import HANGING, REFUSING
from tests.truth.deadlines.store import Failure
from tests.truth.routine import acts
from tests.upgrade import previous


async def nothing(scene):
    await scene.start()


async def flapping(scene, periods):
    period = scene.random.choice(periods)
    cable = scene.random.choice(scene.cables(scene.bystander()))

    async def flap():
        while True:
            scene.fleet.inflict("break", [cable])
            await asyncio.sleep(period / 2)
            scene.fleet.repair("break", [cable])
            await asyncio.sleep(period / 2)

    await scene.start()
    scene.fleet.note(f"{cable} flaps with a period of {period} s")
    scene.fleet.spawn(flap())
    await asyncio.sleep(scene.random.uniform(0, max(period, 30)))


async def _fail_store(scene, hosts):
    """Let the store fail long before the outage, just before it, with it, or just after its start."""
    failure = scene.random.choice([*Failure])
    lead_seconds = scene.random.choice([130, 20, 0, 0, -8])

    async def fail():
        await asyncio.sleep(max(0, -lead_seconds))
        scene.fleet.note(f"the store {failure.value} on {', '.join(hosts)}")
        for host in hosts:
            scene.fleet.stores[host].failure = failure

    await scene.start()
    scene.fleet.spawn(fail())
    await asyncio.sleep(max(0, lead_seconds))


async def failed_store(scene):
    await _fail_store(scene, scene.fleet.hosts)


async def victim_without_store(scene):
    await _fail_store(scene, [scene.victim])


async def _silence(scene, hosts):
    await scene.start()
    for host in hosts:
        scene.fleet.kill(host)
    await asyncio.sleep(scene.random.choice([0, 10, 40]))


async def silent_agent(scene):
    await _silence(scene, [scene.bystander()])


async def silent_senders(scene):
    *senders, scene.victim = scene.fleet.hosts
    await _silence(scene, senders[: scene.random.randint(2, len(senders))])


async def late_reports(scene):
    host = scene.random.choice([scene.victim, scene.bystander()])
    seconds = scene.random.choice([10, 15, 20])
    await scene.start()
    scene.fleet.note(f"the reports of {host} are {seconds} s late")
    scene.fleet.spawn(scene.fleet.stores[host].delay_reports(seconds))
    await asyncio.sleep(seconds)


async def clock_offsets(scene):
    for host in (scene.victim, scene.bystander()):
        offset = scene.random.choice([-3600, -300, -45, 20, 45, 300, 3600])
        scene.fleet.clock_offsets[host] = offset
        scene.fleet.note(f"the clock of {host} is off by {offset:+} s")
    await scene.start()


async def stepped_clocks(scene):
    """Set all clocks: during an earlier outage, before its end is sent, or around the start of the outage."""
    seconds = scene.random.choice([-86_400, -3600, -400, -45, 45, 400, 3600, 86_400])

    def step():
        scene.fleet.note(f"all clocks are set by {seconds:+} s")
        scene.fleet.clock_offsets.update(dict.fromkeys(scene.fleet.hosts, seconds))

    await scene.start()
    loop = asyncio.get_running_loop()
    if scene.random.random() < 0.5:
        loop.call_later(scene.random.uniform(0, 25), step)
        await asyncio.sleep(scene.random.uniform(0, 15))
        return
    loop.call_later(scene.random.uniform(30, 120), step)
    scene.fleet.note(f"cut off {scene.victim} for 70 s")
    scene.fleet.inflict("break", scene.cables(scene.victim))
    await asyncio.sleep(70)
    scene.fleet.repair("break", scene.cables(scene.victim))
    await asyncio.sleep(200)
    last_events = {item.key: sent.message.event for sent in scene.fleet.received for item in _of_paths(sent.message)}
    assert set(last_events.values()) == {"end"}, "the first outage has no end, which would hide the next one"


def _of_paths(message):
    return [item for item in message.alerts if item.kind == "node"]


async def emptied_store(scene):
    """Let the store lose its database, all files, or their contents. The agents may restart before they notice."""
    loss = scene.random.choice(["its database", "its database", "its files", "the contents of its files"])
    await scene.start()
    if scene.random.random() < 0.5:
        for host in scene.fleet.hosts:
            scene.fleet.spawn(scene.fleet.restart(host, after=0))
        await asyncio.sleep(2)
    scene.fleet.note(f"the store loses {loss}")
    scene.fleet.has_lost_files = True
    if loss == "its database":
        scene.fleet.delete_database()
    else:
        async with scene.fleet.open_store() as store:
            for name, file in (await store_files.read(store)).items():
                await store.swap(name, None if loss == "its files" else b"", file.revision)
    await asyncio.sleep(scene.random.choice([10, 30, 130]))


async def open_window(scene):
    part = scene.random.choice(["fabric:B", f"node:{scene.bystander()}", f"node:{scene.victim}"])
    await scene.start()
    despite_guests = "--force" if part.startswith("node:") else ""
    await scene.command(f"maintenance start {part} --for 1h --reason update --yes {despite_guests}")
    if part == "fabric:B":
        scene.fleet.inflict("break", ["switch-b"])
    await asyncio.sleep(scene.random.uniform(0, 30))


async def rollout(scene):
    async def keep_nodes_waiting():
        """Take one turn after the other, as the further nodes of a larger cluster would."""
        async with scene.fleet.open_store() as store:
            while True:
                async with store.lock(LOCK, wait_seconds=600):
                    await asyncio.sleep(30)

    await scene.start()
    scene.fleet.spawn(keep_nodes_waiting())
    await scene.command("config set max_polling_interval=20 --yes")
    await asyncio.sleep(scene.random.uniform(5, 30))
    assert await scene.fleet.admin.problems("rollout")


async def second_route(scene, url):
    """Add a route that fails. It may be busy with an earlier outage of another node."""
    scene.fleet.route_urls["chat"] = url
    await scene.start()
    if scene.random.random() < 0.5:
        host = scene.bystander()
        scene.fleet.note(f"cut off {host}")
        scene.fleet.inflict("break", scene.cables(host))
        await asyncio.sleep(scene.random.uniform(10, 70))


async def unreachable_route(scene):
    """Let a firewall drop what the first sender, the victim, or both send to the route."""
    sender = scene.fleet.hosts[0]
    scene.fleet.without_route = scene.random.choice([{sender}, {scene.victim}, {sender, scene.victim}])
    scene.fleet.note(f"the route does not respond to {', '.join(sorted(scene.fleet.without_route))}")
    await scene.start()


async def killed_sender(scene):
    sender, *others = scene.fleet.hosts
    scene.victim = scene.random.choice(others)
    await scene.start()
    asyncio.get_running_loop().call_later(scene.random.uniform(0, 25), scene.fleet.kill, sender)


async def killed_with_lock(scene):
    def kill_first_sender(sender, message):
        if message.severity == "error" and not scene.fleet.killed:
            scene.fleet.kill(sender)

    scene.victim = scene.random.choice(scene.fleet.hosts[1:])
    scene.fleet.before_delivery = kill_first_sender
    await scene.start()


async def restarted_agents(scene):
    """Restart all agents before the alert is sent. A link flaps, so that the alert waits for its diagnosis."""
    await flapping(scene, periods=[8, 12])
    seconds = scene.random.uniform(0, 25)
    for host in scene.fleet.hosts:
        scene.fleet.spawn(scene.fleet.restart(host, after=seconds))


async def _with_release(scene, host, release):
    """Run an earlier release on a host. A link may flap too, so that this release holds its own alerts back."""
    scene.fleet.versions[host] = release
    scene.fleet.note(f"{host} runs {release}")
    if scene.random.random() < 0.5:
        await flapping(scene, periods=[8, 12])
    else:
        await scene.start()


async def old_sender(scene, release):
    sender, *others = scene.fleet.hosts
    scene.victim = scene.random.choice(others)
    await _with_release(scene, sender, release)


async def old_victim(scene, release):
    await _with_release(scene, scene.victim, release)


async def hanging_later_node(scene):
    """Let the only node with a later release stop deciding, while it still reports."""
    host = scene.random.choice([scene.victim, scene.bystander()])
    scene.fleet.later_hosts = {host}
    await scene.start()
    scene.fleet.note(f"{host} runs a later release, and its sender hangs")
    scene.fleet.stores[host].hangs_on_locks = True


async def later_node_without_route(scene):
    host = scene.random.choice([scene.victim, scene.bystander()])
    scene.fleet.later_hosts = scene.fleet.without_route = {host}
    scene.fleet.note(f"{host} runs a later release, and the route does not respond to it")
    await scene.start()


async def during(scene, act, seconds):
    """Begin routine work in the `seconds` before the outage, or just after its start."""
    lead_seconds = scene.random.uniform(-10, seconds)

    async def work():
        await asyncio.sleep(max(0, -lead_seconds))
        await act(scene)

    await scene.start()
    scene.fleet.spawn(work())
    await asyncio.sleep(max(0, lead_seconds))


async def sender_shut_down(scene):
    sender, *others = scene.fleet.hosts
    scene.victim = scene.random.choice(others)
    await scene.start()
    await acts.shut_down(scene, sender)
    await asyncio.sleep(scene.random.choice([0, 40]))


async def rebooted_victim(scene):
    """Let the outage meet guests that have just started, in the time that a boot gives its storage."""
    await scene.start()
    await acts.reboot(scene, away=[30], late=[0, 20])
    await asyncio.sleep(scene.random.uniform(1, 30))


WITH_RELEASE = {
    "previous-sender": partial(old_sender, release=previous.VERSION),
    "previous-victim": partial(old_victim, release=previous.VERSION),
}
#: Leases of etcd expire in real time, so no agent may be killed there.
ON_ETCD = {"stepped-clocks-etcd": stepped_clocks, "emptied-store-etcd": emptied_store}
BACKGROUNDS = {
    "none": nothing,
    "fast-flapping": partial(flapping, periods=[2, 4, 8, 12]),
    "slow-flapping": partial(flapping, periods=[16, 20, 30, 60, 120]),
    "failed-store": failed_store,
    "victim-without-store": victim_without_store,
    "silent-agent": silent_agent,
    "silent-senders": silent_senders,
    "late-reports": late_reports,
    "clock-offsets": clock_offsets,
    "open-window": open_window,
    "rollout": rollout,
    "refusing-route": partial(second_route, url=REFUSING),
    "hanging-route": partial(second_route, url=HANGING),
    "unreachable-route": unreachable_route,
    "killed-sender": killed_sender,
    "killed-with-lock": killed_with_lock,
    "restarted-agents": restarted_agents,
    **WITH_RELEASE,
    "removed-lun": partial(during, act=acts.remove_lun, seconds=60),
    "grown-lun": partial(during, act=acts.grow_lun, seconds=30),
    "clock-step": partial(during, act=acts.step_clock, seconds=20),
    "restarted-iscsid": partial(during, act=acts.restart_iscsid, seconds=10),
    "restarted-multipathd": partial(during, act=acts.restart_multipathd, seconds=5),
    "restarted-controller": partial(during, act=acts.restart_controller, seconds=40),
    "sender-shut-down": sender_shut_down,
    "rebooted-victim": rebooted_victim,
    "hanging-later-node": hanging_later_node,
    "later-node-without-route": later_node_without_route,
    "stepped-clocks": stepped_clocks,
    "emptied-store": emptied_store,
    **ON_ETCD,
}
