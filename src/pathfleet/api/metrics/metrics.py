"""Metrics of this node's maps and of the cluster.

Names follow node_exporter's collector `dmmultipath` (info, active, size, paths) where the meaning is the same. An
unknown value has no sample. Format: https://prometheus.io/docs/specs/om/
"""

from __future__ import annotations

import asyncio
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final, TypeVar
from weakref import WeakKeyDictionary

import msgspec
from msgspec import Struct
from prometheus_client import exposition
from prometheus_client.metrics_core import Metric
from prometheus_client.openmetrics import exposition as openmetrics
from prometheus_client.registry import Collector
from starlette.responses import Response

from pathfleet.__about__ import __version__
from pathfleet.api.metrics.families import Families, MoreMetrics, gauge, info, label, one_of
from pathfleet.api.server.openapi import PREFIX
from pathfleet.api.server.operation import Call, operation
from pathfleet.api.view.matrix import ready
from pathfleet.cluster.store.tokens import Role
from pathfleet.cluster.view.live import Live
from pathfleet.core.alerts.conditions import Condition, for_rules
from pathfleet.core.alerts.document import RouteEntry
from pathfleet.core.alerts.overview import entries
from pathfleet.core.alerts.record import Alert
from pathfleet.core.doctor.problems.examined import Examined
from pathfleet.core.doctor.rules.guests import CODE_OF_STATE, stuck_in
from pathfleet.core.fabric.answers.components import FabricDocument
from pathfleet.core.fabric.model.ids import PartId
from pathfleet.core.maps.health import Flag, Health
from pathfleet.core.maps.listing import Answer, MapRow, PathRow
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix.matrix import Document, Lun, NodeRow, State
from pathfleet.core.view.status import Status

T = TypeVar("T")

#: The maximum number of each kind that has series. The worst ones come first.
LIMITS: Final = {
    "map": 2000,
    "path": 20_000,
    "lun": 2000,
    "lun-node": 2000,
    "node": 1000,
    "guest-stuck": 2000,
    "cause": 200,
    "alert": 200,
    "alert-reported": 200,
    "port": 2000,
}
#: Prometheus gives up after 10 s. A node that is cut off must not lose its own alerts by waiting for the holders.
#: It is still long enough to find that one of them accepts no connection.
_URGENT_RELAY_SECONDS: Final = 6.0
_DAEMON_WORDS: Final = (*(word.value for word in Daemon), "no-maps", "unknown")
_STATES: Final = tuple(state.value for state in State)


class MetricsQuery(Struct, frozen=True, rename="kebab"):
    """`paths`: add a series for each path. `cluster`: include the cluster, which is the same on every node."""

    paths: bool = False
    cluster: bool = True


@operation(
    "GET",
    "/metrics",
    needs=Role.AUDITOR,
    summary="Metrics of this node's maps and of the cluster in the OpenMetrics or Prometheus text format",
    tag="metrics",
    media=("application/openmetrics-text", "text/plain"),
    local=True,
)
async def metrics(call: Call, query: MetricsQuery) -> Response:
    """Return the metrics, as OpenMetrics if the client accepts it.

    If you scrape many nodes, set `cluster=0` on all but one or two.
    """
    live, relay = call.service.live, call.service.relay
    rests = relay is not None and not relay.holders.answers
    own = call.service.own_alerts
    relayed = None
    if relay and rests and query.cluster:
        # without a holder there are none: if every scraped node read all reports, the store would fail
        with suppress(msgspec.DecodeError, KeyError, TimeoutError):
            async with asyncio.timeout(_URGENT_RELAY_SECONDS if own and own.store_trouble else None):
                content = await relay.get(PREFIX + of_cluster.path, call.principal)
            relayed = msgspec.json.decode(content or b"", type=dict[str, Families])["data"]
    has_view = live.ready and not rests
    is_store_up = (live.ready or rests) and live.outage is None
    scrape = Scrape(
        call.service.maps(),
        _cluster(call) if query.cluster and has_view else None,
        store_up=is_store_up,
        paths=query.paths,
        relayed=relayed,
        own_alerts=own.conditions() if own else (),
        more=await call.service.read_metrics() if call.service.read_metrics else None,
    )
    generate, media = _format(call.request.headers.get("accept", ""))
    # in a thread, because thousands of series take a second
    return Response(await asyncio.to_thread(generate, scrape), media_type=media)


@operation("GET", "/metrics/cluster", needs=Role.AUDITOR, summary="Metrics of the cluster as JSON", tag="internal")
async def of_cluster(call: Call) -> Families:
    """Return the series that a node without the view adds to its own. They can be a few seconds old."""
    live = call.service.live
    ready(live)
    if live not in _shared or time.monotonic() - _shared[live][0] > _SHARED_SECONDS:
        scrape = Scrape(call.service.maps(), _cluster(call), store_up=True)
        _shared[live] = time.monotonic(), asyncio.create_task(asyncio.to_thread(scrape.for_others))
    return await asyncio.shield(_shared[live][1])


