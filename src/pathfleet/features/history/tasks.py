"""Add the recording of the history to an agent."""

from __future__ import annotations

from functools import partial

from pathfleet.cluster.alerts import deliveries
from pathfleet.cluster.alerts.node_sender import OwnAlerts
from pathfleet.cluster.alerts.sender import ClusterSender
from pathfleet.features.agent_parts import AgentParts
from pathfleet.features.history.agent.day_share import ShareMeter
from pathfleet.features.history.agent.days import DayKeeper
from pathfleet.features.history.agent.own_outages import OwnOutages
from pathfleet.features.history.agent.recorder import Recorder
from pathfleet.features.history.api.other_nodes import PeerDays, recording_peers, sources
from pathfleet.features.history.service import FindLun, HistoryService
from pathfleet.features.load.service import LoadService


def set_up(
    agent: AgentParts, alerts: ClusterSender, own_alerts: OwnAlerts, load: LoadService, find_lun: FindLun
) -> HistoryService:
    """Add the tasks that record changes and daily figures."""
    recorder = _add_recorder(agent, alerts, own_alerts)
    return HistoryService(recorder, _add_days(agent, recorder, load), find_lun)


def _add_recorder(agent: AgentParts, alerts: ClusterSender, own_alerts: OwnAlerts) -> Recorder:
    """Record the changes of the cluster, with the outages that this node had without the store."""
    own_outages = OwnOutages(agent.node, own_alerts, agent.state_directory)
    recorder = Recorder(
        agent.state_directory,
        agent.live,
        routes=alerts.known_routes,
        peers=partial(recording_peers, agent.live, agent.peers, agent.node, agent.holders),
        correct_deliveries=partial(deliveries.correct_times, agent.store),
        own_outages=own_outages.episodes,
    )
    if holders := agent.holders:
        agent.beside["history"] = partial(recorder.run, holders.on_duty, partial(sources, holders, agent.peers))
    else:
        agent.beside["history"] = recorder.run
    agent.on_store["own-outages-store"] = partial(own_outages.publish, agent.store)
    agent.beside["own-outages"] = own_outages.follow
    agent.beside["own-outages-file"] = own_outages.keep
    return recorder


def _add_days(agent: AgentParts, recorder: Recorder, load: LoadService) -> DayKeeper:
    """Keep the daily figures of LUNs and ports. A node that samples no I/O still keeps those of the others."""
    traffic = agent.collector.traffic
    meter = ShareMeter(agent.node, traffic, load.loads.totals) if traffic and load.loads else None
    on_duty = agent.holders.on_duty if agent.holders else None
    days = DayKeeper(agent.node, recorder, agent.live, meter, PeerDays(agent.peers), on_duty=on_duty)
    agent.beside["days"] = days.run
    return days
