"""From the counters of simulated hosts to causes, impact and the tables of `top`."""

import pytest

from pathfleet.agent.fabric.connections import NodeConnections
from pathfleet.agent.maps.baseline import Baseline
from pathfleet.agent.maps.collector import Collector
from pathfleet.agent.traffic.kept_verdicts import ImpairedFile
from pathfleet.agent.traffic.meter import Traffic
from pathfleet.core.fabric.causes import entries, watch
from pathfleet.core.fabric.causes.successor import successor
from pathfleet.core.fabric.impact.impact import impact
from pathfleet.core.fabric.measured import Measured
from pathfleet.core.fabric.model import graph as graphs
from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.naming import UNPLACED, Names
from pathfleet.core.report import fabric as report
from pathfleet.core.traffic.document import combined
from pathfleet.core.wire.wire import stamp
from pathfleet.errors import CannotTell
from pathfleet.lab.fabric import san_file
from pathfleet.lab.host.connections import LabConnections
from pathfleet.lab.host.traffic import LabCounters
from tests.core.tables import table
from tests.lab.bench import SMALL, Bench


class Host:
    def __init__(self, bench, node, directory=None, counters=None):
        def now():
            return bench.san.clock.now

        self.bench, self.name, self.hangs = bench, node.name, False
        self.counters = counters or LabCounters(node, now)
        self.traffic = Traffic(self.counters, clock=now, wall_clock=now)
        connections = NodeConnections(LabConnections(node.kernel), clock=now)
        self.collector = Collector(
            self,
            sysfs=node.sysfs,
            connections=connections,
            kernel_paths=node.kernel_paths,
            traffic=self.traffic,
            baseline=directory and Baseline(directory / node.name),
        )

    async def maps(self):
        if self.hangs:
            raise CannotTell("multipathd hangs")
        return self.bench.maps(self.name)

    async def version(self):
        return None

    async def reported(self):
        found = await self.collector.collect()
        wwids = tuple(sorted(each.map.uuid for each in found.luns.verdicts))
        lacks = UNPLACED if found.failing else None
        return graphs.ReportedSan(self.name, report.decode(stamp(found.connections, 1)), wwids, lacks=lacks)


