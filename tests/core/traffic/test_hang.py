"""Which connections a map waits for, and whether the LUN itself is at fault."""

from pathfleet.core.traffic.hang import Hang, Holder
from tests.core.tables import table

A, B, A_FROM_B = ("hba-a", "port-a"), ("hba-b", "port-b"), ("hba-b", "port-a")


def silent(connection, seconds=40):
    return Holder(connection, seconds, answers=False, moves_data=False)


def answering(connection, *, moves_data=False):
    return Holder(connection, 40, answers=True, moves_data=moves_data)


def hang(*samples):
    """Return the hang after samples. Each has the holders of its requests, and the connections that are overdue."""
    state = Hang(0, 0)
    for holders, overdue in samples:
        state = state.after(holders, frozenset(overdue))
    return state


@table(
    ("samples", "stalled"),
    {
        "not overdue yet": ([([silent(A, 10)], [])], set()),
        "overdue on one of two": ([([silent(A), silent(B, 5)], [A])], {A}),
        "its requests move to the next path": ([([silent(A)], [A]), ([silent(B, 5)], [])], {B}),
        "they are between two paths": ([([silent(A)], [A]), ([], [])], {A}),
        "they wait in the array": ([([answering(A)], [A]), ([answering(B)], [])], {A, B}),
        "the next path needs time to answer": ([([answering(A)], [A]), ([silent(B, 29)], [])], {A}),
        "it has had that time": ([([answering(A)], [A]), ([silent(B, 30)], [])], {A, B}),
    },
)
def test_a_stall_follows_its_requests_from_path_to_path(samples, stalled):
    assert hang(*samples).stalled == stalled


@table(
    ("samples", "is_stuck"),
    {
        "two target ports answer": ([([answering(A)], [A]), ([answering(B)], [])], True),
        "it is no stall yet": ([([answering(A), answering(B)], [])], False),
        "one port could be at fault": ([([answering(A)], [A])], False),
        "also over two connections": ([([answering(A), answering(A_FROM_B)], [A])], False),
        "that port has served other LUNs": ([([answering(A, moves_data=True)], []), ([answering(A)], [A])], True),
        "no port answers": ([([silent(A), silent(B)], [A, B])], False),
    },
)
def test_a_lun_is_stuck_only_if_its_ports_are_cleared(samples, is_stuck):
    own = hang(*samples)
    assert own.points_to_lun([own], 60) == is_stuck


@table(
    ("other", "is_stuck"),
    {
        "on the same port": (Hang(40, 0, frozenset({A})), False),
        "there, but only for a moment": (Hang(41, 0, frozenset({A})), True),
        "on another array": (Hang(0, 0, frozenset({("hba-a", "elsewhere")})), True),
    },
)
def test_a_second_lun_that_hangs_points_to_the_array(other, is_stuck):
    own = hang(([answering(A), answering(B)], [A]))
    assert own.points_to_lun([own, other], 60) == is_stuck
