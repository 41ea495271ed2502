from __future__ import annotations

import pytest

from pathfleet.core.maps.glossary import CHECKS, FLAGS, HEALTH, of_path
from pathfleet.core.maps.health import USABLE_CHECKS, Flag, Health, usable
from pathfleet.core.maps.maps import Path


def test_every_health_is_explained() -> None:
    assert set(HEALTH) == set(Health)


def test_every_flag_is_explained_with_a_remedy() -> None:
    assert set(FLAGS) == set(Flag)
    assert all(meaning.remedy for meaning in FLAGS.values())


def test_every_health_but_optimal_has_a_remedy() -> None:
    assert [health for health, meaning in HEALTH.items() if not meaning.remedy] == [Health.OPTIMAL]


def test_every_state_that_is_not_usable_has_a_remedy() -> None:
    assert {check for check, meaning in CHECKS.items() if not meaning.remedy} == USABLE_CHECKS


DM = ["active", "failed", "undef", "brand new"]
DEVICE = ["running", "offline", "unknown"]


@pytest.mark.parametrize("check", CHECKS)
@pytest.mark.parametrize("device", DEVICE)
@pytest.mark.parametrize("dm", DM)
def test_only_usable_paths_of_known_states_have_no_remedy(dm: str, device: str, check: str) -> None:
    path = Path("sda", dm, device, check)
    assert (of_path(path).remedy is None) is usable(path)


def test_the_explanation_of_a_path_depends_on_all_its_states() -> None:
    paths = [
        Path("sda", "active", "running", "ghost"),
        Path("sda", "failed", "offline", "faulty"),
        Path("sda", "failed", "running", "ready"),
        Path("sda", "undef", "running", "ready"),
        Path("sda", "active", "running", "faulty"),
        Path("sda", "failed", "running", "faulty"),
        Path("sda", "active", "running", "brand new"),
    ]
    assert len({of_path(path) for path in paths}) == len(paths)


@pytest.mark.parametrize(("dm", "meaning"), [("failed", "held back"), ("active", "can carry I/O")])
def test_an_unreliable_path_is_not_forced_back(dm: str, meaning: str) -> None:
    text = str(of_path(Path("sda", dm, "running", "delayed")))
    assert meaning in text
    assert "`" not in text
