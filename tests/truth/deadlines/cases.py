"""One case: an outage before a background. Its seed decides the transport, the queueing, the victim and all times."""

import asyncio
import math
import tempfile
import time
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from functools import partial
from itertools import product
from pathlib import Path
from random import Random

from msgspec.structs import replace

from pathfleet.lab.fabric import san_file
from tests.truth import admin, timelapse
from tests.truth.deadlines import judge
from tests.truth.deadlines.backgrounds import BACKGROUNDS, ON_ETCD, WITH_RELEASE
from tests.truth.deadlines.etcd import EtcdFleet
from tests.truth.deadlines.fleet import Fleet
from tests.truth.deadlines.impacts import DEADLINE_SECONDS
from tests.truth.deadlines.outages import OUTAGES, RETRIES, TRANSPORTS
from tests.upgrade import released

_ARRAYS = {"fc": admin.FC, "iscsi": admin.ISCSI, "nvme": admin.NVME}
_HOSTS = 4
#: After this time, all agents know the SAN, the guests and the routes.
_WARM_UP_SECONDS = 25
#: The time after the repair in which late and needless messages are noticed.
_AFTERMATH_SECONDS = 65
_SCRAPE_SECONDS = 5
#: A duplicate is better than silence, so each node may send one.
_NEEDLESS_LIMIT = _HOSTS
#: The kinds of errors that a background causes. They tell nothing about an outage.
_OF_BACKGROUNDS = ("store", "store-unavailable", "no-quorum", "config-not-applied", "store-file-damaged")
_MEMORY = Path("/dev/shm")


@dataclass(frozen=True)
class Case:
    outage: str
    background: str
    seed: int = 0

    @classmethod
    def numbered(cls, number):
        """Return a case of the sequence that has all pairs with seed 0, then all with seed 1, and so on."""
        pairs = [*product(OUTAGES, BACKGROUNDS)]
        seed, place = divmod(number, len(pairs))
        return cls(*pairs[place], seed)

    def __str__(self):
        return f"--outage {self.outage} --background {self.background} --seed {self.seed}"


@dataclass
class Result:
    """`slowest`: the longest delay of a `message` and of the `metric`. `violations`: the first of each rule."""

    case: Case
    log: list
    slowest: dict = field(default_factory=dict)
    violations: dict = field(default_factory=dict)
    needless: Counter = field(default_factory=Counter)
    judged: int = 0
    excused: int = 0


class Scene:
    """What outages and backgrounds act on. A background may choose another `victim`."""

    def __init__(self, fleet, random):
        self.fleet = fleet
        self.random = random
        self.victim = random.choice(fleet.hosts)

    def bystander(self):
        return self.random.choice([host for host in self.fleet.hosts if host != self.victim])

    def cables(self, host):
        return sorted({f"cable:{nexus.initiator.name}" for nexus in self.fleet.san.fabric.nexuses[host]})

    async def start(self):
        """Start the agents at different times, so that their intervals do not coincide."""
        await self.fleet.add_routes()
        for host in self.random.sample(self.fleet.hosts, len(self.fleet.hosts)):
            await self.fleet.start(host)
            await asyncio.sleep(self.random.uniform(0, 3))
        await asyncio.sleep(_WARM_UP_SECONDS + self.random.uniform(0, 10))

    async def command(self, line):
        self.fleet.note(f"$ pathfleet {line}")
        await self.fleet.admin.types(line)


class _Scraper:
    """Reads `pathfleet_alert` while an impact waits for it."""

    def __init__(self, fleet, random):
        self._fleet = fleet
        self._preferred = random.sample(fleet.hosts, _HOSTS)
        #: By the host of an impact, the times at which the metric had an error.
        self._errors = defaultdict(list)

    def delay(self, impact):
        return min((seen - impact.due for seen in self._errors[impact.host] if seen >= impact.due), default=math.inf)

    async def run(self):
        while True:
            await asyncio.sleep(1)
            self._fleet.impacts.look()
            hosts = {impact.host for impact in self._fleet.impacts.history if self._is_time_for(impact)}
            targets = {host: self._target(host) for host in sorted(hosts)}
            has_error = {target: await self._has_error(target) for target in sorted({*targets.values()})}
            for host, target in targets.items():
                if has_error[target]:
                    self._errors[host].append(time.time())

    def _is_time_for(self, impact):
        """Scrape at intervals, of which one ends in the last second before the deadline."""
        seconds = math.ceil(time.time() - impact.due)
        is_waiting = impact.needs_message and self.delay(impact) == math.inf
        return is_waiting and seconds > 0 and seconds % _SCRAPE_SECONDS == 0

    def _target(self, host):
        """Return a node that must export the impacts on a host: any of this release, if both have the store."""
        fleet = self._fleet
        if fleet.stores[host].failure and host not in fleet.killed:
            return host
        running = (node for node in self._preferred if fleet.san.node(node).powered)
        return next(node for node in running if not (fleet.stores[node].failure or node in fleet.versions))

    async def _has_error(self, host):
        alerts = await self._fleet.scrape(host)
        return any(alert["severity"] == "error" and alert["kind"] not in _OF_BACKGROUNDS for alert in alerts)


