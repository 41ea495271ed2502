"""The audit's script accounts for each disk of a host."""

import json

import pytest
from msgspec.structs import replace

from pathfleet.core.alerts.from_problems import of_problems
from pathfleet.core.doctor.rules.disks import BASELINE_FILE
from pathfleet.core.fabric.state.boot_forecast import Maps
from pathfleet.core.facts.disks import Disks
from pathfleet.core.facts.node_facts import ConfFile
from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.bundle.anonymize import Anonymizer
from tests import replies
from tests.cli.commands import run, run_beside
from tests.fakes import FakeDaemon
from tests.features.audit.hosts import UP, audit_of, captured, listing, scripted, wwid

BUILT_IN = (
    'blacklist {\n\tdevnode "!^(sd[a-z]|dasd[a-z]|nvme[0-9])"\n}\n'
    'blacklist_exceptions {\n\tproperty "(SCSI_IDENT_|ID_WWN)"\n}\n'
)


class Host:
    def __init__(self, root):
        self.root, self.paths, self.number = root, [], 0

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(f"{text}\n")

    def disk(self, name, lun=1, *, mapped=False, bus="rport-{}:0-0", size=2048, udev="ID_WWN", **device):
        n = self.number = self.number + 1
        place = f"devices/pci/host{n}/{bus.format(n)}/target{n}:0:0/{n}:0:0:{lun}/block/{name}"
        device = {"state": "running", "wwid": f"naa.{wwid(lun)[1:]}", "vendor": "ACME", "model": "Box", **device}
        for file, text in {"size": size, "dev": f"8:{n}", **{f"device/{k}": v for k, v in device.items()}}.items():
            self.write(f"sys/{place}/{file}", text)
        (self.root / "sys/block").mkdir(exist_ok=True)
        (self.root / "sys/block" / name).symlink_to(f"../{place}")
        self.write(f"run/udev/data/b8:{n}", f"S:link\nE:ID_SERIAL={wwid(lun)}\nE:{udev}=1\nE:ID_FS_LABEL=private")
        if mapped:
            self.paths.append(f"{n}:0:0:{lun} {name} 8:{n} {UP}")
            self.write(f"sys/{place}/holders/dm-1", "")
            for file, text in {
                "size": 2048,
                "dm/name": "db",
                "dm/uuid": f"mpath-{wwid(1)}",
                f"slaves/{name}": "",
            }.items():
                self.write(f"sys/block/dm-1/{file}", text)

    def sound_map(self):
        self.disk("sdx", mapped=True)
        self.disk("sdy", mapped=True)

    def capture(self, blacklist="", policy="strict", listed=(1,)):
        text = f"defaults {{\n\tfind_multipaths {policy}\n}}\nblacklist {{\n\t{blacklist}\n}}\n"
        self.write("etc/multipath.conf", text)
        self.write("etc/multipath/wwids", "\n".join(f"/{wwid(lun)}/" for lun in listed))
        reply = '{"maps": []}'
        if self.paths:
            rows = [*(f"  |- {path}" for path in self.paths[:-1]), f"  `- {self.paths[-1]}"]
            reply = "\n".join([*listing(UP, size="1.0M").splitlines()[:3], *rows])
        self.output = scripted(self.root, "n1", reply, text + BUILT_IN)
        return captured(n1=self.output)[0]


@pytest.fixture
def host(tmp_path):
    return Host(tmp_path)


def found(capture):
    audit = Audited([capture]).document()
    return {problem.code: problem for problem in (*audit.problems, *audit.advice)}


def result(capture):
    return Audited([capture]).document().result


def test_a_line_for_sda_also_hides_sdaa(host):
    host.disk("sdz", mapped=True)
    host.disk("sdaa")
    capture = host.capture('devnode "^sda"')
    problem = found(capture)["disk-outside-map"]
    assert "sdaa on n1: blacklist devnode '^sda' (/etc/multipath.conf, line 5)" in problem.seen
    assert (problem.severity, problem.action) == ("warning", "change the blacklist")
    assert "single-path" not in found(capture)
    assert found(Anonymizer().capture(capture))["disk-outside-map"].action == problem.action
    assert "private" not in host.output


@pytest.mark.parametrize(
    ("disk", "line", "severity", "step"),
    [
        ({}, "", "warning", "multipathd reconfigure"),
        ({"size": 4096}, "", "warning", "/sys/block/sdc/device/rescan"),
        ({"bus": "session{}"}, 'protocol "scsi:iscsi"', "info", "narrow that line"),
        ({"udev": "ID_BUS"}, "", "warning", 'property "ID_SERIAL"'),
    ],
)
def test_the_step_for_a_disk_outside_its_map_fits_the_reason(host, disk, line, severity, step):
    host.sound_map()
    host.disk("sdc", **disk)
    problem = found(host.capture(line))["disk-outside-map"]
    assert problem.severity == severity
    assert step in problem.remedy


