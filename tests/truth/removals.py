"""A chapter of a generated history: admins free, retire, forget and interrupt, while nodes fall silent.

Guests start, stop and move meanwhile. The judge compares the lab before and after each command.
"""

from __future__ import annotations

import asyncio
import re
import shlex
import time
from dataclasses import dataclass
from importlib import import_module

import pytest

from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cluster.alerts.conditions import Conditions
from pathfleet.core.config import configuration
from pathfleet.core.report.users import GUEST, User, Users, guest
from pathfleet.core.storage import storagecfg, tasks
from pathfleet.errors import StoreError, Unreachable
from pathfleet.lab.fabric.faults import inflict
from pathfleet.lab.host.node import facts_of
from pathfleet.lab.storage import executor
from pathfleet.lab.storage.lvm import Groups, Tools, Volume, guest_name
from pathfleet.store.sqlite.engine import SQLiteStore
from tests.fakes import MemoryStore
from tests.truth import hardware
from tests.truth.admin import without_threads
from tests.truth.excuses import Excuse
from tests.truth.remedies import follower_of
from tests.truth.shell import Shell

for _name in ("doctor.accept", "storage.storage"):  # before the time is simulated
    import_module(f"pathfleet.cli.{_name}")

COUNTED = (
    *("freed", "retired", "added", "forgotten", "refused", "refused for a silent guest", "harmed by force"),
    *("interrupted", "killed", "cut off", "half done", "continued", "accepted"),
)
_STEPS = 24
#: The LUNs of storages, and those that a guest uses whole. Admins retire `narrowed` on one node, and format `blank`.
_STORAGES, _WHOLE = ("plain", "wiped"), ("first", "second", "narrowed", "blank")
#: As in docs/troubleshooting.md: killed work is a problem within this time.
_KILLED_SECONDS = 181


def with_luns(content):
    """Return a drawn SAN with at least two hosts, which all have the LUNs of this chapter."""
    hosts, arrays = content["hosts"], content["arrays"]
    luns = [
        {"name": name, "size": "10G", "array": arrays[number % len(arrays)]["name"], "in-use": False}
        for number, name in enumerate((*_STORAGES, *_WHOLE))
    ]
    return content | {"hosts": hosts if hosts[1:] else [*hosts, hosts[0] | {"name": "n2"}], "luns": luns, "zones": []}


@dataclass(eq=False)
class _Guest:
    """A guest with a volume or a whole LUN. `is_reported`: the agent of its `host` has run since it started."""

    number: int
    lun: object
    volume: Volume | None
    host: str | None = None
    is_reported: bool = False

    @property
    def disk(self):
        """The name of its disk in commands and problems."""
        if self.volume:
            return f"{self.lun.name}:vm-{self.number}-disk-0"
        return "newgroup" if self.lun.name == "blank" else self.lun.wwid


def _disk_of(work):
    return {"free": "{STORAGE}:{NAME}", "add": "{GROUP}", "retire": "{WWID}"}[work.kind].format_map(work.names)


class _Process:
    """A command on `host`, with its way to the store and the nodes. Its `fate` comes after so many `moments`.

    There is a moment before and after each change.
    """

    def __init__(self, cluster, executors, shell, host, *, fate, moments):
        self._cluster, self._executors, self._shell = cluster, executors, shell
        self._host, self._fate, self._moments = host, fate, moments
        self.met = None

    async def _moment(self):
        self._moments -= 1
        if self._moments == 0 and self._fate:
            self.met = self._fate
            if self.met != "cut off":
                self._shell.interrupt()
                await asyncio.sleep(0)
        if self.met == "killed":
            raise StoreError("the process is dead")

    async def _change(self, call, *arguments):
        await self._moment()
        answer = await call(*arguments)
        await self._moment()
        return answer

    def _reach(self, node):
        if node not in self._cluster.agents or (self.met == "cut off" and node != self._host):
            raise Unreachable(f"node {node} does not respond")

    def store(self, _, node):
        store = MemoryStore(node, self._cluster.store.memory)
        swap = store.swap
        store.swap = lambda *arguments: self._change(swap, *arguments)
        return store

    async def send(self, node, task):
        self._reach(node)
        if isinstance(task, tasks.READING):
            return await self._executors[node].do(task)
        return await self._change(lambda: _to_its_end(self._do(node, task)))

    async def _do(self, node, task):
        answer = await self._executors[node].do(task)
        await self._cluster.agents[node].once()  # a uevent wakes it
        return answer

    async def accept_luns(self, node, wwids):
        self._reach(node)
        return await self._change(lambda: _to_its_end(self._cluster.accept(node, wwids)))

    async def facts(self, node):
        self._reach(node)
        return facts_of(self._cluster.san.nodes[node], int(time.time()))