class Cluster(Bench):
    def __init__(self, text=SMALL):
        super().__init__(text)
        self.hosts = [Host(self, node) for node in self.san.nodes.values()]
        self.writes = 0

    async def after(self, seconds):
        for host in self.hosts:
            await host.collector.collect()
        for _ in range(seconds // 10):
            self.passes(10)
            self.writes += sum([await host.collector.sample() for host in self.hosts])
        self.graph = build([await host.reported() for host in self.hosts])
        self.seen = watch.follow(None, self.graph, self.san.clock.now)
        return entries.entries(self.seen, self.graph, Names(lambda _: None, {}), self.san.clock.now)

    def impact(self, part):
        return impact(self.graph, [self.graph.parts[part]], self.seen.causes)


@pytest.mark.system
@pytest.mark.parametrize(
    ("lab", "fault", "component", "kind", "evidence"),
    [
        ("demo", "lag", "array1-ct0-p0", "array-port", "slower than its siblings for 1 minute, on 4 nodes"),
        ("demo", "lag", "pve2-hba0", "host-port", "on pve2"),
        ("demo", "lag", "switch-a", "switch", "on 4 nodes"),
        ("demo", "lag", "pve2-hba0>array1-ct0-p0", "connection", "on pve2"),
        ("nvme", "lag", "flash-ct0-p0", "array-port", "on 3 nodes"),
        ("nvme", "lag", "array1-ct0-p0", "array-port", "on 3 nodes"),
        ("demo", "errors", "pve2-hba0", "host-port", "invalid_crc_count"),
        ("demo", "errors", "array1-ct0-p0", "array-port", "fpin_li"),
    ],
)
async def test_the_bad_part_is_the_one_cause_until_it_is_repaired(lab, fault, component, kind, evidence):
    cluster = Cluster(san_file.ready()[lab])
    assert await cluster.after(40) == ()
    cluster.inflict(fault, component, seconds=0)
    (cause,) = await cluster.after(100)
    assert (cause.kind, cause.severity) == (kind, "warning")
    assert evidence in cause.effect
    nexus = cluster.san.fabric.through(component)[0]
    assert (nexus.initiator if kind == "host-port" else nexus.target).address in " ".join(cause.ports)
    cluster.relieve(fault, component, seconds=0)
    assert await cluster.after(60 if fault == "lag" else 620) == ()


@pytest.mark.system
@pytest.mark.parametrize(("fault", "seconds_to_end"), [("lag", 50), ("errors", 620)])
async def test_a_restart_of_the_agent_repairs_no_port_and_revives_no_fault(tmp_path, fault, seconds_to_end):
    cluster = Cluster(san_file.ready()["demo"])

    async def restart():
        for host in cluster.hosts:
            (tmp_path / host.name).mkdir(exist_ok=True)
            await host.collector.keep(await host.collector.collect())
        cluster.hosts = [Host(cluster, node, tmp_path) for node in cluster.san.nodes.values()]

    await restart()
    cluster.inflict(fault, "pve2-hba0", seconds=0)
    (cause,) = await cluster.after(140)
    await restart()
    even = cluster.graph.even
    for seconds in (0, 10, 10, 10, 60):
        (same,) = await cluster.after(seconds)
        if fault == "lag":  # without the fast connections, a larger part could get the blame
            assert cluster.graph.even & cluster.graph.of_node("pve2") == even & cluster.graph.of_node("pve2") != 0
        assert (same.id, same.slowness.since) == (cause.id, cause.slowness.since)
        assert cluster.impact("fabric:B").answer == "no"
    cluster.relieve(fault, "pve2-hba0", seconds=0)
    await restart()
    assert await cluster.after(30)
    assert await cluster.after(seconds_to_end) == ()
    await restart()
    assert await cluster.after(0) == ()


@pytest.mark.parametrize("multipathd_hangs", [False, True])
@pytest.mark.parametrize("has_ended", [False, True])
async def test_the_first_report_after_a_restart_has_a_stall_unless_it_has_ended(tmp_path, has_ended, multipathd_hangs):
    cluster = Cluster(san_file.ready()["demo"])
    node = cluster.san.nodes["pve2"]
    (tmp_path / node.name).mkdir()
    stopped = Host(cluster, node, tmp_path)
    cluster.hosts = [stopped]
    cluster.inflict("drop", "pve2-hba0", seconds=0)
    await cluster.after(40)
    last = await stopped.collector.collect()
    await stopped.collector.keep(last)
    if has_ended:
        cluster.relieve("drop", "pve2-hba0", seconds=0)
    cluster.passes(10)
    restarted = Host(cluster, node, tmp_path, stopped.counters)
    restarted.hangs = multipathd_hangs
    first = await restarted.collector.collect()
    for field in ("stalled", "waiting", "silent"):
        assert last.connections[field]
        assert first.connections.get(field) == (None if has_ended else last.connections[field])
    assert [place for place, _ in first.connections.get("resumed", ())] == first.connections.get("stalled", [])


async def test_verdicts_do_not_outlast_a_reboot_or_a_damaged_file(tmp_path):
    lossy = Measured(lossy={"port": (1, "fpin_li")})
    await ImpairedFile(tmp_path, "first").keep(lossy)
    assert [ImpairedFile(tmp_path, boot).measured for boot in ("first", "second")] == [lossy, Measured()]
    for damaged in ("{", '{"boot": "first", "lossy": [["port", [-1, "fpin_li"]]]}'):
        (tmp_path / "impaired.json").write_text(damaged)
        assert ImpairedFile(tmp_path, "first").measured == Measured()


SLOW, FAST = {("hba0", "port0"): (1, 8)}, frozenset([("hba1", "port0")])


@table(
    ("measured", "kept"),
    {
        "beside a slow one": (Measured(SLOW, even=FAST), Measured(SLOW, even=FAST)),
        "nothing is slow": (Measured(even=FAST), Measured()),
    },
)
async def test_fast_connections_outlast_a_restart_only_to_narrow_down_a_slow_part(tmp_path, measured, kept):
    await ImpairedFile(tmp_path, "boot").keep(measured)
    assert ImpairedFile(tmp_path, "boot").measured == kept


async def test_a_slow_switch_is_no_spare_but_can_be_taken_out():
    cluster = Cluster()
    cluster.inflict("lag", "switch-a")
    await cluster.after(60)
    other, itself = cluster.impact("switch:B/2"), cluster.impact("switch:A/1")
    assert (other.answer, other.repair_first) == ("no", ("slow:switch:A/1",))
    assert (itself.answer, itself.pause) == ("without-spare", 5)
    cluster.inflict("break", "switch-a")
    assert [each.id for each in await cluster.after(10)] == ["switch:A/1"]
    assert successor("slow:switch:A/1", cluster.seen.causes, cluster.graph) == "switch:A/1"


@pytest.mark.parametrize("is_repaired", [False, True])
async def test_a_slow_part_is_unknown_while_multipathd_hangs_and_the_next_sample_decides(is_repaired):
    cluster = Cluster()
    cluster.inflict("lag", "pve1-hba0")
    (slow,) = await cluster.after(80)
    cluster.hosts[0].hangs = True
    if is_repaired:
        cluster.relieve("lag", "pve1-hba0")
    for seconds in (0, 1000, 1000):
        cluster.passes(seconds)
        assert await cluster.after(10) == ()
        assert successor(slow.id, cluster.seen.causes, cluster.graph) == slow.id
    cluster.hosts[0].hangs = False
    assert await cluster.after(0) == ()
    assert [each.id for each in await cluster.after(20)] == ([] if is_repaired else [slow.id])
    assert successor(slow.id, cluster.seen.causes, cluster.graph) is None


async def test_a_repaired_port_does_not_stay_slow_for_the_node_whose_multipathd_hangs():
    cluster = Cluster()
    cluster.inflict("lag", "array1-ct0-p0")
    (slow,) = await cluster.after(80)
    cluster.hosts[0].hangs = True
    cluster.relieve("lag", "array1-ct0-p0")
    assert await cluster.after(80) == ()
    assert successor(slow.id, cluster.seen.causes, cluster.graph) is None


async def test_errors_of_a_port_are_counted_while_multipathd_hangs():
    cluster = Cluster()
    cluster.inflict("errors", "pve1-hba0")
    (before,) = await cluster.after(130)
    cluster.hosts[0].hangs = True
    (cause,) = await cluster.after(40)
    assert (cause.id, cause.severity) == (before.id, "warning")
    assert cause.effect.endswith("On pve1, LUNs whose paths are not reported now may depend on it.")


async def test_a_changing_load_and_a_busy_array_cause_no_write():
    cluster = Cluster()
    await cluster.after(40)
    writes = cluster.writes
    cluster.inflict("lag", "array1", seconds=0)
    assert await cluster.after(600) == ()
    assert cluster.writes == writes


async def test_quiet_luns_take_turns_and_new_io_is_found(monkeypatch):
    monkeypatch.setattr("pathfleet.agent.traffic.path_samples.QUIET_PATHS", 4)
    cluster = Cluster()
    for lun in cluster.san.fabric.luns:
        cluster.inflict("unused", lun)
    await cluster.after(30)
    traffic = cluster.hosts[0].traffic
    assert {each.pace for each in traffic.document().connections} == {"not-measured"}
    for lun in cluster.san.fabric.luns:
        cluster.relieve("unused", lun)
    for busy in (1, 2, 3):
        await cluster.after(10)
        assert sum(any(path.rates.iops for path in lun.paths) for lun in traffic.luns("pve1", 5)) == busy
        last = traffic.luns("pve1", 5)[-1]
        assert traffic.luns("pve1", 5, last.wwid) == (last,)


async def test_both_ends_add_up_to_the_io_of_all_paths():
    cluster = Cluster(san_file.ready()["nvme"])
    await cluster.after(30)
    found = combined({host.name: host.traffic.document() for host in cluster.hosts}, cluster.graph.connections, (), {})
    total = sum(path.rates.iops for host in cluster.hosts for lun in host.traffic.luns("", 5) for path in lun.paths)
    assert total > 0
    for end in ("host-port", "array-port"):
        assert sum(port.series[-1].iops for port in found.ports if port.id.startswith(end)) == pytest.approx(total)
