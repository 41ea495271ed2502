"""Memory of the lab at the size of a large site, and hosts with thousands of maps."""

from __future__ import annotations

import subprocess
import sys

import pytest

from tests.lab.bench import SMALL, Bench

LARGE = r"""
import re
from pathlib import Path
from pathfleet.core.maps import maps
from pathfleet.lab.fabric import san_file
from pathfleet.lab.maps.replies import Replies
from pathfleet.lab.fabric.san import San

an_eighth = san_file.ready()["large"].replace("count = 64", "count = 8")
san = San(san_file.load(an_eighth), sockets=lambda host: f"@unused-{host}")
replies = [Replies(node.daemon) for node in san.nodes.values()]
size = sum(len(piece) for reply in replies for piece in reply.maps_json())
first = maps.decode(b"".join(replies[0].maps_json()))
paths = sum(len(group.paths) for map_ in first for group in map_.path_groups)
# unlike getrusage, this does not include the process that started this one
peak = re.search(r"VmHWM:\s+(\d+) kB", Path("/proc/self/status").read_text())
print(len(replies), len(first), paths, size, int(peak[1]) // 1024)
"""


@pytest.mark.system
def test_8_hosts_of_1000_luns_over_8_paths_take_less_than_128_mebibytes() -> None:
    done = subprocess.run([sys.executable, "-c", LARGE], capture_output=True, text=True, timeout=120, check=True)
    hosts, luns, paths, size_bytes, peak_mib = map(int, done.stdout.split())
    assert (hosts, luns, paths) == (8, 1000, 8000)
    assert size_bytes > 40_000_000
    assert peak_mib < 128


@pytest.mark.system
def test_a_host_of_5000_maps() -> None:
    bench = Bench(SMALL.replace("count = 3", "count = 5000").replace("count = 2", "count = 1"))
    bench.inflict("break", "switch-a")
    assert bench.counts() == {("degraded", 2, 4): 5000}


def test_an_unchanged_map_is_not_rendered_again() -> None:
    bench = Bench()
    bench.ask("show maps json")
    maps = bench.san.nodes["pve1"].kernel.maps
    before = {wwid: map_.rendered for wwid, map_ in maps.items()}
    bench.inflict("offline", "pve1:sda")
    bench.ask("show maps json")
    same = [map_.rendered is before[wwid] for wwid, map_ in maps.items()]
    assert same == [False, True, True]
