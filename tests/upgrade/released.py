"""Agents of the previous release in this process, on hosts of the current lab and in simulated time.

Its source is imported under another name, `pathfleet_COMMIT`. The product keeps its logic.
"""

import copy
import functools
import re
import subprocess
import tempfile
import time
from importlib import import_module
from pathlib import Path

import pytest

from pathfleet.errors import PathfleetError
from tests.truth.stepped import follow_journal
from tests.upgrade.previous import CACHE, COMMIT, REPOSITORY, VERSION, unpack
from tests.vm.image import lock

#: The modules with `MemoryStore` and `Alerts`, and their files. Each release is tested with its own.
_RIGS = {"fakes": "tests/fakes.py", "senders": "tests/cluster/senders.py"}
_IMPORT = re.compile(r'(^ *from |import_module\(f")pathfleet\b', re.MULTILINE)


def old(version, module):
    """Return a module of this source if `version` is None, else the same module of the release."""
    if version is None:
        is_rig = module in _RIGS
        return import_module(_RIGS[module].removesuffix(".py").replace("/", ".") if is_rig else f"pathfleet.{module}")
    assert version == VERSION
    return module_at(COMMIT, module)


def module_at(commit, module):
    """Return a module of the source of any commit."""
    return import_module(f"{_import_package(commit)}.{module}")


def load(version):
    """Import what a `Host` needs. Call it before `timelapse.run`, which changes the clocks of loaded modules."""
    for module in ("lab.demo.demo", "system.alerts.deliver", *_RIGS):
        old(version, module)


@functools.cache
def _import_package(commit):
    """Import the package of a commit, and return its name."""
    name, directory = f"pathfleet_{commit}", CACHE / f"imported-{commit}"
    CACHE.mkdir(parents=True, exist_ok=True)
    with lock(directory):
        if not directory.exists():
            with tempfile.TemporaryDirectory(dir=CACHE) as work:
                _unpack_renamed(commit, name, Path(work)).rename(directory)
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(directory)
        import_module(name)
    return name


def _unpack_renamed(commit, name, directory):
    source = unpack(directory, commit)
    package = (source / "pathfleet").rename(source / name)
    for rig, file in _RIGS.items() if commit == COMMIT else ():
        content = subprocess.check_output(["git", "show", f"{commit}:{file}"], cwd=REPOSITORY)
        (package / f"{rig}.py").write_bytes(content)
    for file in package.rglob("*.py"):
        text = _IMPORT.sub(rf"\g<1>{name}", file.read_text())
        # this finder of 0.7 would answer for the modules of the current source
        file.write_text(text.replace("sys.meta_path.insert(0, OldModules())", ""))
    return source


class Host:
    """The agent of one release on a host of the lab, with its own view and alerts. `directory` has its state."""

    def __init__(self, version, node, directory, memory, deliver):
        self.version, self._deliver = version, deliver
        self._module = module = functools.partial(old, version)
        self._node = copy.copy(node)
        self._node.sysfs = module("lab.host.node").LabSysfs(node.kernel)
        directory.mkdir(exist_ok=True)
        self.store = module("fakes").MemoryStore(node.name, memory)
        self.live = module("cluster.view.live").Live(self.store)
        self.alerts = module("senders").Alerts(self.store, self.live, self._delivered)
        self.collector = module("lab.demo.demo").collector_of(self._node, directory)
        self.collector.hear(module("system.maps.uevents").LOST)
        notifier = module("system.services.sd_notify").Notifier(None)
        self.agent = module("agent.report.loop").Agent(
            self.store, self.collector, uevents=node.uevents, notifier=notifier
        )
        node.channel.listeners[:] = [self.collector, self.agent._publisher.failures]
        self.snapshot = None
        self._log = module("agent.logs.watch").LogWatch(self.collector, ask=None, on_harm=self.agent.wake)
        examination = module("agent.doctor.examination")
        context = lambda: examination.context(self.live.files, {})  # noqa: E731
        known_sessions = module("agent.fabric.sessions").KnownSessions
        sessions = known_sessions(directory, self.collector.boot[0], lambda: self.snapshot)
        self.examiner = examination.Examiner(self.store, self._facts, context, sessions)

    async def publish(self, *, examines=True):
        """Read the host and publish its report."""
        await self.collector.connections_changed()
        await follow_journal(self._node.journal, self._log, self.agent, self.store)
        self.snapshot, _ = await self.agent.once()
        if examines:
            async with self.store:
                await self.examiner.once()

    async def decide(self):
        """Read the store, and send what is due if it is the turn of this node."""
        async with self.store:
            await self.live.read()
            await self.alerts.step()

    def facts(self, now):
        """Return what this release finds on the host."""
        return self._module("lab.host.node").facts_of(self._node, now)

    async def _facts(self):
        return self.facts(int(time.time()))

    async def _delivered(self, route, message):
        try:
            await self._deliver(route, message)
        except PathfleetError as error:
            raise self._module("system.alerts.deliver").NotDelivered(str(error)) from None
