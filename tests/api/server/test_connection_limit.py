from __future__ import annotations

import asyncio

import pytest

from pathfleet.api.server.listener import Connections, OpenConnection, client_of


class Line(asyncio.Transport):
    """A transport that can only be closed."""

    closed = False

    def abort(self) -> None:
        self.closed = True


def opened(connections: Connections, *clients: str) -> list[OpenConnection]:
    """Open connections of these clients in this order."""
    found = [OpenConnection(client, Line()) for client in clients]
    for connection in found:
        connections.enter(connection)
    return found


def closed(found: list[OpenConnection]) -> list[int]:
    """Return the positions of the closed connections."""
    return [
        place
        for place, connection in enumerate(found)
        if isinstance(connection.transport, Line) and connection.transport.closed
    ]


async def test_a_client_above_its_limit_loses_its_own_oldest_connections() -> None:
    connections = Connections(100, 2)
    found = opened(connections, "b", "a", "a", "a", "a", "b")
    assert closed(found) == [1, 2]


async def test_above_the_total_limit_the_client_with_most_connections_loses_one() -> None:
    connections = Connections(4, 100)
    assert closed(opened(connections, "b", "a", "a", "c", "d")) == [1]


async def test_a_connection_without_a_complete_request_is_closed_first() -> None:
    connections = Connections(100, 2)
    found = opened(connections, "a", "a")
    connections.progress(found[0])
    found += opened(connections, "a")
    assert closed(found) == [1]


async def test_the_newest_connection_is_closed_if_all_others_have_authenticated() -> None:
    connections = Connections(100, 2)
    found = opened(connections, "a", "a")
    for connection in found:
        connections.authenticated(connection)
    found += opened(connections, "a")
    assert closed(found) == [2]


async def test_a_closed_connection_no_longer_counts() -> None:
    connections = Connections(2, 2)
    found = opened(connections, "a", "a")
    connections.leave(found[0])
    connections.leave(found[0])
    found += opened(connections, "a")
    assert closed(found) == []


async def test_many_closed_connections_are_logged_once(caplog: pytest.LogCaptureFixture) -> None:
    opened(Connections(2, 2), *("192.0.2.1",) * 100)
    assert [record.getMessage() for record in caplog.records] == [
        "too-many-connections from=192.0.2.1; closing unauthenticated connections"
    ]


@pytest.mark.parametrize(
    ("host", "client"),
    [
        ("192.0.2.1", "192.0.2.1"),
        ("::ffff:192.0.2.1", "192.0.2.1"),
        ("2001:db8:0:1:2:3:4:5", "2001:db8:0:1::/64"),
        ("fe80::1%eth0", "fe80::/64"),
    ],
)
def test_all_addresses_of_one_client_count_as_one(host: str, client: str) -> None:
    assert client_of(host) == client
