"""The faults of the tests: every fault at every kind of component, with open and with closed maps."""

from __future__ import annotations

import itertools
import random
from collections.abc import Iterator

from pathfleet.lab.fabric.faults import FAULTS
from pathfleet.lab.fabric.topology import Applied

Case = tuple[Applied, ...]

#: Components by kind: on a host with open maps, on one with closed maps, or on the array.
_COMPONENTS = {
    "switch": ("switch-a",),
    "array": ("array1",),
    "controller": ("array1-ct0",),
    "target": ("array1-ct0-p0",),
    "hba": ("open-hba0", "closed-hba1"),
    "cable": ("cable:open-hba0", "cable:closed-hba0", "cable:array1-ct1-p1"),
    "way": ("open-hba0>array1-ct0-p0", "closed-hba0>array1-ct0-p0"),
    "host": ("open", "closed"),
    "lun": ("db", "spare"),
    "path": ("open", "closed"),
    "store": ("store",),
}
#: The values for faults that need one, by LUN.
_VALUES: dict[str, dict[str, tuple[str, ...]]] = {
    "unmap": {"db": ("", "open"), "spare": ("", "closed")},
    "resize": {"db": ("20G",), "spare": ("20G",)},
    "clone": {"db": ("vm",), "spare": ()},  # nothing needs the former WWID of a closed LUN, so nodes forget it
    "alua": {"db": ("array1=unavailable", "array1-ct0=standby"), "spare": ("array1=unavailable",)},
    "suspend": {"db": ("open",), "spare": ("closed",)},
}


def alone() -> list[Case]:
    """Return each fault at each component."""
    return [case for group in _by_kind() for case in group]


def sample() -> list[Case]:
    """Return each fault at one component of every third kind, with its maps open or closed in turn."""
    kinds = (list(of_fault)[::3] for _, of_fault in itertools.groupby(_by_kind(), lambda group: group[0][0].fault))
    return [group[number % len(group)] for number, group in enumerate(itertools.chain(*kinds))]


def _by_kind() -> Iterator[list[Case]]:
    for name, fault in FAULTS.items():
        if name in (
            "lag",
            "noisy",
            "errors",
        ):  # they change no path, and tests/agent/traffic/test_meter.py follows them over time
            continue
        if name == "drop":  # its states change with time, and test_stalls.py follows them
            continue
        if name in ("full", "chap", "acl"):  # only the journal shows them, and test_refusals.py follows it
            continue
        if name == "reuse":  # only an examination finds it, so `maps` differs from the matrix; the histories have it
            continue
        # these change no path, and test_peers.py, test_lun_contents.py and test_paused_guests.py have them
        if name in ("speed", "routed", "mount", "thin", "exhausted", "stale", "werror"):
            continue
        if name == "detach":  # the LUN is then rightly absent if it is on demand; the histories have it
            continue
        if name in ("manual", "disabled", "unlisted", "fstab"):  # they change nothing before a reboot
            continue
        for kind in filter(_COMPONENTS.__contains__, fault.applies_to):  # the histories have the other kinds
            yield [
                (Applied(name, component, value),)
                for component in _COMPONENTS[kind]
                for value in _VALUES.get(name, {}).get(component, ("",))
            ]


def pairs() -> list[Case]:
    """Return all pairs of faults in a random order, so that any number of them is a fair sample."""
    found = [
        (*one, *other) for one, other in itertools.combinations(alone(), 2) if one[0].component != other[0].component
    ]
    random.Random(1).shuffle(found)
    return found


def redundant() -> Iterator[Case]:
    """Yield the pairs that break both of two redundant components, so that the last path fails second."""
    for fault, (one, other) in itertools.product(
        ("break", "logout"),
        (
            ("switch-a", "switch-b"),
            ("array1-ct0", "array1-ct1"),
            ("open-hba0", "open-hba1"),
            ("closed-hba0", "closed-hba1"),
        ),
    ):
        yield Applied(fault, one), Applied(fault, other)
