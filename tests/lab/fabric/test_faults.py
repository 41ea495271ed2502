"""The effect of each fault on paths and maps, and its end."""

from __future__ import annotations

import re
from collections import Counter
from pathlib import Path

import pytest

from pathfleet.core.maps.health import Facts, Flag, flags
from pathfleet.errors import SettingsError
from pathfleet.lab.fabric.faults import FAULTS, inflict, relieve
from tests.lab.bench import SMALL, Bench

ALL_HEALTHY = Counter({("optimal", 4, 4): 3})


@pytest.mark.parametrize(
    ("component", "here", "elsewhere"),
    [
        ("switch-a", ("degraded", 2, 4), ("degraded", 2, 4)),
        ("array1-ct0", ("degraded", 2, 4), ("degraded", 2, 4)),
        ("array1-ct1-p1", ("degraded", 3, 4), ("degraded", 3, 4)),
        ("array1", ("failed", 0, 4), ("failed", 0, 4)),
        ("pve1-hba0", ("degraded", 2, 4), ("optimal", 4, 4)),
        ("cable:pve1-hba1", ("degraded", 2, 4), ("optimal", 4, 4)),
        ("cable:array1-ct0-p0", ("degraded", 3, 4), ("degraded", 3, 4)),
        ("pve1-hba0>array1-ct0-p0", ("degraded", 3, 4), ("optimal", 4, 4)),
    ],
)
def test_a_broken_component_fails_its_paths_until_it_is_repaired(
    component: str, here: tuple[str, int, int], elsewhere: tuple[str, int, int]
) -> None:
    bench = Bench()
    bench.inflict("break", component)
    assert (bench.counts("pve1"), bench.counts("pve2")) == (Counter({here: 3}), Counter({elsewhere: 3}))
    bench.relieve("break", component)
    assert (bench.counts("pve1"), bench.counts("pve2")) == (ALL_HEALTHY, ALL_HEALTHY)


def test_a_path_needs_all_its_components_repaired() -> None:
    bench = Bench()
    bench.inflict("break", "switch-a")
    bench.inflict("break", "pve1-hba0")
    bench.relieve("break", "switch-a")
    assert bench.counts("pve1") == Counter({("degraded", 2, 4): 3})
    bench.relieve("break", "pve1-hba0")
    assert bench.counts("pve1") == ALL_HEALTHY


def test_io_finds_a_failed_path_at_once_and_the_checker_finds_those_of_the_idle_group() -> None:
    bench = Bench()
    bench.passes(0.5)
    bench.inflict("break", "switch-a", seconds=0.11)
    assert bench.counts() == Counter({("degraded", 3, 4): 3})
    bench.passes(20)
    assert bench.counts() == Counter({("degraded", 2, 4): 3})


def test_without_io_the_checker_finds_a_failed_path() -> None:
    bench = Bench()
    for lun in ("vm1", "vm2", "vm3"):
        bench.inflict("unused", lun, seconds=0)
    bench.inflict("break", "switch-a", seconds=0.9)
    assert bench.counts() == ALL_HEALTHY
    bench.passes(20)
    assert bench.counts() == Counter({("degraded", 2, 4): 3})


def test_an_offline_device_is_reported() -> None:
    bench = Bench()
    bench.inflict("offline", "pve1:sda")
    (path,) = [p for group in bench.map("vm1").path_groups for p in group.paths if p.dm_st == "failed"]
    assert (path.dev, path.dev_st, path.chk_st) == ("sda", "offline", "faulty")
    bench.relieve("offline", "pve1:sda")
    assert bench.counts() == ALL_HEALTHY


def test_an_offline_device_can_be_mended_after_it_was_removed() -> None:
    bench = Bench()
    bench.inflict("offline", "pve1:sda")
    bench.inflict("logout", "array1")
    bench.relieve("offline", "pve1:sda")
    bench.relieve("logout", "array1")
    assert (bench.counts(), bench.san.applied) == (ALL_HEALTHY, [])


