from __future__ import annotations

import pkgutil
from typing import TypeVar

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from pathfleet.core.config import configuration, reservations
from pathfleet.core.config.configuration import Configuration
from pathfleet.core.config.rollout.applied import Kept
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.rules import BY_CODE, RULES
from pathfleet.core.facts.node_facts import (
    ConfFile,
    Disk,
    Holder,
    Lvm,
    LvmDevice,
    LvmGroup,
    MapFacts,
    NodeFacts,
    without_keys,
)
from pathfleet.core.matrix.column import Published, judge, read
from pathfleet.core.matrix.expectation import expectations
from pathfleet.core.matrix.published import CUT
from pathfleet.core.report import proxmox
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.report import MapReport, Report, plain
from pathfleet.core.storage import storagecfg
from tests.core.doctor.clusters import PROBLEMS, VOLUME, on_a
from tests.core.examined import (
    NOW,
    OTHER,
    SIZE,
    WWID,
    applied,
    codes,
    column,
    disk,
    facts,
    found,
    healthy,
    info,
    lvm,
    map_,
)  # fmt: skip
from tests.core.tables import table
from tests.proxmox import value as proxmox_value

T = TypeVar("T")

CONFIGURED = configuration.parse(f"defaults: defaults\n\tno-path-retry 12\n\nwwid: {WWID}\n")
STORAGES = storagecfg.parse(f"multipath: san\n\nlvm: vms\n\tvgname vg\n\tbase san:{WWID}\n\tshared 1\n")
DEVICE = 'devices {{\n\tdevice {{\n\t\tvendor "X"\n\t\tproduct "Y"\n\t\t{}\n\t}}\n}}\n'
EXPECTED = expectations(STORAGES)


def test_a_healthy_cluster_has_no_findings() -> None:
    assert found(healthy()) == []
    wanted = healthy(
        configuration=CONFIGURED, digest="d", storages=STORAGES, expectations=EXPECTED,
        columns={name: column(name, applied=applied("d")) for name in "ab"},
    )  # fmt: skip
    assert found(wanted) == []


def test_reports_are_enough_for_many_findings() -> None:
    flagged = MapDetail(("single-domain",), "mpatha")
    examined = healthy(
        facts={},
        columns={
            "a": column("a", details={WWID: flagged}),
            "b": column("b", report=Report({WWID: MapReport("failed", 0, 0, 2 * SIZE)}, NOW)),
        },
    )
    assert codes(examined) == {"single-domain", "size-differs", "luns-failed", "friendly-names"}


@pytest.mark.parametrize("proxmox_configures", [False, True])
def test_different_names_are_explained_by_the_nodes_of_a_lun(proxmox_configures: bool) -> None:
    columns = {"a": column("a", details={WWID: MapDetail(name="vm1")}), "b": column("b")}
    configured = Configuration(wwids={WWID: {"alias": "vm1", "nodes": "a"}})
    examined = healthy(facts={}, columns=columns, configuration=configured, proxmox_configures=proxmox_configures)
    (finding,) = (each for each in found(examined) if each.code == "alias-differs")
    assert ("so add b to them" in repr(finding)) is proxmox_configures


def test_nodes_that_report_no_names_do_not_differ_in_them() -> None:
    named = column("a", details={WWID: MapDetail(name="vm1")})
    by_wwid = column("b")
    others = replace(by_wwid, published=read({"multipath": plain(by_wwid.maps, NOW)}))
    assert [each.code for each in found(healthy(facts={}, columns={"a": named, "b": by_wwid}))] == ["alias-differs"]
    assert found(healthy(facts={}, columns={"a": named, "b": others})) == []


def test_a_failed_configuration_is_found_even_if_multipathd_is_stopped() -> None:
    said = Published(info=info("not-running", "it was stopped"), applied=applied(None, "it is refused"))
    stopped = judge("b", True, said, NOW)
    assert stopped.doubt
    columns = {"a": column("a", applied=applied("d")), "b": stopped}
    assert "config-not-applied" in codes(healthy(facts={}, digest="d", columns=columns))


