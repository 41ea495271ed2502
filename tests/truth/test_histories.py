"""Some generated histories of each shape. `make truth` runs 2,000."""

import logging
from collections import Counter
from functools import partial

import pytest

from tests.truth import histories
from tests.truth.disks import MovingGuests
from tests.truth.shapes import SHAPES

#: The first history of each shape, and later ones that reach rare code, such as that for marginal paths. They are
#: chosen from the first 120 by line coverage: two for each line of the product, if so many reach it.
_SEEDS = (
    *range(len(SHAPES)),
    *(24, 26, 28, 31, 35, 38, 42, 43, 44, 46, 48, 49, 50, 51, 52, 55, 56, 59, 60, 61, 64),
    *(65, 66, 68, 70, 73, 78, 79, 80, 86, 87, 89, 90, 98, 99, 103, 107, 108, 110, 115, 117),
)

outcome = partial(histories.outcome, chapters=["faults"])
unwatched = partial(outcome, is_watched=False)


@pytest.mark.long_table
@pytest.mark.parametrize("shape", SHAPES)
def test_outputs_stay_true_through_breaks_repairs_reboots_and_waits(shape, caplog):
    caplog.set_level(logging.CRITICAL)
    answers = Counter()
    seeds = [seed for seed in _SEEDS if seed % len(SHAPES) == [*SHAPES].index(shape)]
    for seed in seeds:
        found = outcome(seed)
        assert not found.violations, "\n".join(found.log)
        answers += found.answers
    assert answers["no"]
    assert answers["yes"] + answers["without-spare"] > answers["cannot-tell"]


@pytest.mark.parametrize("seed", [177, 183], ids=["disk without a map", "all maps lost at a boot"])
def test_an_error_stays_when_its_node_stops_reporting(seed):
    found = unwatched(seed, has_quirks=False)
    assert any("The last report of" in line for line in found.log)
    assert not found.violations, "\n".join(found.log)


@pytest.mark.long
def test_a_controller_that_flaps_is_one_cause_with_its_port_that_has_no_luns():
    found = unwatched(1983, has_quirks=False)
    [line] = [line for line in found.log if line.startswith("flap box1-ct0:")]
    assert "Controller 1 of array EXAMPLE ARRAY is flapping" in line
    assert "Several connections" not in line
    assert not found.violations, "\n".join(found.log)


@pytest.mark.parametrize(
    ("seed", "step"),
    [(364, "repair break cable:n1-hba0"), (1904, "flap box1")],
    ids=["it shows that its cable works", "it alone is watched without multipathd"],
)
def test_a_sas_disk_without_a_map_gets_no_working_part_blamed(seed, step):
    found = unwatched(seed)
    assert any(line.startswith(step) for line in found.log)
    assert not found.violations, "\n".join(found.log)


@pytest.mark.long
def test_a_peer_with_one_port_does_not_make_two_vlans_on_one_interface_a_weakness():
    found = unwatched(1995)
    [line] = [line for line in found.log if line.startswith("start:")]
    assert "n1 has fewer paths to 1 LUN than other nodes" in line
    assert "n1 reaches 1 LUN only through" not in line
    assert not found.violations, "\n".join(found.log)


@pytest.mark.quick
def test_a_replaced_alert_that_a_port_comes_and_goes_does_not_end_while_the_port_is_down():
    found = outcome(177)
    (end,) = (line for line in found.log if "mail: got" in line and "Not repeated: n1 " in line)
    assert "array-port" not in end
    assert not found.violations, "\n".join(found.log)


@pytest.mark.long
def test_the_printed_remedy_removes_a_deleted_namespace_under_a_map():
    found = outcome(122)
    assert any("$ pathfleet storage retire" in line and line.count("exit code 0") for line in found.log)
    assert not found.violations, "\n".join(found.log)


@pytest.mark.long
def test_the_ports_of_the_only_controller_with_luns_are_not_blamed_when_it_comes_and_goes():
    found = outcome(485)
    assert any("unsteady:array:" in line for line in found.log)
    assert not found.violations, "\n".join(found.log)


@pytest.mark.long
def test_the_last_lun_of_a_sas_array_has_a_way_out():
    found = outcome(884)
    assert any("$ pathfleet storage retire" in line and "--node n2: exit code 0" in line for line in found.log)
    assert not found.violations, "\n".join(found.log)


@pytest.mark.long_table
@pytest.mark.parametrize(
    ("chapter", "seed", "events"),
    [
        (
            "outages",
            77,
            ("in batches", "break box1 without a store", "error store", "error io-failed", "hung n1"),
        ),
        ("upgrades", 0, ("start with 0.8", "error lun:", "upgrade n2", "upgrade n3", "error io-failed")),
        ("upgrades", 62, ("start with 0.8", "upgrade n", "upgrade n", "upgrade n")),
    ],
    ids=["I/O fails for a moment without a store", "an upgrade during an outage", "a rolling upgrade"],
)
def test_outputs_stay_true_through_outages_and_upgrades(chapter, seed, events):
    found = histories.outcome(seed, chapters=[chapter])
    assert not found.violations, "\n".join(found.log)
    log = iter(found.log)
    assert all(any(event in line for line in log) for event in events)


@pytest.mark.long
def test_only_open_devices_name_the_right_guests_after_disks_were_moved_and_added(monkeypatch):
    found = histories.outcome(33, chapters=["disks"])
    assert not found.violations, "\n".join(found.log)
    monkeypatch.setattr(MovingGuests, "has_executor", False)
    by_names = {rule for seed in (18, 33) for rule in histories.outcome(seed, chapters=["disks"]).violations}
    assert by_names >= {
        "guest missing in status",
        "guest missing in alerts",
        "healthy guest in status",
        "healthy guest in an alert",
    }