@pytest.mark.parametrize(("policy", "disks", "why"), [("strict", "cd", "is strict"), ("yes", "c", "a single path")])
def test_a_lun_that_wwids_lacks_is_named_and_changes_no_result(host, policy, disks, why):
    host.sound_map()
    for letter in disks:
        host.disk(f"sd{letter}", 2)
    capture = host.capture(policy=policy)
    problem = found(capture)["disks-without-map"]
    assert why in problem.seen
    assert f"`multipath -a {wwid(2)}`" in problem.remedy
    assert result(capture) == "healthy"


def test_a_host_whose_only_lun_has_no_map_is_not_the_wrong_host(host):
    host.disk("sdc", 2)
    assert f"`multipath -a {wwid(2)}`" in found(host.capture())["no-luns"].remedy


def test_each_reason_is_one_problem_however_many_luns_have_it(host):
    host.sound_map()
    for lun, letter in enumerate("bcdefghijk", 2):
        host.disk(f"sd{letter}", lun)
        host.disk(f"sda{letter}", lun)
    advice = {problem.id: problem for problem in Audited([host.capture(listed=(1, 2))]).document().advice}
    assert advice["disks-without-map:not-taken"].severity == "warning"
    assert "3 more LUNs" in advice["disks-without-map:wwids"].seen
    assert "multipath -a" in advice["disks-without-map:wwids"].remedy


@pytest.mark.parametrize("placeholder", ["LUNZ", "cvfsctl"])
def test_a_sound_host_has_an_account_of_each_disk_and_no_advice(host, placeholder):
    host.sound_map()
    host.disk("sda", 2, bus="ata{}", vendor="ATA", wwid="t10.ATA disk")
    host.disk("sdb", 3, bus="end_device-{}:0")
    host.disk("sdc", 4, model=placeholder)
    host.disk("sdd", 5)
    host.disk("sde", 1, state="offline")
    capture = host.capture(f"wwid {wwid(5)}")
    kinds = [Disks(capture.facts).of_disk(f"sd{letter}").kind for letter in "abcdex"]
    assert kinds == ["local", "single", "placeholder", "left-out", "offline", "path"]
    assert [code for code in found(capture) if "disk" in code] == []
    assert result(capture) == "healthy"


@pytest.mark.parametrize("word", ["multipath=off", "nompath"])
def test_a_word_of_the_kernel_is_the_first_step_of_all_problems(host, word):
    host.disk("sdb")
    host.disk("sdc")
    for file, text in {"proc/1/comm": "systemd", "proc/cmdline": f"ro {word}", "etc/systemd/system/x": ""}.items():
        host.write(file, text)
    problems = found(host.capture())
    assert problems.keys() == {"luns-without-map", "daemon-not-running"}
    assert {problem.action for problem in problems.values()} == {f"remove {word} from the kernel's command line"}


@pytest.mark.parametrize(("bus", "code"), [("virtio{}", "local-disk-in-map"), ("session{}", "single-path")])
def test_only_a_lun_of_a_san_needs_a_second_path(host, bus, code):
    host.disk("sdb", mapped=True, bus=bus)
    assert found(host.capture(policy="no")).keys() & {"local-disk-in-map", "single-path"} == {code}


@pytest.mark.parametrize(
    "model", ["ATA,Some SSD", "VMware,Virtual disk", "DELL,PERC H730P", "HP,LOGICAL VOLUME", "Linux,scsi_debug"]
)
def test_pasted_text_shows_a_local_disk_by_its_model(model):
    audit = audit_of(n1=listing(UP).replace("ACME,Box", model))
    assert [problem.code for problem in (*audit.problems, *audit.advice)] == ["local-disk-in-map"]


@pytest.mark.parametrize(
    ("line", "returns"),
    [
        ('device {\nvendor "ACME"\n}', False),
        ('protocol "fcp"', False),
        ('devnode "*"', False),
        ('devnode "^sdx"', None),
        ('devnode "^hd"', True),
    ],
)
def test_the_next_boot_follows_a_line_that_multipathd_has_not_read(host, line, returns):
    host.sound_map()
    host.write("etc/systemd/system/sysinit.target.wants/multipathd.service", "")
    host.write("usr/lib/systemd/system/multipathd.service", "")
    facts = host.capture().facts
    facts = replace(facts, files=(*facts.files, ConfFile("new.conf", f"blacklist {{\n{line}\n}}\n")))
    assert Maps(facts).fate(wwid(1)).returns is returns


