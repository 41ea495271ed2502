"""Values that outlast a change."""

import pytest

from pathfleet.core.config.rollout import kernel_values
from pathfleet.core.config.rollout.applied import Leftover
from pathfleet.core.config.rollout.leftover_texts import advice
from pathfleet.core.maps.maps import decode
from pathfleet.system.maps import kernel_values as kernel
from pathfleet.system.maps.sysfs import Sysfs
from tests import replies
from tests.executor.apply_bench import FRAGILE, lab, wanted, wwid
from tests.patience import until


@pytest.fixture
async def host(tmp_path):
    async with lab(tmp_path, FRAGILE.replace("no_path_retry = 6", "")) as hosts:
        yield hosts[0]


@pytest.fixture
def map_(host):
    return host.node.kernel.maps[wwid(host, "vm1")]


async def apply(host, line):
    await host.applier.leftovers.before_apply(30)
    assert (await host.applier.apply(wanted(f"defaults {{\n{line}\n}}\n"))).error is None


async def steps(host, *, proxmox_configures=False):
    await host.applier.leftovers.check(30, proxmox_configures=proxmox_configures)
    return " ".join(map(advice, host.applier.leftovers.current))


async def test_queueing_that_a_map_had_before_stays(host, map_):
    map_.queue = True
    map_.changed()
    await apply(host, "no_path_retry 7")
    await apply(host, "")
    assert await steps(host) == ""
    assert [other for other in host.node.kernel.maps.values() if other.queue] == [map_]


async def test_queueing_ends_only_with_a_usable_path_even_after_a_restart(host, map_):
    await apply(host, "no_path_retry 7")
    await apply(host, "")
    for path in map_.paths:
        host.node.daemon.pin(path, failed=True)
    host.started_anew()
    assert (await steps(host)).startswith("first restore a path")
    assert map_.queue
    for path in map_.paths:
        host.node.daemon.pin(path, failed=False)
    await until(lambda: map_.usable)
    assert await steps(host) == ""
    assert not map_.queue


async def test_a_stalled_map_is_reloaded_only_after_its_stall(host, map_, monkeypatch):
    async def all_stalled(_sysfs, devices):
        return list(devices)

    await apply(host, "no_path_retry 7")
    await apply(host, "")
    with monkeypatch.context() as patch:
        patch.setattr("pathfleet.executor.config.leftovers.stalled_luns", all_stalled)
        await steps(host)
    assert map_.queue
    await steps(host)
    assert not map_.queue


async def test_queueing_that_proxmox_left_is_reported_until_its_step(host, map_):
    assert await steps(host, proxmox_configures=True) == ""
    (host.etc / "conf.d").mkdir(exist_ok=True)
    for text in "defaults {\nno_path_retry 30\n}\n", "":
        (host.etc / "conf.d/pve.conf").write_text(text)
        host.node.daemon.reconfigure()
        await host.node.daemon.idle.wait()
    commands = (await steps(host, proxmox_configures=True)).split("`")[1]
    assert map_.queue
    for command in commands.split("; "):
        await host.multipathd.ask(command.removeprefix("multipathd "))
    assert await steps(host, proxmox_configures=True) == ""


@pytest.mark.parametrize(
    ("history", "restored"),
    [
        ("45 90:set 90", "45"),
        ("90:set 90", "30"),
        ("45 90:rollback", "45"),
        ("45 90:set 90 45", None),
        ("45 90:set 90 60", None),
        ("45 90", None),
        ("45 90:set", None),
    ],
)
def test_a_timer_is_left_only_by_a_setting(history, restored):
    trace = None
    for value, _, event in (word.partition(":") for word in history.split()):
        reading = kernel_values.Reading("dev_loss_tmo", "rport-1:0-2", value, event == "set", "30")
        trace = kernel_values.traced(trace, reading, has_applied=event == "rollback")
    step = f"run `echo {restored} > /sys/class/fc_remote_ports/rport-1:0-2/dev_loss_tmo`"
    assert [*map(advice, kernel_values.in_kernel([reading], {reading.key: trace}, ()))] == ([step] if restored else [])


def test_a_name_stays_one_word_of_a_command():
    assert advice(Leftover("no_path_retry", "queue", "fail", ("a; b",), 1)) == "run `multipathd reload map 'a; b'`"


@pytest.mark.parametrize(
    ("keyword", "value", "is_set"),
    [
        ("dev_loss_tmo", "90", True),
        ("no_path_retry", "18", True),
        ("fast_io_fail_tmo", "89", True),
        ("no_path_retry", "fail", False),
    ],
)
def test_three_keywords_set_the_timer_of_a_target_port(tmp_path, keyword, value, is_set):
    disk = tmp_path / "devices/pci/host1/rport-1:0-2/target1:0:0/1:0:0:1/block/sda"
    disk.mkdir(parents=True)
    (tmp_path / "block").mkdir()
    (tmp_path / "block/sda").symlink_to(disk)
    for port, seconds in ("class/fc_remote_ports/rport-1:0-2", "90"), ("class/fc_host/host1", "30"):
        (tmp_path / port).mkdir(parents=True)
        (tmp_path / port / "dev_loss_tmo").write_text(seconds)
    maps = decode(replies.reply(replies.map_("36a", replies.group(replies.path("sda")))))
    readings = kernel.read(Sysfs(tmp_path), maps, {("defaults", keyword): value})
    assert kernel_values.Reading("dev_loss_tmo", "rport-1:0-2", "90", is_set, "30") in readings
    (unset,) = (reading for reading in kernel.read(Sysfs(tmp_path), maps, {}) if reading.keyword == "dev_loss_tmo")
    (earlier,) = (reading for reading in readings if reading.key == unset.key)
    trace = kernel_values.traced(kernel_values.traced(None, earlier, has_applied=False), unset, has_applied=True)
    assert kernel_values.is_left(unset, trace) is is_set


@pytest.mark.parametrize(("parent", "default"), [("session1", "off"), ("rport-1:0-2", "10")])
async def test_iscsi_does_not_get_the_deadline_of_the_module(host, tmp_path, parent, default):
    (map_, *_), root = await host.multipathd.maps(), tmp_path / "other"
    disk = map_.path_groups[0].paths[0].dev
    device = f"devices/host1/{parent}/target1:0:0/1:0:0:1/block/{disk}"
    for directory in device, "block", "class/scsi_host/host1", "module/scsi_mod/parameters":
        (root / directory).mkdir(parents=True)
    (root / "block" / disk).symlink_to(f"../{device}")
    (root / device / "device").symlink_to("../../../1:0:0:1")
    (root / "class/scsi_host/host1/eh_deadline").write_text("off\n")
    (root / "module/scsi_mod/parameters/eh_deadline").write_text("10\n")
    readings = kernel.read(Sysfs(root), [map_], {})
    assert [reading.default for reading in readings if reading.keyword == "eh_deadline"] == [default]
