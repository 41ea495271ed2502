"""Add the sampling of I/O to an agent."""

from __future__ import annotations

from functools import partial

from pathfleet.features.agent_parts import AgentParts
from pathfleet.features.load.agent.port_recorder import IoRecorder
from pathfleet.features.load.agent.recorder import LoadRecorder
from pathfleet.features.load.agent.slow_publisher import SlowPublisher
from pathfleet.features.load.api.slow_diagnosis import diagnose
from pathfleet.features.load.service import LoadService


def set_up(agent: AgentParts) -> LoadService:
    """Add the tasks that keep the samples, and those that tell the histories when a guest or LUN is slow."""
    traffic = agent.collector.traffic
    if traffic is None:
        return LoadService()

    loads = LoadRecorder(traffic.stat, lambda: traffic.measured, agent.state_directory)
    traffic.on_paths = loads.sample
    agent.beside["load-history"] = loads.file.run

    ports = IoRecorder(agent.state_directory)
    agent.collector.on_sample = ports.add
    agent.beside["io-history"] = ports.run

    slow_times = SlowPublisher(loads, partial(diagnose, node=agent.node, live=agent.live, peers=agent.peers))
    agent.beside["slow-times"] = slow_times.follow
    agent.on_store["slow-times-store"] = lambda: slow_times.publish(agent.store, agent.start())
    agent.on_own_values.append(slow_times.check)
    return LoadService(ports, loads)
