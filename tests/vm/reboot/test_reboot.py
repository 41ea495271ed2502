"""What pathfleet predicts is what a real kernel has after a reboot. `make test-real PART=reboot` runs this.

The tests share one host, and follow it in their order through three reboots: with disabled units, with a fault for
each of several LUNs, and after the printed remedies. Each fixture is one step.
"""

# ruff: noqa: ARG001 - a fixture in the arguments is a step that must come first

import gzip
import re
from collections import defaultdict

import pytest

from tests.cli.commands import run
from tests.vm import following, image
from tests.vm.guest import array
from tests.vm.guest.target import PORTALS
from tests.vm.machine import RebootingMachine
from tests.vm.reboot.host import DISCOVERY, NVME_KEY, WHOLE, WWIDS, WWNS, Host, link
from tests.vm.reboot.prediction import MAP, NAME, NETDEV, STALE, USUAL_TIMEOUT, Prediction, commands

pytestmark = pytest.mark.xdist_group("reboot")

LOGIN, CONNECT, UNIT = "iscsi-login-not-at-boot", "nvme-connect-not-at-boot", "service-not-at-boot"
CODES = (LOGIN, CONNECT, UNIT, MAP, NETDEV, NAME, STALE)
HANG = "nvme-shutdown-hangs"
UNITS = ("multipathd", "nvmf-autoconnect", "open-iscsi")
NAMES = {wwid: name for name, wwid in WWIDS.items()}


def remedies(findings):
    """Return the printed commands by the code of each finding about the next boot."""
    found = defaultdict(set)
    for each in findings:
        if each["code"] in CODES:
            found[each["code"]].update(commands(each["remedy"]))
    return dict(found)


def paths_after(impact):
    """Return the paths that `impact` predicts in each LUN's multipath device."""
    assert impact["after-reboot-unknown"] == []
    found = dict(WHOLE)
    for loss in impact["after-reboot"]:
        found |= {NAMES[wwid]: 0 if loss["text"].endswith("no map") else loss["returning"] for wwid in loss["luns"]}
    return found


def blamed(host):
    """Return the status once the agent has examined the host since its boot."""
    host.until("doctor")
    status = host.until("status", lambda status: status["causes"] and all(of["settled"] for of in status["causes"]))
    host.text("status")
    return status


def at_the_array(status):
    return [each for each in status["problems"] if "the array" in each["action"] + each["remedy"]]


@pytest.fixture(scope="module")
def host(package, tmp_path_factory):
    built = image.with_package(image.image("trixie", rebooting=True), package)
    with RebootingMachine(built, memory_mib=2048, wwns=[*WWNS.values()]) as machine:
        started = Host(machine, built.key, tmp_path_factory.mktemp("reboot"))
        started.set_up()
        yield started


@pytest.fixture(scope="module")
def sound(host):
    return Prediction.of(host)


def test_a_sound_host_gets_no_warning(host, sound):
    assert "node.conn[0].startup = manual" in host.run("cat /var/lib/iscsi/nodes/*/*/default")
    assert remedies(sound.findings) == {}
    assert (sound.impact["after-reboot"], sound.impact["after-reboot-unknown"]) == ([], [])


@pytest.fixture(scope="module")
def disabled(host, sound):
    host.run(f"systemctl disable {' '.join(UNITS)}")
    return Prediction.of(host)


def test_the_doctor_and_an_audit_name_each_disabled_unit(host, disabled):
    assert remedies(disabled.findings) == {UNIT: {f"systemctl enable {unit}.service" for unit in UNITS}}
    assert remedies(host.audit("ssh://root@guest")["advice"]) == remedies(disabled.findings)


@pytest.fixture(scope="module")
def first_shutdown_ended(host, disabled):
    return host.reboot()


def test_nvme_hangs_the_shutdown_as_predicted(disabled, first_shutdown_ended):
    assert disabled.about(HANG)["severity"] == "info"
    assert not first_shutdown_ended


def test_without_the_units_nothing_returns_as_predicted(host, disabled, first_shutdown_ended):
    assert host.paths() == paths_after(disabled.impact) == dict.fromkeys(WWIDS, 0)
    assert [name for name in WWIDS if host.disks(name)] == [*WWNS]


