from __future__ import annotations

from contextlib import nullcontext

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pathfleet.core.config.configuration import Configuration
from pathfleet.core.matrix.expectation import Expected, expectations
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.storagecfg import Storage, Unfit, Volume, parse, volume
from pathfleet.errors import BadRequest, BadValue, NotFound
from tests.core.tables import table

A = "36000000000000000000000000000000a"
B = "36000000000000000000000000000000b"
TEXT = f"""\
dir: local
\tpath /var/lib/vz
\tcontent iso,vztmpl backup

iscsi: san1
\tportal 10.0.0.1
\ttarget iqn.2026-01.x:t1
\tcontent none

multipath: san
\tnodes pve1,pve2;pve3 pve4

LVM: vg-a
\tdisable
\tvgname vg_a
\tbase san:{A}
\tshared 1

"""


def test_storages_are_read() -> None:
    found = parse(TEXT)
    assert found.problems == ()
    assert list(found.storages) == ["local", "san1", "san", "vg-a"]
    assert found.storages["local"] == Storage(
        "dir",
        "local",
        content=frozenset({"iso", "vztmpl", "backup"}),
        properties={"path": "/var/lib/vz", "content": "iso,vztmpl backup"},
    )
    assert found.storages["san"].nodes == frozenset({"pve1", "pve2", "pve3", "pve4"})
    assert found.storages["vg-a"] == Storage(
        "lvm",
        "vg-a",
        disabled=True,
        base=f"san:{A}",
        vgname="vg_a",
        properties={"disable": "1", "vgname": "vg_a", "base": f"san:{A}", "shared": "1"},
    )


@pytest.mark.parametrize(
    ("text", "line", "words"),
    [
        ("junk\n", 1, "outside"),
        ("dir: x\n", 1, "'x' is an invalid storage name"),
        ("dir: 1x\n", 1, "is an invalid storage name"),
        ("dir: x_\n", 1, "is an invalid storage name"),
        ("dir: ab\n\ndir: ab\n", 1, "line 3"),
        ("multipath: san\n\tdisable yes\n", 2, "`0`, `1`"),
        ("multipath: san\n\tnodes a,b_c\n", 2, "node names"),
        ("multipath: san\n\tnodes\n", 2, "a value"),
        ("multipath: san\n\tcontent images\n\tcontent none\n", 3, "repeated"),
        ("lvm: vg\n\tvgname vg\n\tbase nonsense\n", 3, "STORAGE:NAME"),
        ("lvm: vg\n\tshared 1\n", 1, "lacks `vgname`"),
        ("iscsi: san1\n", 1, "lacks `portal`, `target`"),
    ],
)
def test_an_ignored_line_is_reported(text: str, line: int, words: str) -> None:
    (problem,) = parse(text).problems
    assert problem.line == line
    assert words in problem.message


@pytest.mark.parametrize(
    ("line", "disabled"), [("disable", True), ("disable 1", True), ("disable 0", False), ("disable yes", False)]
)
def test_a_storage_is_disabled_by_a_bare_word_or_a_one(line: str, disabled: bool) -> None:
    assert parse(f"multipath: san\n\t{line}\n").storages["san"].disabled is disabled


def test_a_storage_without_a_required_property_is_ignored() -> None:
    assert parse("lvm: vg\n\tshared 1\n").storages == {}


def test_names_are_case_sensitive_and_the_last_duplicate_wins() -> None:
    assert parse("lvm: San\n\tvgname a\n\nmultipath: San\n").storages["San"].kind == "multipath"


@pytest.mark.parametrize(
    ("text", "found"),
    [
        (f"san:{A}", Volume("san", A)),
        ("san:eui.1:2", Volume("san", "eui.1:2")),
        ("S-a_n.1:x", Volume("S-a_n.1", "x")),
        ("s:x", None),
        ("san:", None),
        ("san", None),
        ("1an:x", None),
        ("sa n:x", None),
        ("san:x\n", None),
        ("", None),
    ],
)
def test_a_volume_id_has_a_storage_and_a_name(text: str, found: Volume | None) -> None:
    assert volume(text) == found


