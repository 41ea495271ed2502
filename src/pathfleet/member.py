"""Run a node's agent, the live matrix and the API in one process."""

from __future__ import annotations

import asyncio
import contextlib
import os
import time
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import AbstractAsyncContextManager
from functools import partial
from pathlib import Path

from msgspec.structs import replace

from pathfleet.agent.boot.clock_steps import ClockSteps
from pathfleet.agent.doctor.examination import Examiner, context
from pathfleet.agent.doctor.identities import IdentityWatch
from pathfleet.agent.doctor.last_lvm_scan import LastScan
from pathfleet.agent.fabric.node_ports import PortReader
from pathfleet.agent.fabric.sessions import KnownSessions
from pathfleet.agent.io_errors.watches import (
    read_users_of_errors,
    watch_acknowledgment,
    watch_open_maps,
    watch_unchecked,
)
from pathfleet.agent.logs.watch import LogWatch
from pathfleet.agent.maps.collector import Collector
from pathfleet.agent.maps.on_demand import OnDemand
from pathfleet.agent.maps.own_maps import read_for_command
from pathfleet.agent.report.loop import NOT_COLLECTING, Agent, UeventSource
from pathfleet.agent.report.without_store import OwnReport
from pathfleet.agent.storage.plugin_disks import PluginDisks
from pathfleet.agent.use.contents import ContentsPublisher
from pathfleet.agent.use.last_users import follow_unmounts
from pathfleet.agent.use.publisher import Reader, publish_users
from pathfleet.agent.use.removals import release_unused
from pathfleet.api.alerts.operations import ask_permit, elsewhere
from pathfleet.api.client.exchange import transport_errors
from pathfleet.api.client.forward import Peers
from pathfleet.api.client.relay import Relay
from pathfleet.api.server.operation import Operation
from pathfleet.api.server.server import Server
from pathfleet.api.server.service import Service
from pathfleet.api.use.unused import ask_unused
from pathfleet.cluster.alerts.node_sender import OwnAlerts
from pathfleet.cluster.alerts.sender import ClusterSender
from pathfleet.cluster.alerts.store_failure import StoreFailureAlert
from pathfleet.cluster.config import drift
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.storage import lun_list
from pathfleet.cluster.store.copies import Copies
from pathfleet.cluster.store.tokens import Access, new_secret
from pathfleet.cluster.view.holders import Holders
from pathfleet.cluster.view.live import Live, NoView
from pathfleet.cluster.view.scaled_live import ScaledLive
from pathfleet.core.alerts import clock_steps
from pathfleet.core.doctor.problems.examined import Examined
from pathfleet.core.doctor.rules.failed_io import luns_with_errors
from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.core.maps.listing import (
    Answer,
    with_holds,
    with_io_errors,
    with_other_luns,
    with_size_zero,
    with_stalls,
)
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix.column import Column
from pathfleet.core.matrix.expectation import paths_expected
from pathfleet.core.matrix.leaving import Demand
from pathfleet.core.report.examination import mark
from pathfleet.core.report.node import NodeInfo
from pathfleet.core.report.node_luns import ExpectedLun
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.users import Users
from pathfleet.core.storage.tasks import Examine, ExamineWithoutLvm
from pathfleet.core.use.ended import unusable_luns
from pathfleet.duties import cluster_tasks
from pathfleet.errors import PathfleetError, Unreachable
from pathfleet.features.agent_parts import AgentParts
from pathfleet.features.failover import tasks as failover_tasks
from pathfleet.features.history import tasks as history_tasks
from pathfleet.features.load import tasks as load_tasks
from pathfleet.features.load.api import metrics as load_metrics
from pathfleet.features.lookup.api import lun_below
from pathfleet.features.lookup.device_names import DeviceNames
from pathfleet.routes import OPERATIONS
from pathfleet.settings import Settings
from pathfleet.store import open_store
from pathfleet.store.common.extras import LargeStore, extras
from pathfleet.system.alerts.deliver import deliver_with
from pathfleet.system.alerts.standby import Standby
from pathfleet.system.facts.examine import examine, signs
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.maps.uevents import Uevent
from pathfleet.system.process import memory
from pathfleet.system.process.supervise import Body
from pathfleet.system.services.executor import Executor, instead_of_executor, is_enabled
from pathfleet.system.services.sd_notify import Notifier
from pathfleet.system.use.guest_watch import GuestWatch
from pathfleet.system.use.users import LunUsers


