"""Add the measurement of pauses to an agent."""

from __future__ import annotations

from pathfleet.features.agent_parts import AgentParts
from pathfleet.features.failover.meter import PauseMeter
from pathfleet.features.load.service import LoadService


def set_up(agent: AgentParts, load: LoadService) -> PauseMeter:
    """Follow the samples of the LUNs. Without io-sampling, the meter only has the changes of earlier times."""
    meter = PauseMeter(agent.state_directory)
    if load.loads:
        load.loads.on_sample = meter.sample
        agent.beside["failovers"] = meter.run
    return meter
