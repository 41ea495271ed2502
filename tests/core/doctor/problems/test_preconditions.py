"""A printed command fits the state, the configuration and the distribution of its node."""

import pytest
from msgspec.structs import replace

from pathfleet.core.config.configuration import Configuration
from pathfleet.core.doctor.diagnosis import acceptance, run
from pathfleet.core.doctor.findings import Examined, Match, Rule, filled
from pathfleet.core.doctor.problems.hazards import of_node
from pathfleet.core.doctor.problems.preconditions import Scope
from pathfleet.core.doctor.rules import BY_CODE, RULES
from pathfleet.core.doctor.rules.disks import remedy_of_disk
from pathfleet.core.fabric.guards import Hazard, with_conditions
from pathfleet.core.facts.disks import Disks
from pathfleet.core.matrix.matrix import Cell, State
from pathfleet.core.report.examination import VERSION, Examination
from pathfleet.core.report.report import MapReport, Report
from pathfleet.core.text.remedy import step, verbatim, worded
from pathfleet.core.view.problem_cache import _advice_inputs
from pathfleet.system.facts.packages import distribution
from tests.core.doctor.clusters import cluster, on_a
from tests.core.examined import NOW, OTHER, WWID, column, disk, findings, healthy, map_, of_matches


def with_other_lun(active, total, *flags, **more):
    other = replace(map_(OTHER), name="db", paths_active=active, paths_total=total, flags=flags, slaves=())
    return on_a(maps=(map_(), other), **more)


STATES = {
    "healthy": healthy(),
    "stranded": with_other_lun(0, 0, "queueing"),
    "disk-outside": with_other_lun(0, 0, "queueing", disks=(replace(disk("sdc"), wwid=OTHER, map=None),)),
    "queueing": with_other_lun(0, 2, "queueing"),
    "failing": with_other_lun(0, 0),
    "suspended": with_other_lun(2, 2, "suspended"),
    "last-path": with_other_lun(1, 2),
}
QUEUEING = {"stranded", "disk-outside", "queueing"}
BLOCKING = {*QUEUEING, "suspended"}
MANAGED = Examined(0, configuration=Configuration(wwids={WWID: {}}))


@pytest.mark.parametrize(
    ("command", "harmful"),
    [
        ("multipathd reconfigure", {"stranded"}),
        ("multipath -r", {"stranded"}),
        ("mpathconf --enable", {"stranded"}),
        ("systemctl restart multipathd", QUEUEING),
        ("systemctl kill -s KILL multipathd", {"stranded"}),
        ("systemctl enable --now multipathd", {"stranded"}),
        ("systemd-run --wait sbd -1 60 create", BLOCKING),
        ("multipath -f db", QUEUEING),
        ("pathfleet config set --overrides no-path-retry=30", QUEUEING),
        ("pathfleet config lun set db no-path-retry=fail", QUEUEING),
        ("no_path_retry 30", QUEUEING),
        ("pathfleet config set --overrides no-path-retry=queue", set()),
        ("multipathd resize map db", BLOCKING),
        ("vgchange -an vg", BLOCKING),
        ("dracut -f", BLOCKING),
        ("udevadm control --reload && udevadm trigger", BLOCKING),
        ("rescan-scsi-bus.sh --remove", {"queueing", "last-path"}),
        ("ip link set dev eth1 mtu 9000", {"last-path"}),
        ("rescan-scsi-bus.sh", set()),
        ("pathfleet node dracut", set()),
    ],
)
def test_a_command_has_a_precondition_only_where_it_is_harmful(command, harmful):
    text = f"Run `{command}`."
    assert {name for name, state in STATES.items() if Scope(state, ["a"]).remedy(text) != text} == harmful
    assert {Scope(state, ["b"]).remedy(text) for state in STATES.values()} == {text}


@pytest.mark.parametrize("text", ["Run `multipathd resize map data`.", "Do not run multipathd reconfigure yet."])
def test_another_map_or_a_mere_word_needs_none(text):
    assert Scope(STATES["stranded"], ["a"], [WWID]).remedy(text) == text


@pytest.mark.parametrize("make", [step, verbatim])
def test_a_precondition_changes_only_remedy_and_action(make):
    match = Match("lun", WWID, "seen", ("a",)).with_wording(steps=(make("Edit it. Then run `multipath -r`."),))
    rule = Rule("made", "warning", "", "", lambda _: iter([match]), action="run `multipath -r`")
    before, during = STATES["healthy"], STATES["stranded"]
    (usual,), (guarded,) = (of_matches(run(state, [rule])[0], state) for state in (before, during))
    assert guarded.remedy == (
        "Edit it. First restore a path to LUN db on a, because a reconfigure can fail the queued I/O. "
        "Then run `multipath -r`."
    )
    assert guarded.action == "restore a path, then run `multipath -r`"
    assert [finding.remedy for finding in findings(rule, during)] == [guarded.remedy]
    assert replace(guarded, remedy=usual.remedy, action=usual.action) == usual
    assert acceptance(guarded, during, 1, "") == acceptance(usual, before, 1, "")


