"""The health of replies that tests/vm recorded from real daemons of several versions with known faults."""

import re
from pathlib import Path

import pytest

from pathfleet.core.maps import maps
from pathfleet.core.maps.health import Facts, flags, hold, judge

RECORDINGS = Path(__file__).parents[2] / "data/vm"

#: The map that a fault concerns, among those recorded: health, usable/total, flags.
EXPECTED = {
    "healthy": ("optimal", "2/2", ""),
    "device-offline": ("degraded", "1/2", "single-domain"),
    "session-cut": ("optimal", "1/1", "single-domain"),
    "portal-down": ("degraded", "1/2", "single-domain"),
    "all-paths-down-fail": ("failed", "0/2", ""),
    "all-paths-down-5": ("failed", "0/2", "queueing"),
    "all-paths-down-5-later": ("failed", "0/2", ""),
    "all-paths-down-queue": ("failed", "0/2", "queueing"),
    "alua-standby": ("optimal", "2/2", ""),
    "alua-unavailable": ("degraded", "1/2", "single-domain"),
    "alua-swapped": ("optimal", "2/2", "non-preferred-group"),
    "map-suspended": ("optimal", "2/2", "suspended"),
    "path-marginal": ("optimal", "2/2", "marginal"),
    "sessions-gone-map-open": ("failed", "0/0", "queueing"),
    "blacklisted-map-open": ("failed", "0/0", "queueing"),
    "hostile-inquiry": ("optimal", "2/2", ""),
    "hostile-alias": ("optimal", "2/2", ""),
}
#: What a version has otherwise: 0.8.5 lists a blacklisted map no more, and lets no map without paths queue.
OTHERWISE = {
    ("0.8.5", "blacklisted-map-open"): ("optimal", "2/2", ""),
    ("0.8.5", "sessions-gone-map-open"): ("failed", "0/0", ""),
}
#: Replies that are no maps.
OTHERS = {"help", "no-maps", "show-paths-without-any"}
#: The oldest, the one of Debian 12, and the one of Debian 13 and Proxmox VE 9.
VERSIONS = ("0.8.5", "0.9.4", "0.11.1")


def recordings() -> list[tuple[str, str]]:
    return [(file.parent.name, file.stem) for file in sorted(RECORDINGS.glob("*/*.json"))]


def recorded(version: str, name: str) -> bytes:
    return (RECORDINGS / version / f"{name}.json").read_bytes()


@pytest.mark.parametrize("version", VERSIONS)
def test_every_fault_is_recorded_for_every_version(version: str) -> None:
    assert {name for of, name in recordings() if of == version} == {*EXPECTED, *OTHERS}


@pytest.mark.parametrize(("version", "name"), [pair for pair in recordings() if pair[1] in EXPECTED])
def test_a_recorded_fault_has_the_expected_health(version: str, name: str) -> None:
    verdicts = [judge(map_, Facts()) for map_ in maps.decode(recorded(version, name))]
    shown = {
        (verdict.health.value, f"{verdict.active}/{verdict.total}", ",".join(flags(verdict, Facts())))
        for verdict in verdicts
    }
    assert OTHERWISE.get((version, name), EXPECTED[name]) in shown
    unaffected = [verdict for verdict in verdicts if verdict.health == "optimal"]
    assert len(unaffected) >= (0 if name in ("portal-down", "sessions-gone-map-open", "blacklisted-map-open") else 2)


@pytest.mark.parametrize("version", VERSIONS)
def test_the_recorded_help_has_its_version(version: str) -> None:
    assert maps.version_in(recorded(version, "help")) == version


@pytest.mark.parametrize("version", VERSIONS)
def test_a_recorded_daemon_without_maps_lists_none(version: str) -> None:
    assert maps.decode(recorded(version, "no-maps")) == ()


@pytest.mark.parametrize("version", VERSIONS)
def test_each_version_shows_how_long_io_still_waits(version: str) -> None:
    def held(retry: str, *, is_limited: bool = False) -> set[str]:
        found = maps.decode((RECORDINGS / version / f"all-paths-down-{retry}.json").read_bytes())
        facts = Facts(is_queue_limited=is_limited)
        return {str(hold(judge(map_, facts), facts)) for map_ in found} - {"None"}

    (seconds,) = re.findall(r'"(\d+) sec"', (RECORDINGS / version / "all-paths-down-5.json").read_text())
    assert held("5") == {f"I/O is queued for about {seconds} s more, then fails"}
    assert held("5-later") == held("fail") == {"I/O fails now"}
    assert held("queue") == {"I/O is queued until a path works"}
    assert held("queue", is_limited=True) == {"I/O is queued, and may fail at any time"}


@pytest.mark.parametrize(("word", "state"), [("off", "active"), ("-", "undef")], ids=["pending check", "listing"])
def test_the_feature_without_a_countdown_shows_only_that_io_waits(word: str, state: str) -> None:
    verdict = judge(maps.Map(queueing=word, dm_st=state, features="1 queue_if_no_path"), Facts())
    assert str(hold(verdict, Facts())) == "I/O is queued, and may fail at any time"
