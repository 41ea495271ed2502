"""The names of maps after a node applies a configuration."""

from __future__ import annotations

import pytest

from pathfleet.core.config import map_names
from pathfleet.core.config.map_names import pinned, render
from pathfleet.core.config.node_setup import DropIns, Seen
from pathfleet.core.config.rollout.applied import Kept

W1, W2, W3 = (f"3600a098038314c6c6e3f4b6f4c6c5a3{number}" for number in range(3))
FRIENDLY = "defaults {\n\tuser_friendly_names yes\n}\n"
PLAIN = "defaults {\n\tuser_friendly_names no\n}\n"


def alias(wwid: str, name: str) -> str:
    return f'multipaths {{\n\tmultipath {{\n\t\twwid "{wwid}"\n\t\talias "{name}"\n\t}}\n}}\n'


def friendly(section: str) -> str:
    return f"{section} {{\n\tuser_friendly_names yes\n}}\n"


CASES: dict[str, tuple[Seen, str, dict[str, str]]] = {
    "the friendly name of an absent LUN is pinned": (
        Seen({W1: "mpatha"}, {W1: "mpatha", W2: "mpathb"}, earlier=(FRIENDLY,)),
        PLAIN,
        {W1: "mpatha", W2: "mpathb"},
    ),
    "a map named by its WWID needs nothing": (Seen({W1: W1}), PLAIN, {}),
    "old bindings of a node without friendly names count for nothing": (Seen({W1: W1}, {W1: "mpatha"}), PLAIN, {}),
    "what the node's own files go on to say needs nothing": (
        Seen({W1: "db", W2: "mpathb"}, {W2: "mpathb"}, earlier=(alias(W1, "db"), friendly("overrides"))),
        PLAIN,
        {},
    ),
    "friendly names of some arrays only": (
        Seen(
            {W1: "mpatha", W2: W2},
            {W1: "mpatha"},
            earlier=("devices {\n\tdevice {\n\t\tvendor X\n\t\tproduct Y\n\t\tuser_friendly_names yes\n\t}\n}\n",),
        ),
        PLAIN,
        {W1: "mpatha", W2: W2},
    ),
    "a map in use does not take the cluster's alias": (Seen({W1: "mpatha"}), PLAIN + alias(W1, "db"), {W1: "mpatha"}),
    "nor does one that is named by its WWID": (Seen({W1: W1}), PLAIN + alias(W1, "db"), {W1: W1}),
    "a new LUN takes it": (Seen({}), PLAIN + alias(W1, "db"), {}),
    "an alias that the cluster takes back stays": (
        Seen({W1: "db"}, ours=DropIns(PLAIN + alias(W1, "db"))),
        PLAIN,
        {W1: "db"},
    ),
    "what was pinned stays pinned while the LUN is away": (
        Seen({}, ours=DropIns(PLAIN, names=render({W1: "mpatha"}))),
        PLAIN,
        {W1: "mpatha"},
    ),
    "the name of a map wins over that of a LUN that is away": (
        Seen({W1: "mpathb"}, {W1: "mpatha", W2: "mpathb"}, earlier=(FRIENDLY,)),
        PLAIN,
        {W1: "mpathb"},
    ),
    "a file that is read after ours names it": (Seen({}, later=(alias(W1, "mine"),)), PLAIN + alias(W1, "db"), {}),
    "all of ours goes, and what it named keeps its name": (
        Seen({W1: "db", W2: "mpathb"}, {W2: "mpathb"}, earlier=(FRIENDLY,), ours=DropIns(PLAIN + alias(W1, "db"))),
        "",
        {W1: "db"},
    ),
}


@pytest.mark.parametrize("case", CASES.values(), ids=CASES.keys())
def test_only_names_that_would_change_are_pinned(case: tuple[Seen, str, dict[str, str]]) -> None:
    seen, baseline, pins = case
    assert map_names.after(seen, DropIns(baseline or None)).pins == pins


@pytest.mark.parametrize("case", CASES.values(), ids=CASES.keys())
def test_second_apply_keeps_the_pins(case: tuple[Seen, str, dict[str, str]]) -> None:
    seen, baseline, pins = case
    ours = DropIns(baseline or None, names=render(pins))
    again = Seen(seen.maps, seen.bindings, seen.others, seen.earlier, seen.later, ours)
    assert map_names.after(again, DropIns(baseline or None)).pins == pins


def test_only_confirmed_renames_happen() -> None:
    seen = Seen({W1: "mpatha", W2: "mpathb", W3: "mpathc"})
    wanted = DropIns(PLAIN + alias(W1, "one") + alias(W2, "two") + alias(W3, "three"))
    confirmed = {W1: ("mpatha", "one"), W2: ("mpathx", "two"), W3: ("mpathc", "other")}
    found = map_names.after(seen, wanted, confirmed=confirmed)
    assert found.renamed == {W1: ("mpatha", "one")}
    assert found.pins == {W2: "mpathb", W3: "mpathc"}
    assert found.kept == (Kept(W2, "mpathb", "two"), Kept(W3, "mpathc", "three"))


@pytest.mark.parametrize(
    ("seen", "owner"),
    [
        (Seen({W2: "db"}), W2),
        (Seen({}, {W2: "db"}), W2),
        (Seen({}, others=("db",)), "another device"),
    ],
    ids=["a map", "a binding", "another device"],
)
@pytest.mark.parametrize("there", [True, False])
def test_name_of_another_device_is_not_used(seen: Seen, owner: str, *, there: bool) -> None:
    seen = Seen({**seen.maps, **({W1: "mpatha"} if there else {})}, seen.bindings, seen.others)
    found = map_names.after(seen, DropIns(PLAIN + alias(W1, "db")), confirmed={W1: ("mpatha", "db")})
    name = "mpatha" if there else W1
    assert found.pins[W1] == name
    assert found.kept[-1] == Kept(W1, name, "db", owner)
    assert found.renamed == {}


def test_maps_do_not_swap_names() -> None:
    wanted = DropIns(PLAIN + alias(W1, "b") + alias(W2, "a"))
    confirmed = {W1: ("a", "b"), W2: ("b", "a")}
    assert map_names.after(Seen({W1: "a", W2: "b"}), wanted, confirmed=confirmed).pins == {W1: "a", W2: "b"}


def test_name_of_a_removed_lun_is_free() -> None:
    ours = DropIns(PLAIN + alias(W1, "db"))
    assert map_names.after(Seen({}, ours=ours), DropIns(PLAIN), gone={W1}).pins == {}
    assert map_names.after(Seen({W1: "db"}, ours=ours), DropIns(PLAIN), gone={W1}).pins == {W1: "db"}


def test_alias_is_free_when_its_lun_leaves_the_configuration() -> None:
    seen = Seen({}, ours=DropIns(PLAIN + alias(W1, "db") + alias(W2, "web"), names=render({W2: "mpathb"})))
    assert map_names.let_go(seen, (), ()) == {W1}
    assert map_names.let_go(seen, (W3,), (W1,)) == {W3}
    found = map_names.after(seen, DropIns(PLAIN + alias(W3, "db")), gone=map_names.let_go(seen, (), (W3,)))
    assert found.pins == {W2: "mpathb"}


def test_any_pinned_name_survives_rendering() -> None:
    pins = {W1: "mpatha", W2: 'a "b" #c {', W3: "ä"}
    assert pinned(render(pins)) == pins
    assert render({}) is None
