"""A `Stepped` cluster whose hosts run different releases, each with its own view and alerts, and its reader."""

from __future__ import annotations

import msgspec

from pathfleet.agent.use import publisher
from pathfleet.core.facts.node_facts import NodeFacts
from tests.truth.messages import Reader
from tests.truth.stepped import Stepped
from tests.upgrade.released import Host


class Releases(Stepped):
    """`versions`: the release of each host that has an earlier one. `deliver` gets the messages of all `hosts`."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.versions, self.hosts, self.deliver = {}, {}, None

    def upgrade(self, name):
        """Install this source on a host. Its agent restarts, if it runs."""
        del self.versions[name]
        self._agents.pop(name, None)

    def facts(self, node, now):
        return msgspec.json.decode(msgspec.json.encode(self.hosts[node.name].facts(now)), type=NodeFacts)

    def _start(self, node, directory):
        host = Host(self.versions.get(node.name), node, directory, self.store.memory, self.deliver)
        self.hosts[node.name] = host
        return host.agent, host.collector, host.store, host.examiner

    async def _publish(self, name, *, examines):
        host = self.hosts[name]
        await host.publish(examines=examines)
        snapshot = host.agent.snapshot
        self._watch_unchecked(name, host.collector, snapshot, host.live if host.version else None)
        report = await self._read_users(name, host.collector, snapshot)
        async with host.store:
            await publisher.publish_last_users(host.store, report)


class ReaderOfReleases(Reader):
    """A reader who also requires that no alert begins twice while the lab stays as it is. `begun`: those so far."""

    def __init__(self, cluster, *arguments):
        super().__init__(cluster, *arguments)
        self.begun, cluster.deliver = set(), self._deliver
        self.chat.repair()

    @property
    def _has_sender(self):
        """Whether an agent of this source runs. What earlier releases send without one cannot change."""
        return self._cluster.agents.keys() - self._cluster.versions.keys()

    async def _send(self):
        before = len(self.mail.told)
        for name in sorted(self._cluster.agents):
            await self._cluster.hosts[name].decide()
        for message in self.mail.told[before:]:
            for item in message.alerts if message.event == "begin" else ():
                alert = item.cause or item.kind, item.severity, item.nodes, item.luns  # releases differ in their ids
                if alert in self.begun and self._has_sender:
                    self._watcher.violated("alert repeated", f"{item.severity} {item.id}")
                self.begun.add(alert)