def test_the_status_blames_the_units(host, first_shutdown_ended):
    status = blamed(host)
    (cause,) = status["causes"]
    assert cause["title"] == "guest has not logged in since its restart"
    assert all(f"systemctl enable {unit}.service" in commands(cause["remedy"]) for unit in UNITS[1:])
    assert any("systemctl enable multipathd.service" in each["remedy"] for each in status["problems"])
    assert at_the_array(status) == []


@pytest.fixture(scope="module")
def planted(host, disabled, first_shutdown_ended):
    disabled.repair(host, UNIT)
    following.run(host, commands(disabled.about(HANG)["remedy"])[0])
    host.run(f"systemctl start {' '.join(UNITS)}")
    host.until_whole()
    # The initramfs is from before all LUNs. It does not see those on the network.
    for group in ("local", "nvme-good"):
        host.run(f"vgcreate {group} {link(group)} && lvcreate -L 8M -n volume {group}")
    lines = {
        "good": (link("good"), "_netdev"),
        "plain": ("LABEL=plain", "nofail"),
        "nvme-json": (link("nvme-json"), "nofail"),
        "unlisted": ("LABEL=unlisted", "_netdev"),
        "numbered": (host.disks("numbered")[0], "_netdev,nofail"),
        "early": (link("early"), "defaults"),
    }
    for name, (source, options) in lines.items():
        host.run(f"mkfs.ext4 -q -L {name} {link(name)} && mount --mkdir {link(name)} /mnt/{name}")
        host.run(f"echo '{source} /mnt/{name} ext4 {options} 0 0' >> /etc/fstab")
    host.run(f"echo '{host.disks('half')[0]} /mnt/never ext4 noauto 0 0' >> /etc/fstab")
    for records in (f"{array.iqn('half')} -p {PORTALS[2]}", array.iqn("none")):
        host.run(f"iscsiadm -m node -T {records} -o update -n node.startup -v manual")
    half, none = array.SUBSYSTEMS["nvme-half"], array.SUBSYSTEMS["nvme-none"]
    host.run(f"sed -i '/{PORTALS[1]} -s {half}/d; /-s {none}/d' {DISCOVERY}")
    host.run(f"udevadm settle; multipath -w {WWIDS['unlisted']}")
    return Prediction.of(host)


def test_each_fault_has_its_finding_and_harmless_settings_have_none(planted):
    counts = {code: len(of) for code, of in remedies(planted.findings).items()}
    assert counts == {LOGIN: 3, CONNECT: 3, MAP: 1, NETDEV: 1, NAME: 1, STALE: 1}
    assert planted.about(MAP)["subject"] == WWIDS["unlisted"]
    assert re.findall(r"/mnt/\w+", planted.about(NETDEV)["seen"]) == ["/mnt/early"]
    assert re.findall(r"/mnt/\w+", planted.about(NAME)["seen"]) == ["/mnt/numbered"]
    assert [name for name, wwid in WWIDS.items() if wwid in planted.about(STALE)["seen"]] == ["local"]
    assert HANG not in [each["code"] for each in planted.findings]
    assert {code for each in planted.impact["after-reboot"] for code in each["codes"]} == {*counts}


@pytest.fixture(scope="module")
def report(host, planted):
    return host.sos("sos.tar.xz")


@pytest.mark.parametrize("kind", ["ssh", "sos"])
def test_an_audit_predicts_the_same_except_for_the_initramfs(host, planted, report, kind):
    def effects(findings):
        return {of["code"]: of["seen"] for of in findings if of["code"] in CODES}

    advice = host.audit("ssh://root@guest" if kind == "ssh" else report)["advice"]
    live = [each for each in planted.findings if each["code"] != STALE]
    assert remedies(advice) == remedies(live)
    assert effects(advice) == effects(live)