def nodes(*lists: str | None) -> Expected | None:
    """Return where LUN A is expected, given `nodes` of its multipath storage and of the lvm storages on it."""
    source, *consumers = [f"\tnodes {names}\n" if names is not None else "" for names in lists]
    text = f"multipath: san\n{source}\n"
    for number, line in enumerate(consumers):
        text += f"lvm: vg{number}\n\tvgname vg{number}\n\tbase san:{A}\n{line}\n"
    return expectations(parse(text)).get(A)


def test_a_lun_is_expected_on_the_nodes_that_both_storages_have() -> None:
    assert nodes("a,b", "b,c") == Expected(frozenset({"b"}), ("vg0",))


def test_a_storage_without_nodes_is_on_every_node() -> None:
    assert nodes(None, None) == Expected(None, ("vg0",))
    assert nodes("a", None) == Expected(frozenset({"a"}), ("vg0",))
    assert nodes(None, "a") == Expected(frozenset({"a"}), ("vg0",))


def test_storages_without_a_node_in_common_consume_a_lun_that_is_expected_nowhere() -> None:
    assert nodes("a", "b") == Expected(frozenset(), ("vg0",))
    assert nodes("a", ",") == Expected(frozenset(), ("vg0",))


def test_a_lun_under_several_storages_is_expected_wherever_one_of_them_is() -> None:
    assert nodes("a,b,c", "a", "b") == Expected(frozenset({"a", "b"}), ("vg0", "vg1"))
    assert nodes(None, "a", None) == Expected(None, ("vg0", "vg1"))
    assert nodes("c", "a", "b") == Expected(frozenset(), ("vg0", "vg1"))


def test_a_multipath_storage_alone_expects_nothing() -> None:
    assert nodes("a") is None


@pytest.mark.parametrize("which", ["multipath: san\n", "lvm: vg\n"])
def test_a_storage_that_is_disabled_anywhere_in_the_chain_expects_nothing(which: str) -> None:
    text = f"multipath: san\n\nlvm: vg\n\tvgname vg\n\tbase san:{A}\n"
    assert A in expectations(parse(text))
    assert expectations(parse(text.replace(which, which + "\tdisable\n"))) == {}


def test_a_disabled_storage_does_not_hide_another_one_on_the_same_lun() -> None:
    text = f"multipath: san\n\nlvm: v0\n\tdisable\n\tvgname v\n\tbase san:{A}\n\nlvm: v1\n\tvgname w\n\tbase san:{A}\n"
    assert expectations(parse(text)) == {A: Expected(None, ("v1",))}


@pytest.mark.parametrize(
    "text",
    [
        f"lvm: vg\n\tvgname vg\n\tbase gone:{A}\n",
        f"iscsi: san\n\tportal p\n\ttarget t\n\nlvm: vg\n\tvgname vg\n\tbase san:{A}\n",
        "multipath: san\n\nlvm: vg\n\tvgname vg\n",
        f"multipath: san\n\ndir: vg\n\tbase san:{A}\n",
        f"multipath: san\n\nlvm: vg\n\tbase san:{A}\n",
    ],
)
def test_a_storage_without_a_multipath_base_expects_nothing(text: str) -> None:
    assert expectations(parse(text)) == {}


def test_each_lun_has_its_own_expectation() -> None:
    text = f"multipath: san\n\nlvm: va\n\tvgname a\n\tbase san:{A}\n\nlvm: vb\n\tvgname b\n\tbase san:{B}\n\tnodes x\n"
    assert expectations(parse(text)) == {A: Expected(None, ("va",)), B: Expected(frozenset({"x"}), ("vb",))}