def test_closed_sessions_remove_their_paths_until_they_return() -> None:
    bench = Bench()
    bench.inflict("logout", "array1-ct0")
    assert bench.counts() == Counter({("optimal", 2, 2): 3})
    bench.relieve("logout", "array1-ct0")
    assert bench.counts() == ALL_HEALTHY
    assert sorted(bench.san.nodes["pve1"].kernel.paths) == [f"sd{letter}" for letter in "abcdefghijkl"]


def test_without_sessions_only_open_maps_remain() -> None:
    bench = Bench()
    bench.inflict("unused", "vm2", seconds=0)
    bench.inflict("logout", "array1", seconds=1)
    assert {map_.uuid for map_ in bench.maps()} == {bench.san.fabric.lun(name).wwid for name in ("vm1", "vm3")}
    map_ = bench.map("vm1")
    assert (map_.path_groups, map_.vend, map_.queueing) == ((), "##", "29 sec")
    bench.relieve("logout", "array1")
    assert bench.counts() == ALL_HEALTHY


def test_an_unmapped_lun_fails_on_that_host() -> None:
    bench = Bench()
    bench.inflict("unmap", "vm1", "pve1")
    assert (bench.verdict("vm1", "pve1").active, bench.verdict("vm1", "pve2").active) == (0, 4)
    bench.relieve("unmap", "vm1")
    assert bench.verdict("vm1", "pve1").active == 4


def test_a_map_gets_the_new_size_of_its_lun_after_resize() -> None:
    bench = Bench()
    node = bench.san.nodes["pve1"]
    bench.inflict("resize", "vm1", "20G")
    assert node.sysfs.size_bytes("dm-0") == 10 << 30
    assert node.kernel.paths["sda"].size == 20 << 30
    assert bench.ask(f"resize map {bench.map('vm1').uuid}") == b"ok\n"
    assert node.sysfs.size_bytes("dm-0") == 20 << 30


def test_two_luns_with_one_wwid_share_a_map() -> None:
    bench = Bench()
    bench.inflict("clone", "vm2", "vm1")
    assert (bench.verdict("vm1").total, len(bench.maps())) == (8, 3)  # the open map of vm2 stays
    bench.relieve("clone", "vm2")
    assert bench.counts() == ALL_HEALTHY


def test_a_marginal_component_makes_its_usable_paths_marginal() -> None:
    bench = Bench()
    bench.inflict("marginal", "pve1-hba0")
    assert bench.counts() == ALL_HEALTHY
    assert Flag.MARGINAL in flags(bench.verdict(), Facts())
    bench.relieve("marginal", "pve1-hba0")
    assert Flag.MARGINAL not in flags(bench.verdict(), Facts())


def test_a_standby_port_gives_standby_paths_and_an_unavailable_one_failed_paths() -> None:
    bench = Bench()
    bench.inflict("alua", "vm1", "array1-ct1=standby")
    assert (bench.verdict().active, bench.verdict().standby) == (4, 2)
    bench.inflict("alua", "vm1", "array1-ct1=unavailable")
    assert bench.verdict().active == 2
    bench.relieve("alua", "vm1")
    assert bench.verdict().standby == 0
    assert bench.counts() == ALL_HEALTHY


@pytest.mark.parametrize("value", ["array1-ct1", "array1-ct1=standby"])
def test_a_port_that_is_repaired_has_no_access_fault_left(value: str) -> None:
    bench = Bench()
    for port in ("array1-ct0=standby", "array1-ct1=standby", "array1-ct1=unavailable"):
        bench.inflict("alua", "vm1", port)
    bench.relieve("alua", "vm1", value)
    assert [each.value for each in bench.san.applied] == ["array1-ct0=standby"]
    assert bench.verdict().standby == 2


def test_failback_decides_whether_io_follows_swapped_controllers() -> None:
    bench = Bench()
    bench.inflict("swap", "vm1")
    assert [group.pri for group in bench.map().path_groups] == [50, 10]
    assert Flag.NON_PREFERRED_GROUP not in flags(bench.verdict(), Facts())
    manual = Bench(SMALL.replace("no_path_retry = 6", 'failback = "manual"'))
    manual.inflict("swap", "vm1")
    assert [group.pri for group in manual.map().path_groups] == [10, 50]
    assert Flag.NON_PREFERRED_GROUP in flags(manual.verdict(), Facts())