def test_an_unknown_state_gets_the_condition():
    text = "Run `systemctl restart multipathd`."
    hanging = replace(on_a(daemon="not-responding"), columns={})
    assert Scope(hanging, ["a"]).remedy(text) == with_conditions(text)
    assert with_conditions(text).startswith("If a map has no working path")


def test_the_first_change_of_the_configuration_follows_an_import():
    text = "Run `pathfleet config set recheck-wwid=yes`."
    assert Scope(Examined(0)).remedy(text).startswith("First run `pathfleet config import`")
    assert Scope(MANAGED).remedy(text) == text


def test_no_rule_adds_to_the_files_of_a_managed_node():
    local = "multipath -a", "to /etc/multipath.conf", "` in multipath.conf and"
    assert not [rule.code for rule in RULES if any(words in (rule.if_managed or rule.remedy) for words in local)]
    match = BY_CODE["component-device-in-use"].with_remedy(Match("lun", WWID, "", ("a",)), MANAGED)
    assert f"`pathfleet config lun add {WWID}`" in match.wording.remedy


@pytest.mark.parametrize(
    ("families", "programs"),
    [
        (["debian"], {"update-grub"}),
        (["rhel", "rhel"], {"grubby"}),
        (["suse"], {"grub2-mkconfig"}),
        (["proxmox"], {"update-grub", "proxmox-boot-tool"}),
        (["rhel", "debian"], {"update-grub", "proxmox-boot-tool", "grubby"}),
        ([""], {"update-grub", "proxmox-boot-tool", "grubby"}),
    ],
)
def test_the_boot_loader_is_that_of_the_distribution(families, programs):
    results = (Examination(VERSION, unmet={"ibm-inquiry-timeout": "20"}, distribution=name) for name in families)
    (match,) = BY_CODE["array-setting-harmful"].matches(cluster(*results))
    known = "update-grub", "grubby", "grub2-mkconfig", "proxmox-boot-tool"
    assert {program for program in known if program in match.wording.remedy} == programs


@pytest.mark.parametrize(
    ("text", "family"),
    [("ID=debian\n", "debian"), ('ID="rocky"\nID_LIKE="rhel centos"\n', "rhel"), ("ID=arch\n", "")],
)
def test_the_family_comes_from_os_release(tmp_path, text, family):
    assert distribution(tmp_path) == ""
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc/os-release").write_text(text)
    assert distribution(tmp_path) == family


def test_a_term_is_a_placeholder_only_in_commands_and_braces():
    assert worded([step("By WWID: {WWID}, `ls WWID`, {DEV}.")], {"WWID": "36"}) == "By WWID: 36, `ls 36`, DEV."
    assert filled("Flush WWID.", Match("lun", "36", "")) == "Flush 36."


@pytest.mark.parametrize("listed", [0, 2])
def test_a_report_alone_shows_a_stranded_map(listed):
    reported = column(report=Report({WWID: MapReport("failed", 0, listed)}, NOW))
    hazards = of_node(reported, None, {WWID: Cell(State.FAILED, 0, 2, "", ("queueing",))})
    assert (Hazard.STRANDED in hazards) is (listed == 0)


def test_the_remedy_of_one_disk_has_the_precondition():
    facts = STATES["stranded"].facts["a"]
    account = replace(Disks(facts).of_disk("sda"), kind="not-taken")
    assert remedy_of_disk(account, facts).startswith("First restore a path to LUN db on a")


@pytest.mark.parametrize("name", ["a`b", "`a", "a`", "`a`", "```", "a ` b"])
def test_a_backtick_in_a_name_hides_no_command(name):
    remedy = Scope(STATES["stranded"], ["a"]).remedy(f"Unmount {name}. Run `multipath -r` and `dmesg`.")
    assert remedy.startswith(f"Unmount {name}. First restore a path")


def test_a_hanging_daemon_gets_no_normal_stop():
    remedy = Scope(STATES["stranded"], ["a"]).remedy(BY_CODE["daemon-cannot-tell"].remedy)
    assert "systemctl restart" not in remedy
    assert remedy.count("First reconnect") == 1
    assert remedy.index("First reconnect") < remedy.index("systemctl kill") < remedy.index("systemctl start")


def test_only_a_new_precondition_outdates_advice():
    rule = Rule("made", "warning", "", "Run `multipath -r`.", lambda _: iter([Match("lun", WWID, "seen", ("a",))]))
    advice = of_matches(run(healthy(), [rule])[0], healthy())
    usual = _advice_inputs(healthy(), advice)
    assert {name for name, state in STATES.items() if _advice_inputs(state, advice) != usual} == {"stranded"}


def test_a_start_after_a_crash_waits_for_lost_disks():
    text = "Run `systemctl enable --now multipathd`."
    crashed = with_other_lun(0, 0, daemon="not-running")
    assert Scope(crashed, ["a"]).remedy(text).startswith("If no disk is left of LUN db on a, first reconnect one")
    assert Scope(on_a(daemon="not-running"), ["a"]).remedy(text) == text


def test_a_restart_waits_for_the_end_of_a_stall():
    state = healthy()
    state.columns["a"].__dict__["stalled"] = frozenset({WWID})
    assert Scope(state, ["a"]).remedy("Run `systemctl restart multipathd`.").startswith("First restore I/O to LUN")