async def _to_its_end(work):
    """A node finishes its task, even if the client is gone."""
    task = asyncio.create_task(work)
    try:
        return await asyncio.shield(task)
    finally:
        await asyncio.gather(task, return_exceptions=True)


class Removals:
    """The steps of the chapter, and their judge."""

    def __init__(self, cluster, directory, random, outcome):
        self._cluster, self._san, self._directory = cluster, cluster.san, directory
        self._random, self._outcome, self._counts = random, outcome, outcome.removals
        self._groups, self._guests = Groups(), []
        #: The guests whose disks the lab shows half done, and those for which a command may not have seen its end.
        self._half_done, self._doubtful = set(), set()
        #: Those whose disks a command has changed. The last steps of a retirement do not show in `_has_rest`.
        self._touched = set()
        self._executors = {
            name: executor.counter(node, directory / name, directory / name / "sys", self._groups)._executor
            for name, node in self._san.nodes.items()
        }
        self._shell = Shell(cluster, directory)
        cluster.users = self._users

    async def run(self):
        steps = {self._move: 5, self._stop: 3, self._silence: 3, self._repair: 2, self._forget: 2, self._wait: 1}
        steps |= {self._remove: 10, self._follow_remedy: 1}
        with without_threads():
            async with self._shell.running():
                await self._set_up()
                for step in self._random.choices([*steps], [*steps.values()], k=_STEPS):
                    await step()
                await self._clean_up()

    async def _set_up(self):
        storages, allowed = storagecfg.add("", "multipath", "luns", {"content": "images"}), ""
        for lun in self._san.topology.luns:
            allowed += f"wwid: {lun.wwid}\n\n" * (lun.wwid in self._san.nodes["n1"].kernel.maps)
            if lun.name in _WHOLE:
                self._guests.append(_Guest(101 + len(self._guests), lun, None))
                continue
            values = {"vgname": lun.name, "base": f"luns:{lun.wwid}", "saferemove": f"{lun.name == 'wiped':d}"}
            storages = storagecfg.add(storages, "lvm", lun.name, values | {"shared": "1"})
            group = self._groups.add(lun.name, lun.wwid, lun.size)
            for number in range(101 + len(self._guests), 104 + len(self._guests)):
                volume = Volume(f"vm-{number}-disk-0", 1 << 26, (f"pve-vm-{number}",))
                group.volumes[volume.name] = volume
                self._guests.append(_Guest(number, lun, volume))
        async with MemoryStore("n1", self._cluster.store.memory) as store:
            await store.swap(storagecfg.FILE, storages.encode(), None)
            await store.swap(configuration.FILE, allowed.encode(), None)
        for vm in self._guests:
            self._place(vm, self._random.choice([*self._san.nodes]) if self._random.random() < 0.6 else None)
        await self._after(f"start: { ({vm.number: vm.host for vm in self._guests}) }")
        await self._apply()

    # The lab

    def _device(self, host, lun):
        kernel = self._san.nodes[host].kernel
        return kernel.maps.get(lun.wwid) or kernel.nvme.heads.get(self._san.fabric.lun(lun.name))

    def _file(self, name):
        file = self._cluster.store.memory.files.get(name)
        return file.content.decode() if file else ""

    def _has_data(self, vm):
        group = self._groups.on(vm.lun.wwid)
        return f"vm-{vm.number}-disk-0" in group.volumes if vm.volume else group is None

    def _assets(self, vm, host):
        """Return what a guest needs on a host, now and after its next boot, as far as it exists."""
        entry = configuration.parse(self._file(configuration.FILE)).wwids.get(vm.lun.wwid)
        found = {
            "data": self._has_data(vm),
            "map": self._device(host, vm.lun),
            "entry in the allowlist": entry is not None and host in entry.get("nodes", host).split(","),
        }
        paths = self._san.nodes[host].kernel.by_wwid.get(vm.lun.wwid, ())
        return {name for name, exists in found.items() if exists} | {f"path {path.name}" for path in paths}

    def _has_rest(self, vm):
        """Return whether the lab shows that the removal of a disk is not complete."""
        if vm.volume:
            return vm.volume in self._groups.on(vm.lun.wwid).volumes.values()
        if vm.lun.name == "blank":
            return vm.disk not in self._file(storagecfg.FILE)
        return "entry in the allowlist" in self._assets(vm, "n2")

    def _place(self, vm, host):
        vm.host, vm.is_reported = host, False
        if vm.volume:
            vm.volume.active, vm.volume.guest = {host} - {None}, bool(host)
        for name in self._san.nodes:
            if device := self._device(name, vm.lun):
                device.open = any(other.host == name and other.lun is vm.lun for other in self._guests)

    def _users(self, host, luns):
        """Return what the agent of a host finds."""
        here = [vm for vm in self._guests if vm.host == host]
        for vm in here:
            vm.is_reported = True
        whole = (
            User(GUEST, guest("VM", str(vm.number), guest_name(vm.number)), frozenset([vm.lun.wwid]))
            for vm in here
            if not vm.volume and vm.lun.wwid in luns
        )
        return Users(users=(*Tools(self._groups, self._san.nodes[host].kernel).users(luns).users, *whole))

    async def _apply(self):
        """Let the executors apply the configuration. They also run on a node whose agent has stopped."""
        async with asyncio.TaskGroup() as group:
            nodes = (node for node in self._san.nodes.values() if node.powered and node.daemon.works)
            followers = [group.create_task(follower_of(node, self._directory).serve()) for node in nodes]
            await asyncio.sleep(5)
            for task in followers:
                task.cancel()

    # The steps

    async def _move(self):
        vm, host = self._random.choice(self._guests), self._random.choice([*self._san.nodes])
        if host != vm.host and self._san.nodes[host].powered and {"data", "map"} <= self._assets(vm, host):
            self._place(vm, host)
            await self._after(f"VM {vm.number} runs on {host}")

    async def _stop(self):
        self._place(vm := self._random.choice(self._guests), None)
        await self._after(f"VM {vm.number} is stopped")

    async def _silence(self):
        if (hosts := sorted(self._cluster.agents))[1:]:
            fault, host = self._random.choice(("agent", "agent", "agent", "break", "dead")), self._random.choice(hosts)
            for vm in (vm for vm in self._guests if vm.host == host and fault == "break"):
                self._place(vm, None)
            inflict(self._san, fault, host)
            await self._after(f"{fault} {host}", self._random.choice((2, 30, 30, 400)))
            if self._random.random() < 0.4:
                await self._forget()

    async def _repair(self):
        if self._san.applied:
            fault = self._random.choice(self._san.applied)
            hardware.repair(self._san, fault.fault, fault.component)
            await self._after(f"repair {fault.fault} {fault.component}")

    async def _wait(self):
        await self._after("wait", self._random.choice((200, 4 * 86400)))

    async def _silent(self):
        return sorted((await self._cluster.store.members()).nodes.keys() - self._cluster.agents.keys())

    def _fate(self):
        return self._random.choice((None, None, None, "interrupted", "interrupted", "killed", "killed", "cut off"))

    async def _forget(self):
        if silent := await self._silent():
            code = await self._types(f"pathfleet store forget {self._random.choice(silent)} --yes", fate=self._fate())
            self._counts["forgotten"] += code == 0

    async def _remove(self):
        """Destroy a disk. The admin prefers those whose guest no agent reports."""
        if not (left := [vm for vm in self._guests if self._has_rest(vm)]):
            return
        (vm,) = self._random.choices(
            left, [1 if vm.host in self._cluster.agents else 6 if vm.host else 3 for vm in left]
        )
        force = " --force" * (self._random.random() < 0.1)
        if vm.volume:
            done, line = "freed", f"free {vm.lun.name}:{vm.volume.name} --yes{force}"
        elif vm.lun.name == "blank":
            done, line = "added", f"add lvm new --base {vm.lun.wwid} --vgname {vm.disk} --yes{force}"
        else:
            done, line = "retired", f"retire {vm.disk} --yes{force}" + " --node n2" * (vm.lun.name == "narrowed")
        if self._random.random() < 0.85:
            line += "".join(f" --without {host}" for host in await self._silent())
        code = await self._types(f"pathfleet storage {line}", vm, self._fate())
        self._counts[done] += code == 0

    async def _follow_remedy(self):
        for vm, problem in self._shown().items():
            await (self._continue if self._random.random() < 0.6 else self._accept)(vm, problem)

    async def _continue(self, vm, problem):
        code = await self._types(re.findall("`(.*?)`", problem.remedy)[0] + " --yes", vm)
        self._counts["continued"] += code == 0
        return code == 0

    async def _accept(self, vm, problem):
        self._half_done.discard(vm)
        self._doubtful.discard(vm)
        code = await self._types(re.findall("`(.*?)`", problem.remedy)[-1] + " --yes")
        self._counts["accepted"] += code == 0

    async def _clean_up(self):
        """Without faults and guests, the printed command must finish what is half done."""
        for vm in self._guests:
            self._place(vm, None)
        while self._san.applied:
            await self._repair()
        await self._after("all guests are stopped")
        for vm, problem in self._shown().items():
            if not await self._continue(vm, problem):
                if vm in self._half_done or (vm.disk == vm.lun.wwid and vm in self._touched):
                    self._violated("dead end", problem.remedy)
                await self._accept(vm, problem)

    # The judge

    async def _types(self, line, target=None, fate=None):
        """Run a command about the disk of `target` on any node that reports, judge it, and return its exit code."""
        host = self._random.choice(sorted(self._cluster.agents))
        moments = self._random.randint(1, 14 + 8 * len(self._san.nodes) if "retire" in line else 12 if target else 6)
        process = _Process(self._cluster, self._executors, self._shell, host, fate=fate, moments=moments)
        before = {(vm, name): self._assets(vm, name) for vm in self._guests for name in self._san.nodes}
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("PATHFLEET_NODE", host)
            patch.setattr(SQLiteStore, "from_url", process.store)
            patch.setattr(ClusterNodes, "_send", process.send)
            patch.setattr(ClusterNodes, "accept_luns", process.accept_luns)
            patch.setattr(ClusterNodes, "facts", process.facts)
            code, output = await self._shell.types(*shlex.split(line)[1:])
        code, output = (137, "") if process.met == "killed" else (code, output)
        head = f"{host}$ {line}: {process.met or 'ended'} with {code}"
        self._outcome.log.append("\n      | ".join([head, *output.splitlines()]))
        lost = {place: gone for place, had in before.items() if (gone := had - self._assets(*place))}
        self._judge_harm(line, lost)
        if "Traceback" in output or (process.met == "interrupted") != (code == 130):
            self._violated("wrong end", head)
        if target:
            self._judge_end(target, code, output, process.met, has_changed=bool(lost))
        if lost and "retire" in line:
            await self._apply()
        await self._after(None, _KILLED_SECONDS + 1 if process.met == "killed" else 1)
        return code

    def _judge_harm(self, line, lost):
        for (vm, host), gone in lost.items():
            if vm.host != host:
                continue
            if "--force" in line:
                self._counts["harmed by force"] += 1
            elif not vm.is_reported and (f"--without {host}" in line or host not in self._cluster.live.columns):
                self._outcome.excuses.add(Excuse.NEVER_REPORTED)
            else:
                self._violated("destroyed in use", f"`{line}` took from VM {vm.number} on {host}: {sorted(gone)}")
            self._place(vm, None)

    def _judge_end(self, vm, code, output, fate, *, has_changed):
        self._touched |= {vm} if has_changed else set()
        if fate and code:
            self._counts[fate] += 1
        if code == 0:
            self._half_done.discard(vm)
            self._doubtful.discard(vm)
        elif fate or has_changed:
            self._doubtful.add(vm)
            if not self._has_rest(vm):
                self._half_done.discard(vm)
            elif has_changed:
                self._half_done.add(vm)
                self._counts["half done"] += 1
                if fate == "interrupted" and not ("done: " in output and "to continue, run `" in output):
                    self._violated("silent interruption", vm.disk)
        else:
            self._counts["refused"] += 1
            self._counts["refused for a silent guest"] += vm.host not in (None, *self._cluster.agents)

    def _shown(self):
        """Return the problems about unfinished work, by the guest whose disk they name."""
        live, guests = self._cluster.live, {vm.disk: vm for vm in self._guests}
        problems = [problem for problem in live.document().problems if problem.code == "work-unfinished"]
        works = {f"work-unfinished:{run.work.key}": run.work for run in live.files.runs}
        return {guests[_disk_of(works[problem.id])]: problem for problem in problems}

    async def _after(self, step, seconds=30):
        self._outcome.log += [step] if step else []
        await self._cluster.after(seconds, examines=False)
        shown = self._shown()
        alerts = {condition.id for condition in Conditions(self._cluster.live).current()}
        for vm in self._guests:
            if vm in self._half_done and not (vm in shown and shown[vm].plugin != "OK" and shown[vm].id in alerts):
                self._violated("hidden work", vm.disk)
            if vm in shown and vm not in self._doubtful:
                self._violated("false alarm", shown[vm].title)

    def _violated(self, rule, text):
        self._outcome.violations.setdefault(rule, text)
        self._outcome.log.append(f"VIOLATED {rule}: {text}")
