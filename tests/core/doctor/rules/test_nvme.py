import pytest
from msgspec.structs import replace

from pathfleet.core.config.configuration import Configuration
from pathfleet.core.facts.node_facts import Disk
from pathfleet.core.maps.nvme import Association, Controller, SubsystemFacts
from pathfleet.core.report.nvme import NvmeInfo
from tests.core.examined import codes, column, facts, found, healthy, info

WWID = "uuid.1"
PORT = Association("tcp", "nqn.flash", "192.0.2.1", "4420")


def host(name, policy="numa", limit="off", mounts=(), written=()):
    subsystem = SubsystemFacts("nqn.flash", policy, (Controller("nvme1", PORT, limit),), (WWID,), written)
    return facts(name, subsystems=(subsystem,), disks=(Disk("nvme1n1", WWID, mounts=mounts),))


def reporting(name, **told):
    return column(name, info=replace(info(), nvme=NvmeInfo(1, **told)))


@pytest.mark.parametrize(("other", "expected"), [
    (host("b", mounts=("/data",)), set()),
    (host("b", limit="600"), set()),
    (host("b", limit="600", mounts=("/data",)), {"nvme-ctrl-loss-tmo"}),
    (host("b", limit="600", written=(WWID,)), {"nvme-ctrl-loss-tmo"}),
    (host("b", policy="round-robin"), {"nvme-iopolicy-differs"}),
    (host("b", policy=None), set()),
])  # fmt: skip
def test_risky_settings_are_found(other, expected):
    assert codes(healthy(facts={"a": host("a"), "b": other})) == expected


def test_the_disk_of_a_namespace_is_not_a_single_path():
    examined = healthy(facts={"a": host("a", mounts=("/data",))}, configuration=Configuration(wwids={WWID: {}}))
    assert found(examined, "component-device-in-use") == []


def test_only_nodes_with_the_same_host_nqn_are_named():
    columns = {name: reporting(name, host_nqns=(nqn,)) for name, nqn in zip("abc", "xyx", strict=True)}
    assert [each.nodes for each in found(healthy(columns=columns), "nvme-host-nqn-shared")] == [("a", "c")]


def test_a_name_stays_one_word_of_the_connect_command():
    columns = {"a": reporting("a", given_up=(replace(PORT, nqn="two words; three"),))}
    assert " '--nqn=two words; three' " in found(healthy(columns=columns), "nvme-controller-gone")[0].remedy


@pytest.mark.parametrize(("limit", "seen"), [("off", "dev_loss_tmo is 30 s"), ("10", "ctrl_loss_tmo is 10 s")])
def test_the_lower_timer_of_fibre_channel_is_named(limit, seen):
    subsystem = SubsystemFacts("nqn.flash", "numa", (Controller("nvme1", PORT, limit, "off", "30"),), (WWID,), (WWID,))
    (finding,) = found(healthy(facts={"a": facts("a", subsystems=(subsystem,))}), "nvme-ctrl-loss-tmo")
    assert (finding.seen, "`dev_loss_tmo`" in finding.remedy) == (f"{seen} under {WWID}", True)


def test_udev_connects_a_controller_on_fibre_channel_again():
    columns = {"a": reporting("a", given_up=(Association("fc", "nqn.flash", "nn-0x1:pn-0x2"),))}
    (finding,) = found(healthy(columns=columns), "nvme-controller-gone")
    assert "`dev_loss_tmo`" in finding.meaning
    assert "udev" in finding.remedy
    assert "discovery.conf" not in finding.remedy