LINES = st.sampled_from(
    [
        *(
            "multipath: san",
            "MULTIPATH: sam",
            "lvm: va",
            "lvm: vb",
            "iscsi: san",
            "\tvgname v",
            "\tbase san:x",
            "\tbase sam:y",
        ),
        *(
            "\tnodes a",
            "\tnodes a,b",
            "\tnodes _",
            "\tdisable",
            "\tdisable 0",
            "# c",
            "",
            "",
            "",
            "junk",
            "\t",
            "\tcontent",
        ),
    ]
)


@given(st.lists(LINES | st.text(max_size=10), max_size=30).map("\n".join))
def test_any_text_is_read_and_expectations_stay_within_their_storages(text: str) -> None:
    storages = parse(text)
    for expected in expectations(storages).values():
        consumers = [storages.storages[name] for name in expected.storages]
        assert consumers
        assert not any(consumer.disabled for consumer in consumers)
        if expected.nodes is None:
            assert any(consumer.nodes is None for consumer in consumers)


def test_the_entry_of_a_lun_names_nodes_and_paths_beside_its_storages() -> None:
    storages = parse(f"multipath: san\n\nlvm: v1\n\tvgname a\n\tbase san:{A}\n\tnodes x\n")
    configured = Configuration(
        wwids={A: {"nodes": "x,y", "paths-expected": "4"}, B: {"nodes": "z"}, "c": {"alias": "vm1"}}
    )
    assert expectations(storages, configured) == {
        A: Expected(frozenset({"x"}), ("v1",), frozenset({"x", "y"}), 4),
        B: Expected(named=frozenset({"z"})),
    }


FILE = """\
# manual entry
dir: local
\tpath /var/lib/vz

multipath: san
\tnodes a,b
\tcontent images

lvm: other
\tvgname taken

"""
NEW = {"vgname": "vms", "base": "san:3600a", "shared": "1"}


def test_a_storage_is_added_in_the_format_of_proxmox() -> None:
    assert storagecfg.add(FILE, "lvm", "vms", NEW) == FILE + (
        "lvm: vms\n\tvgname vms\n\tbase san:3600a\n\tshared 1\n\n"
    )


@pytest.mark.parametrize(
    ("kind", "name", "properties", "why"),
    [
        ("dir", "more", {}, "type"),
        ("multipath", "-x", {}, "storage"),
        ("multipath", "x\n", {}, "storage"),
        ("multipath", "local", {}, "storage"),
        ("multipath", "more", {"vgname": "a"}, "vgname"),
        ("multipath", "more", {"nodes": "a b"}, "nodes"),
        ("multipath", "more", {"content": "iso"}, "content"),
        ("lvm", "vms", {"base": "san:3600a"}, "vgname"),
        ("lvm", "vms", NEW | {"vgname": "a b"}, "vgname"),
        ("lvm", "vms", NEW | {"base": "local:3600a"}, "base"),
        ("lvm", "vms", NEW | {"base": "nothing"}, "base"),
        ("lvm", "vms", NEW | {"base": "san:a b"}, "wwid"),
        ("lvm", "vms", NEW | {"vgname": "taken"}, "vgname"),
    ],
)
def test_an_invalid_new_storage_is_refused_with_the_parameter(
    kind: str, name: str, properties: dict[str, str], why: str
) -> None:
    with pytest.raises(BadRequest) as caught:
        storagecfg.add(FILE, kind, name, properties)
    assert [*caught.value.errors] == [why]


def test_thousands_of_storages_on_one_lun_are_read_in_linear_time() -> None:
    storages = "".join(f"lvm: v{number}\n\tvgname v{number}\n\tbase luns:{A}\n\n" for number in range(10_000))
    assert len(expectations(parse(f"multipath: luns\n\n{storages}"))[A].storages) == 10_000


def test_a_change_keeps_all_other_lines() -> None:
    assert storagecfg.change(FILE, "san", {"disable": "1"}) == FILE.replace(
        "multipath: san\n", "multipath: san\n\tdisable\n"
    )
    assert storagecfg.change(FILE, "san", {}, ["nodes"]) == FILE.replace("\tnodes a,b\n", "")