_SHARED_SECONDS: Final = 5.0
_shared: WeakKeyDictionary[Live, tuple[float, asyncio.Task[Families]]] = WeakKeyDictionary()


class Cluster(Struct, frozen=True):
    """The state of the whole cluster, as one node has it."""

    document: Document
    fabric: FabricDocument
    alerts: tuple[Condition, ...] = ()
    routes: tuple[RouteEntry, ...] = ()
    reported: Mapping[str, Alert] = {}
    #: The name, node and state of each guest that is paused or holds a dead disk.
    stuck: Sequence[tuple[str, str, str]] = ()


def _cluster(call: Call) -> Cluster:
    live, alerts = call.service.live, call.service.alerts
    current = for_rules(alerts.conditions.current())
    routes = entries(alerts.record, alerts.routes)
    examined = Examined(int(time.time()), live.view.matrix.columns)
    stuck: list[tuple[str, str, str]] = []
    for state, code in CODE_OF_STATE.items():
        stuck += [(guest.name, guest.node, state) for guest in stuck_in(examined, code)]
    return Cluster(live.document(), live.fabric.document(), current, routes, alerts.reported(), stuck)


def _format(accept: str) -> tuple[Callable[[Collector], bytes], str]:
    for kind in accept.split(","):
        if kind.partition(";")[0].strip() == "application/openmetrics-text":
            return openmetrics.generate_latest, openmetrics.CONTENT_TYPE_LATEST
    return exposition.generate_latest, exposition.CONTENT_TYPE_PLAIN_0_0_4


