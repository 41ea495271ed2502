"""Simulated replies against recordings of real daemons in the same situation (tests/data/vm).

The lab has the SAN of the virtual machine: three LUNs over two iSCSI portals, optimized at portal 1, with the settings
of each release's hardware table. The keys, their order and all state words must match. Names and counters can differ.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from pathfleet.core.maps import maps
from tests.lab.bench import Bench
from tests.vm.reading import RECORDINGS

SAN = """
name = "vm"
switches = [{{ name = "lan-1", fabric = "1" }}, {{ name = "lan-2", fabric = "2" }}]
hosts = [{{ name = "node", version = "{version}" }}]
luns = [{{ name = "lun", count = 3, size = "64M", controller = "portal1" }}]

[defaults]
polling_interval = 2
max_polling_interval = 4
{table}

[[arrays]]
name = "san"
transport = "iscsi"
vendor = "LIO-ORG"
product = "FILEIO"
revision = "4.0"
controllers = [
  {{ name = "portal1", ports = [{{ name = "p1", switch = "lan-1" }}] }},
  {{ name = "portal2", ports = [{{ name = "p2", switch = "lan-2" }}] }},
]
"""

#: The hardware tables' settings for LUNs of the kernel's target. 0.8.5 has none and uses its defaults.
TABLES = {
    "0.8.5": 'path_grouping_policy = "failover"\nfailback = "manual"',
    "0.9.4": "no_path_retry = 12",
    "0.11.1": 'no_path_retry = 12\npath_checker = "directio"\ndetect_checker = "no"',
}

Scenario = Callable[[Bench], None]


def lab(version: str, files: Path | None = None) -> Bench:
    return Bench(SAN.format(version=version, table=TABLES[version]), files)


def configured(text: str) -> Scenario:
    def change(bench: Bench) -> None:
        directory = bench.san.nodes["node"].directory
        assert directory is not None
        (directory / "conf.d/test.conf").write_text(text)
        bench.ask("reconfigure", "node")
        bench.passes(5)

    return change


def overridden(setting: str) -> Scenario:
    return configured(f"overrides {{\n {setting}\n}}\n")


def down(no_path_retry: str, seconds: int) -> Scenario:
    def happen(bench: Bench) -> None:
        overridden(f"no_path_retry {no_path_retry}")(bench)
        for path in bench.san.nodes["node"].kernel.by_wwid[bench.san.fabric.lun("lun2").wwid]:
            bench.inflict("offline", f"node:{path.name}", seconds=0)
        bench.passes(seconds)

    return happen


def portal_down(bench: Bench) -> None:
    bench.inflict("break", "p2")


def standby(bench: Bench) -> None:
    overridden("path_checker tur")(bench)
    bench.inflict("alua", "lun1", "p2=standby")


def unused_but_first(bench: Bench) -> None:
    for lun in ("lun2", "lun3"):
        bench.inflict("unused", lun, seconds=0)


def sessions_gone(bench: Bench) -> None:
    unused_but_first(bench)
    bench.inflict("logout", "portal1", seconds=1)
    bench.inflict("logout", "portal2", seconds=1)


def swapped(bench: Bench) -> None:
    overridden("failback manual")(bench)
    bench.inflict("swap", "lun2")


def marginal(bench: Bench) -> None:
    bench.ask("setmarginal path sdd", "node")


def blacklisted(bench: Bench) -> None:
    unused_but_first(bench)
    configured(f'blacklist {{\n wwid "{bench.san.fabric.lun("lun1").wwid}"\n}}\n')(bench)


def all_blacklisted(bench: Bench) -> None:
    bench.inflict("unused", "lun1", seconds=0)
    unused_but_first(bench)
    configured('blacklist {\n wwid ".*"\n}\n')(bench)


#: By recording: what happened, and the numbers of the affected LUNs. The others may still recover from earlier tests.
SCENARIOS: dict[str, tuple[Scenario, tuple[int, ...]]] = {
    "healthy": (lambda _: None, (0, 1, 2)),
    "device-offline": (lambda bench: bench.inflict("offline", "node:sda"), (0,)),
    "session-cut": (lambda bench: bench.inflict("logout", "portal2"), (0, 1, 2)),
    "portal-down": (portal_down, (0, 1, 2)),
    "all-paths-down-5": (down("5", 6), (1,)),
    "all-paths-down-5-later": (down("5", 36), (1,)),
    "all-paths-down-fail": (down("fail", 6), (1,)),
    "all-paths-down-queue": (down("queue", 6), (1,)),
    "alua-standby": (standby, (0,)),
    "alua-unavailable": (lambda bench: bench.inflict("alua", "lun1", "p2=unavailable"), (0,)),
    "alua-swapped": (swapped, (1,)),
    "path-marginal": (marginal, (0,)),
    "map-suspended": (lambda bench: bench.inflict("suspend", "lun3", "node"), (2,)),
    "sessions-gone-map-open": (sessions_gone, (0,)),
    "blacklisted-map-open": (blacklisted, (0, 1)),
    "no-maps": (all_blacklisted, ()),
}
#: Only the types of these values must match.
NAMES = ("name", "uuid", "sysfs", "dev", "dev_t", "target_wwnn", "host_adapter")
COUNTERS = ("path_faults", "switch_grp", "map_loads", "total_q_time", "q_timeouts")


def recording(version: str, name: str) -> bytes:
    file = RECORDINGS / version / f"{name}.json"
    if not file.exists():
        pytest.skip(f"no recording {version}/{name}; the tests on the virtual machine write it")
    return file.read_bytes()


def shape(value: Any, key: str = "") -> Any:
    """Return the comparable parts: keys in order, state words without their numbers, and types of other values."""
    if isinstance(value, dict):
        # the active group depends on I/O since the last change
        if value.get("dm_st") in ("active", "enabled") and "selector" in value:
            value = value | {"dm_st": "active or enabled"}
        return [(inner, shape(each, inner)) for inner, each in value.items()]
    if isinstance(value, list):
        return [shape(each) for each in value]
    if key == "host_adapter" and value == "[undef]":
        return value
    if key in NAMES or key in COUNTERS:
        return type(value).__name__
    return re.sub(r"\d+ (sec|chk)", r"N \1", value) if key == "queueing" else value


def by_number(reply: bytes, number_of: Callable[[str], int]) -> dict[int, Any]:
    return {number_of(map_["uuid"]): shape(map_) for map_ in json.loads(reply)["maps"]}


@pytest.fixture(params=TABLES)
def version(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.mark.parametrize("name", SCENARIOS)
def test_a_reply_has_the_keys_and_state_words_of_the_real_one(name: str, version: str, tmp_path: Path) -> None:
    real = recording(version, name)
    bench = lab(version, tmp_path)
    happens, luns = SCENARIOS[name]
    happens(bench)
    numbers = {live.wwid: live.lun.number for live in bench.san.fabric.luns.values()}
    simulated = by_number(bench.ask("show maps json", "node"), numbers.__getitem__)
    recorded = by_number(real, lambda wwid: int(wwid[-2:], 16))
    assert {number: simulated.get(number) for number in luns} == {number: recorded.get(number) for number in luns}
    assert not luns or recorded.keys() & set(luns)
    assert bool(simulated) == bool(recorded)


def test_a_reading_checker_fails_at_a_standby_port() -> None:
    """This is why the test of a standby port on the virtual machine sets another checker for 0.11.1."""
    bench = lab("0.11.1")
    bench.inflict("alua", "lun1", "p2=standby")
    checks = [path.chk_st for group in bench.map("lun1", "node").path_groups for path in group.paths]
    assert checks == ["ready", "faulty"]


def test_each_line_has_the_layout_of_the_real_reply(version: str, tmp_path: Path) -> None:
    def layout(reply: bytes) -> list[str]:
        return [re.sub(r'("\w+" ?: ).*?(,?)$', r"\1\2", line) for line in reply.decode().splitlines()]

    real = recording(version, "healthy")
    assert b'"dm_st" : "enabled"' in real
    assert layout(lab(version, tmp_path).ask("show maps json", "node")) == layout(real)


def test_help_names_the_release(version: str) -> None:
    simulated = lab(version).ask("help", "node")
    assert maps.version_in(simulated) == version
    assert recording(version, "help").startswith(simulated)
