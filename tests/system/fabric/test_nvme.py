"""The reader of namespaces on the sysfs of a real kernel, which tests/vm/node/test_nvme.py records."""

import math
import shutil

import pytest

from pathfleet.core.maps.timers import stall
from pathfleet.system.fabric.nvme import Namespaces
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.traffic.counters import Counters
from tests.system.nvme_recordings import RECORDINGS, restored, rows, write


def states(row):
    return sorted(path.state for path in row.path_groups[0].paths)


@pytest.fixture
def reader(tmp_path):
    restored("healthy", tmp_path)
    return Namespaces(Sysfs(tmp_path))


@pytest.mark.parametrize("name", sorted(file.stem for file in RECORDINGS.iterdir()))
def test_the_verdict_agrees_with_a_direct_read(name, tmp_path):
    read = restored(name, tmp_path)
    found = rows(Namespaces(Sysfs(tmp_path)))
    row = found.get(1)
    assert read == ("absent" if row is None else "works" if row.paths_active else "hangs" if row.queueing else "fails")
    assert all(each.transport == "nvme-tcp" and each.paths_total <= 2 for each in found.values())


@pytest.mark.parametrize("pattern", ["state", "nvme*/ana_state"])
@pytest.mark.parametrize("content", [b"novel\n", b"", b"\xff\xfe", "absent", "unreadable"])
def test_a_bad_state_makes_only_its_path_unknown(reader, tmp_path, pattern, content):
    def damage(controller):
        for file in (tmp_path / "class/nvme" / controller).glob(pattern):
            file.unlink()
            if content == "unreadable":
                file.mkdir()
            elif content != "absent":
                file.write_bytes(content)

    damage("nvme1")
    assert (rows(reader)[1].health, states(rows(reader)[1])) == ("degraded", ["unknown", "usable"])
    damage("nvme2")
    assert (rows(reader)[1].health, rows(reader)[1].flags) == ("unknown", ())


def test_no_single_absent_file_hides_a_namespace(reader, tmp_path):
    before = sorted(row.wwid for row in rows(reader).values())
    for file in [each for each in (tmp_path / "devices").rglob("*") if each.is_file()]:
        kept = file.rename(tmp_path / "kept")
        assert sorted(row.wwid for row in rows(Namespaces(Sysfs(tmp_path))).values()) == before, file
        kept.rename(file)


def test_paths_without_ana_are_usable_only_if_the_whole_subsystem_has_none(reader, tmp_path):
    for controller, expected in (("nvme1", ["unknown", "usable"]), ("nvme2", ["usable", "usable"])):
        for file in [*tmp_path.glob(f"class/nvme/{controller}/nvme*/ana_*")]:
            file.unlink()
        assert states(rows(reader)[1]) == expected


def test_a_lost_path_keeps_its_local_address_and_queues_until_fast_io_fail(reader, tmp_path):
    def write(**files):
        for name, text in files.items():
            for controller in ("nvme1", "nvme2"):
                (tmp_path / "class/nvme" / controller / name).write_text(text)

    write(address="traddr=192.0.2.1,trsvcid=4420,src_addr=192.0.2.9", fast_io_fail_tmo="10")
    assert reader.read(0) is reader.read(50)
    write(address="traddr=192.0.2.1,trsvcid=4420", state="connecting")
    assert [rows(reader, now)[1].queueing for now in (100, 109, 110)] == ["10 sec", "10 sec", None]
    assert {path.initiator for path in rows(reader, 111)[1].path_groups[0].paths} == {"192.0.2.9"}


@pytest.mark.parametrize(
    ("fast", "loss", "seconds"),
    [("30", "600", [30, 10, 0]), ("off", "600", [600, 580, 0]), ("off", "off", [None] * 3)],
)
def test_the_wait_of_a_namespace_ends_with_its_first_timer(reader, tmp_path, fast, loss, seconds):
    reader.read(0)
    files = {"state": "connecting", "fast_io_fail_tmo": fast, "ctrl_loss_tmo": loss}
    write(tmp_path, {f"class/nvme/nvme{number}/{name}": text for number in (1, 2) for name, text in files.items()})
    holds = [rows(reader, now)[1].hold for now in (100, 120, 800)]
    assert [(hold.seconds, hold.indefinitely) for hold in holds] == [(left, left is None) for left in seconds]
    assert (str(holds[-1]) == "I/O fails now") == (fast != "off")
    unseen = rows(Namespaces(Sysfs(tmp_path)))[1].hold
    assert unseen is None or unseen.seconds is None