def test_a_node_with_too_many_flags_for_one_value_is_no_finding_about_its_release() -> None:
    large = column()
    large = replace(large, published=replace(large.published, warnings=(CUT,)))
    assert found(healthy(columns={"a": large}, facts={}), "report-unreadable") == []


def test_a_node_whose_reports_do_not_reach_the_store_is_no_finding_about_its_release() -> None:
    assert (
        found(
            healthy(columns={"a": column(trouble="rejected", trouble_kind="unaccepted")}, facts={}),
            "report-unreadable",
        )
        == []
    )


def test_an_offline_node_keeps_its_last_error_and_has_no_other_findings() -> None:
    dead = column("b", online=False, doubt="the node is offline", report=Report({WWID: MapReport("failed", 0, 0)}, 1))
    assert codes(healthy(facts={}, columns={"a": column("a"), "b": dead})) == {
        "last-report-failed",
        "node-not-reporting",
    }


@pytest.mark.parametrize(("code", "examined"), PROBLEMS)
def test_each_problem_has_its_finding(code: str, examined: Examined) -> None:
    findings = found(examined, code)
    assert findings
    for finding in findings:
        assert finding.code == code
        assert finding.seen
        assert finding.remedy


def test_a_path_that_lvm_only_scans_is_not_in_use() -> None:
    """LVM uses the map."""
    examined = on_a(lvm=lvm(LvmDevice("sda", "uuid-1", "vg", duplicate=True)))
    assert codes(examined) == {"lvm-filter-missing", "duplicate-pv"}


def test_lvm_on_a_disk_that_should_be_a_path_is_found() -> None:
    """LVM used the disk before multipathd could."""
    stolen = disk("sdb", map=None, holders=(Holder("dm-5", "vg-x", "LVM-1"),))
    (finding,) = found(on_a(disks=(disk("sda"), stolen)), "lvm-on-component-device")
    assert finding.subject == WWID
    assert "the path sdb on a" in finding.seen
    assert "`vgchange -ay vg`" in finding.remedy
    assert "`dmsetup remove vg-x`" in finding.remedy


def test_lvm_on_a_partition_of_a_path_is_found() -> None:
    examined = on_a(disks=(disk("sda", partitions=("sda1",)), disk("sdb")), lvm=Lvm((LvmDevice("sda1", "u", "vg"),)))
    assert len(found(examined, "lvm-on-component-device")) == 1


@table(
    ("group", "holders", "details"),
    {
        "LVM names the group": ("san", (), " for group 'san'"),
        "an active volume names it": (None, (VOLUME,), " for group 'vg'; active volumes: vg-x"),
        "a physical volume without a group": (None, (), ""),
    },
)
def test_lvm_on_a_path_is_shown_with_its_group_and_volumes(group, holders, details):
    examined = on_a(disks=(disk("sda", holders=holders), disk("sdb")), lvm=Lvm((LvmDevice("sda", "uuid", group),)))
    (finding,) = found(examined, "lvm-on-component-device")
    assert finding.seen.startswith(f"LVM uses the path sda on a{details}")
    assert ("for group" in finding.seen) == bool(details)


def test_lvm_on_a_local_disk_is_no_problem() -> None:
    local = disk("sdz", "35000c500a1b2c3d4", map=None, holders=(Holder("dm-5", "root", "LVM-1"),))
    assert found(on_a(disks=(disk("sda"), disk("sdb"), local), lvm=lvm(LvmDevice("sdz", "u", "pve")))) == []


def test_controllers_can_have_their_own_serial_numbers() -> None:
    """If paths are grouped by serial number."""
    examined = on_a(
        disks=(disk("sda"), disk("sdb", serial="2")),
        effective="devices {\n\tdevice {\n\t\tpath_grouping_policy group_by_serial\n\t}\n}\n",
    )
    assert found(examined, "duplicate-wwid") == found(examined, "serial-differs") == []