@pytest.mark.parametrize(
    ("name", "values", "delete", "kind"),
    [
        ("nothing", {}, (), NotFound),
        ("local", {"nodes": "a"}, (), Unfit),
        ("san", {"vgname": "x"}, (), BadValue),
        ("san", {"nodes": "a"}, ("nodes",), BadValue),
        ("san", {"saferemove": "1"}, (), Unfit),
    ],
)
def test_fixed_properties_cannot_be_changed(
    name: str, values: dict[str, str], delete: tuple[str, ...], kind: type[Exception]
) -> None:
    with pytest.raises(kind):
        storagecfg.change(FILE, name, values, delete)


def test_the_base_of_another_storage_is_not_removed() -> None:
    both = storagecfg.add(FILE, "lvm", "vms", NEW)
    with pytest.raises(Unfit, match="vms"):
        storagecfg.remove(both, "san")
    left = storagecfg.remove(storagecfg.remove(both, "vms"), "san")
    assert [*storagecfg.parse(left).storages] == ["local", "other"]


def test_a_group_of_another_storage_is_refused() -> None:
    with pytest.raises(Unfit, match="storage other uses group taken"):
        storagecfg.add(FILE, "lvm", "vms", NEW | {"vgname": "taken"})


def test_a_storage_of_another_type_is_not_removed() -> None:
    with pytest.raises(Unfit, match="of type dir"):
        storagecfg.remove(FILE, "local")


@table(
    ("text", "shown"),
    {
        "LVM": ("lvm: san\n\tvgname vms\n", {"vgname"}),
        "a key of a backup server": ("pbs: san\n\tserver x\n\tencryption-key 1\n", {"server"}),
        "options of a mount": ("cifs: san\n\toptions vers=3\n", {"options"}),
        "a password in them": ("cifs: san\n\toptions vers=3,password=x\n", set()),
        "any property of a plug-in may be secret": ("purestorage: san\n\tlogin x\n\tshared 1\n", {"shared"}),
    },
)
def test_outputs_show_no_secret_of_a_storage(text, shown):
    assert parse(text).storages["san"].public.keys() == shown


def test_a_difference_shows_only_the_first_line_of_a_foreign_storage():
    text = "purestorage: pure\n\ttoken secret\n\nlvm: vms\n\tvgname vms\n"
    assert storagecfg.foreign_lines(text) == ["purestorage: pure", "\ttoken secret"]
    assert storagecfg.public_lines(text) == ["purestorage: pure", "\t(hidden)", "", "lvm: vms", "\tvgname vms"]


@pytest.mark.parametrize(
    ("line", "serves"), [("", True), ("nodes pve1,pve2", True), ("nodes pve10", False), ("disable", False)]
)
def test_a_storage_serves_its_nodes_unless_it_is_disabled(line, serves):
    assert parse(f"lvm: san\n\tvgname vms\n\t{line}\n").storages["san"].serves("pve1") == serves


@table(
    ("values", "name", "is_valid"),
    {
        "usual": ({"vgname": "vms", "content": "rootdir,images"}, "san", True),
        "a new storage named local": ({"vgname": "vms"}, "local", False),
        "a group of one letter": ({"vgname": "v"}, "san", False),
        "a group with a plus": ({"vgname": "a+b"}, "san", False),
        "nozero": ({"nozero": "1"}, "san", False),
        "ISO images": ({"content": "images,iso"}, "san", False),
        "a type of volumes before 9.3": ({"content": "vm-vol"}, "san", False),
    },
)
def test_proxmox_is_stricter_about_an_lvm_storage(values, name, is_valid):
    with nullcontext() if is_valid else pytest.raises(BadValue):
        storagecfg.check_for_proxmox(values, name)


def test_proxmox_9_3_accepts_the_types_of_volumes():
    values = {"vgname": "vms", "content": "vm-vol,vm-state,ct-vol"}
    storagecfg.check_for_proxmox(values, "san", is_9_3=True)
    assert storagecfg.parse(storagecfg.add("", "lvm", "san", values)).storages["san"].allows("ct-vol")
