"""The client of the agent's API, under its released name."""

from pathfleet.api._client.client import DEADLINE_SECONDS, Client

__all__ = ["DEADLINE_SECONDS", "Client"]
