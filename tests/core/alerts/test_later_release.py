"""A node leaves the alerts to a later release, but only to one that can decide."""

import pytest
from msgspec.structs import replace

from pathfleet.core.alerts.senders import later_senders
from pathfleet.core.view.view import View
from tests.cluster.alert_node import NOW, values


def columns(version, *, is_online=True):
    view = View("a")
    view.online = {"a": True, "b": is_online}
    view.take({node: values(NOW) for node in "ab"})
    view.update(NOW)
    own, other = view.matrix.columns.values()
    info = other.published.info
    info = replace(info, versions=replace(info.versions, pathfleet=version))
    return [own, replace(other, published=replace(other.published, info=info))]


@pytest.mark.parametrize(
    ("version", "is_online", "age", "later"),
    [
        pytest.param("90.1.0", True, 0, {"b"}, id="the next release"),
        pytest.param("90.0.9", True, 0, set(), id="only a patch"),
        pytest.param("0.6.0", True, 0, set(), id="an earlier release"),
        pytest.param(None, True, 0, set(), id="an unknown release"),
        pytest.param("90.1.0", False, 0, set(), id="offline"),
        pytest.param("90.1.0", True, 181, set(), id="its agent has stopped reporting"),
    ],
)
def test_which_nodes_take_over(version, is_online, age, later):
    assert later_senders("90.0.0", columns(version, is_online=is_online), {}, NOW + age) == later
