"""Rules with several remedies give the one that helps, and none that harms."""

from pathfleet.core.config.configuration import Configuration
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.core.facts.boot.left_out import NotMapped
from pathfleet.core.facts.boot.outlook import Fault
from pathfleet.core.facts.failover import NetworkInterface, StorageNetwork
from pathfleet.core.facts.node_facts import GuestGroup
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.examination import UNSCANNED, Examination, marks
from pathfleet.core.report.fabric import Detour, FabricReport, Initiator
from pathfleet.core.report.report import NO_MAP, MapReport, Report
from tests.core.examined import NOW, OTHER, WWID, column, facts
from tests.core.tables import table


def remedy(code, examined):
    (match,) = BY_CODE[code].matches(examined)
    return BY_CODE[code].remedy_of(match)


def lacking_paths(*unscanned):
    """Return a cluster in which two LUNs lack paths, of which a scan may find those of some."""
    traits = {UNSCANNED: f"{marks(unscanned)}=host3"} if unscanned else {}
    report = Report(dict.fromkeys((WWID, OTHER), MapReport("optimal", 2, 2)), NOW)
    details = dict.fromkeys((WWID, OTHER), MapDetail(("below-expected",), expected=4))
    return Examined(NOW, {"a": column(details=details, report=report, examination=Examination(1, traits=traits))})


@table(
    ("examined", "scans", "repairs"),
    {
        "the connections are gone": (lacking_paths(), False, True),
        "they work for other LUNs": (lacking_paths(WWID, OTHER), True, False),
        "only for one of the two": (lacking_paths(WWID), True, True),
    },
)
def test_a_scan_comes_first_where_the_connections_work(examined, scans, repairs):
    text = remedy("luns-below-expected", examined)
    assert ("`pathfleet storage rescan`" in text) == scans
    assert ("--decommission" in text) == repairs


def without_map(fault, **more):
    examination = Examination(1, not_mapped=(NotMapped(marks([WWID]), (fault,)),))
    had = Report({WWID: MapReport(NO_MAP, 2, 2)}, NOW)
    return Examined(NOW, {"a": column(report=None, had=had, examination=examination)}, **more)


@table(
    ("examined", "command", "not_command"),
    {
        "the wwids file lacks it": (without_map(Fault("wwids", WWID)), f"multipath -a {WWID}", "pathfleet config"),
        "the cluster decides about maps": (
            without_map(Fault("wwids", WWID), configuration=Configuration(wwids={OTHER: {}})),
            "pathfleet config lun add",
            "multipath -a",
        ),
        "multipathd is disabled": (
            without_map(Fault("disabled", "multipathd.service")),
            "systemctl start multipathd",
            "multipathd reconfigure",
        ),
    },
)
def test_a_lun_gets_its_map_back_where_the_node_has_lost_it(examined, command, not_command):
    text = remedy("luns-without-map", examined)
    assert command in text
    assert not_command not in text


@table(
    ("volume", "hidden", "not_hidden"),
    {"the LUN is the disk": (None, WWID, "VOLUME"), "a volume of the host is": ("san-disk", "san-disk", WWID)},
)
def test_lvm_must_reject_only_the_disk_of_the_guest(volume, hidden, not_hidden):
    examined = Examined(NOW, facts={"a": facts(guest_groups=(GuestGroup(WWID, "rhel", volume),))})
    text = remedy("guest-group-active", examined)
    assert hidden in text
    assert not_hidden not in text


def in_one_subnet(arp, detour_in=None):
    network = StorageNetwork("10.1.0.0/24", (NetworkInterface("ens1", arp=arp), NetworkInterface("ens2", arp={})))
    port = Initiator("10.1.0.9", "iscsi", fabric=detour_in, detours=(Detour("ens2", ("10.1.0.1",)),))
    report = FabricReport(NOW, (port,) if detour_in else ())
    return Examined(NOW, {"a": column(examination=Examination(1, networks=(network,)), fabric=report)})


@table(
    ("examined", "is_advised"),
    {
        "one interface answers for the other": (in_one_subnet({"arp_ignore": 0}), True),
        "the sysctls are right": (in_one_subnet({}), False),
        "the problem of a detour has that remedy": (in_one_subnet({"arp_ignore": 0}, "10.1.0.0/24"), False),
        "the detour is in another network": (in_one_subnet({"arp_ignore": 0}, "10.2.0.0/24"), True),
    },
)
def test_the_sysctls_for_two_interfaces_in_one_subnet_are_advised_once(examined, is_advised):
    rule = BY_CODE["interfaces-share-subnet"]
    assert ["for i in ens1 ens2;" in rule.remedy_of(match) for match in rule.matches(examined)] == [True] * is_advised
