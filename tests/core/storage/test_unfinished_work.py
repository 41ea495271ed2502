"""Which work is left after a command was interrupted, and the command that continues it."""

import pytest

from pathfleet.core.storage.unfinished_work import Run, Work, abandoned, encode, salvage
from tests.core.tables import table

NOW = 1_800_000_000
GROW = Work("grow", {"WWID": "w"})


def retire(only="", wwid="w"):
    return Work("retire", {"WWID": wwid, "ONLY": only})


@table(
    ("done", "other", "is_included"),
    {
        "the same": (retire(), retire(), True),
        "another LUN": (retire(wwid="x"), retire(), False),
        "all nodes include one": (retire(), retire("a"), True),
        "one node does not include all": (retire("a"), retire(), False),
        "two nodes include one of them": (retire("a,b"), retire("b"), True),
        "but not a third": (retire("a,b"), retire("b,c"), False),
        "a retired LUN need not grow": (retire(), GROW, True),
        "it must on the other nodes": (retire("a"), GROW, False),
        "growing does not retire": (GROW, retire(), False),
        "a resize with another size": (
            Work("resize", {"VOLUME": "s:v", "SIZE": "2G"}),
            Work("resize", {"VOLUME": "s:v", "SIZE": "1G"}),
            True,
        ),
    },
)
def test_work_finishes_only_what_it_includes(done, other, is_included):
    assert done.includes(other) == is_included


@pytest.mark.parametrize(
    ("work", "retires"),
    [(retire(), True), (retire("a,b"), True), (retire("ab"), False), (retire(wwid="x"), False), (GROW, False)],
)
def test_only_its_own_retirement_explains_the_loss_of_a_lun_on_a_node(work, retires):
    assert work.retires("a", "w") == retires


@table(
    ("work", "command"),
    {
        "on all nodes": (retire(), "pathfleet storage retire w"),
        "on some": (retire("a,b"), "pathfleet storage retire w --node a,b"),
        "a new volume may have the former name": (
            Work("free", {"STORAGE": "san", "NAME": "vm-100-disk-0"}),
            "pathfleet storage free san:del-vm-100-disk-0",
        ),
        "a name with shell syntax": (retire(wwid="w;reboot"), "pathfleet storage retire WWID"),
        "a name like an option": (retire(wwid="--force"), "pathfleet storage retire WWID"),
        "a name like a placeholder": (retire("a", wwid="ONLY"), "pathfleet storage retire ONLY --node a"),
        "only the admin chooses a file": (Work("restore", {"FILE": "other"}), "pathfleet store restore FILE"),
        "work of a later release": (Work("shrink", {"WWID": "w"}), ""),
    },
)
def test_the_command_that_continues_work_is_safe_to_paste(work, command):
    assert work.command == command


def test_a_title_names_the_nodes_only_if_the_work_is_limited_to_them():
    assert [retire().title, retire("a,b").title] == ["retiring LUN w", "retiring LUN w on a,b"]


def run(name, work=GROW, *, age=0, stopped=False):
    return Run(name, work, NOW - age, stopped=stopped)


@table(
    ("runs", "can_renew", "left"),
    {
        "it runs": ([run("1", age=180)], True, []),
        "it was killed": ([run("1", age=181)], True, ["1"]),
        "the store takes no renewal": ([run("1", age=3600)], False, []),
        "it has stopped": ([run("1", stopped=True)], False, ["1"]),
        "its clock was far ahead": ([run("1", age=-3600)], True, ["1"]),
        "a second run continues it": ([run("1", stopped=True), run("2")], True, []),
        "that one stops too": ([run("1", stopped=True), run("2", stopped=True)], True, ["2"]),
        "other work runs": ([run("1", retire(), stopped=True), run("2", retire("a"))], True, ["1"]),
        "the order of nodes": ([run("1", retire("a,b"), age=999), run("2", retire("b,a"), age=999)], True, ["2"]),
        "other nodes": ([run("1", retire("a"), age=999), run("2", retire("b"), age=999)], True, ["1", "2"]),
    },
)
def test_work_is_abandoned_if_no_process_continues_it(runs, can_renew, left):
    assert [attempt.id for attempt in abandoned(runs, NOW, can_renew=can_renew)] == left


def test_the_file_keeps_the_latest_runs_and_goes_with_the_last():
    runs = tuple(run(str(number)) for number in range(201))
    assert salvage(encode(runs)) == runs[1:]
    assert encode(()) is None
