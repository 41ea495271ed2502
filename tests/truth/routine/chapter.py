"""Routine work at an untidy site: no error without harm in the lab, and nothing left to clear."""

import asyncio
import json
import time
from random import Random

import msgspec

from pathfleet.lab.fabric import san_file
from tests.truth import hardware
from tests.truth.deadlines.cases import Scene, simulate
from tests.truth.deadlines.fleet import Fleet
from tests.truth.invariants import Outcome
from tests.truth.routine.acts import ACTS
from tests.truth.routine.sites import HABITS, healthy_site
from tests.truth.shapes import SHAPES
from tests.upgrade import released

_ACTS = 3
_LOOK_SECONDS = 3
#: An agent has read and published a change after this time.
_NOTICED_SECONDS = 15
#: An interruption that is shorter, and fails no I/O, must wake no one.
_FAILOVER_SECONDS = 10
#: After an act, the site is watched for at least the first time, and must be calm within the second.
_WATCHED_SECONDS, _CALM_SECONDS = 30, 180


class Judge:
    """Compares the status of each agent in turn, and all messages, with what the guests suffer."""

    def __init__(self, fleet):
        self.outcome = Outcome(log=fleet.log)
        self.step = "start"
        self._fleet = fleet
        self._problems = set()
        self._judged_messages = 0
        #: By host, when it was last seen running without any connection, and with one or switched off.
        self._cut_off_at, self._connected_at = {}, {}

    def _violated(self, rule, text):
        self.outcome.violations.setdefault(rule, f"after '{self.step}': {text}")
        self._fleet.note(f"VIOLATION {rule}: {text}")

    async def watch(self):
        while True:
            for host in self._fleet.hosts:
                await asyncio.sleep(_LOOK_SECONDS)
                self._fleet.impacts.look()
                await self._look(host)

    async def _ask(self, host, name):
        """Return a document of a host's API, or None while its agent does not run."""
        try:
            return json.loads(await self._fleet.get(host, f"cluster/multipath/{name}"))["data"]
        except OSError:
            return None

    async def _look(self, host):
        if not (status := await self._ask(host, "status?problems=1")):
            return
        problems = {(problem["severity"], problem["id"], problem["title"]) for problem in status["problems"]}
        if problems != self._problems:
            self._fleet.note(f"    {host} shows {sorted(problems)}")
        self._problems = problems
        suffering = {impact.host for impact in self._impacts_since(time.time() - _NOTICED_SECONDS)}
        suffering.update(filter(self._has_waited_for_iscsid, self._fleet.hosts))
        suffering.update(self._judge_late_storage(status))
        for problem in status["problems"]:
            is_first = f"error without harm: {problem['code']}" not in self.outcome.violations
            if problem["severity"] == "error" and suffering.isdisjoint(problem["nodes"]) and is_first:
                self._violated(f"error without harm: {problem['code']}", problem["title"])

    def _judge_late_storage(self, status):
        """Yield the hosts that have just run without their SAN. No guest can start there, so that is never OK."""
        san, now = self._fleet.san, time.time()
        faulty = {node for problem in status["problems"] if problem["plugin"] != "OK" for node in problem["nodes"]}
        for host in self._fleet.hosts:
            has_link = any(map(san.fabric.has_link, san.fabric.nexuses[host]))
            if has_link or not hardware.reports(san.node(host)):
                self._connected_at[host] = now
            else:
                self._cut_off_at[host] = now
            if now - self._connected_at.get(host, now) > _NOTICED_SECONDS and host not in faulty:
                self._violated("OK without storage", host)
            if now - self._cut_off_at.get(host, 0) < _NOTICED_SECONDS:
                yield host

    def _has_waited_for_iscsid(self, host):
        """A restart fails no path, but all I/O waits for the new logins."""
        started = self._fleet.san.node(host).kernel.iscsid_started
        return started is not None and self._fleet.san.clock.now - started < _NOTICED_SECONDS

    def _impacts_since(self, start):
        return [impact for impact in self._fleet.impacts.history if impact.end > start]

    async def _left(self):
        """Return what an admin would have to look at: open alerts, and the summaries that are not OK."""
        opened = {}
        for arrival in self._fleet.received:
            opened |= {alert.key: arrival.message.event != "end" and alert.title for alert in arrival.message.alerts}
        summaries = [await self._ask(host, "summary") for host in self._fleet.hosts]
        return [*filter(None, opened.values()), *(each for each in summaries if not each or each["state"] != "OK")]

    async def until_calm(self, warnings=0):
        """Judge the end of an act, and its messages. Return whether nothing is left of it."""
        deadline = time.time() + _CALM_SECONDS
        await asyncio.sleep(_WATCHED_SECONDS)
        while (left := await self._left()) and time.time() < deadline:  # noqa: ASYNC110 - it polls, as an admin does
            await asyncio.sleep(10)
        if left:
            self._violated("left to clear", left[0])
        self._judge_messages(warnings)
        return not left

    def _judge_messages(self, allowed_warnings):
        arrivals, self._judged_messages = self._fleet.received[self._judged_messages :], len(self._fleet.received)
        begun = [arrival for arrival in arrivals if arrival.message.event == "begin"]
        for page in (arrival for arrival in begun if arrival.message.severity == "error"):
            if not any(map(_is_worth_a_page, self._impacts_since(page.time - _CALM_SECONDS))):
                self._violated("page without harm", page.message.title)
        warnings = [arrival.message.title for arrival in begun if arrival.message.severity != "error"]
        if len(warnings) > allowed_warnings:
            self._violated("needless warning", warnings)


def _is_worth_a_page(impact):
    return impact.has_failed or impact.end - impact.start >= _FAILOVER_SECONDS


def run(seed, *, release=None, habits=None, acts=None):
    """Return the outcome of a history. `habits` and `acts` replace the drawn ones. All agents can have a `release`."""
    random, shape = Random(f"routine {seed}"), [*SHAPES][seed % len(SHAPES)]
    drawn_habits = [habit for habit in HABITS if random.random() < 0.4]
    site = healthy_site(shape, Random(f"site {seed}"), drawn_habits if habits is None else habits)
    transport = site["arrays"][0].get("transport")
    possible = [name for name, act in ACTS.items() if transport in act.transports or not act.transports]
    drawn_acts = random.sample(possible, _ACTS)
    if release:
        released.load(release)

    async def play(directory):
        fleet = Fleet.prepared(san_file.expand(msgspec.convert(site, san_file.TopologyFile)), directory)
        fleet.log.append(f"routine {seed}, {shape}: {site}")
        fleet.versions = dict.fromkeys(fleet.hosts, release)
        async with fleet.running():
            return await _work(Scene(fleet, random), drawn_acts if acts is None else acts, site["luns"][-1]["hosts"])

    return simulate(play, f"in the routine of history {seed}")


async def _work(scene, acts, hosts):
    """Do one act after the other, until one leaves something behind."""
    judge = Judge(scene.fleet)
    await scene.start()
    scene.fleet.spawn(judge.watch())
    if await judge.until_calm():
        for name in acts:
            judge.step, scene.victim = name, scene.random.choice(hosts)
            scene.fleet.note(f"ACT {name}")
            await ACTS[name].do(scene)
            if not await judge.until_calm(ACTS[name].warnings):
                break
    return judge.outcome
