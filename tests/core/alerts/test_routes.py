"""What a new route gets, and who delivers it."""

import pytest

from pathfleet.core.alerts import routes
from pathfleet.core.alerts.routes import Route
from pathfleet.errors import Malformed


def test_a_cluster_starts_without_routes():
    assert routes.decode(None) == {}


@pytest.mark.parametrize(("url", "is_proxmox"), [("mailto:root", True), ("proxmox:", True), ("mailto://root", False)])
def test_proxmox_delivers_its_own_route_and_mail_to_root(url, is_proxmox):
    assert Route(url).is_proxmox is is_proxmox


def test_the_error_about_damaged_routes_quotes_no_part_of_the_file():
    with pytest.raises(Malformed) as failure:
        routes.decode(b'{"routes":{"a":{"url":7}}}')
    assert "url" not in str(failure.value)
