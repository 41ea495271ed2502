"""Fixtures for demos in simulated time."""

import pytest

from pathfleet import member
from tests.api.site import delivered
from tests.truth.receivers import Receivers


@pytest.fixture
def receivers(monkeypatch):
    servers = Receivers()
    monkeypatch.setattr(member, "deliver_with", servers.deliver)
    monkeypatch.setattr("pathfleet.cli._alerts.alerts.deliver", delivered)
    return servers
