"""What a new route gets, and who delivers it."""

import pytest

from pathfleet.core.alerts import routes
from pathfleet.core.alerts.routes import Route
from pathfleet.errors import BadRequest, Malformed
from tests.core.tables import table


def test_a_cluster_starts_without_routes():
    assert routes.decode(None) == {}


@pytest.mark.parametrize(("url", "is_proxmox"), [("mailto:root", True), ("proxmox:", True), ("mailto://root", False)])
def test_proxmox_delivers_its_own_route_and_mail_to_root(url, is_proxmox):
    assert Route(url).is_proxmox is is_proxmox


def test_the_error_about_damaged_routes_quotes_no_part_of_the_file():
    with pytest.raises(Malformed) as failure:
        routes.decode(b'{"routes":{"a":{"url":7}}}')
    assert "url" not in str(failure.value)


MAIL = {"mail": Route("mailto://mail.example.com")}


@table(
    ("content", "has_default", "urls"),
    {
        "a new cluster": (None, False, []),
        "a new cluster on Proxmox VE": (None, True, ["proxmox:"]),
        "an admin has chosen others": (routes.encode(MAIL), True, ["mailto://mail.example.com"]),
        "an admin has removed all": (b'{"routes":{}}', True, []),
    },
)
def test_proxmox_gets_the_alerts_until_an_admin_chooses(content, has_default, urls):
    assert [route.url for route in routes.in_use(content, has_default=has_default).values()] == urls


@pytest.mark.parametrize("name", ["", "-x", "on call", "x" * 65, "mail\n", "mailto://root:secret@example.com"])
def test_an_invalid_name_is_rejected_without_repeating_a_password(name):
    routes.check_name("0n-call_team." + "x" * 51)
    with pytest.raises(BadRequest) as failure:
        routes.check_name(name)
    assert "secret" not in str(failure.value)


def test_the_mark_of_a_removal_covers_no_later_route_and_reveals_no_url():
    removed = routes.mark("mail", Route("json://secret", added=100))

    assert removed == routes.mark("mail", Route("json://other", added=100))
    assert removed != routes.mark("mail", Route("json://secret", added=200))
    assert removed != routes.mark("chat", Route("json://secret", added=100))
