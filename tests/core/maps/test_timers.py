"""Predicted stalls against those measured with Linux 6.12 and 6.1 while all packets were dropped."""

from math import inf

import pytest

from pathfleet.core.maps.maps import Map
from pathfleet.core.maps.nvme import Namespace
from pathfleet.core.maps.timers import on_kernel, stall

ISCSI = {"recv_tmo": 5, "ping_tmo": 5, "recovery_tmo": 5}
NVME = {"kato": 5, "io_timeout": 30, "reconnect_delay": 2, "ctrl_loss_tmo": inf, "fast_io_fail_tmo": inf}


@pytest.mark.parametrize(
    ("lun", "timers", "pause", "fails_after"),
    [
        (Map(queueing="off"), ISCSI, 15.2, 15.1),
        (Map(queueing="4 chk"), ISCSI, 15.3, 36.4),
        (Map(queueing="on"), ISCSI | {"recovery_tmo": 15}, 25.3, None),
        (Namespace(), NVME | {"fast_io_fail_tmo": 10}, 8.5, 18.6),
        (Namespace(), NVME | {"ctrl_loss_tmo": 10}, 7.9, 33.2),
        (Namespace(), on_kernel(NVME, "6.12.43+deb13-amd64"), 7.8, None),
        (Namespace(), on_kernel(NVME | {"fast_io_fail_tmo": 10}, "6.1.0-50-cloud-amd64"), 14.1, 24.9),
        (Namespace(), on_kernel(NVME | {"ctrl_loss_tmo": 10}, "6.1.0-50-cloud-amd64"), 14.1, 40.1),
    ],
)
def test_predictions_fit_the_measurements(lun, timers, pause, fails_after):
    found = stall(lun, [timers, timers], 5)
    assert found.pause == pytest.approx(pause, rel=0.1)
    assert found.fails_after == (fails_after and pytest.approx(fails_after, rel=0.1))
    assert found.queues == (fails_after is None)


@pytest.mark.parametrize("timers", [{}, ISCSI | {"recv_tmo": 0}, {"recv_tmo": 5, "ping_tmo": 5}])
def test_one_path_without_known_timers_makes_the_times_unknown(timers):
    found = stall(Map(queueing="4 chk"), [ISCSI, timers], 5)
    assert (found.pause, found.fails_after, found.queues) == (None, None, False)


def test_the_last_path_has_no_pause():
    found = stall(Map(queueing="off"), [ISCSI], None)
    assert (found.has_spare, found.pause, found.fails_after) == (False, None, 15)