class Member:
    """A node of the cluster. `agent` runs all of it. `operations` are those of the API.

    `tidy` frees memory after an examination. Without a `standby`, each alert starts a new program.
    Simulated `users` bring the `watch` that they read.
    """

    def __init__(
        self,
        settings: Settings,
        collector: Collector,
        *,
        uevents: Callable[[], AbstractAsyncContextManager[UeventSource]],
        notifier: Notifier,
        operations: Iterable[Operation] = OPERATIONS,
        users: Reader | None = None,
        watch: GuestWatch | None = None,
        tidy: Callable[[], None] = memory.release,
        standby: Standby | None = None,
    ) -> None:
        self._settings = settings
        self._state = Path(settings.state_directory)
        self._executor = Executor(Path(settings.executor_socket))
        #: The tasks of the agent by name: those that need the open store, and those that go on without it.
        self._on_store: dict[str, Body] = {}
        self._beside: dict[str, Body] = {}
        self._on_own_values: list[Callable[[Mapping[str, bytes]], None]] = []
        self._failures = collector.failures
        self._traffic = collector.traffic
        self._looked = asyncio.Event()
        if users is None:
            sysfs = Sysfs(Path(settings.sysfs))
            ask = self._executor.do_in_thread
            watch = GuestWatch(ask, self._state, collector.boot[0])
            users = LunUsers(sysfs.root, ask, self._unusable_luns, ask_tables=ask, watch=watch).read
            self._beside["unmounts"] = partial(follow_unmounts, self._failures.last_users, self._snapshot, sysfs)
        if watch:
            self._beside["guest-states"] = lambda: watch.follow(
                own_report.may_pause_guests, own_report.read_again, self._looked
            )
        own_report = OwnReport(
            lambda: self.agent,
            collector.failures,
            partial(self._read_users, users),
            lambda: self._log.current,
            with_size_zero=lambda: self._examiner.with_size_zero,
            has_disk=lambda disk: bool(collector.sysfs.size_bytes(disk)),
        )
        self._beside["pathless"] = partial(
            collector.pathless.follow_kernel, self._snapshot, self._executor.do, self._wake
        )
        self._add_view()
        collector.paths_expected = lambda: paths_expected(self._live.expectations)
        self._plugin_disks: PluginDisks = PluginDisks(
            settings.node,
            platform_of(self._store),
            self._live,
            Sysfs(Path(settings.sysfs)),
            self._state,
            is_new_boot=collector.boot[1],
        )
        self._add_log(collector)
        self._add_alerts(collector, own_report, standby)
        self._add_features(collector)
        self._add_users(collector, own_report, users)
        self._add_examination(collector, tidy)
        self._add_api(collector, operations)
        self.agent: Agent = Agent(
            self._store,
            collector,
            uevents=uevents,
            notifier=notifier,
            on_store=self._on_store,
            beside=self._beside,
            introduce=self._introduce,
            is_outdated=self._server.is_outdated,
            is_large=self._is_large,
            on_alive=self._live.heartbeat,
            on_uevent=self._hear,
            on_demand=OnDemand(
                self._store, users, self._demand, self._plugin_disks.known, self._plugin_disks.has_failed
            ),
            on_snapshot=self._see,
            users=own_report.read_users,
            keep_users=own_report.keep_users,
        )

    def _add_view(self) -> None:
        """Set up the store, the view of the cluster, and the way to the other nodes."""
        settings = self._settings
        self._store = open_store(settings.store_url, node=settings.node, do=self._executor.do)
        if self._store.is_proxmox:
            transport_errors()  # loads the HTTP client, as etcd does: alerts ask other nodes while the store fails
        self._holders: Holders | None = None
        if isinstance(self._store, LargeStore):
            scaled = ScaledLive(self._store, on_own=self._check)
            self._holders = Holders(self._store, scaled, is_reachable=bool(settings.api_public))
        self._live = self._holders.live if self._holders else Live(self._store, on_own=self._check)
        self._live.has_clock_just_stepped = ClockSteps().has_just_stepped
        self._live.copies = Copies(self._state, settings.store_url)
        self._beside["store-copies"] = self._live.copies.keep
        # new at each start, which publishes its hash for the other nodes
        self._secret = new_secret()
        self._peers = Peers(self._live, settings.node, self._secret)
        self._relay = Relay(self._holders, self._peers) if self._holders else None
        self._beside["matrix"] = self._live.keep_judging

    def _add_log(self, collector: Collector) -> None:
        """Set up the tasks that follow and publish the events in this node's journal."""
        self._log: LogWatch = LogWatch(collector, self._executor.do, self._wake)
        self._beside["log"] = self._log.follow
        self._on_store["log-store"] = lambda: self._log.publish(self._store, self.agent.start)

    def _add_alerts(self, collector: Collector, own_report: OwnReport, standby: Standby | None) -> None:
        """Set up the cluster's alerts and other duties, and the alerts that this node sends without the store."""
        senders = self._holders.senders if self._holders else lambda: None
        deliver = partial(deliver_with, self._executor.do, standby=standby)
        store_failure = StoreFailureAlert(
            self._settings.node,
            deliver,
            partial(elsewhere, self._live, self._peers, self._settings.node, senders),
            self._state,
        )
        self._alerts = ClusterSender(self._store, self._live, deliver, store_failure, senders=senders)
        steps = ClockSteps(clock_steps.STEP_SECONDS)
        self._alerts.has_clock_stepped = partial(steps.has_stepped_within, clock_steps.NOTED_SECONDS)
        self._own_alerts = OwnAlerts(
            self._store,
            self._live,
            self._alerts,
            own_report,
            self._state,
            is_large=self._is_large,
            ask_permit=partial(ask_permit, self._holders, self._peers),
            boot=collector.boot[0],
        )
        self._on_store |= cluster_tasks(self._store, self._live, self._alerts, self._holders)
        self._on_store["own-alerts-store"] = self._own_alerts.follow_store
        self._beside["own-maps"] = own_report.keep_maps_current
        self._beside["own-users"] = own_report.keep_users_current
        self._beside["own-alerts"] = self._own_alerts.run
        self._beside["own-alerts-file"] = self._own_alerts.keep
        if standby:
            self._beside["standby"] = partial(standby.run, lambda: self._own_alerts.routes)

    def _add_features(self, collector: Collector) -> None:
        """Set up the optional jobs that have a part in the agent."""
        agent = AgentParts(
            node=self._settings.node,
            state_directory=self._state,
            collector=collector,
            store=self._store,
            live=self._live,
            peers=self._peers,
            holders=self._holders,
            start=lambda: self.agent.start,
            on_store=self._on_store,
            beside=self._beside,
            on_own_values=self._on_own_values,
        )
        self._load = load_tasks.set_up(agent)
        self._history = history_tasks.set_up(agent, self._alerts, self._own_alerts, self._load, lun_below)
        self._pauses = failover_tasks.set_up(agent, self._load)
        self._device_names = DeviceNames(collector, Sysfs(Path(self._settings.sysfs)))

    def _read_users(self, read: Reader, devices: Mapping[str, str]) -> Users:
        users = read(devices)
        if self._load.loads:
            self._load.loads.see_users(users)
        return self._plugin_disks.added_to(users)

    def _add_users(self, collector: Collector, own_report: OwnReport, users: Reader) -> None:
        """Set up the tasks that follow the guests and mounts on the LUNs of this node."""
        contents = ContentsPublisher(self._settings.node, self._columns)
        self._on_store["rivals"] = partial(contents.watch_rivals, own_report.has_new_users.set)
        self._on_store["users"] = partial(
            publish_users,
            self._store,
            self._snapshot,
            own_report.read_users,
            self._plugin_disks.learn_from,
            own_report.has_new_users,
            contents=contents,
            released=lambda: collector.failures.last_users.memory.released,
        )
        unused = partial(ask_unused, self._live, self._relay, self._settings.node)
        self._on_store["removals"] = partial(release_unused, collector, unused, self._wake)
        collector.publishes_detached = True
        self._beside["changed-users"] = own_report.follow_changes
        self._beside["unchecked-users"] = partial(
            watch_unchecked, collector.failures.unchecked, self._settings.node, self._live, self._snapshot, users
        )
        failures = collector.failures
        self._beside["users-of-errors"] = partial(
            read_users_of_errors, failures, self._snapshot, own_report.read_users
        )
        self._beside["acknowledgment"] = partial(watch_acknowledgment, failures, self._settings.node, self._live)
        self._beside["open-maps"] = partial(watch_open_maps, collector.failures, self._executor.do)

    def _add_examination(self, collector: Collector, tidy: Callable[[], None]) -> None:
        """Set up the examinations of this node."""
        self._examiner = Examiner(
            self._store,
            self._facts,
            self._context,
            KnownSessions(self._state, collector.boot[0], self._snapshot, collector.note_logins),
            tidy,
            unasked=partial(self._facts, skip_lvm=True),
            scans=LastScan(self._state),
            has_executor=partial(os.path.exists, self._settings.executor_socket),
            is_executor_enabled=partial(is_enabled, Path(self._settings.sysfs).parent),
        )
        signs_of_change = partial(signs, Path(self._settings.sysfs), Path(self._settings.executor_socket))
        self._on_store["examination"] = partial(self._examiner.run, self._snapshot, signs_of_change, self._misled)
        self._identities = IdentityWatch(self._executor.do, self._examiner.hurry)
        self._on_store["identities"] = self._identities.run

    def _add_api(self, collector: Collector, operations: Iterable[Operation]) -> None:
        """Set up the API, which serves all of the above on the socket and on the network."""
        settings = self._settings
        traffic = collector.traffic
        loads = self._load.loads
        service = Service(
            node=settings.node,
            store=self._store,
            live=self._live,
            maps=self._maps,
            access=Access(self._store, with_copies=self._live.with_copies),
            peers=self._peers,
            executor=self._executor,
            examine=self._examiner.examine,
            effective=partial(drift.effective, Multipathd(settings.multipathd_socket), collector.multipathd.maps),
            disks=partial(lun_list.of_this_node, Path(settings.sysfs)),
            expected=self,
            alerts=self._alerts,
            traffic=traffic,
            relay=self._relay,
            read_maps=self._read_maps,
            settings=settings,
            examine_without_lvm=partial(self._facts, skip_lvm=True),
            own_alerts=self._own_alerts,
            read_ports=PortReader(Sysfs(Path(settings.sysfs)), self._snapshot, collector.traffic).read,
            features=(self._load, self._history, self._pauses, self._device_names),
            read_metrics=partial(load_metrics.read, traffic, loads) if traffic and loads else None,
        )
        self._server = Server(settings, service, self._secret, operations)
        self._beside["api-socket"] = self._server.serve_socket
        self._beside["api"] = self._server.serve_network

    async def prepare(self) -> None:
        """Create the API's certificate before the node publishes its fingerprint."""
        with contextlib.suppress(PathfleetError):  # the server tries again and logs the error
            await self._server.prepare()

    def expected(self) -> tuple[ExpectedLun, ...]:
        """Return the LUNs that this node is expected to have. Raises NotRunning, CannotTell."""
        return self.agent.expected()

    async def accept(self, wwids: Collection[str] | None) -> tuple[ExpectedLun, ...]:
        """Accept the current state of these LUNs, or of all, as expected. Raises PathfleetError."""
        return await self.agent.accept(wwids)

    async def forget_ports(self, ports: tuple[str, ...]) -> None:
        """Stop reporting the target ports of a retired array, until it returns. Raises PathfleetError."""
        await self.agent.forget_ports(ports)

    def _snapshot(self) -> NodeReading | None:
        return self.agent.snapshot

    def _unusable_luns(self) -> frozenset[str]:
        snapshot = self.agent.snapshot
        return unusable_luns(snapshot) if snapshot else frozenset()

    def _columns(self) -> Iterable[Column] | None:
        return self._live.view.matrix.columns.values() if self._live.has_view else None

    def _is_large(self) -> bool:
        return self._holders is not None and self._holders.is_large

    def _introduce(self, info: NodeInfo) -> NodeInfo:
        """Return what the node publishes about itself, with its examination, its certificate and its API."""
        end = extras(self._store).certificate_end()
        return self._server.introduce(replace(info, examined=self._examiner.published_at, store_certificate_end=end))

    def _check(self, stored: Mapping[str, bytes]) -> None:
        self.agent.check(stored)
        self._log.check(stored)
        for check in self._on_own_values:
            check(stored)

    def _see(self, snapshot: NodeReading) -> None:
        self._log.see(snapshot)
        self._device_names.see(snapshot)
        self._looked.set()

    def _hear(self, event: Uevent) -> None:
        self._examiner.hear(event)
        self._identities.hear(event)

    def _wake(self) -> None:
        self.agent.wake()

    def _context(self) -> Examined:
        """Return what the examination of this node needs of the cluster."""
        cluster = context(self._live.files, self._live.expectations, self._live.notes)
        return replace(cluster, known_plugin_luns=frozenset(self._plugin_disks.known()))

    def _demand(self) -> Demand | None:
        """Return what the files say about LUNs on demand, None before they are read."""
        return None if self._live.files.digest == "" else Demand(self._live.notes, self._live.expectations)

    def _misled(self) -> frozenset[str]:
        """Return the marks of the LUNs that have a path to another LUN on any node, if this one holds the view."""
        try:
            return frozenset[str]().union(*(column.misled for column in self._live.view.matrix.columns.values()))
        except NoView:
            return frozenset()

    async def _facts(self, *, skip_lvm: bool = False) -> NodeFacts:
        """Examine this node through the executor. Without one, this process does it and sees less."""
        try:
            return await self._executor.do(ExamineWithoutLvm() if skip_lvm else Examine())
        except Unreachable as error:
            multipathd = Multipathd(self._settings.multipathd_socket)
            facts = await examine(
                self._settings.node, multipathd=multipathd, sysfs=Path(self._settings.sysfs), skip_lvm=skip_lvm
            )
            return instead_of_executor(facts, error)

    def _maps(self) -> Answer:
        """Return the maps that the agent read last."""
        snapshot = self.agent.snapshot or NodeReading(Daemon.NOT_RESPONDING, NOT_COLLECTING)
        found = snapshot.answer(paths_expected(self._live.expectations))
        return self._examined(with_holds(found, snapshot.holds(int(time.time()))))

    async def _read_maps(self) -> Answer:
        found, last = await read_for_command(self._settings), self.agent.snapshot
        holds = last.holds(int(time.time())) if last else {}
        # only the agent has seen when NVMe controllers were lost
        timed = {row.wwid: holds[row.wwid] for row in found.maps if row.nvme and row.wwid in holds}
        return self._examined(with_holds(found, timed))

    def _examined(self, found: Answer) -> Answer:
        failed = luns_with_errors(self._settings.node, self._failures.published, self._live.files.mutes, time.time())
        found = with_io_errors(found, failed)
        if self._traffic:
            found = with_stalls(found, self._traffic.measured.stalled_luns)
        if sizeless := self._examiner.sizeless:
            found = with_size_zero(found, {row.wwid for row in found.maps if mark(row.wwid) in sizeless})
        misled = self._examiner.misled
        return with_other_luns(found, lambda wwid: mark(wwid) in misled) if misled else found