def test_with_many_paths_a_controller_is_read_at_once_and_an_ana_state_within_seconds(reader, tmp_path):
    for number in range(10, 210):
        (tmp_path / f"class/nvme/nvme1/nvme1c1n{number}").mkdir()
    assert rows(reader)[1].paths_active == 2
    (tmp_path / "class/nvme/nvme1/state").write_text("resetting")
    assert rows(reader, 1)[1].paths_active == 1
    for file in tmp_path.glob("class/nvme/nvme2/nvme*/ana_state"):
        file.write_text("inaccessible")
    assert rows(reader, 8)[1].paths_active == 0


def test_controllers_that_cannot_be_listed_are_not_absent(reader, tmp_path):
    (tmp_path / "class/nvme").rename(tmp_path / "moved")
    assert reader.read().error is None
    (tmp_path / "class/nvme").touch()
    assert reader.read().error


def stall_of(root):
    """Return the stall of the first namespace with these timers of its controllers."""
    timers = {"kato": "5", "reconnect_delay": "2", "ctrl_loss_tmo": "600", "fast_io_fail_tmo": "off"}
    sysfs = Sysfs(root)
    namespace = next(each for each in Namespaces(sysfs).read().namespaces if each.nsid == 1)
    for path in namespace.paths:
        (root / "block" / path.dev / "device").symlink_to("..")
        write(root / "block" / path.dev / "device", timers)
    return stall(namespace, [Counters(sysfs).timers(path.dev) for path in namespace.paths], None)


@pytest.mark.parametrize(("of_adapter", "of_port", "limit", "seconds"), [
    ("30", None, "30", 30),
    ("30", "60", "60", 60),
    ("30", "2147483647", "off", 600),
    ("", None, None, None),
])  # fmt: skip
def test_on_fibre_channel_the_lower_timer_ends_a_controller(tmp_path, of_adapter, of_port, limit, seconds):
    restored("healthy", tmp_path)
    near, far = "0x10000090fa000001", "0x20000090fa000002"
    for controller in (tmp_path / "class/nvme").glob("*/ctrl_loss_tmo"):
        address = f"traddr=nn-{far}:pn-{far},host_traddr=nn-{near}:pn-{near}"
        write(controller.parent, {"transport": "fc", "address": address})
    write(tmp_path / "class/fc_host/host7", {"port_name": near, "dev_loss_tmo": of_adapter})
    write(tmp_path / "class/fc_remote_ports/rport-8:0-1", {"port_name": far, "dev_loss_tmo": "5"})
    if of_port:
        write(tmp_path / "class/fc_remote_ports/rport-7:0-1", {"port_name": far, "dev_loss_tmo": of_port})
    assert {each.dev_loss_tmo for each in Namespaces(Sysfs(tmp_path)).read().controllers} == {limit}
    assert stall_of(tmp_path).fails_after == seconds


def test_a_delayed_removal_holds_io_past_fast_io_fail_tmo(tmp_path):
    restored("past-fast-io-fail", tmp_path)
    reader = Namespaces(Sysfs(tmp_path))
    disk = rows(reader)[1].device
    write(tmp_path, {f"block/{disk}/delayed_removal_secs": "120"})
    assert (rows(reader)[1].queueing, rows(reader)[7].queueing) == ("on", None)
    namespace = next(each for each in reader.read().namespaces if each.nsid == 1)
    timers = {"kato": 5, "reconnect_delay": 3, "ctrl_loss_tmo": 30, "fast_io_fail_tmo": 10}
    assert stall(namespace, [timers], None).fails_after == 8 + 60 + 120
    assert stall(namespace, [timers | {"ctrl_loss_tmo": math.inf}], None).queues


def test_a_disk_that_outlives_its_controllers_is_failed_and_queueing(reader, tmp_path):
    disk = rows(reader)[1].device
    write(tmp_path, {f"block/{disk}/delayed_removal_secs": "120"})
    for controller in (tmp_path / "class/nvme").glob("*/ctrl_loss_tmo"):
        controller.parent.unlink()
    for each in (reader, Namespaces(Sysfs(tmp_path))):
        assert [(row.device, row.health, row.queueing) for row in rows(each).values()] == [(disk, "failed", "120 sec")]
    shutil.rmtree((tmp_path / "block" / disk).resolve())
    assert rows(reader) == {}


@pytest.mark.parametrize("news", ["uevent", "controller"])
def test_a_host_with_only_a_local_disk_needs_no_reading_until_there_is_news(tmp_path, news):
    (tmp_path / "class/nvme/nvme0").mkdir(parents=True)
    (tmp_path / "class/nvme/nvme0/transport").write_text("pcie\n")
    local = Namespaces(Sysfs(tmp_path))
    assert not local.is_still_empty()
    local.read()
    assert local.is_still_empty()
    if news == "uevent":
        local.expect_change()
    else:
        (tmp_path / "class/nvme/nvme1").mkdir()
    assert not local.is_still_empty()


def test_a_host_with_namespaces_is_always_read(reader):
    reader.read()
    assert not reader.is_still_empty()
