from __future__ import annotations

import pytest

from pathfleet.core.config.rollout.applied import ERROR_LIMIT, Applied, content, decode
from pathfleet.core.wire import wire
from pathfleet.errors import Malformed


def test_value_has_the_documented_form() -> None:
    assert wire.stamp(content("d1", None), 7) == b'{"digest":"d1","error":null,"time":7}'


def test_value_and_time_survive_encoding() -> None:
    assert decode(wire.stamp(content("d1", "it hangs"), 7)) == Applied(7, "d1", "it hangs")


def test_no_configuration_has_no_digest() -> None:
    assert content("", None) == content(None, None) == {"digest": None, "error": None}


def test_left_out_key_exists_only_with_content() -> None:
    said = content("d1", None, ("a: is left out", "b: too"))
    assert decode(wire.stamp(said, 7)) == Applied(7, "d1", None, "a: is left out; b: too")
    assert "left-out" not in content("d1", None)


def test_long_error_is_truncated_with_ellipsis() -> None:
    error = decode(wire.stamp(content(None, "x" * (ERROR_LIMIT + 1)), 7)).error
    assert error == "x" * (ERROR_LIMIT - 1) + "…"


def test_unknown_keys_of_newer_nodes_are_ignored() -> None:
    assert decode(b'{"digest":"d","error":null,"new":{},"time":1}') == Applied(1, "d")


@pytest.mark.parametrize(
    "value",
    [b"", b"[]", b"{}", b'{"time":-1}', b'{"digest":1,"time":1}', b'{"error":[],"time":1}', b'{"time":"\xff"}'],
)
def test_invalid_values_are_malformed(value: bytes) -> None:
    with pytest.raises(Malformed, match="`multipath-apply`"):
        decode(value)
