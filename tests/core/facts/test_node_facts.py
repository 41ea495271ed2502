import msgspec
import pytest

from pathfleet.core.facts import node_facts
from pathfleet.core.facts.node_facts import Disk, Holder, MapFacts, NodeFacts

_DISKS = tuple(Disk(name, "3600a", "3600a", 512, holders=(Holder("dm-0", "mpatha"),)) for name in ("sda", "sdb"))


@pytest.mark.parametrize("disks", [None, (), _DISKS])
def test_decoding_returns_the_encoded_facts(disks: tuple[Disk, ...] | None) -> None:
    sent = NodeFacts("a", 1, maps=(MapFacts("3600a", "mpatha"),), disks=disks, initiator_names=("iqn.a",))
    assert node_facts.decode(msgspec.json.encode(sent)) == sent


def test_decoded_paths_of_a_map_share_their_values() -> None:
    one, other = node_facts.decode(msgspec.json.encode(NodeFacts("a", 1, disks=_DISKS))).disks or ()
    assert one.wwid is other.map
    assert one.holders is other.holders


def test_decoding_rejects_an_invalid_disk() -> None:
    with pytest.raises(msgspec.DecodeError):
        node_facts.decode(b'{"node": "a", "time": 1, "disks": [{"device": 1}]}')