def test_a_suspended_map_is_flagged() -> None:
    bench = Bench()
    bench.inflict("suspend", "vm1", "pve1")
    assert Flag.SUSPENDED in flags(bench.verdict(), Facts())
    bench.relieve("suspend", "vm1")
    assert Flag.SUSPENDED not in flags(bench.verdict(), Facts())


def test_the_kernel_works_without_a_daemon_and_a_new_daemon_reads_all_maps() -> None:
    bench = Bench()
    node = bench.san.nodes["pve1"]
    pid = node.daemon.pid
    bench.inflict("dead", "pve1")
    bench.inflict("break", "switch-a")
    assert not node.daemon.alive
    assert {path.active for path in node.kernel.maps[bench.map().uuid].groups[0]} == {True, False}
    bench.relieve("dead", "pve1")
    assert bench.counts() == Counter({("degraded", 2, 4): 3})
    assert node.daemon.pid != pid


def test_a_hung_daemon_checks_no_path() -> None:
    bench = Bench()
    bench.inflict("hung", "pve1")
    bench.inflict("break", "switch-a")
    assert {path.check for path in bench.san.nodes["pve1"].kernel.paths.values()} == {"ready"}


def test_a_host_without_power_has_no_daemon_until_it_boots() -> None:
    bench = Bench()
    node = bench.san.nodes["pve1"]
    bench.inflict("break", "pve1")
    assert (node.powered, node.daemon.alive) == (False, False)
    bench.relieve("break", "pve1")
    assert (node.powered, node.daemon.alive) == (True, True)


def test_the_store_fault_calls_its_owner() -> None:
    bench = Bench()
    bench.inflict("store", "store")
    bench.relieve("store", "store")
    assert bench.store == [True, False]


@pytest.mark.parametrize(
    ("fault", "name", "value", "reason"),
    [
        ("explode", "pve1", "", "there is no fault 'explode'"),
        ("break", "nothing", "", "this lab has no LUN 'nothing'"),
        ("dead", "switch-a", "", "switch-a is a switch; dead needs host"),
        ("break", "store", "", "Faults of a store: store; select one with --fault"),
        ("resize", "vm1", "", "add SIZE"),
        ("resize", "vm1", "big", "size = 'big'"),
        ("alua", "vm1", "array1=fast", "PORT=STATE"),
        ("offline", "pve1:sdzz", "", "no path device 'sdzz'"),
    ],
)
def test_an_impossible_fault_is_rejected_with_a_reason(fault: str, name: str, value: str, reason: str) -> None:
    with pytest.raises(SettingsError, match=re.escape(reason)):
        inflict(Bench().san, fault, name, value)


def test_every_fault_has_a_help_text_and_kinds_of_components() -> None:
    assert all(fault.help and fault.applies_to for fault in FAULTS.values())


@pytest.mark.parametrize("fault", sorted(FAULTS))
def test_every_fault_can_be_undone(fault: str) -> None:
    needs_iscsi = fault in ("manual", "chap", "acl", "routed")
    bench = Bench(SMALL.replace('"array1"', '"array1", transport = "iscsi"') if needs_iscsi else SMALL)
    samples = {
        "target": "array1-ct0-p0",
        "switch": "switch-a",
        "host": "pve1",
        "lun": "vm1",
        "path": "pve1:sda",
        "hba": "pve1-hba0",
        "store": "store",
    }
    values = {"resize": "20G", "clone": "vm2", "alua": "array1-ct0=standby", "suspend": "pve1", "detach": "pve1"}
    values |= {"disabled": "multipathd", "fstab": "pve1=uuid", "noisy": "pve1"}
    values |= dict.fromkeys(("mount", "thin", "exhausted", "stale"), "pve1")
    component = samples[FAULTS[fault].applies_to[0]]
    bench.inflict(fault, component, values.get(fault, ""))
    bench.relieve(fault, component)
    assert (bench.counts("pve1"), bench.san.applied) == (ALL_HEALTHY, [])