def run(case, *, shows_texts=False):
    """Run a case and judge it."""
    if case.background in WITH_RELEASE:
        released.load(WITH_RELEASE[case.background].keywords["release"])
    return simulate(partial(_play, case, shows_texts=shows_texts), f"in the case {case}")


def simulate(play, note):
    """Return the result of `play` for a new directory, in simulated time. An exception gets the `note`."""

    async def aligned(directory):
        asyncio.get_running_loop().ahead -= time.time() % 60  # the same seed rounds times in the same way
        return await play(directory)

    with tempfile.TemporaryDirectory(dir=_MEMORY if _MEMORY.is_dir() else None) as directory, admin.without_threads():
        try:
            return timelapse.run(aligned(Path(directory)))
        except Exception as error:
            error.add_note(note)
            raise


def _topology(transport, retry):
    topology = san_file.load(admin.site(_ARRAYS[transport], hosts=_HOSTS))
    hosts = tuple(host.name for host in topology.hosts)
    luns = tuple(replace(lun, hosts=hosts) for lun in topology.luns)
    return replace(topology, luns=luns, defaults={"no_path_retry": retry})


async def _play(case, directory, shows_texts):
    random = Random(str(case))
    transports = ["iscsi"] if case.background == "restarted-iscsid" else [*_ARRAYS]
    possible = TRANSPORTS.get(case.outage, transports)
    transport = random.choice([name for name in possible if name in transports] or possible)
    retry = random.choice(RETRIES.get(case.outage, ["queue", "12", "2", "fail"]))
    kind = EtcdFleet if case.background in ON_ETCD else Fleet
    fleet = kind.prepared(_topology(transport, retry), directory)
    fleet.log.append(f"{case}: {transport}, no_path_retry {retry}")
    scene = Scene(fleet, random)
    scraper = _Scraper(fleet, random)
    async with fleet.running():
        fleet.spawn(scraper.run())
        await BACKGROUNDS[case.background](scene)
        await OUTAGES[case.outage](scene)
        await asyncio.sleep(_AFTERMATH_SECONDS)
    if shows_texts:
        fleet.log += [f"\n{arrival.message.title}\n{arrival.message.text}" for arrival in fleet.received]
    return _judged(case, fleet, scraper)


def _judge_loss(fleet, result):
    """Require an error about lost files, and only about those."""
    alerts = (alert for sent in fleet.received for alert in sent.message.alerts)
    is_reported = any((alert.kind, alert.severity) == ("store-file-damaged", "error") for alert in alerts)
    if fleet.has_lost_files and not is_reported:
        result.violations["silent loss"] = "no error about the files of the store"
    if is_reported and not fleet.has_lost_files:
        result.violations["false loss"] = "an error about the files of a sound store"


def _judged(case, fleet, scraper):
    result = Result(case, fleet.log)
    for impact in fleet.impacts.history:
        if not impact.needs_message:
            continue
        if judge.is_excused(impact, fleet.killed):
            result.excused += 1
            continue
        result.judged += 1
        delays = {"message": judge.message_delay(impact, fleet.received), "metric": scraper.delay(impact)}
        for output, seconds in delays.items():
            result.slowest[output] = max(seconds, result.slowest.get(output, 0))
            if seconds > DEADLINE_SECONDS:
                when = "never" if seconds == math.inf else f"after {seconds:.0f} s"
                text = f"{impact}, due at {impact.due - fleet.start_time:.0f} s: {when}"
                result.violations.setdefault(f"late {output}", text)
    if not result.judged + result.excused:
        result.violations["empty case"] = "no guest suffered"
    _judge_loss(fleet, result)
    needless = {
        "second page": judge.second_pages(fleet.impacts.history, fleet.received),
        "blame of a sound part": judge.wrong_blames(fleet.san, fleet.faulty_parts, fleet.received),
    }
    for kind, messages in needless.items():
        for message in messages:
            result.needless[kind] += 1
            result.log.append(f"{kind}: {message.title}")
    if result.needless.total() > _NEEDLESS_LIMIT:
        result.violations["storm of messages"] = f"{result.needless.total()} were needless"
    result.log += [f"VIOLATION {rule}: {text}" for rule, text in result.violations.items()]
    return result