class Scrape(Collector):
    """The response to one scrape. `cluster` is None if it is not requested or not read yet."""

    def __init__(
        self,
        answer: Answer,
        cluster: Cluster | None,
        *,
        store_up: bool,
        paths: bool = False,
        relayed: Families | None = None,
        own_alerts: Sequence[Condition] = (),
        more: MoreMetrics | None = None,
    ) -> None:
        self._more = more
        self._own_alerts = own_alerts
        self._relayed = relayed
        self._answer = answer
        self._cluster = cluster
        self._store_up = store_up
        self._paths = paths
        self._omitted: dict[str, int] = {}

    def collect(self) -> Iterator[Metric]:
        """Yield all metrics that have samples."""
        families = [*self._of_this_node()]
        families += self._of_cluster()
        if self._relayed:
            families += self._relayed.metrics()
            self._omitted |= self._relayed.omitted
        own = {alert.id: alert for alert in self._own_alerts}
        families = _merged([*families, _alert_gauge(self._own_alerts), _reported_gauge(own)])
        omitted = [((kind,), count) for kind, count in self._omitted.items()]
        families.append(
            gauge(
                "pathfleet_series_omitted",
                "Objects without series, because there are too many or because two have the same name.",
                ("kind",),
                omitted,
            )
        )
        return (family for family in families if family.samples)

    def for_others(self) -> Families:
        """Return the metrics of the cluster, which another node passes as `relayed`."""
        return Families.of(self._of_cluster(), self._omitted)

    def _of_cluster(self) -> list[Metric]:
        families: list[Metric] = []
        if self._cluster is not None:
            document = self._cluster.document
            families += [*self._of_luns(document.luns), *self._of_nodes(document.nodes)]
            families += [
                *self._of_fabric(self._cluster),
                *self._of_alerts(self._cluster),
                self._of_guests(self._cluster),
            ]
        return families

    def _of_guests(self, cluster: Cluster) -> Metric:
        return gauge(
            "pathfleet_guest_stuck",
            "1 for each guest that is paused after an I/O error or holds a dead disk.",
            ("guest", "node", "state"),
            [(labels, 1) for labels in self._kept("guest-stuck", cluster.stuck, " ".join)],
        )

    def _of_this_node(self) -> Iterator[Metric]:
        yield info("pathfleet_build", "The version of pathfleet.", (), [((), {"version": __version__})])
        yield gauge(
            "pathfleet_store_up", "Whether this node can read and write the cluster store.", (), [((), self._store_up)]
        )
        answer = self._answer.multipathd or self._answer.answer
        word = Daemon.RUNNING.value if answer == "maps" else answer
        states = one_of(_DAEMON_WORDS, [((), word)])
        yield gauge("pathfleet_multipathd_state", "1 for the state of multipathd on this node.", ("state",), states)
        maps = self._kept("map", self._answer.maps, lambda row: row.wwid)
        yield from _of_maps(maps)
        if self._more:
            yield from self._more(self._keep_rows)
        if self._paths:
            paths = [(row.wwid, path) for row in maps for path in _paths_of(row)]
            kept = self._kept("path", paths, lambda of: f"{of[0]} {of[1].path}")
            yield gauge(
                "pathfleet_multipath_path_state",
                "A path with its health and its states in the kernel and in the path checker.",
                ("wwid", "path", "state", "dm", "checker"),
                [((wwid, path.path, path.state, path.dm, path.checker), 1) for wwid, path in kept],
            )

    def _of_luns(self, luns: Sequence[Lun]) -> Iterator[Metric]:
        counts = Counter(lun.cluster_state for lun in luns)
        numbers = [((state.value,), counts[state]) for state in State]
        yield gauge("pathfleet_luns", "LUNs of the cluster by their worst state on a node.", ("state",), numbers)
        kept = self._kept("lun", luns, lambda lun: lun.wwid)
        yield gauge(
            "pathfleet_lun_state",
            "1 for the worst state of a LUN on a node.",
            ("wwid", "alias", "state"),
            one_of(_STATES, [((lun.wwid, lun.alias or ""), lun.cluster_state.value) for lun in kept]),
        )
        # optimal ones would be up to 64,000 series
        wrong = [
            (lun, node, cell) for lun in luns for node, cell in lun.nodes.items() if cell.state is not State.OPTIMAL
        ]
        cells = [
            ((lun.wwid, lun.alias or "", node), cell)
            for lun, node, cell in self._kept("lun-node", wrong, lambda of: f"{of[0].wwid} {of[1]}")
        ]
        labels = ("wwid", "alias", "node")
        yield gauge(
            "pathfleet_lun_node_state",
            "1 for the state of a LUN on a node where it is not optimal.",
            (*labels, "state"),
            [((*names, cell.state.value), 1) for names, cell in cells],
        )
        yield gauge(
            "pathfleet_lun_node_last_seen_timestamp_seconds",
            "When a node last had a map that it lost.",
            labels,
            [(names, cell.since) for names, cell in cells],
            unit="seconds",
        )

    def _of_fabric(self, cluster: Cluster) -> Iterator[Metric]:
        causes = self._kept("cause", cluster.document.causes, lambda cause: cause.id)
        samples = [((each.id, each.kind, each.state), 1) for each in causes]
        yield gauge("pathfleet_cause", "1 for each cause of failures.", ("id", "kind", "state"), samples)
        status = cluster.document if isinstance(cluster.document, Status) else Status([], [], problems=())
        for name, meaning, found in (
            ("pathfleet_problems", "Current problems.", status.problems),
            ("pathfleet_advice", "Current advice, which sends no alert.", status.advice),
        ):
            monitored = (problem for problem in found if problem.is_monitored)
            counts = Counter((each.code, each.severity, str(int(each.mute is not None))) for each in monitored)
            yield gauge(name, meaning, ("code", "severity", "muted"), counts.items())
        ports = [(port.name, port.node, port.fabric, port.state) for port in cluster.fabric.host_ports]
        ports += [(port.name, "", port.fabric, port.state) for port in cluster.fabric.array_ports]
        yield gauge(
            "pathfleet_port_state",
            "1 for the state of an initiator port, which has a node, or of a target port.",
            ("port", "node", "fabric", "state"),
            [
                ((name, node, PartId.parse(fabric).name, state), 1)
                for name, node, fabric, state in self._kept("port", ports, lambda port: f"{port[1]}/{port[0]}")
            ],
        )

    def _of_alerts(self, cluster: Cluster) -> Iterator[Metric]:
        alerts = self._kept("alert", cluster.alerts, lambda alert: alert.id)
        yield _alert_gauge(alerts)
        reported = sorted(cluster.reported.items(), key=lambda each: each[1].severity != "error")
        yield _reported_gauge(dict(self._kept("alert-reported", reported, lambda each: each[0])))
        yield gauge(
            "pathfleet_alert_route_up",
            "Whether a notification target accepted the last message.",
            ("route",),
            [((route.name,), route.failing is None) for route in cluster.routes],
        )

    def _of_nodes(self, all_: Sequence[NodeRow]) -> Iterator[Metric]:
        rows = self._kept("node", all_, lambda row: row.node)
        versions = [
            ((row.node,), {"version": row.versions.pathfleet, "multipath_tools": row.versions.multipath_tools})
            for row in rows
        ]
        yield info("pathfleet_node", "The versions on a node.", ("node",), versions)

        def of_node(name: str, meaning: str, value: Callable[[NodeRow], float | None], unit: str = "") -> Metric:
            return gauge(name, meaning, ("node",), [((row.node,), value(row)) for row in rows], unit=unit)

        yield of_node("pathfleet_node_online", "Whether a node is online.", lambda row: row.online)
        yield gauge(
            "pathfleet_node_multipathd_state",
            "1 for the state of multipathd on a node.",
            ("node", "state"),
            one_of(_DAEMON_WORDS, [((row.node,), row.daemon) for row in rows]),
        )
        yield of_node(
            "pathfleet_node_maps_known",
            "Whether the maps of a node are known. If not, its LUNs are unknown.",
            lambda row: row.maps_known,
        )
        yield of_node("pathfleet_node_report_age_seconds", "Age of a node's report.", lambda row: row.age, "seconds")
        digests = [((row.node,), {"digest": row.apply.digest}) for row in rows if row.apply]
        yield info("pathfleet_node_configuration", "The configuration applied on a node.", ("node",), digests)
        yield of_node(
            "pathfleet_node_apply_error",
            "Whether a node failed to apply the configuration.",
            lambda row: None if row.apply is None else row.apply.error is not None,
        )

    def _kept(self, kind: str, rows: Sequence[T], name: Callable[[T], str]) -> list[T]:
        return self._keep_rows(kind, rows, name, LIMITS[kind])

    def _keep_rows(self, kind: str, rows: Sequence[T], name: Callable[[T], str], limit: int) -> list[T]:
        """Return the rows that have series: the first ones up to the limit, without those that repeat a name."""
        kept: dict[str, T] = {}
        for row in rows:
            if len(kept) < limit:
                kept.setdefault(label(name(row)), row)
        self._omitted[kind] = len(rows) - len(kept)
        return list(kept.values())