def test_no_secret_leaves_its_file(host, planted, report):
    secrets = (array.CHAP_SECRET, NVME_KEY.split(":")[2])
    files = host.run("cat /var/lib/iscsi/nodes/*/*/default /etc/nvme/config.json")
    assert all(each in files for each in secrets)
    script, saved = run("audit", "--print-script").out.encode(), host.directory / "saved.gz"
    outputs = {
        "script": host.machine.run("sh -s", stdin=script).stdout,
        "audit": str(host.audit(report, "--all", "--save", saved)).encode(),
        "saved audit": gzip.decompress(saved.read_bytes()),
        "bundle": host.machine.run("pathfleet bundle --save /run/bundle.gz >&2 && zcat /run/bundle.gz").stdout,
        "store and state": host.machine.run("find /var/lib/pathfleet* -type f -exec cat {} +").stdout,
        "journal": host.machine.run("journalctl --all --output cat").stdout,
        "doctor": str(planted).encode(),
    }
    for where, output in outputs.items():
        assert array.iqn("half").encode() in output, where
        assert [each for each in secrets if each.encode() in output] == [], where


@pytest.fixture(scope="module")
def second_shutdown_ended(host, planted):
    host.write(USUAL_TIMEOUT, "[Manager]\nDefaultDeviceTimeoutSec=90\n")
    return host.reboot()


def test_the_remedy_ends_the_hang(second_shutdown_ended):
    assert second_shutdown_ended


def test_the_boot_ends_in_emergency_mode_as_predicted(host, planted, second_shutdown_ended):
    (stop,) = (each["text"] for each in planted.impact["after-reboot"] if "emergency mode" in each["text"])
    assert re.findall(r"/mnt/\w+", stop) == ["/mnt/early"]
    assert (host.has_reached_emergency(), host.is_up()) == (True, False)
    assert "Dependency failed for mnt-early.mount" in host.run("journalctl --boot --unit mnt-early.mount")


@pytest.fixture(scope="module")
def continued(host, planted, second_shutdown_ended):
    planted.repair(host, NETDEV)
    host.run(f"rm {USUAL_TIMEOUT}")
    host.leave_emergency()


def test_the_paths_that_return_are_the_predicted_ones(host, planted, continued):
    lacking = {"half": 1, "none": 0, "nvme-half": 1, "nvme-none": 0, "unlisted": 0}
    assert host.paths() == paths_after(planted.impact) == WHOLE | lacking


def test_mounts_and_volumes_return_as_predicted(host, planted, continued):
    texts, mounts = [each["text"] for each in planted.impact["after-reboot"]], host.mounts()
    assert "after a reboot, /mnt/unlisted is mounted on a single path" in texts
    assert mounts.pop("unlisted") in host.disks("unlisted")
    assert "after a reboot, /mnt/numbered may get another disk, or none" in texts
    assert mounts.pop("numbered", None) != host.device("numbered")
    assert mounts == {name: host.device(name) for name in ("good", "plain", "nvme-json", "early")}
    assert host.below_volume("local") in host.disks("local")
    assert host.below_volume("nvme-good") == host.device("nvme-good")


def test_the_status_blames_the_records_and_files(host, continued):
    status = blamed(host)
    (cause,) = status["causes"]
    assert re.fullmatch("guest has not logged in .*since its restart", cause["title"])
    assert {NAMES[wwid] for wwid in cause["luns"]} == {"half", "none", "nvme-half", "nvme-none"}
    assert "node.startup" in cause["remedy"]
    assert any(f"multipath -a {WWIDS['unlisted']}" in each["remedy"] for each in status["problems"])
    assert at_the_array(status) == []


@pytest.fixture(scope="module")
def repaired(host, planted, continued):
    planted.repair(host, LOGIN, CONNECT, MAP, NAME, STALE)
    assert host.reboot()


def test_after_the_printed_remedies_everything_returns(host, repaired):
    assert (host.has_reached_emergency(), host.paths()) == (False, WHOLE)
    mounted = ("good", "plain", "nvme-json", "early", "unlisted", "numbered")
    assert host.mounts() == {name: host.device(name) for name in mounted}
    assert all(host.below_volume(group) == host.device(group) for group in ("local", "nvme-good"))


def test_the_repaired_host_has_no_problem_and_gets_no_warning(host, repaired):
    host.until_whole()
    after = Prediction.of(host)
    assert remedies(after.findings) == {}
    assert (after.impact["after-reboot"], after.impact["after-reboot-unknown"]) == ([], [])
    assert host.until("status", lambda status: not status["causes"])
