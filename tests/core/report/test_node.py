from __future__ import annotations

import msgspec
import pytest

from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.node import NodeInfo, PublishedNodeInfo, Versions, content, decode
from pathfleet.core.wire import wire
from pathfleet.errors import Malformed

INFO = NodeInfo(Daemon.RUNNING.value, 1751540000, Versions("0.1.0", "0.9.4"), api="https://192.0.2.1:8443")


def test_node_information_survives_encoding() -> None:
    assert decode(wire.stamp(content(INFO), 1751546766)) == PublishedNodeInfo(
        **msgspec.structs.asdict(INFO), time=1751546766
    )


def test_the_value_has_the_documented_format() -> None:
    info = NodeInfo("not-responding", 5, Versions("0.1.0"), "timeout")
    assert wire.stamp(content(info), 7) == (
        b'{"api":null,"api-certificate":null,"api-certificate-end":null,"api-token-hashes":{},'
        b'"arrays":{},"multipathd":"cannot-tell","reason":"timeout","start":5,"time":7,'
        b'"unchecked-maps":0,"versions":{"multipath-tools":null,"pathfleet":"0.1.0"}}'
    )


def test_the_store_keeps_the_word_of_the_first_release_for_not_responding() -> None:
    value = wire.stamp(content(NodeInfo("not-responding", 5, Versions())), 7)
    assert (b'"cannot-tell"' in value, decode(value).multipathd) == (True, "not-responding")


def test_the_states_of_multipathd_are_fixed() -> None:
    assert [str(word) for word in Daemon] == ["running", "not-running", "not-installed", "not-responding"]


def test_missing_fields_are_none() -> None:
    info = decode(b'{"multipathd":"running","start":1,"versions":{},"time":2,"new":{}}')
    assert (info.reason, info.api, info.versions) == (None, None, Versions())


def test_equal_information_is_equal_content() -> None:
    assert content(INFO) == content(NodeInfo("running", 1751540000, Versions("0.1.0", "0.9.4"), None, INFO.api))


@pytest.mark.parametrize(
    "value",
    [
        b"",
        b"[]",
        b"{}",
        b'{"multipathd":"running","start":1,"versions":{}}',
        b'{"multipathd":1,"start":1,"versions":{},"time":1}',
        b'{"multipathd":"running","start":-1,"versions":{},"time":1}',
        b'{"multipathd":"running","start":1,"versions":[],"time":1}',
        b'{"multipathd":"\xff","start":1,"versions":{},"time":1}',
    ],
)
def test_an_invalid_value_is_malformed(value: bytes) -> None:
    with pytest.raises(Malformed, match="`pathfleet`"):
        decode(value)
