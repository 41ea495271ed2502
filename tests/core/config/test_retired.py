"""When a retired LUN may have a map again."""

import pytest

from pathfleet.core.config.configuration import Configuration
from pathfleet.core.config.retired import is_allowed


@pytest.mark.parametrize(
    ("allowlist", "is_back"),
    [
        pytest.param({"other": {}}, False, id="retired everywhere"),
        pytest.param({"w": {}}, True, id="added again"),
        pytest.param({"w": {"nodes": "pve10,pve2"}}, False, id="retired on this node"),
        pytest.param({"w": {"nodes": "pve2,pve1"}}, True, id="given back to it"),
    ],
)
def test_only_an_entry_for_its_node_ends_a_retirement(allowlist, is_back):
    assert is_allowed(Configuration(wwids=allowlist), "w", "pve1") == is_back