def test_the_documentation_names_every_fault() -> None:
    text = (Path(__file__).parents[3] / "docs/reference/lab-files.md").read_text()
    assert [name for name in FAULTS if f"| `{name}` |" not in text] == []


def test_sessions_return_after_their_cable_is_repaired() -> None:
    bench = Bench()
    bench.inflict("logout", "pve1-hba0")
    bench.inflict("break", "cable:pve1-hba0")
    bench.relieve("logout", "pve1-hba0")
    assert bench.counts() == Counter({("optimal", 2, 2): 3})
    bench.relieve("break", "cable:pve1-hba0")
    assert bench.counts() == ALL_HEALTHY


def test_an_absent_port_loses_its_devices_and_closed_maps_go_with_the_last_one() -> None:
    bench = Bench(SMALL.replace("no_path_retry = 6", "no_path_retry = 6, dev_loss_tmo = 60"))
    bench.inflict("unused", "vm2", seconds=0)
    bench.inflict("break", "array1", seconds=59)
    assert bench.counts() == Counter({("failed", 0, 4): 3})
    bench.passes(2)
    assert bench.counts() == Counter({("failed", 0, 0): 2})
    bench.relieve("break", "array1")
    assert bench.counts() == ALL_HEALTHY


@pytest.mark.parametrize("settings", ['no_path_retry = "queue"', 'dev_loss_tmo = "infinity"'])
def test_devices_can_stay_indefinitely(settings: str) -> None:
    bench = Bench(SMALL.replace("no_path_retry = 6", settings))
    bench.inflict("break", "array1", seconds=5000)
    assert bench.counts() == Counter({("failed", 0, 4): 3})


def test_a_host_boots_with_maps_of_reachable_luns_only() -> None:
    bench = Bench()
    bench.inflict("break", "pve1")
    bench.inflict("break", "array1")
    bench.relieve("break", "pve1")
    assert bench.counts() == Counter()
    bench.relieve("break", "array1")
    assert bench.counts() == ALL_HEALTHY


def test_one_fault_with_two_values_ends_alone_or_together() -> None:
    bench = Bench()
    inflict(bench.san, "alua", "vm1", "array1-ct0=standby")
    inflict(bench.san, "alua", "vm1", "array1-ct1=unavailable")
    assert len(bench.san.applied) == 2
    relieve(bench.san, "alua", "vm1", "array1-ct0=standby")
    assert [fault.value for fault in bench.san.applied] == ["array1-ct1=unavailable"]
    relieve(bench.san, "alua", "vm1")
    assert bench.san.applied == []


def test_a_daemon_has_one_manner_at_a_time() -> None:
    bench = Bench()
    inflict(bench.san, "slow", "pve1")
    inflict(bench.san, "busy", "pve1")
    assert [fault.fault for fault in bench.san.applied] == ["busy"]


def test_a_repaired_daemon_does_not_start_on_a_host_without_power() -> None:
    bench = Bench()
    inflict(bench.san, "dead", "pve1")
    inflict(bench.san, "break", "pve1")
    relieve(bench.san, "dead", "pve1")
    assert not bench.san.node("pve1").daemon.works


def test_a_needless_value_is_rejected() -> None:
    with pytest.raises(SettingsError, match="takes no value"):
        inflict(Bench().san, "break", "switch-a", "hard")


def test_standby_paths_of_an_unused_lun_return_after_an_outage():
    bench = Bench()
    bench.inflict("unused", "vm1")
    bench.inflict("alua", "vm1", "array1=standby")
    bench.inflict("break", "array1")
    assert bench.verdict().active == 0
    bench.relieve("break", "array1")
    assert bench.verdict().standby == 4


def test_a_lun_in_use_queues_for_as_long_as_standby_paths_answer():
    bench = Bench()
    bench.inflict("alua", "vm1", "array1=standby", seconds=600)
    assert (bench.verdict().active, bench.map().queueing != "off") == (0, True)
    bench.inflict("break", "array1", seconds=60)
    assert bench.map().queueing == "off"
