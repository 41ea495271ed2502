"""The title of each kind of failure."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.model.building import build
from pathfleet.core.report.fabric import Impaired, Outage
from tests.core.fabric.failures import host, not_logged_in, san, shown, with_ports
from tests.core.fabric.reports import NOW, fc, node

ALL = (0, 1, 2, 3)


def flaps(*places, unlinked=False):
    return tuple(Outage(places, NOW - ago, NOW - ago + 1, unlinked) for ago in (30, 20, 10))


def two_nodes(pairs, pattern):
    return build(host(name, pattern, pairs=pairs) for name in ("n1", "n2"))


TITLES = {
    "Fabric A: hosts have link but reach no target port": two_nodes(
        [(port, replace(target, switch=None)) for port, target in with_ports(switch=None)], "xxuu"
    ),
    "n1 gets no answer, and I/O is stalled": san(
        "uuuu----/----uuuu", "uuuu", pairs=fc() + fc(array="other"), stalled=(0,), silent=tuple(range(8))
    ),
    "n1 has link but reaches no array": build([node("n1", fc() + fc(array="other"), {}, down=range(8)), host("n2")]),
    "4 connections in fabric A fail with nothing in common": san("xuuu", "xuuu", "uxuu", "uxuu"),
    "n1 reaches no target port of array array": san("xxxx", "uuuu"),
    "n1 has lost all its storage connections": san("xxxx", "uuuu", pairs=with_ports(link="down")),
    "n1 does not reach array-a1 from a; both work otherwise": san("xuuu", "uuuu"),
    "Switch 1 of fabric A has link but reaches no array": san("xxuu", "xxuu"),
    "LUNs db and web are not presented to any node": san("dddd/dddd"),
    "LUN db is not presented to any reporting node": san("uuuu", "dddd", current=False),
    "LUN db is not presented to any node": san("dddd/uuuu", "dddd", current=False),
    "LUN db is not presented at controller 1 of array array (ALUA state: unavailable)": san("auau"),
    "LUN eui.1 is not presented to any node (ANA state: change)": build([node("n1", fc(), {"eui.1": "tttt"})]),
    "I/O is stalled at controller 1 of array array": san("uuuu", stalled=(0, 2)),
    "Controller 1 of array array does not answer, and I/O is stalled": san("uuuu", stalled=(0,), silent=(0, 2)),
    "The connection of n1 from a to array-a1 gets no answer": san("duuu", "uuuu", silent=(0,)),
    "n1 a (fabric A) is flapping": san("uuuu", "uuuu", outages=flaps(0, 1, unlinked=True)),
    "The storage connections of n1 a (fabric A) are flapping": san("uuuu", "uuuu", outages=flaps(0, 1)),
    "The storage connections of n1 are flapping": san("uuuu", "uuuu", outages=flaps(*ALL, unlinked=True)),
    "Target port array-a1 of array array is slow": san("uuuu", impaired=(Impaired(0, NOW, 5),), even=(1,)),
    "n1 a (fabric A) damages frames": san("uuuu", impaired=(Impaired(0, NOW, counter="crc"),)),
    "n1 has not logged in since its restart": not_logged_in(san("gggg")),
    "n1 has not logged in to array-a1 since its restart": not_logged_in(san("guuu")),
    "n1 has not logged in to array array since its restart": not_logged_in(
        san("gggg----/----uuuu", "uuuu", pairs=fc() + fc(array="other"))
    ),
}


@pytest.mark.parametrize("title", TITLES)
def test_a_title_says_more_than_that_a_part_is_down(title):
    (cause,) = shown(TITLES[title])
    assert (cause.title, cause.down) == (title, "")


def test_a_part_that_is_just_down_is_also_named_alone():
    (cause,) = shown(san("XXuu", "uuuu"))
    assert (cause.title, cause.down) == ("n1 a (fabric A): link is down", "n1 a (fabric A)")
