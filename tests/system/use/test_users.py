"""The users of LUNs in a sysfs and a /proc."""

import os
import shutil

import pytest

from pathfleet.agent.use.publisher import _with_earlier_guests
from pathfleet.core.report import users
from pathfleet.core.report.users import User
from tests.system.processes import FILES, LUNS, MAP, NAMESPACE, host

ALWAYS = {("volume-group", "san-a", MAP), ("mount", "/srv/my images", NAMESPACE)}
LIBVIRT = ("/usr/bin/qemu-system-x86_64", "-name", "guest=a,,b,debug-threads=on")


def found(reader):
    published = users.decode(users.encode(reader.read(LUNS).users, 1))
    return {(each.kind, each.name, *each.luns) for each in published.users}


@pytest.mark.parametrize(
    ("arguments", "guest"),
    [
        (("/usr/bin/kvm", "-id", "104", "-name", "erp,debug-threads=on"), ("VM 104 (erp)", MAP)),
        (("/usr/bin/kvm", "-id", "10", "-name", "other"), None),
        (("/usr/bin/lxc-start", "-F", "-n", "104"), ("CT 104", MAP)),
        (("/usr/bin/lxc-start", "-F", "-n", "105"), ("CT 105", NAMESPACE)),
        (("/usr/bin/kvm", "-id", "9", "-blockdev", '{"file":{"file":{"filename":"/dev/dm-0"}}}'), ("VM 9", MAP)),
        ((*LIBVIRT, "-drive", "file=/dev/disk/by-partuuid/0a1b-01"), ("VM a,b", NAMESPACE)),
        (("/usr/bin/grep", "-id", "104"), None),
        ((*LIBVIRT, "-blockdev", '{"driver":"host_device","filename":"/dev/mapper/prod"}'), ("VM a,b", MAP)),
        ((*LIBVIRT, "-drive", f"file=/dev/disk/by-id/wwn-0x{MAP[1:]},if=none"), ("VM a,b", MAP)),
        ((*LIBVIRT, "-drive", f"file=/dev/disk/by-id/nvme-{NAMESPACE}-part1"), ("VM a,b", NAMESPACE)),
        ((*LIBVIRT, "-drive", "if=none,file=/srv/my images/a.qcow2"), ("VM a,b", NAMESPACE)),
        ((*LIBVIRT, "-drive", "file=/srv/my images/nfs/a.qcow2"), None),
    ],
)
def test_a_guest_is_found_on_its_lun_while_it_runs(tmp_path, arguments, guest):
    reader = host(tmp_path, arguments, {})
    assert found(reader) == ALWAYS | ({("guest", *guest)} if guest else set())
    shutil.rmtree(tmp_path / "proc/77")
    assert found(reader) == ALWAYS


@pytest.mark.skipif(os.getuid() != 0, reason="needs root to give a process to another user")
@pytest.mark.parametrize(
    ("owner", "cgroup", "is_trusted"),
    [
        (42436, "0::/machine/qemu-1-instance-0001.libvirt-qemu/emulator", True),
        (42436, r"0::/machine.slice/machine-qemu\x2d1\x2dab.scope/libvirt/emulator", True),
        (42436, "4:cpu,cpuacct:/machine.slice/machine-prod.slice/machine-qemu1.scope\n0::/", True),
        (64055, "0::/system.slice/libvirtd.service", True),
        (1000, "0::/user.slice/user-1000.slice/user@1000.service/machine.slice/machine-qemu1.scope", False),
        (1000, "0::/user.slice/user-1000.slice/user@1000.service/0::/qemu.slice/1.scope", False),
        (1000, "0::/system.slice/cron.service", False),
        (60100, "0::/user.slice/user-60100.slice/session-3.scope", False),
        (100000, "0::/user.slice/user-1000.slice/session-3.scope", False),
    ],
)
def test_a_guest_counts_only_if_the_system_started_it(tmp_path, owner, cgroup, is_trusted):
    reader = host(tmp_path, (*LIBVIRT, "-drive", "file=/dev/dm-0"), {"proc/77/cgroup": cgroup + "\n"})
    os.chown(tmp_path / "proc/77", owner, owner)
    assert found(reader) == ALWAYS | ({("guest", "VM a,b", MAP)} if is_trusted else set())
    assert reader.read(LUNS).unseen == (None if is_trusted else users.UNTRUSTED)