def test_a_map_that_is_not_allowed_is_found() -> None:
    extra = map_(OTHER, None, "sdc", "sdd")
    examined = replace(on_a(maps=(map_(), extra)), configuration=CONFIGURED)
    assert {each.subject for each in found(examined, "map-not-allowed")} == {OTHER}
    boot = replace(on_a(maps=(map_(), extra), wwids=(WWID, OTHER)), configuration=CONFIGURED)
    assert found(boot, "map-not-allowed") == []
    assert [each.severity for each in found(boot, "lun-not-configured")] == ["info"]
    assert found(boot, "lun-not-configured")[0].seen.startswith("has a map on ")
    assert found(replace(boot, known_plugin_luns=frozenset({OTHER})), "lun-not-configured") == []


def test_without_an_allowlist_every_map_is_allowed() -> None:
    assert not codes(on_a(wwids=())) & {"map-not-allowed", "lun-not-configured"}


def test_one_alias_for_two_luns_is_found_across_nodes() -> None:
    first = facts("a", maps=(map_(WWID, "data"),))
    examined = healthy(facts={"a": first, "b": facts("b", maps=(map_(OTHER, "data"), map_(WWID, "logs")))})
    (finding,) = found(examined, "alias-conflict")
    assert WWID in finding.seen
    assert OTHER in finding.seen


def test_boot_luns_may_have_the_same_friendly_name() -> None:
    boot = {"a": facts("a", maps=(map_(WWID, "mpatha"),)), "b": facts("b", maps=(map_(OTHER, "mpatha"),))}
    assert not codes(healthy(facts=boot)) & {"alias-conflict", "friendly-names"}


def test_a_configured_name_is_not_a_friendly_name() -> None:
    named = on_a(maps=(map_(WWID, "mpatha"),))
    assert found(named, "friendly-names")
    given = replace(named, configuration=Configuration(wwids={WWID: {"alias": "mpatha"}}))
    assert not found(given, "friendly-names")


def test_a_node_without_luns_does_not_need_multipathd() -> None:
    idle = healthy(columns={"a": column(info=info("not-running", "stopped"), report=None)}, facts={})
    assert [each.severity for each in found(idle, "daemon-not-running")] == ["info"]
    assert found(replace(idle, expectations=EXPECTED), "daemon-not-running")[0].severity == "error"
    forgotten = replace(info("not-running"), unchecked_maps=3)
    assert found(healthy(columns={"a": column(info=forgotten, report=None)}, facts={}), "daemon-not-running")


@pytest.mark.parametrize(
    ("said", "digest", "is_found"),
    [
        (None, None, False),
        (None, "new", True),
        (applied("new"), "new", False),
        (applied("old"), "new", True),
        (applied("new", "multipathd died of it"), "new", True),
        (applied(None), None, False),
        (applied("old"), None, True),
        (applied("old"), "", False),
    ],
)
def test_a_node_that_has_not_applied_the_configuration_is_found(
    said: object, digest: str | None, *, is_found: bool
) -> None:
    examined = healthy(columns={"a": column(applied=said)}, facts={}, digest=digest)
    assert bool(found(examined, "config-not-applied")) is is_found


@table(
    ("agent", "is_found"),
    {
        "multipathd runs": (info(), True),
        "it is stopped": (info("not-running"), True),
        "it is not installed": (info("not-installed"), False),
        "the node has no agent": (None, False),
    },
)
def test_only_a_node_with_an_agent_and_multipath_tools_must_apply_a_first_configuration(agent, is_found):
    examined = healthy(columns={"a": column(info=agent)}, facts={}, digest="new")
    assert bool(found(examined, "config-not-applied")) is is_found


def test_a_map_that_keeps_its_old_name_is_found() -> None:
    said = replace(applied("5" * 40), kept=(Kept("3600a", "mpatha", "db"),))
    examined = healthy(columns={"a": column(applied=said)}, facts={}, digest="5" * 40)
    (finding,) = found(examined, "name-kept")
    assert finding.seen == "mpatha instead of db (LUN 3600a)"


