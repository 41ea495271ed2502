from __future__ import annotations

from pathfleet.core.config.importing.migration import migration
from pathfleet.core.config.node_setup import DropIns, Seen, Setup

FRIENDLY = "defaults {\n\tuser_friendly_names yes\n}\n"


def setup(maps: dict[str, str], *, bindings: dict[str, str] | None = None, local: str = "") -> Setup:
    return Setup(Seen(maps, bindings or {}, earlier=(local,)))


def test_defaults_move_to_the_overrides_and_unsupported_properties_end() -> None:
    text = "defaults: defaults\n\tno-path-retry 12\n\nwwid: 3600a\n\talias db\n\tprio alua\n\n"
    found = migration(text, "devices {\n}\n", {"a": setup({"3600a": "db"})})
    assert found.content == "wwid: 3600a\n\talias db\n\n"
    assert found.overrides == "defaults {\n\tno_path_retry 12\n}\ndevices {\n}\n"
    assert (found.ending, found.renames) == (("prio alua of LUN 3600a",), {})


def test_a_map_that_pathfleet_named_gets_an_alias() -> None:
    nodes = {
        "a": setup(
            {"3600a": "3600a", "3600b": "mpathb"}, bindings={"3600a": "mpatha", "3600b": "mpathb"}, local=FRIENDLY
        ),
        "b": setup({"3600a": "3600a"}),
    }
    found = migration("wwid: 3600a\n\talias new\n\n", "", nodes)
    assert found.content == "wwid: 3600a\n\talias 3600a\n\n"
    assert found.renames == {}


def test_different_names_of_one_lun_are_listed() -> None:
    nodes = {"a": setup({"3600a": "db"}), "b": setup({"3600a": "old"})}
    found = migration("wwid: 3600a\n\talias db\n\n", "", nodes)
    assert {node: [(each.name, each.wanted) for each in renames] for node, renames in found.renames.items()} == {
        "b": [("old", "db")]
    }


def test_the_safe_default_of_the_drop_ins_moves_unless_it_is_turned_off() -> None:
    nodes = {"a": Setup(Seen({}, ours=DropIns("defaults {\n}\n")))}
    assert migration("wwid: 3600a\n", "", nodes).overrides == "defaults {\n\trecheck_wwid yes\n}\n"
    turned_off = "defaults: defaults\n\trecheck-wwid no\n\nwwid: 3600a\n"
    assert migration(turned_off, "", nodes).overrides == "defaults {\n\trecheck_wwid no\n}\n"