@pytest.mark.parametrize("command", ["maps", "status"])
def test_a_command_answers_for_a_disk_of_this_node(host, command):
    host.disk("sdc", 2)
    host.capture('devnode "^sdc"')
    settings = {"sysfs": str(host.root / "sys"), "multipathd_socket": str(host.root / "absent")}
    assert "has no map: blacklist devnode '^sdc'" in run(command, "/dev/sdc", **settings).out
    answer = json.loads(run(command, "SDC", "-ojson", **settings).out)
    assert (answer["kind"], answer["wwid"], answer["disks"]) == ("blacklist", wwid(2), ["sdc"])
    assert "has no map" not in run(command, "sdcc", **settings).out


def test_the_paths_of_a_pasted_listing_are_not_outside_their_map():
    disks = "NAME MAJ:MIN RM SIZE RO TYPE MOUNTPOINT\nsdba 8:0 0 500G 0 disk\nsdbb 8:16 0 500G 0 disk\n"
    (capture,) = captured(n1=f"root@n1:~# multipath -ll\n{listing(UP, UP)}root@n1:~# lsblk\n{disks}root@n1:~#\n")
    assert Disks(capture.facts).of_disk("sdba").kind == "path"
    assert "disk-outside-map" not in found(capture)


def test_a_sata_disk_whose_siblings_have_two_paths_needs_a_second_one():
    audit = audit_of(n1=(listing(UP) + listing(UP, UP, lun=2, name="other")).replace("ACME", "ATA"))
    assert "local-disk-in-map" not in [problem.code for problem in audit.advice]
    assert audit.result == "warning"


def test_a_path_to_another_lun_does_not_make_that_lun_a_part_of_its_map(host):
    host.sound_map()
    host.disk("sdz", 2, mapped=True)
    host.disk("sdc", 2)
    facts = host.capture().facts
    without_udev = replace(facts, disks=tuple(replace(disk, udev_wwid=None) for disk in facts.disks))
    for account in Disks(facts).of_disk("sdc"), Disks(without_udev).of_disk("sdc"):
        assert (account.wwid, account.map, account.kind) == (wwid(2), None, "wwids")


def test_the_alert_about_a_hidden_path_has_the_step_of_its_problem(host):
    host.sound_map()
    host.disk("sdaa")
    view = Audited([host.capture('devnode "^sda"')], captured(n1=listing(UP, UP, UP, size="1.0M"))).view
    now = view.matrix.columns["n1"].spoke_at
    (alert,) = of_problems(view.problems(now), view.examined(now))
    assert (alert.kind, alert.action) == ("luns-below-expected", "change the blacklist")


def test_a_path_that_a_line_took_away_needs_no_cable(host):
    host.sound_map()
    host.disk("sdaa")
    audit = Audited([host.capture('devnode "^sda"')], captured(n1=listing(UP, UP, UP, size="1.0M"))).document()
    assert [(one.code, one.action) for one in audit.problems] == [("luns-below-expected", "change the blacklist")]


def test_two_cables_of_one_card_are_not_called_one_port():
    paths = (replies.path(disk, host_adapter="0000:00:03.0") for disk in ("sda", "sdb"))
    (problem,) = audit_of(n1=replies.reply(replies.map_(wwid(1), replies.group(*paths))).decode()).problems
    assert problem.detail.startswith("all paths share one adapter")


@pytest.mark.parametrize(
    ("disk", "answers"),
    [
        ("sdx", ["is usable", "db has 1 of 2 paths usable"]),
        ("sdy", ["is down: the device does not respond", "check cable"]),
        ("sdc", [f"`pathfleet storage add lun {wwid(2)}`"]),
    ],
)
async def test_a_disk_has_the_state_of_its_path_or_the_step_for_the_cluster(host, disk, answers):
    host.sound_map()
    host.disk("sdc", 2)
    host.capture()
    host.write(f"etc/multipath/conf.d/{BASELINE_FILE}", "")
    group = replies.group(replies.path("sdx"), replies.path("sdy", "failed", "faulty"))
    maps = replies.reply(replies.map_(wwid(1), group, name="db", sysfs="dm-1"))
    async with FakeDaemon(str(host.root / "socket"), maps) as daemon:
        settings = {"sysfs": str(host.root / "sys"), "multipathd_socket": daemon.address}
        ran = await run_beside("status", disk, state_directory=str(host.root), **settings)
    assert all(answer in ran.out for answer in answers), ran.both