def test_a_disk_that_libvirt_adds_later_is_found_by_its_io(tmp_path):
    scope = r"machine.slice/machine-qemu\x2d1\x2dab.scope"
    counters = f"sys/fs/cgroup/{scope}/io.stat"
    files = {"proc/77/comm": "qemu:a,b\n", "proc/77/cgroup": f"0::/{scope}/libvirt/emulator\n", counters: "252:0 \n"}
    reader = host(tmp_path, LIBVIRT, files)
    assert found(reader) == ALWAYS
    (tmp_path / counters).write_text("252:0 rbytes=4096 wbytes=0 rios=1 wios=0 dbytes=0 dios=0\n")
    assert [found(reader) for _ in range(10)][-1] == ALWAYS | {("guest", "VM a,b", MAP)}


@pytest.mark.parametrize(
    ("arguments", "guest"),
    [
        (("/usr/bin/kvm", "-id", "200"), "VM 200"),
        (("/usr/bin/lxc-start", "-F", "-n", "201"), "CT 201"),
        ((*LIBVIRT, "-drive", "file=/dev/zvol/tank/data/web"), "VM a,b"),
        ((*LIBVIRT, "-drive", "file=/tank/web.qcow2"), "VM a,b"),
    ],
)
def test_a_zfs_pool_and_its_guests_are_found_where_it_is_imported(tmp_path, arguments, guest):
    files = {
        "run/udev/data/b252:0": "E:ID_FS_LABEL_ENC=tank\nE:ID_FS_UUID_ENC=42\nE:ID_FS_TYPE=zfs_member\n",
        "sys/block/zd0/dev": "230:0",
        "run/udev/data/b230:0": "S:zvol/tank/vm-200-disk-0\n",
        "proc/1/mountinfo": FILES["proc/1/mountinfo"] + "5 1 0:51 / /tank rw - zfs tank rw\n"
        "6 5 0:52 / /tank/subvol-201-disk-0 rw - zfs tank/subvol-201-disk-0 rw\n",
    }
    assert found(host(tmp_path, arguments, files)) == ALWAYS
    assert found(host(tmp_path, arguments, files | {"proc/spl/kstat/zfs/tank/guid": "7\n"})) == ALWAYS
    imported = host(tmp_path, arguments, files | {"proc/spl/kstat/zfs/tank/guid": "42\n"})
    assert found(imported) == ALWAYS | {("zfs-pool", "tank", MAP), ("guest", guest, MAP)}


@pytest.mark.parametrize(
    ("earlier", "luns"),
    [
        pytest.param(User("guest", "VM a,b", frozenset(["lost", NAMESPACE]), users.RESUMED), {MAP, "lost"}, id="runs"),
        pytest.param(User("guest", "VM a,b", frozenset(["lost"])), {MAP, "lost"}, id="stored by release 0.5"),
        pytest.param(User("guest", "VM a,b", frozenset(["lost"]), "other"), {MAP}, id="started again"),
        pytest.param(User("guest", "VM c", frozenset(["lost"])), {MAP}, id="stopped"),
        pytest.param(User("guest", "VM a,b", frozenset([MAP])), {MAP}, id="on another LUN"),
    ],
)
def test_a_guest_keeps_a_namespace_that_was_lost_while_the_agent_was_stopped(tmp_path, earlier, luns):
    reader = host(tmp_path, (*LIBVIRT, "-incoming", "defer", "-drive", "file=/dev/dm-0"), {})
    published = _with_earlier_guests(reader.read(LUNS | {"lost": ""}), {users.KEY: users.encode([earlier], 1)})
    assert {user.name: user.luns for user in published if user.kind == "guest"} == {"VM a,b": luns}


def test_hidden_processes_are_reported(tmp_path):
    reader = host(tmp_path, ["pathfleet"], {})
    assert reader.read(LUNS).unseen is None
    (tmp_path / "proc/1").rename(tmp_path / "proc/self")
    assert (found(reader), reader.read(LUNS).unseen) == (ALWAYS, "hidepid")


def test_guests_are_kept_when_the_value_is_full():
    many = [User("mount", f"/srv/{number}", frozenset([f"{number:033}"])) for number in range(1000)]
    found = users.decode(users.encode([*many, User("guest", "VM 1", frozenset([MAP]))], 1))
    assert (found.users[0].name, len(found.users) + found.cut, found.cut > 0) == ("VM 1", 1001, True)


