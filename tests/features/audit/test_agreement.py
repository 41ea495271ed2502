"""Paths that disagree with their map, in an audit and in what a node publishes."""

import re
import subprocess

import msgspec
import pytest

from pathfleet.core.doctor.local import examination
from pathfleet.core.facts.node_facts import MapFacts, NodeFacts
from pathfleet.features.audit.sysfs.tree import Tree
from pathfleet.system.facts.facts import Outputs, facts_of
from pathfleet.system.maps.sysfs import Sysfs
from tests.features.audit.facts import found_in, host, kept
from tests.features.audit.hosts import DOWN, UP, audit_of, captured, listing, wwid

CODES = SIZE, LIMIT, GROUPS = "path-size-zero", "path-limit-below-map", "equal-paths-apart"
GHOST = "active ghost running"
SPLIT = listing(UP, UP, UP, UP).replace("prio=10", "prio=50")


@pytest.mark.parametrize(
    ("states", "size", "limit", "code"),
    [
        ((UP, GHOST), 0, 512, SIZE),
        ((UP, "failed ready running"), 0, 512, SIZE),
        ((UP, DOWN), 0, 512, None),
        ((UP, GHOST), 2048, 512, None),
        ((UP, UP), 2048, 256, LIMIT),
        ((UP, DOWN), 2048, 256, LIMIT),
        ((UP, UP), 2048, 1024, None),
        ((UP, UP), "", "", None),
        ((UP, "active ready blocked"), 2048, 256, None),
        ((DOWN, DOWN), 2048, 256, None),
    ],
)
def test_a_path_needs_the_size_and_the_limit_of_its_map(tmp_path, states, size, limit, code):
    maps = captured(a=listing(*states))[0].maps
    files = {"-kshow maps json": msgspec.json.encode({"maps": maps}).decode()}
    for device, values in {"dm-1": (2048, 512), "sdba": (2048, 512), "sdbb": (size, limit)}.items():
        for name, value in zip(("size", "queue/max_sectors_kb", "device/state"), (*values, "running"), strict=True):
            files[f"sys/block/{device}/{name}"] = str(value)
    audit, *_ = kept(tmp_path, captured(a=host(tmp_path / "root", files)))
    own = examination(facts_of("a", 0, Sysfs(tmp_path / "root/sys"), Outputs("running", maps=maps)))
    for found in (found_in(audit).values(), own.matches):
        told = [(one.code, "sdbb" in one.seen, "sdba" in one.seen) for one in found if one.code in CODES]
        assert told == ([(code, True, False)] if code else [])
    assert not code or audit.result == "warning"
    assert code != LIMIT or "First give the paths the limit of their map" in found_in(audit)[code].remedy


@pytest.mark.parametrize(
    "reply",
    [
        '{"paths" : 0, "dm_st" : "active"}',
        '{"dm_st" : "suspend"}',
        '{"dm_st" : "active", "chk_st" : "ghost"}',
        '{"dm_st" : "active", "chk_st" : "i/o pending"}',
        "timeout",
    ],
)
def test_the_script_reads_no_limit_while_io_may_hang(tmp_path, reply):
    files = {
        "-kshow maps json": reply,
        "sys/block/dm-1/queue/max_sectors_kb": "512",
        "sys/block/dm-1/dm/uuid": "mpath-1\n",
    }
    assert "max_sectors_kb" not in host(tmp_path, files)


def test_limits_that_the_script_has_not_read_are_not_examined(tmp_path):
    assert "limits" in captured(a=host(tmp_path))[0].lacks


def defaults(policy):
    return f"defaults {{\npath_grouping_policy {policy}\n}}\n"


@pytest.mark.parametrize(
    ("config", "file", "is_named"),
    [
        (defaults("failover"), "", True),
        (defaults("group_by_prio"), defaults("group_by_prio"), True),
        (defaults("failover"), defaults("failover"), False),
        ("", defaults("failover"), False),
        (defaults("group_by_tpg"), "", False),
        (defaults("group_by_prio\ndetect_pgpolicy_use_tpg yes"), "", False),
        ("devices {\ndevice {\nvendor ACME\nproduct Box\npath_grouping_policy failover\n}\n}", "", False),
    ],
)
def test_a_policy_that_separates_paths_is_a_design(tmp_path, config, file, is_named):
    files = {"-kshow maps json": SPLIT, "-kshow config": config, "etc/multipath.conf": file}
    assert (GROUPS in found_in(audit_of(a=host(tmp_path, files)))) == is_named


def test_equal_paths_in_two_groups_are_only_information():
    audit = audit_of(a=SPLIT)
    assert (audit.result, "sdbc, sdbd" in found_in(audit)[GROUPS].detail) == ("healthy", True)


