from __future__ import annotations

import pytest

from pathfleet.core.maps import nvme
from pathfleet.core.maps.health import Facts, judge
from pathfleet.core.maps.maps import Path, PathGroup

CEPH = "Ceph bdev Controller"
SERVES, REFUSES, LOST = ("live", "optimized"), ("live", "inaccessible"), ("connecting", "inaccessible")


def judged(*paths):
    return judge(nvme.Namespace(path_groups=(PathGroup(paths=paths),)), Facts())


@pytest.mark.parametrize(
    ("controller", "ana", "health"),
    [
        *(("live", ana, "optimal") for ana in ("optimized", "non-optimized", "no-ana")),
        *(("live", ana, "failed") for ana in ("inaccessible", "persistent-loss", "change")),
        *(
            (controller, "optimized", "failed")
            for controller in ("connecting", "resetting", "new", "deleting", "dead")
        ),
        ("connecting", None, "failed"),
        ("live", "novel", "unknown"),
        ("live", None, "unknown"),
        ("novel", "optimized", "unknown"),
        (None, "inaccessible", "unknown"),
    ],
)
def test_a_path_needs_a_live_controller_that_serves_the_namespace(controller, ana, health):
    assert judged(nvme.path("nvme0c0n1", controller, ana)).health == health


@pytest.mark.parametrize(
    ("states", "shown"),
    [
        pytest.param(SERVES, SERVES, id="readable"),
        pytest.param((None, None), ("unknown", "unknown"), id="unreadable"),
    ],
)
def test_a_path_shows_the_states_of_its_controller_and_of_ana(states, shown):
    path = nvme.path("nvme0c0n1", *states)
    assert (path.dev_st, path.chk_st) == shown


def test_a_scsi_path_is_never_unknown():
    assert not nvme.is_unknown(Path("sda", "unknown"))


@pytest.mark.parametrize(
    ("model", "states", "health", "standby"),
    [
        pytest.param(CEPH, [SERVES, REFUSES], "optimal", 1, id="one gateway serves"),
        pytest.param(CEPH, [REFUSES, REFUSES], "failed", 0, id="no gateway serves"),
        pytest.param(CEPH, [SERVES, LOST], "degraded", 0, id="the other gateway is lost"),
        pytest.param("Linux", [SERVES, REFUSES], "degraded", 0, id="another array"),
    ],
)
def test_only_live_gateways_of_ceph_stand_by(model, states, health, standby):
    verdict = judged(*nvme.with_standby([nvme.path("nvme0c0n1", *each) for each in states], model))
    assert (verdict.health, verdict.standby) == (health, standby)


@pytest.mark.parametrize(
    ("interface", "option"),
    [
        pytest.param("eth1", "--host-iface=eth1", id="plain"),
        pytest.param("eth1,tls", "--host-iface=VALUE", id="a comma would add an option"),
    ],
)
def test_the_command_to_connect_again_has_the_known_options(interface, option):
    command = nvme.Association("tcp", "nqn.x", host_iface=interface).command
    assert command == f"nvme connect --transport=tcp --nqn=nqn.x {option} --ctrl-loss-tmo=-1"