def _alert_gauge(alerts: Sequence[Condition]) -> Metric:
    return gauge(
        "pathfleet_alert",
        "1 for each current alert that is not muted.",
        ("id", "kind", "severity", "title"),
        [((alert.id, alert.kind, alert.severity, alert.title), 1) for alert in alerts],
    )


def _reported_gauge(alerts: Mapping[str, Alert | Condition]) -> Metric:
    return gauge(
        "pathfleet_alert_reported",
        "1 for each alert from the time of its first message until that of its end, "
        "even without a notification target.",
        ("id", "kind", "severity", "title"),
        [((name, alert.kind, alert.severity, alert.title), 1) for name, alert in alerts.items()],
    )


def _merged(families: Sequence[Metric]) -> list[Metric]:
    """Return one family for each name, without repeating a series."""
    by_name: dict[str, Metric] = {}
    for family in families:
        first = by_name.setdefault(family.name, family)
        if first is not family:
            first.samples += [sample for sample in family.samples if sample not in first.samples]
    return [*by_name.values()]


def _of_maps(maps: Sequence[MapRow]) -> Iterator[Metric]:
    names = ("alias", "device", "transport", "vendor", "product")
    infos = [((row.wwid,), {name: getattr(row, name) for name in names}) for row in maps]
    yield info("pathfleet_multipath_device", "A map on this node.", ("wwid",), infos)

    def of_map(name: str, meaning: str, value: Callable[[MapRow], float | None], unit: str = "") -> Metric:
        samples = [((row.wwid,), value(row)) for row in maps]
        return gauge(f"pathfleet_multipath_device_{name}", meaning, ("wwid",), samples, unit=unit)

    def known(row: MapRow, count: int) -> int | None:
        return None if row.health is Health.UNKNOWN else count

    yield of_map("active", "Whether a map is not suspended.", lambda row: Flag.SUSPENDED not in row.flags)
    yield of_map("size_bytes", "Size of a map.", lambda row: row.size, "bytes")
    yield of_map("paths", "Paths of a map.", lambda row: row.paths_total)
    yield of_map("paths_active", "Usable paths of a map.", lambda row: known(row, row.paths_active))
    yield of_map(
        "paths_failed",
        "Paths of a map that are not usable.",
        lambda row: known(row, row.paths_total - row.paths_active),
    )
    yield of_map("paths_standby", "Usable paths of a map in standby.", lambda row: known(row, row.paths_standby))
    checkers = ((row.wwid, Counter(label(path.checker) for path in _paths_of(row))) for row in maps)
    yield gauge(
        "pathfleet_multipath_device_checked_paths",
        "Paths of a map by the state of the path checker.",
        ("wwid", "checker"),
        [((wwid, word), count) for wwid, words in checkers for word, count in sorted(words.items())],
    )
    yield gauge(
        "pathfleet_multipath_device_flag",
        "1 for each problem of a map, such as queueing.",
        ("wwid", "flag"),
        [((row.wwid, flag.value), 1) for row in maps for flag in row.flags],
    )


def _paths_of(row: MapRow) -> Iterator[PathRow]:
    for group in row.path_groups:
        yield from group.paths


OPERATIONS = (metrics, of_cluster)
