"""Rules that judge the configuration by its effect."""

import pytest
from msgspec.structs import replace

from pathfleet.core.config import configuration
from pathfleet.core.doctor.traits import traits_of
from pathfleet.core.matrix.expectation import expectations
from pathfleet.core.storage import storagecfg
from tests.core.examined import OTHER, WWID, column, facts, found, healthy, map_

OFF, ON = "defaults {\nrecheck_wwid no\n}\n", "defaults {\nrecheck_wwid yes\n}\n"
DEVICE = 'devices {{\ndevice {{\nvendor "{}"\nproduct "LUN"\nrecheck_wwid {}\n}}\n}}\n'
STORAGES = storagecfg.parse(f"multipath: san\n\nlvm: vms\n\tvgname vg\n\tbase san:{WWID}\n\tshared 1\n")


@pytest.mark.parametrize(
    ("node", "places"),
    [
        ({"effective": OFF}, ["defaults"]),
        ({"effective": ON + DEVICE.format("EXAMPLE", "no")}, ["devices"]),
        ({"effective": ON + DEVICE.format("OTHER", "no")}, []),
        ({"effective": OFF + DEVICE.format("EXAMPLE", "yes")}, []),
        ({"effective": ON}, []),
        ({"effective": "defaults {\npolling_interval 5\n}\n"}, []),
        ({"effective": OFF, "maps": ()}, []),
        ({"effective": OFF, "maps": (map_(WWID, None, "nvme0n1"),)}, []),
    ],
)
def test_recheck_wwid_is_advised_where_the_release_has_it_and_scsi_maps_lack_it(node, places):
    findings = found(healthy(facts={"a": facts("a", **node)}), "recheck-wwid-off")
    assert [each.seen for each in findings] == [f"recheck_wwid is `no` in {place}" for place in places]


def test_a_default_to_queue_that_no_map_uses_is_no_finding():
    queue = configuration.parse("defaults: defaults\n\tno-path-retry queue\n")
    assert found(healthy(configuration=queue), "queues-for-ever") == []
    (finding,) = found(healthy(configuration=queue, facts={"a": facts(maps=(map_(queues=True),))}), "queues-for-ever")
    assert "`pathfleet config set --overrides no-path-retry=30`" in finding.remedy


def test_the_remedy_for_the_property_of_a_lun_changes_that_property():
    queue = configuration.parse(f"wwid: {WWID}\n\tno-path-retry queue\n")
    (finding,) = found(healthy(configuration=queue, facts={"a": facts(maps=(map_(queues=True),))}), "queues-for-ever")
    assert f"`pathfleet config lun set {WWID} no-path-retry=30`" in finding.remedy


@pytest.mark.parametrize("is_published", [False, True])
@pytest.mark.parametrize(
    ("wwids", "expected"),
    [((WWID,), []), ((), [("warning", False, ("b",))]), (None, [("info", True, ("b",))])],
    ids=["listed", "not listed", "unknown"],
)
def test_a_lun_of_a_storage_is_a_warning_only_on_nodes_whose_wwids_lack_it(wwids, expected, is_published):
    nodes = {"a": facts("a"), "b": facts("b", wwids=wwids)}
    examined = healthy(
        facts=nodes,
        configuration=configuration.parse(f"wwid: {OTHER}\n"),
        storages=STORAGES,
        expectations=expectations(STORAGES),
    )
    if is_published:
        columns = {name: column(name, examination=traits_of(each)) for name, each in nodes.items()}
        examined = replace(examined, facts={}, columns=columns)
    findings = found(examined, "storage-lun-not-configured")
    assert [(each.severity, each.advice, each.nodes) for each in findings] == expected
    assert [each.subject for each in found(examined, "lun-not-configured")] == ([] if expected else [WWID])