def test_a_program_with_too_many_luns_displaces_no_guest():
    guests = [User("guest", f"VM {number}", frozenset([MAP])) for number in range(100, 600)]
    program = User("program", "oracle", frozenset(f"{number:033}" for number in range(1500)))
    found = users.decode(users.encode([program, *guests], 1))
    assert (list(found.users), found.cut) == (guests, 1)


@pytest.mark.parametrize(("name", "title"), [("mail", "CT 104 (mail)"), ("CT104", "CT 104")])
def test_a_container_has_its_hostname_without_pmxcfs(tmp_path, name, title):
    files = {"var/lib/lxc/104/config": f"lxc.environment = TERM=linux\nlxc.uts.name = {name}\n"}
    reader = host(tmp_path, ("/usr/bin/lxc-start", "-F", "-n", "104"), files)
    assert found(reader) == ALWAYS | {("guest", title, MAP)}


@pytest.mark.parametrize(
    ("drives", "writes"),
    [
        (["file=/dev/dm-0,readonly=on"], False),
        (["file=/dev/dm-0,readonly=yes"], False),
        (["file=/dev/dm-0,read-only=true"], False),
        (["file=/dev/dm-0,readonly"], False),
        (["file=/dev/dm-0,readonly=off"], True),
        (["file=/dev/dm-0,readonly=on", "file=/dev/mapper/prod"], True),
        (['{"filename":"/dev/dm-0","node-name":"s","auto-read-only":true}', '{"read-only":false,"file":"s"}'], True),
        (['{"filename":"/dev/dm-0","node-name":"s","auto-read-only":true}', '{"read-only":true,"file":"s"}'], False),
    ],
)
def test_a_guest_with_a_read_only_disk_is_no_writer(tmp_path, drives, writes):
    reader = host(tmp_path, (*LIBVIRT, *(word for drive in drives for word in ("-blockdev", drive))), {})
    published = users.decode(users.encode(reader.read(LUNS).users, 1))
    assert any(user.writes(MAP) for user in published.users) == writes


@pytest.mark.parametrize(
    ("mode", "time", "function", "errors", "stopped_at"),
    [
        ("rw", 2000, "ext4_journal_check_start", "continue", 2000),
        ("rw", 2000, "ext4_lookup", "remount-ro", 2000),
        ("rw", 2000, "ext4_lookup", "continue", None),
        ("rw", 1050, "ext4_journal_check_start", "remount-ro", None),
        ("ro", 2000, "ext4_lookup", "remount-ro", None),
    ],
)
def test_ext4_shows_that_it_has_stopped_since_it_was_mounted(tmp_path, *, mode, time, function, errors, stopped_at):
    attributes = {"errors_count": 1, "journal_task": 9, "last_error_time": time, "last_error_func": function}
    files = {f"sys/fs/ext4/dm-0/{name}": f"{value}\n" for name, value in attributes.items()}
    files["proc/1/mountinfo"] = f"1 1 0:99 / /data {mode} - ext4 /dev/dm-0 {mode}\n"
    files["proc/fs/ext4/dm-0/options"] = f"{mode}\nerrors={errors}\n"
    files["proc/stat"] = "btime 1000\n"
    files["proc/9/stat"] = f"9 (jbd2) {'0 ' * 19}{100 * os.sysconf('SC_CLK_TCK')} 0\n"
    (ext4,) = host(tmp_path, (*LIBVIRT, "-drive", "file=/data/a.raw"), files).read(LUNS).file_systems
    assert (ext4.users, ext4.stopped_at) == ((("mount", "/data"), ("guest", "VM a,b")), stopped_at)


@pytest.mark.parametrize("disk", ["/dev/mapper/prod", f"/dev/disk/by-id/wwn-0x{MAP[1:]}"])
def test_sbd_uses_its_lun_while_it_runs(tmp_path, disk):
    files = {"run/sbd.pid": "77\n", "etc/default/sbd": f'SBD_DEVICE="/dev/vdb;{disk}"\n'}
    reader = host(tmp_path, ("/usr/sbin/sbd",), files)
    assert found(reader) == ALWAYS | {("service", "SBD", MAP)}
    (tmp_path / "run/sbd.pid").unlink()
    assert found(reader) == ALWAYS


def mounted(kind, *modes):
    lines = (
        f"1 1 252:0 / /data{'/bind' * at} {own} - {kind} /dev/dm-0 {shared}\n"
        for at, (own, shared) in enumerate(modes)
    )
    return {"proc/1/mountinfo": "".join(lines)}


