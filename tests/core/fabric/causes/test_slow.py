"""Which part is named for slow connections and error counters."""

from msgspec.structs import replace

from pathfleet.core.fabric.causes.slow import evidence
from pathfleet.core.matrix.causes import Slowness
from pathfleet.core.report.fabric import Impaired
from tests.core.fabric.failures import CONTROLLER, PORT, TARGET, ids, san, shown
from tests.core.fabric.reports import NOW, causes
from tests.core.tables import table

CRC = Impaired(0, NOW, counter="crc")


def slow(*places):
    return tuple(Impaired(place, NOW, 5) for place in places)


@table(
    "impaired, fast, factors",
    {
        "a whole port": (slow(0, 1), (2, 3), {PORT: 5}),
        "a fast connection clears the host port": (slow(0), (1,), {TARGET: 5}),
        "a controller": (slow(0, 2), (1, 3), {CONTROLLER: 5}),
        "errors at the target": ((replace(CRC, at_target=True),), (), {TARGET: None}),
        "errors explain the latency": ((*slow(0, 1), CRC), (2, 3), {PORT: 5}),
        "errors at a fast port do not": ((CRC, *slow(0)), (1,), {PORT: None, TARGET: 5}),
        "errors elsewhere": ((CRC, *slow(2, 3)), (), {PORT: None, "host-port:n1/b": 5}),
        "never the whole node or array": (slow(0, 1, 2, 3), (), {PORT: 5, "host-port:n1/b": 5}),
    },
)
def test_the_slow_part(impaired, fast, factors):
    slow_causes = causes(san("uuuu", impaired=impaired, even=fast))
    assert {cause.part.id: cause.slowness.factor for cause in slow_causes} == factors
    assert all(cause.through == cause.part.through for cause in slow_causes)


def test_a_port_that_is_down_is_not_slow_too():
    assert ids(san("XXuu", impaired=slow(0, 1))) == [PORT]


@table(
    "slowness, seconds, text",
    {
        "just now": (Slowness(("n1",), 0), 0, "slow for 1 minute, on n1"),
        "latency": (
            Slowness(("n1", "n2"), 0, 5),
            7199,
            "5 times slower than its siblings for 119 minutes, on 2 nodes",
        ),
        "errors": (Slowness(("n1",), 0, None, ("crc",)), 7200, "counting errors (crc) for 2 hours, on n1"),
    },
)
def test_the_evidence(slowness, seconds, text):
    assert evidence(slowness, seconds) == f"It has been {text}."


@table(
    "impaired, step",
    {
        "errors": ((CRC,), "Clean or replace"),
        "controller": (slow(0, 2), "Check its load"),
        "port": (slow(0, 1), "It can also be switch 1"),
    },
)
def test_the_remedy(impaired, step):
    (cause,) = shown(san("uuuu", impaired=impaired))
    assert step in cause.remedy
    assert cause.effect.endswith(", on n1. 1 LUN on n1 uses it.")