@pytest.mark.parametrize(
    "text",
    [
        listing(*[UP] * 6),
        SPLIT.replace("prio=50", "prio=0"),
        *(listing(UP, UP, state, state).replace("prio=10", "prio=50") for state in (GHOST, DOWN)),
    ],
    ids=["lower", "unknown", "standby", "failed"],
)
def test_paths_that_must_not_carry_io_are_not_idle(text):
    assert GROUPS not in found_in(audit_of(a=text))


def test_a_node_publishes_one_match_for_many_luns():
    maps = tuple(MapFacts(wwid(lun), f"lun{lun}", empty_paths=(f"sd{lun}",)) for lun in range(1000))
    assert [match.code for match in examination(NodeFacts("a", 0, maps=maps)).matches].count(SIZE) == 1


@pytest.mark.parametrize(
    ("state", "features", "is_named"),
    [("ready", "0", True), ("ghost", "0", False), ("ready", "2 queue_mode bio", False)],
)
def test_limits_count_only_for_requests_that_can_complete(state, features, is_named):
    maps, tree = captured(a=listing(f"active {state} running", features=features))[0].maps, Tree()
    tree.write("block/dm-1/queue", max_sectors_kb="512")
    tree.write("block/sdba/queue", max_sectors_kb="64")
    assert bool(facts_of("a", 0, tree, Outputs("running", maps=maps)).maps[0].lower_limits) == is_named


@pytest.mark.parametrize(
    ("states", "flags", "is_named"),
    [((UP, UP), "01", True), ((UP, DOWN), "01", True), ((DOWN, UP), "01", False), ((UP, UP), "11", False)],
)
def test_a_read_only_path_beside_a_writable_one_is_named(tmp_path, states, flags, is_named):
    files = {"-kshow maps json": listing(*states, name="erp")}
    files |= {"sys/block/sdba/ro": flags[0], "sys/block/sdbb/ro": flags[1]}
    audit, *_ = kept(tmp_path, captured(a=host(tmp_path / "root", files)))
    found = found_in(audit).get("path-read-only")
    assert bool(found) == is_named
    assert not found or ("read-only: sdbb" in found.seen and "reload map erp`" in found.remedy)


def test_the_remedy_rescans_only_the_read_only_paths_of_its_map(tmp_path):
    files = {"-kshow maps json": listing(UP, UP, name="erp")}
    for disk, flag in {"sdba": "0", "sdbb": "1", "sdz": "1"}.items():
        files |= {f"sys/block/{disk}/ro": flag, f"sys/block/{disk}/device/rescan": ""}
    remedy = found_in(audit_of(a=host(tmp_path, files)))["path-read-only"].remedy
    links = {f"sys/block/dm-1/slaves/{disk}": f"../../{disk}" for disk in ("sdba", "sdbb")}
    for link, target in (links | {"dev/mapper/erp": "../dm-1"}).items():
        (tmp_path / link).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / link).unlink(missing_ok=True)
        (tmp_path / link).symlink_to(target)
    subprocess.run(["sh", "-ec", re.sub(r" /(?=sys|dev)", " ./", remedy.split("`")[1])], cwd=tmp_path, check=True)
    written = [file for file in tmp_path.glob("sys/block/*/device/rescan") if file.read_text().strip()]
    assert written == [tmp_path / "sys/block/sdbb/device/rescan"]


@pytest.mark.parametrize(("disk", "attribute"), [("sda", "rescan"), ("nvme0n1", "rescan_controller")])
def test_the_remedy_for_a_read_only_map_rescans_paths_of_both_protocols(tmp_path, disk, attribute):
    remedy = found_in(audit_of(a=listing(UP, UP, name="erp").replace("=rw", "=ro")))["luns-read-only"].remedy
    file = tmp_path / f"sys/block/dm-1/slaves/{disk}/device/{attribute}"
    file.parent.mkdir(parents=True)
    file.touch()
    (tmp_path / "dev/mapper").mkdir(parents=True)
    (tmp_path / "dev/mapper/erp").symlink_to("../dm-1")
    subprocess.run(["sh", "-ec", re.sub(r" /(?=sys|dev)", " ./", remedy.split("`")[1])], cwd=tmp_path, check=True)
    assert file.read_text() == "1\n"


@pytest.mark.parametrize(("other", "name"), [("erp", "erp"), ("crm", "MAP")])
@pytest.mark.parametrize("code", [GROUPS, "luns-read-only"])
def test_a_remedy_names_the_map_if_its_nodes_agree(code, other, name):
    a, b = (
        listing(*[UP] * 4, name=alias).replace("prio=10", "prio=50").replace("=rw", "=ro") for alias in ("erp", other)
    )
    assert f"`multipathd reload map {name}`" in found_in(audit_of(a=a, b=b))[code].remedy


def test_maps_with_their_own_names_are_published_together():
    maps = tuple(MapFacts(wwid(lun), f"lun{lun}", idle_paths=("sda",)) for lun in range(9))
    assert [match.code for match in examination(NodeFacts("a", 0, maps=maps)).matches].count(GROUPS) == 1
