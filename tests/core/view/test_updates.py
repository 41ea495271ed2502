"""A view keeps what an update does not change. After any history, it must show the same as a fresh one."""

from copy import deepcopy
from functools import cache
from random import Random

import msgspec
import pytest
from msgspec.structs import replace

from pathfleet.core.config import configuration
from pathfleet.core.doctor import mutes
from pathfleet.core.doctor.diagnosis import problems
from pathfleet.core.fabric import windows
from pathfleet.core.report import detail, fabric, notes, report, users
from pathfleet.core.view.view import View
from pathfleet.core.wire.wire import stamp
from pathfleet.errors import NotFound
from tests.core.fabric.published import HOSTS
from tests.core.fabric.san import Fault, San, topology

START = 1_800_000_000
#: Problems follow users, names and times of reports only after this time, unless matrix or causes change too.
RULES_SECONDS = 10
DEMO = topology("demo")
LUNS = [lun.wwid for lun in DEMO.luns[:3]]
FAULTS = [
    *(Fault("break", part) for part in ("switch-a", "switch-b", "pve1-hba0", "pve2-hba1")),
    Fault("break", DEMO.arrays[0].controllers[0].name),
    Fault("logout", "pve3-hba0"),
    Fault("marginal", "pve4-hba1"),
]
UNMAPPED = frozenset([Fault("unmap", "pve2", DEMO.luns[0].name)])
#: These depend on when a view first saw something.
HISTORY = {"since", "settled", "steady-since", "background", "took-last-path", "harm-once"}


@cache
def observed(faults):
    san = San(DEMO, faults)
    return {host: san.values(host, START) for host in HOSTS}


class Cluster:
    """The content of a store. Each of the `EVENTS` changes it for one host, or for all."""

    def __init__(self, seed):
        self.random = Random(seed)
        self.now = self.latest = START
        self.faults = frozenset()
        self.online = dict.fromkeys(HOSTS, True)
        self.watched = 0
        self.files, self.values = {}, {}
        self.sizes, self.names, self.ports, self.guests = ({host: {} for host in HOSTS} for _ in range(4))
        self.outages = {host: [] for host in HOSTS}
        self.publish(*HOSTS)

    def pass_time(self, seconds):
        self.now += seconds
        self.latest = max(self.latest, self.now)

    def publish(self, *hosts):
        if self.now < self.latest:
            self.pass_time(RULES_SECONDS)
        for host in hosts:
            contents = {key: msgspec.json.decode(value) for key, value in observed(self.faults)[host].items()}
            for wwid, size in self.sizes[host].items():
                contents[report.KEY]["maps"][wwid]["size"] = size
            contents[detail.KEY] = {"maps": {wwid: {"name": name} for wwid, name in self.names[host].items()}}
            contents[fabric.KEY] |= {"watched": self.watched, "outages": self.outages[host]}
            for (end, field), value in self.ports[host].items():
                for port in contents[fabric.KEY][end][: 2 if field == "adapter" else 1]:
                    port[field] = value
            for content in contents.values():
                content.pop("time", None)
            self.values[host] = {key: stamp(content, self.now) for key, content in contents.items()}
            self.values[host][users.KEY] = users.encode(self.guests[host].values(), 0)
            self.online[host] = True

    def some_hosts(self, host):
        return self.random.choice([HOSTS, HOSTS, [host]])

    def unmap(self, _):
        # never beside another fault, because its cause then depends on which one came first
        self.faults = UNMAPPED
        self.publish(*HOSTS)

    def fail(self, host):
        if self.faults == UNMAPPED:
            self.repair(host)
        self.faults |= {self.random.choice(FAULTS)}
        self.publish(*self.some_hosts(host))

    def repair(self, host):
        hosts = HOSTS if self.faults == UNMAPPED else self.some_hosts(host)
        self.faults = frozenset()
        self.publish(*hosts)

    def flap(self, host):
        connections = self.random.choice([(0, 1), (2, 3), (0,)])
        hosts = self.some_hosts(host)
        for start in range(self.now - 60 * self.random.randint(1, 3), self.now, 60):
            for name in hosts:
                self.outages[name].append(fabric.Outage(connections, start, start + 10))
        self.publish(*hosts)

    def recable(self, host):
        end, field, value = self.random.choice(
            [
                ("initiators", "name", f"0x21aa00000000000{host[-1]}"),
                ("initiators", "switch", 7),
                ("initiators", "adapter", "0000:01:00"),
                ("initiators", "fabric", "0x1000000000000007"),
                ("targets", "name", "0x5000000000000007"),
                ("targets", "group", 7),
            ]
        )
        hosts = self.some_hosts(host) if end == "targets" else [host]
        for name in hosts:
            self.ports[name] = {(end, field): value}
        self.publish(*hosts)

    def resize(self, host):
        self.sizes[host][self.random.choice(LUNS)] = self.random.choice([1, 2]) << 30
        self.publish(host)

    def rename(self, host):
        self.names[host][self.random.choice(LUNS)] = self.random.choice(["db", "web", None])
        self.pass_time(RULES_SECONDS)
        self.publish(host)

    def start_guests(self, host):
        # a single guest would label its LUN, and an outage keeps that label
        luns = frozenset([self.random.choice(LUNS)])
        for name in (f"VM {host[-1]}01", f"VM {host[-1]}02"):
            self.guests[host][name] = users.User(users.GUEST, name, luns)
        self.pass_time(RULES_SECONDS)
        self.publish(host)

    def stop_publishing_connections(self, host):
        connections = self.values[host].get(fabric.KEY)
        self.pass_time(100)
        self.publish(*HOSTS)
        if connections:
            self.values[host][fabric.KEY] = connections

    def fall_silent(self, host):
        self.online[host] = False

    def leave(self, host):
        self.online.pop(host, None)
        self.values[host] = {}

    def wait(self, _):
        self.pass_time(self.random.choice([10, 10, 100, 200]))

    def wait_long(self, _):
        self.now = self.latest = self.latest + self.random.choice([590, 3590, 3 * 86400])
        self.publish(*HOSTS)

    def wait_days(self, _):
        self.pass_time(86400)
        self.publish(*HOSTS)

    def step_back(self, host):
        if self.now < self.latest:
            return
        # a report from further in the future stays in doubt until the next one
        self.now = self.latest - self.random.choice([20, 170])
        # a flapping that has expired returns only with the next news
        self.watched += 1
        self.publish(host)

    def configure(self, host):
        line = self.random.choice([f"nodes {host}", "paths-expected 6", "alias db"])
        self.write(configuration.FILE, f"wwid: {self.random.choice(LUNS)}\n\t{line}\n".encode())

    def note(self, _):
        subject = self.random.choice(["fabric:A", "switch:A/1", f"lun:{LUNS[0]}"])
        replaced = {cause.id.partition(":")[2]: self.now for cause in self.fresh().fabric.causes(self.now).causes}
        written = self.random.choice([notes.Notes(names={subject: "blue"}), notes.Notes(replaced=replaced)])
        self.write(notes.FILE, notes.encode(written))

    def mute(self, _):
        code = self.random.choice(["part-down", "size-differs", "node-not-reporting"])
        self.write(mutes.FILE, mutes.encode([mutes.Mute(code, self.now + 100, "known")]))

    def open_window(self, host):
        part = self.random.choice(["fabric:A", f"node:{host}"])
        try:
            window = self.fresh().fabric.completed(windows.Window(1, (part,), "", self.now, self.now + 100, "work"))
        except NotFound:
            return
        self.write(windows.FILE, windows.encode([window], self.now))

    def remove_files(self, _):
        self.files = {}

    def write(self, name, content):
        self.files = self.files | {name: content}

    EVENTS = (
        *(fail, repair, flap, publish, wait) * 2,
        *(fail, unmap, recable, resize, rename, start_guests, fall_silent, leave, wait_long, step_back),
        *(configure, note, mute, open_window, remove_files, stop_publishing_connections),
    )
    #: Some results are kept only during a series of similar events.
    MIXES = (
        EVENTS,
        EVENTS,
        (flap, recable, wait_long),
        (flap, *[wait_days] * 3),
        (recable, fall_silent, publish),
        (flap, note, remove_files),
        (wait, stop_publishing_connections, fail),
    )

    def updated(self, view, taken):
        """Give a view what differs from the `taken` values."""
        if view.files.contents != self.files:
            view.take_files(self.files, 0)  # long ago, because only a view that saw a change waits for its rollout
        view.online = dict(self.online)
        view.take({host: values for host, values in self.values.items() if values != taken.get(host)})
        view.update(self.now)
        return view

    def fresh(self):
        return self.updated(View(), {})


