"""Saved and pasted output."""

import json
import re

import pytest

from pathfleet.features.audit.maps import topology
from tests.features.audit.hosts import DOWN, UP, audit_of, captured, cells, listing, wwid
from tests.features.audit.texts import FOREIGN, HALF, SUBSYSTEM, inspected

PATH = {"Name": "nvme1", "Transport": "tcp", "Address": "traddr=192.0.2.1", "State": "live", "ANAState": "optimized"}


@pytest.mark.parametrize(
    "text",
    [
        HALF,
        HALF.replace("db (", "").replace(")", ""),
        "create: " + HALF.replace("ACME,Box", "ACME    ,Big Box   "),
        f"root@a:~# multipath -ll\nMar 02 10:00:01 | sdc: prio = const\n{HALF}root@a:~#".replace("\n", "\r\n"),
        f"[me@a ~]$ sudo /sbin/multipath -ll\n[sudo] password for me:\n{HALF}[me@a ~]$ uptime\n up 3 days\n",
        f"a:~ # multipathd -k\nmultipathd> show topology\n{HALF}multipathd> ",
        f"===== paths list =====\nuuid hcil dev\n  0:0:0:0 sda 8:0   -1  undef ready  ACME,Box running\n{HALF}",
        f"Here is ours:\n```\n{HALF}```\n",
        re.sub("(?m)^", "> ", HALF),
        re.sub("(?m)^ +", "", HALF),
        HALF.replace(" ", "\xa0").replace("'", "\u2019"),
        HALF.replace("`", "").replace("\n", "\n\n"),
        "\x1b[1m" + HALF.replace("Box", "Box\x1b[0m"),
    ],
    ids=range(13),
)
def test_a_listing_is_read_as_people_paste_it(text):
    assert inspected(text) == inspected(text, "utf-16") == (1, ["2/4"])


@pytest.mark.parametrize(
    ("text", "code", "paths"),
    [
        (listing(UP, "active faulty running"), 1, "1/2"),
        (listing(UP, "active i/o pending running", "active ghost running"), 0, "3/3"),
        (listing(UP, DOWN).replace("8:0:0:1 sdbb 8:16", "#:#:#:# -   #:#"), 1, "1/2"),
        (listing(DOWN, "failed faulty offline"), 2, "0/2"),
        (listing().replace("ACME,Box", "##,##"), 2, "0/0"),
        (SUBSYSTEM, 1, "1/2"),
        (re.sub(r" \S*optimized", "", SUBSYSTEM), 1, "1/2"),
        (listing("active undef running", "active undef offline"), 1, "1/2"),
        (HALF + HALF, 1, "2/4"),
        (json.dumps([{"Subsystems": [{"Name": "nvme-subsys1", "NQN": "nqn.a", "Paths": [PATH]}]}]), 0, "1/1"),
        (FOREIGN, 1, "1/2"),
        (FOREIGN + SUBSYSTEM, 1, "1/2"),
    ],
    ids=range(12),
)
def test_paths_count_as_in_a_reply(text, code, paths):
    assert inspected(text) == (code, [paths])


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (listing("undef ready running"), "before the kernel has them"),
        ("hcil    dev dev_t pri dm_st\n7:0:0:1 sdb 8:16  50  active\n", "names no maps; use `multipath -ll`"),
        ("$ multipath -ll\nneed to be root\n", "only root"),
        (f"# multipath -ll\n{HALF}# multipath -ll\n{HALF[:70]}", "several replies"),
        ("# multipath -ll\n# nvme list-subsys\n", "no map is listed"),
        (HALF.replace("`-+-", "[...]\n`-+-"), "line 6"),
        (SUBSYSTEM[:-5], "line 5"),
        ("#pathfleet script 1\n", "cut off"),
        ("\n" * 1_000_001, "limit"),
    ],
    ids=range(9),
)
def test_what_shows_no_health_says_why(text, reason):
    code, found = inspected(text)
    assert code == 3
    assert reason in found


@pytest.mark.system
def test_a_cut_anywhere_inside_a_map_is_reported_with_a_line():
    first, second = listing(UP, UP), listing(UP, UP, UP, UP, lun=2, name="web")
    for end in range(1, len(second) - 1):
        assert captured(a=first + second[:end])[0].trouble.startswith("line "), second[:end]
    for start in range(1, 5):
        assert captured(a=first.split("\n", start)[-1] + second)[0].trouble.startswith("line 1:")
    found = audit_of(a=first + second[:-9])
    assert (found.result, cells(found)) == (
        "unknown",
        {(wwid(1), "a"): "optimal 2/2", (wwid(2), "a"): "unknown None/None"},
    )


def test_prompts_name_the_nodes():
    found = audit_of(
        file=f"root@a:~# multipath -ll\n{HALF}[root@b ~]# multipath -ll\n{HALF}$ ssh c multipath -ll\n{HALF}"
    )
    assert [row.node for row in found.nodes] == ["a", "b", "c"]


def test_sizes_are_rounded_as_multipath_does():
    assert [*map(topology.rounded, (64 << 20, 8 << 20, 1536 << 30, 10**12))] == ["64M", "8.0M", "1.5T", "931G"]


@pytest.mark.parametrize("command", ["multipath -ll | grep -v failed", "ssh b multipath -ll |head -5"])
def test_filtered_output_is_unknown(command):
    (found,) = captured(a=f"root@a:~# {command}\n{listing(UP, UP)}")
    assert found.trouble.startswith("line 1: the command filters")


def test_a_filter_beside_the_whole_output_does_no_harm():
    text = f"# multipath -ll | tee out\n{listing(UP, UP)}# multipath -ll | grep failed\n"
    assert audit_of(a=text).result == "healthy"
