"""An admin who runs the printed remedies of a `Stepped` cluster, until it is OK or none is left.

The commands, the executors and the agents are the real ones. Only the network between them is left out.
"""

from __future__ import annotations

import asyncio
import re
import shlex
import time
from contextlib import asynccontextmanager
from functools import cached_property

import pytest

from pathfleet.api.client.client import Client, Success
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cluster.config import drift
from pathfleet.errors import Unreachable
from pathfleet.lab.host.node import facts_of
from pathfleet.lab.storage import executor
from pathfleet.settings import Settings
from pathfleet.system.maps.multipathd import Multipathd
from tests.truth import hardware
from tests.truth.admin import without_threads
from tests.truth.messages import FAILED_SECONDS
from tests.truth.shell import Shell

#: Commands that change nothing, and the one that hides a problem.
_NO_REMEDY = re.compile(r"pathfleet (node|top|impact|history|doctor|status|maps|causes|config (show|status))\b")
_COMMANDS = 8
#: The time in which the executors apply a new configuration.
_APPLY_SECONDS = 5


class Desk:
    """`retired`: the LUNs that `storage retire` has removed from all nodes before the array did."""

    def __init__(self, cluster, directory, guests, reader, watcher):
        self.retired, self.is_on_demand = [], False
        self._cluster, self._san, self._directory = cluster, cluster.san, directory
        self._guests, self._reader, self._watcher = guests, reader, watcher
        self._wired = {cell: len(paths) for cell, paths in hardware.paths(self._san).items()}

    @cached_property
    def _executors(self):
        states = {node: self._directory / name for name, node in self._san.nodes.items()}
        return {
            node.name: executor.counter(node, state, state / "sys", self._guests.groups)._executor
            for node, state in states.items()
        }

    async def _do(self, node, task):
        answer = await self._executors[node].do(task)
        await self._cluster.agents[node].once()  # a uevent wakes it
        return answer

    async def _facts(self, node):
        return facts_of(self._san.nodes[node], int(time.time()))

    async def _disks(self, node):
        return (await self._facts(node)).disks

    async def _effective(self, node):
        return await drift.effective(Multipathd(self._san.nodes[node].multipathd_socket))

    def _get(self, path, *_):
        """Reply as the API of an agent does, but only about alerts."""
        if path[-1] != "alerts":
            raise Unreachable("no agent runs here")
        return asyncio.run(self._reader.overview())

    def _post(self, path, *_):
        *_, group, name, action = path
        assert (group, action) == ("routes", "test"), path
        return Success(asyncio.run(self._reader.test(name)))

    @asynccontextmanager
    async def _shell(self):
        calls = {"do": self._do, "accept_luns": self._cluster.accept, "facts": self._facts}
        calls |= {"disks": self._disks, "effective": self._effective}
        with pytest.MonkeyPatch.context() as patch, without_threads():
            for name, call in calls.items():
                patch.setattr(ClusterNodes, name, staticmethod(call))
            patch.setattr(Client, "get", staticmethod(self._get))
            patch.setattr(Client, "post", staticmethod(self._post))
            async with Shell(self._cluster, self._directory).running() as shell, asyncio.TaskGroup() as tasks:
                followers = [
                    tasks.create_task(follower_of(node, self._directory).serve()) for node in self._san.nodes.values()
                ]
                yield shell
                for task in followers:
                    task.cancel()

    async def _run(self, line):
        async with self._shell() as shell:
            shell.changed()
            words = shlex.split(line)[1:]
            asks = re.match(r"pathfleet (accept|storage (add|grow|remove|retire|set)) ", line) is not None
            code, output = await shell.types(*words, *["--yes"] * asks)  # the admin confirms the question
            await asyncio.sleep(_APPLY_SECONDS if code == 0 else 0)
        self._watcher.outcome.log.append("\n      | ".join([f"    $ {line}: exit code {code}", *output.splitlines()]))
        return code, output

    async def types(self, line):
        await self._run(line)
        return line

    async def retire(self, lun):
        """Retire a LUN that nothing uses. Its volume group can stay on it."""
        code, _ = await self._run(line := f"pathfleet storage retire {lun.wwid} --force")
        self.retired += [lun] if code == 0 and not self.is_on_demand else []  # a plug-in may attach it again
        return line

    async def declare(self):
        code, output = await self._run("pathfleet fabric on-demand cluster")
        assert code == 0, output
        self.is_on_demand = self._reader.is_on_demand = True

    async def settled(self, step, *, is_ok=False):
        """Judge a cluster in which LUNs may be absent. `is_ok`: nothing has happened that an admin must know."""
        self._watcher.step = step
        await self._cluster.after(1, 25, 35)
        if booting := self._watcher.booting:
            self._requires_errors(self._left())
            await self._cluster.after(max(booting.values()) + 1)
        left = self._left()
        self._watcher.outcome.log.append(f"{step}: {[each.id for each in left]}")
        self._reader.look()
        lost = [each for each in left if each.code == "alert-route-failing" and self._watcher.is_remembered(each)]
        if is_ok and left != lost:
            self._watcher.violated("false alarm", str([each.id for each in left]))
        self._requires_errors(left)
        for lun in self.retired:
            if hosts := [name for name, node in self._san.nodes.items() if lun.wwid in node.kernel.maps]:
                self._watcher.violated("retired LUN returns", f"{lun.name} has a map on {hosts}")

    def _requires_errors(self, problems):
        errors = [cell for each in problems if each.severity == "error" for cell in each.cells]
        for each in self._guests.outages.values():
            if not any(each.host in cell.nodes and each.wwid in cell.luns for cell in errors):
                self._watcher.violated("no error", f"{each.lun} has no path under {each.user} on {each.host}")

    def _left(self):
        """Return the problems that are not OK without a mute, except those of the cabling and the zoning."""
        problems = self._cluster.live.document().problems
        return [
            each for each in problems if (each.plugin != "OK" or each.mute) and not self._watcher.is_built_in(each)
        ]

    async def follow_remedies(self):
        """Run the commands of each problem in their order, and those that a refusal names, until it has ended."""
        ran, named = [], []
        self._reader.chat.repair()
        if failed_io := [problem for problem in self._left() if problem.code == "io-failed"]:
            for problem in failed_io:
                await self._run(*_commands(problem.remedy))
            self._reader.acknowledged.update(self._guests.failures)
            await self._cluster.after(1, 1, FAILED_SECONDS + 10, 1, examines=False)
        while left := self._left():
            printed = [*named, *(line for each in left if not each.mute for line in _commands(each.remedy))]
            line = next((each for each in printed if each not in ran), None)
            if line is None or len(ran) == _COMMANDS:
                what = [f"{each.id}{' (muted)' if each.mute else ''}: {each.remedy}" for each in left]
                self._watcher.violated("dead end", f"{ran} leave {what}")
                return
            ran.append(line)
            code, output = await self._run(line)
            named = _commands(output) if code else []
            await self.settled(line)
        if ran:
            self._watcher.outcome.procedures["ways out"] += 1
            self._keeps_the_rest()

    def _keeps_the_rest(self):
        """No remedy may take a path from a guest."""
        for (host, lun), paths in hardware.paths(self._san).items():
            kernel = self._san.nodes[host].kernel
            has_disk = lun.wwid in kernel.maps or lun.wwid in kernel.nvme.readable()
            if self._guests.runs(host, lun) and not (has_disk and len(paths) == self._wired[host, lun]):
                self._watcher.violated("harmful remedy", f"{lun.name} on {host} has {len(paths)} paths")


def follower_of(node, directory):
    """Return the part of a host's executor that applies the configuration. It needs a running `Shell`."""
    settings = Settings(
        node=node.name,
        store=f"sqlite://{directory}/desk.db",
        state_directory=str(directory / node.name),
        multipathd_socket=node.multipathd_socket,
    )
    return executor.follower_of(settings, node.sysfs)


def _commands(text):
    return [each for each in re.findall(r"`(pathfleet [^`]*)`", text) if not _NO_REMEDY.match(each)]