def test_a_missing_quorum_is_found_and_no_remedy_needs_it() -> None:
    columns = {"a": column("a", applied=applied(None, "the cluster has no quorum"))}
    examined = healthy(columns=columns, digest="5" * 40, quorate=False)
    assert "config apply" not in "".join(finding.remedy for finding in found(examined))
    assert "pvecm status" in found(examined, "no-quorum")[0].remedy


OURS = ConfFile("/etc/multipath/conf.d/zz-pathfleet-10-baseline.conf", "defaults {\n\tno_path_retry 12\n}\n")
THEIRS = ConfFile("/etc/multipath/conf.d/pve-overrides.conf", "overrides {\n\tno_path_retry 5\n}\n")


def test_files_that_override_proxmox_ve_are_found() -> None:
    upgraded = {"pathfleet-report": b"{}"}
    examined = healthy(
        columns={"a": column("a", values=upgraded), "b": column("b", values=upgraded), "old": column("old")},
        facts={"a": facts("a", files=(THEIRS, OURS)), "b": facts("b", files=(THEIRS,)), "old": facts(files=(OURS,))},
        configuration=CONFIGURED, digest="", on_proxmox=True, proxmox_configures=True,
    )  # fmt: skip
    assert codes(examined) == {"drop-ins-outrank-proxmox", "settings-ignored-by-proxmox"}
    assert found(examined, "settings-ignored-by-proxmox")[0].subject == "cluster"
    (finding,) = found(examined, "drop-ins-outrank-proxmox")
    assert (finding.subject, finding.seen) == ("a", OURS.name)
    before = {name: column(name) for name in examined.columns}
    assert codes(replace(examined, proxmox_configures=False, columns=before)) == {"local-config-conflict"}


def test_a_lun_of_a_storage_of_proxmox_ve_needs_no_entry() -> None:
    storages = storagecfg.parse("iscsi: san\n\tportal a\n\ttarget b\n\nlvm: vms\n\tvgname vg\n\tshared 1\n")

    def examined(*providers: str) -> Examined:
        lun = {"wwid": WWID, "state": "optimal", "vgname": "vg", "storages": providers}
        theirs = proxmox.read(proxmox_value(NOW, [lun]))
        return healthy(
            columns={name: column(name, proxmox=theirs) for name in "ab"}, storages=storages,
            facts={name: facts(name, wwids=()) for name in "ab"},
            configuration=configuration.parse(f"wwid: {OTHER}\n"),
            expectations=expectations(storages, None, theirs.luns),
        )  # fmt: skip

    assert codes(examined("san")) == {"map-not-allowed"}
    assert codes(examined()) == {"map-not-allowed", "storage-lun-not-configured"}


def test_a_storage_that_proxmox_ve_would_remove_is_found() -> None:
    (finding,) = found(healthy(storages=STORAGES, on_proxmox=True), "storage-type-unknown")
    assert (finding.subject, finding.seen) == ("san", "the base of vms")
    assert found(healthy(storages=STORAGES), "storage-type-unknown") == []


def test_a_storage_for_an_unknown_node_is_found() -> None:
    storages = storagecfg.parse("multipath: san\n\tnodes a,gone\n")
    (finding,) = found(healthy(storages=storages), "storage-names-unknown-node")
    assert finding.seen == "unknown nodes: gone"


def test_automatic_activation_of_a_shared_group_is_found() -> None:
    def with_group(group: LvmGroup) -> Examined:
        return replace(on_a(lvm=Lvm((), (group,), component_detection=True)), storages=STORAGES)

    assert found(with_group(LvmGroup("vg", autoactivation=True, volumes=("vm-1",))), "lvm-autoactivation")
    assert found(with_group(LvmGroup("vg", None, ("vm-1",))), "lvm-autoactivation")
    assert not found(with_group(LvmGroup("vg", autoactivation=False, volumes=("vm-1",))), "lvm-autoactivation")
    assert not found(with_group(LvmGroup("vg", autoactivation=True)), "lvm-autoactivation")
    assert not found(with_group(LvmGroup("pve", autoactivation=True, volumes=("root",))), "lvm-autoactivation")


