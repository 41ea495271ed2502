"""Damaged output of the lab gives the clean result or names the doubt, and is never healthier."""

import pytest

from pathfleet.features.audit.bundle.model import Output
from pathfleet.features.audit.maps import topology
from tests.features.audit.damage import check, outputs
from tests.features.audit.hosts import DOWN, UP, captured, listing

pytestmark = pytest.mark.system


def test_damage_gives_the_clean_result_or_names_the_doubt():
    clean = [*map(check, range(250))]
    assert 100 < sum(clean) < 250


@pytest.mark.parametrize("seed", [6805, 10549, 11068, 21902, 24066, 40404, 61133, 650662, 1296648, 5266457, 19064365])
def test_cases_that_longer_runs_found(seed):
    check(seed)


@pytest.mark.parametrize(("end", "is_doubted"), [("...\n$ exit", True), ("$ \n...", True), ("$ exit\n...", False)])
def test_a_mark_of_omission_is_about_a_listing_until_the_next_command(end, is_doubted):
    (capture,) = captured(a="\n".join((*outputs()[2], end, "")))
    assert ("lines are left out" in (capture.trouble or "")) == is_doubted


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("<-- this", "<-- this"),
        ("<-- good", "<-- dead"),
        ("<<< here", "<<< too"),
        ("# why", "# why"),
        ("<-- thi\ns one", "<-- this\none"),
    ],
)
@pytest.mark.parametrize("place", [4, 8])
def test_notes_on_lines_of_their_own_are_no_hosts(first, second, place):
    lines = outputs()[1]
    text = "\n".join((*lines[:place], first, *lines[place:12], second, *lines[12:], ""))
    assert [each.luns for each in captured(a=text)] == [each.luns for each in captured(a="\n".join((*lines, "")))]


@pytest.mark.parametrize(
    "answer", [listing(UP, DOWN), f"Welcome to the machine\n{listing(UP, DOWN)}", "", "multipath: command not found\n"]
)
def test_an_arrow_between_listings_names_a_host_whatever_it_answers(answer):
    text = f"{listing(UP, UP)}<<< web\n{answer}<<< mail\n{listing(UP, UP)}"
    assert [each.node for each in captured(a=text)] == ["a", "web", "mail"]


@pytest.mark.parametrize("answer", ["", f"<<< mail\n{listing(UP, UP)}", "multipath: command not found\n"])
def test_a_note_does_not_hide_a_silent_host_with_the_same_arrow(answer):
    *lines, last = listing(UP, UP).splitlines()
    text = "\n".join((*lines, "<<< here", last, "<<< web", answer))
    assert "web" in [each.node for each in captured(a=text)]


def test_the_quick_way_reads_the_same():
    padded = listing(UP, DOWN, "active ghost  running").replace("ACME,Box", "ACME    ,Big Box  ")
    for text in (*("\n".join((*each, "")) for each in outputs()[:2]), padded, listing("active undef running")):
        assert topology.parse(Output(text)) == topology.parse(Output(f"Ours:\n{text}"))