def gfs2(number, withdraw):
    return mounted("gfs2", ("rw", "rw")) | {"sys/fs/gfs2/c:a/id": number, "sys/fs/gfs2/c:a/withdraw": withdraw}


def zfs(guid, state):
    return {
        "run/udev/data/b252:0": "E:ID_FS_LABEL_ENC=tank\nE:ID_FS_UUID_ENC=42\nE:ID_FS_TYPE=zfs_member\n",
        "proc/1/mountinfo": "5 1 0:51 / /data rw - zfs tank rw\n",
        "proc/spl/kstat/zfs/tank/guid": guid,
        "proc/spl/kstat/zfs/tank/state": state,
    }


@pytest.mark.parametrize(
    ("files", "names"),
    [
        (gfs2("252:0\n", "1\n"), ["/data"]),
        (gfs2("252:0\n", "0\n"), []),
        (gfs2("147:0\n", "1\n"), []),
        (mounted("ocfs2", ("rw", "ro,heartbeat=local")), ["/data"]),
        (mounted("ocfs2", ("rw", "rw,errors=remount-ro")), []),
        (mounted("ocfs2", ("ro", "ro"), ("rw", "ro")), []),
        (mounted("squashfs", ("rw", "ro")), []),
        (zfs("42\n", "SUSPENDED\n"), ["tank"]),
        (zfs("42\n", "DEGRADED\n"), []),
        (zfs("7\n", "SUSPENDED\n"), []),
    ],
)
def test_gfs2_ocfs2_and_zfs_show_that_they_have_stopped_on_a_lun(tmp_path, files, names):
    reading = host(tmp_path, (*LIBVIRT, "-drive", "file=/data/a.raw"), files).read(LUNS)
    stopped = [(system.name, system.luns, system.users[1:]) for system in reading.file_systems if system.is_stopped]
    assert stopped == [(name, (MAP,), (("guest", "VM a,b"),)) for name in names]
    assert all(system.is_clustered is (system.name != "tank") for system in reading.file_systems if system.is_stopped)


@pytest.mark.parametrize(
    ("kind", "modes", "is_stopped"),
    [
        ("btrfs", [("rw", "ro,subvol=/")], True),
        ("btrfs", [("rw", "rw"), ("ro", "rw")], False),
        ("btrfs", [("rw", "ro"), ("ro", "ro")], None),
        pytest.param("btrfs", [("ro", "ro")], None, id="seed device"),
        ("ext4", [("rw", "rw,emergency_ro")], True),
        ("ext4", [("rw", "rw,shutdown")], True),
        ("ext4", [("rw", "rw,errors=remount-ro")], None),
    ],
)
def test_mountinfo_shows_a_stopped_btrfs_or_ext4(tmp_path, kind, modes, is_stopped):
    files = {name: text.replace("252:0", "0:99") for name, text in mounted(kind, *modes).items()}
    if kind == "ext4":
        files["sys/fs/ext4/dm-0/errors_count"] = "0\n"
    (system,) = host(tmp_path, LIBVIRT, files).read(LUNS).file_systems
    assert (system.name, system.is_stopped, system.is_clustered) == ("/data", is_stopped, False)


def test_a_new_volume_is_found_in_the_first_reading_after_its_uevent(tmp_path):
    reader = host(tmp_path, LIBVIRT, {"sys/kernel/uevent_seqnum": "1\n"})
    volume = tmp_path / "sys/block/dm-1"
    absent = volume.rename(tmp_path / "absent")
    assert found(reader) == found(reader) < ALWAYS
    absent.rename(volume)
    (tmp_path / "sys/kernel/uevent_seqnum").write_text("2\n")
    assert found(reader) == ALWAYS


@pytest.mark.parametrize(
    ("arguments", "by_map_name", "by_other_name"),
    [
        ((*LIBVIRT, "-drive", "file=/dev/mapper/prod"), {MAP}, set()),
        ((*LIBVIRT, "-drive", f"file=/dev/disk/by-id/wwn-0x{MAP[1:]}"), set(), {MAP}),
        (("/usr/bin/kvm", "-id", "104"), set(), set()),
    ],
)
def test_the_command_line_tells_by_which_name_a_guest_opens_a_lun(tmp_path, arguments, by_map_name, by_other_name):
    report = users.decode(users.encode_report(host(tmp_path, arguments, {}).read(LUNS)))
    assert (report.by_map_name, report.by_other_name) == (by_map_name, by_other_name)