def test_a_storage_outside_the_devices_file_is_found() -> None:
    def unlisted(*devices: LvmDevice, has_file: bool) -> list[str]:
        examined = replace(on_a(lvm=Lvm(devices, devices_file=has_file)), storages=STORAGES)
        return [each.remedy for each in found(examined, "lvm-device-unlisted")]

    assert unlisted(has_file=True) == [f"On a, run `lvm lvmdevices --adddev /dev/disk/by-id/dm-uuid-mpath-{WWID}`."]
    assert not unlisted(has_file=False)
    assert not unlisted(LvmDevice("dm-0", "uuid-1", "vg"), has_file=True)


@pytest.mark.parametrize(("size", "severity"), [(2 * SIZE, "warning"), (SIZE // 2, "error")])
def test_a_lun_that_shrank_under_its_map_is_an_error(size: int, severity: str) -> None:
    (finding,) = found(on_a(disks=(disk("sda", size=size), disk("sdb", size=size))), "map-size-differs")
    assert finding.severity == severity
    assert f"pathfleet storage grow {WWID}" in finding.remedy


def with_file(text: str, name: str = "/etc/multipath/conf.d/site.conf") -> Examined:
    return replace(on_a(files=(ConfFile(name, text),)), configuration=CONFIGURED)


@pytest.mark.parametrize(
    ("name", "text", "is_found"),
    [
        ("site.conf", "defaults {\n\tno_path_retry queue\n}\n", False),
        ("zzz.conf", "defaults {\n\tno_path_retry queue\n}\n", True),
        ("zzz.conf", "defaults {\n\tno_path_retry 12\n}\n", False),
        ("site.conf", "overrides {\n\tno_path_retry fail\n}\n", True),
        ("site.conf", DEVICE.format("no_path_retry queue"), True),
        ("site.conf", DEVICE.format("prio alua"), False),
        ("site.conf", f"multipaths {{\n\tmultipath {{\n\t\twwid {OTHER}\n\t\tno_path_retry 3\n\t}}\n}}\n", True),
        ("zz-pathfleet-10-baseline.conf", "overrides {\n\tno_path_retry fail\n}\n", False),
    ],
)  # fmt: skip
def test_a_local_file_that_overrides_the_cluster_is_found(name: str, text: str, *, is_found: bool) -> None:
    findings = found(with_file(text, f"/etc/multipath/conf.d/{name}"), "local-config-conflict")
    assert bool(findings) is is_found
    assert all("no_path_retry" in finding.seen for finding in findings)


@pytest.mark.parametrize(
    "text", ["defaults {\n\tpolling_interval 0\n}\n", 'blacklist {\n\tdevnode "^(sd[a"\n}\n', "defaults {\n"]
)
def test_a_local_file_that_stops_multipathd_is_found(text: str) -> None:
    (finding,) = found(with_file(text), "config-lint")
    assert finding.seen.startswith("/etc/multipath/conf.d/site.conf, line ")


def test_a_local_file_can_set_more_than_the_overrides() -> None:
    text = "defaults {\n\tuser_friendly_names yes\n\tfind_multipaths on\n}\n"
    assert found(with_file(text), "config-lint") == []


def test_a_blacklist_that_hides_an_allowed_lun_is_found() -> None:
    (finding,) = found(with_file('blacklist {\n\twwid ".*"\n}\n'), "lun-blacklisted")
    assert finding.subject == WWID
    excepted = f'blacklist {{\n\twwid ".*"\n}}\nblacklist_exceptions {{\n\twwid "{WWID}"\n}}\n'
    assert found(with_file(excepted), "lun-blacklisted") == []


@pytest.mark.parametrize(
    ("slaves", "is_read", "group", "verdict"),
    [
        (("sda", "sdb"), False, None, ("warning", True)),
        (("sda",), False, "local", ("info", True)),
        (("sda", "sdb"), False, "vg", ("warning", False)),
        (("sda", "sdb"), True, None, ("warning", False)),
    ],
)
def test_a_hidden_map_off_the_allowlist_warns_only_if_it_is_in_use(
    slaves: tuple[str, ...], group: str | None, verdict: tuple[str, bool], *, is_read: bool
) -> None:
    text = f'blacklist {{\n\twwid "{WWID}"\n}}\n'
    examined = on_a(
        files=(ConfFile("/etc/multipath.conf", text),),
        maps=(MapFacts(WWID, "prod", slaves=slaves),),
        lvm=Lvm((LvmDevice("/dev/mapper/prod", group=group),)),
        effective=text if is_read else "",
    )
    (finding,) = found(examined, "lun-blacklisted")
    assert (finding.severity, finding.advice) == verdict
    assert "/etc/multipath.conf, line 2" in finding.seen


@table(
    ("line", "transport", "severities"),
    {
        "by its name": ('devnode "^sdb"', "fc", ["warning"]),
        "by its protocol, which can be a design": ('protocol "scsi:iscsi"', "iscsi", ["info"]),
        "it has another protocol": ('protocol "scsi:iscsi"', "fc", []),
        "its protocol is unknown": ('protocol "scsi:iscsi"', None, []),
    },
)
def test_a_blacklist_that_is_sure_to_hide_one_path_is_found(line, transport, severities):
    files = (ConfFile("/etc/multipath.conf", f"blacklist {{\n\t{line}\n}}\n"),)
    examined = on_a(files=files, disks=(disk("sda", transport="fc"), disk("sdb", transport=transport)))
    findings = found(examined, "lun-blacklisted")
    assert [finding.severity for finding in findings] == severities
    assert all("loses sdb at the next reconfigure" in finding.seen for finding in findings)


def test_a_disk_in_use_names_the_blacklist_that_keeps_it_without_a_map() -> None:
    files = (ConfFile("/etc/multipath.conf", f"blacklist {{\n\twwid {WWID}\n}}\n"),)
    examined = on_a(disks=(disk("sda", mounts=("/srv",)), disk("sdb")), maps=(), files=files)
    (finding,) = found(examined, "component-device-in-use")
    assert finding.seen.endswith(f"mounted at /srv; the LUN has 2 disks and no map because of blacklist wwid '{WWID}'")


def test_reservation_keys_are_hidden() -> None:
    text = (
        'defaults {\n\treservation_key 0x123abc\n}\nmultipath {\n\treservation_key "0x9:aptpl"\n\treservation_key file'
    )
    hidden = without_keys(text)
    assert "123abc" not in hidden
    assert "0x9" not in hidden
    assert hidden.endswith("reservation_key file")


def test_a_remedy_contains_the_names_of_its_finding() -> None:
    (finding,) = found(on_a(maps=(map_(WWID, "data", paths_active=0, paths_total=0),)), "luns-failed")
    assert "`pathfleet status a --all`" in finding.remedy
    assert f"`pathfleet storage retire {WWID} --node a`" in finding.remedy
    assert finding.alias is None  # the nodes name it differently


def test_a_hostile_name_is_never_part_of_a_command() -> None:
    evil = "x; rm -rf /"
    examined = on_a(maps=(map_(evil, "`id`", paths_active=0, paths_total=0),))
    for finding in found(examined):
        assert "rm -rf" not in finding.remedy
        assert "`id`" not in finding.remedy


def test_codes_are_unique_and_texts_are_sentences() -> None:
    assert len(BY_CODE) == len(RULES)
    for rule in RULES:
        assert rule.code == rule.code.lower().replace("_", "-")
        assert rule.meaning.endswith(".")
        assert rule.remedy.endswith(".")


words = st.one_of(
    st.text(max_size=12),
    st.sampled_from((WWID, "a", "sda", "mpatha", "\x1b[2J", "not-running", "0.9.4", "9999.1", "single-domain")),
)
texts = st.one_of(
    st.text(max_size=40),
    st.sampled_from(("defaults {\n\tno_path_retry queue\n}\n", "defaults {\n\n}", 'blacklist {\n\twwid "("\n', "}")),
)
maybe = st.none() | words
sizes = st.none() | st.integers(0, (1 << 63) - 1)
counts = st.integers(0, (1 << 31) - 1)


def several(each: st.SearchStrategy[T]) -> st.SearchStrategy[tuple[T, ...]]:
    return st.lists(each, max_size=3).map(tuple)


holders = several(st.builds(Holder, words, maybe, maybe | st.just("LVM-x")))
disks = several(
    st.builds(
        Disk, words, maybe, maybe, sizes, maybe, maybe, maybe, maybe, several(words), holders, several(words),
    )
)  # fmt: skip
maps = several(
    st.builds(
        MapFacts, words, words, maybe, sizes, several(words), st.none() | st.booleans(), counts, counts,
        several(words), st.booleans(),
    )
)  # fmt: skip
lvms = st.builds(
    Lvm,
    several(st.builds(LvmDevice, words, maybe, maybe | st.just("vg"), st.booleans())),
    several(st.builds(LvmGroup, words | st.just("vg"), st.none() | st.booleans(), several(words))),
    st.none() | st.booleans(),
    several(words),
)
anything = st.builds(
    NodeFacts, words, st.integers(0, (1 << 40) - 1), words, maybe, maybe, st.none() | maps, st.none() | disks,
    st.none() | lvms, several(st.builds(ConfFile, words, texts)), st.none() | several(words), st.none() | texts,
)  # fmt: skip


@given(anything)
def test_hostile_facts_break_no_rule_and_no_remedy(hostile: NodeFacts) -> None:
    read = msgspec.json.decode(msgspec.json.encode(hostile), type=NodeFacts)
    examined = replace(
        healthy(
            facts={"a": read, "b": facts("b")}, columns={"a": column("a", applied=applied("d")), "b": column("b")}
        ),
        configuration=CONFIGURED,
        storages=STORAGES,
        expectations=EXPECTED,
        digest="d",
    )
    for finding in found(examined):
        assert len(finding.seen) <= 600
        assert finding.remedy.isprintable()


def test_luns_need_no_allowlist_without_the_strict_policy():
    examined = replace(on_a(wwids=()), storages=STORAGES, expectations=EXPECTED)
    about = {"map-not-allowed", "storage-lun-not-configured"}
    assert about <= codes(replace(examined, configuration=Configuration({}, {OTHER: {}})))
    assert not about & codes(replace(examined, configuration=Configuration({"find-multipaths": "no"}, {OTHER: {}})))


@pytest.mark.parametrize(("key", "is_same"), [("0xa:aptpl", True), ("file", True), ("0xb", False)])
def test_equal_reservation_keys_are_found(key, is_same):
    prkeys = f"0X000000000000000a {WWID}\n"
    both = {
        name: facts(name, key_checksums=reservations.checksums({WWID: own}, prkeys))
        for name, own in (("a", "0xa"), ("b", key))
    }
    assert bool(found(healthy(facts=both), "reservation-key-shared")) is is_same


def test_a_key_belongs_into_the_local_file():
    assert codes(with_file(without_keys("defaults {\nreservation_key 0x1\n}\n"))) == codes(with_file(""))
    shared = Configuration({"reservation-key": "0x1"}, has_defaults=True)
    assert "reservation-key-shared" in codes(healthy(configuration=shared))


def test_a_disk_of_longhorn_has_one_path():
    disks = (replace(disk("sda"), vendor="IET", product="VIRTUAL-DISK"),)
    assert "longhorn-volume" not in codes(on_a(disks=disks))
    assert "longhorn-volume" in codes(
        on_a(disks=disks, maps=(map_(WWID, None, "sda", paths_active=1, paths_total=1),))
    )


def test_each_rule_of_the_package_is_in_the_catalog():
    package = pkgutil.resolve_name("pathfleet.core.doctor.rules")
    for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
        values = vars(pkgutil.resolve_name(module.name)).values()
        assert {value.code for value in values if isinstance(value, package.Rule)} <= package.BY_CODE.keys()