def without_history(value):
    if isinstance(value, dict):
        return {key: without_history(item) for key, item in value.items() if key not in HISTORY}
    if isinstance(value, list | tuple):
        return [without_history(item) for item in value]
    if isinstance(value, str):
        return value.replace(" Not settled yet.", "")
    return value


def impact(view, part):
    try:
        return view.fabric.effect([part])
    except NotFound:
        return None


def shown(view, now):
    answers = {part: impact(view, part) for part in ("fabric:B", "node:pve1")}
    answers |= {"weaknesses": view.fabric.weaknesses, "windows": view.fabric.all_windows()}
    graph = view.fabric.graph(view.fabric.stored_notes)
    answers |= {"parts": graph.parts, "targets": graph.targets}
    status = view.status(now)
    for kind in ("causes", "problems", "advice"):  # ties are in the order in which their nodes joined
        answers[kind] = {entry.id: entry for entry in getattr(status, kind)}
    answers["harm"] = [replace(harm, problems=sorted(harm.problems)) for harm in status.harm]
    return msgspec.to_builtins(status) | msgspec.to_builtins(answers)


@pytest.mark.parametrize("seed", range(21))
def test_an_updated_view_equals_a_fresh_one_and_leaves_its_original(seed):
    cluster = Cluster(seed)
    events = Cluster.MIXES[seed % len(Cluster.MIXES)]
    view, taken = cluster.fresh(), dict(cluster.values)
    then, original = cluster.now, shown(view, cluster.now)
    for _ in range(30):
        event, host = cluster.random.choice(events), cluster.random.choice(HOSTS)
        print(event.__name__, host)
        event(cluster, host)
        noticed = deepcopy(view.noticed)
        updated = cluster.updated(view.copy(), taken)
        answers = shown(updated, cluster.now)
        assert without_history(answers) == without_history(shown(cluster.fresh(), cluster.now))
        without_shortcuts = problems(updated.examined(cluster.now))
        assert {problem.id for problem in without_shortcuts} == answers["problems"].keys()
        assert (shown(view, then), view.noticed) == (original, noticed)
        if cluster.random.random() < 0.8:  # else the next copy must not inherit anything from this one
            view, taken = updated, dict(cluster.values)
            then, original = cluster.now, answers
