"""The effects of a configuration change on a node."""

from __future__ import annotations

import pytest

from pathfleet.core.config import effects, map_names
from pathfleet.core.config.effects import Configured
from pathfleet.core.config.hiding import Hiding
from pathfleet.core.config.node_setup import DropIns, Paths, Seen, Setup
from pathfleet.core.config.rollout.applied import Kept
from tests.core.tables import table

W1, W2 = "3600a098038314c6c6e3f4b6f4c6c5a30", "3600a098038314c6c6e3f4b6f4c6c5a31"
NOTHING = Configured(DropIns(), frozenset())
FRIENDLY = "defaults {\n\tuser_friendly_names yes\n}\n"
ARRAYS = {W1: ("PURE", "FlashArray"), W2: ("NETAPP", "LUN C-Mode")}


def defaults(text: str = "", *wwids: str) -> Configured:
    lines = f"defaults {{\n\tuser_friendly_names no\n\tfind_multipaths strict\n{text}}}\n"
    return Configured(DropIns(lines), frozenset(wwids))


def setup(text: str = "", **more: object) -> Setup:
    fields = {
        "listed": (W1, W2),
        "arrays": ARRAYS,
        "effective": f"defaults {{\n\tpolling_interval 5\n{text}}}\n",
        **more,
    }
    return Setup(Seen({W1: "mpatha", W2: "mpathb"}, earlier=(FRIENDLY,)), **fields)  # type: ignore[arg-type]


def told(node: Setup, before: Configured, after: Configured, about: str) -> list[str]:
    return [each.what for each in effects.of(node, before, after, confirmed={}).effects if each.about == about]


def test_first_change_lists_maps_that_keep_their_names() -> None:
    assert told(setup(), NOTHING, defaults(), "names") == ["maps keep their names: mpatha, mpathb"]


@pytest.mark.parametrize(
    ("effective", "before", "after", "words"),
    [
        (
            "",
            "",
            "\tno_path_retry 12\n",
            "12 instead of unset for all maps: while no path works, I/O is queued for about 60 s",
        ),
        ("\tno_path_retry 12\n", "\tno_path_retry 12\n", "\tno_path_retry queue\n", "I/O is queued indefinitely"),
        (
            "\tno_path_retry 12\n",
            "\tno_path_retry 12\n",
            "",
            "unset instead of 12 for all maps: when no path works, I/O",
        ),
        ("\tno_path_retry 12\n", "", "\tno_path_retry 12\n", None),
        ('\tfeatures "1 queue_if_no_path"\n', "", "\tno_path_retry fail\n", "fail instead of queue"),
    ],
)
def test_changed_queueing_is_reported(effective: str, before: str, after: str, words: str | None) -> None:
    found = told(setup(effective), defaults(before), defaults(after), "queueing")
    assert len(found) == (words is not None)
    assert words is None or words in found[0]


def test_device_section_outranks_defaults() -> None:
    device = 'devices {\n\tdevice {\n\t\tvendor "NETAPP"\n\t\tproduct "LUN.*"\n\t\tno_path_retry queue\n\t}\n}\n'
    node = setup(effective=device)
    (found,) = told(node, NOTHING, defaults("\tno_path_retry 4\n"), "queueing")
    assert "for mpatha: " in found


def test_new_and_removed_maps_are_reported() -> None:
    new, unseen = f"{W1[:-2]}77", f"{W1[:-2]}88"
    node = setup(luns=(new,), owned=(W1,))
    assert told(node, defaults("", W1, W2), defaults("", new, unseen), "luns") == [
        f"will get a map of {new}",
        f"will get a map of {unseen} when it sees the LUN",
        "maps that are removed when they are not in use: mpatha",
        "maps that are kept, because local files allow them: mpathb",
    ]


def test_change_to_strict_is_reported() -> None:
    node = setup("\tfind_multipaths greedy\n", listed=(W1,))
    (fresh,) = told(node, NOTHING, defaults(), "luns")
    assert "only if they are on the allowlist (find_multipaths was greedy)" in fresh
    assert effects.of(node, NOTHING, defaults(), confirmed={}).hidden == {W2: Hiding("find_multipaths")}
    assert not effects.of(node, NOTHING, defaults("\tfind_multipaths yes\n"), confirmed={}).hidden


def hide(*lines: str) -> str:
    return "blacklist {\n" + "\n".join(lines) + "\n}\n"


def spare(*lines: str) -> str:
    return hide(*lines).replace("blacklist", "blacklist_exceptions")


def array(vendor: str) -> str:
    return f'device {{\nvendor "{vendor}"\n}}'


BUILT_IN = hide('devnode "!^sd[a-z]"') + spare('property "(SCSI_IDENT_|ID_WWN)"')
PATHS = (
    Paths({W1: ("sda", "sdb")}, "scsi:fcp", ("ID_BUS", "ID_SERIAL", "ID_WWN", "SCSI_TPGS")),
    Paths({W2: ("sdc", "sdd")}, "scsi:iscsi", ("ID_SERIAL", "ID_WWN")),
)


def hidden(node: Setup, old: str, new: str) -> dict[str, str]:
    before, after = (Configured(DropIns(None, text), frozenset()) for text in (old, new))
    found = effects.of(node, before, after, confirmed={}).hidden.items()
    return {wwid: "maybe" if not why.is_sure else "all" if why.is_whole else "some" for wwid, why in found}


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("", hide("wwid 31$"), {W2: "all"}),
        ("", hide('wwid "!31$"'), {W1: "all"}),
        ("", hide(array(".*")) + spare(array("PURE")), {W2: "all"}),
        ("", hide(array("PURE")) + spare(f"wwid {W1}"), {W1: "all"}),
        ("", "devices {\ndevice {\nvendor PURE\nproduct x\nproduct_blacklist Flash\n}\n}\n", {W1: "all"}),
        ("", hide("devnode ^sd[a-c]$"), {W1: "all", W2: "some"}),
        ("", hide("devnode ^sda", "devnode ^sdb"), {W1: "all"}),
        ("", hide("devnode ^(ram|loop)"), {}),
        ("", hide("protocol iscsi"), {W2: "all"}),
        ("", hide("property ID_BUS"), {W1: "all"}),
        ("", hide("property SCSI_TPGS"), {}),
        (hide("wwid .*") + spare("wwid 30$", "wwid 31$"), hide("wwid .*") + spare("wwid 30$"), {W2: "all"}),
        (hide("wwid .*") + spare("wwid ^36"), "", {}),
        (hide("wwid 31$"), hide("wwid 31$", "wwid other"), {}),
        (BUILT_IN, "", {}),
    ],
)
def test_a_change_names_the_running_maps_that_it_hides(old: str, new: str, expected: dict[str, str]) -> None:
    assert hidden(setup(effective=BUILT_IN + old, paths=PATHS), old, new) == expected


def test_a_removed_exception_exposes_a_map_to_a_local_blacklist() -> None:
    local, old = hide(array("PURE")), spare(array("PURE"))
    node = Setup(Seen({W1: "db"}, earlier=(local,)), arrays=ARRAYS, effective=local + old)
    assert (hidden(node, old, old), hidden(node, old, "")) == ({}, {W1: "all"})


def test_the_first_exception_by_property_hides_disks_without_it() -> None:
    assert hidden(setup(paths=PATHS), "", spare("property ID_BUS")) == {W2: "all"}


@pytest.mark.parametrize("line", ["devnode sda", "protocol fcp", "property ID_BUS", array("PURE")])
def test_without_facts_a_new_entry_may_hide_each_map(line: str) -> None:
    assert hidden(setup(effective=BUILT_IN, arrays={}), "", hide(line)) == {W1: "maybe", W2: "maybe"}
    assert hidden(setup(effective=BUILT_IN + hide(line), arrays={}), hide(line), hide(line)) == {}


def test_only_renames_of_this_change_or_of_the_named_lun_need_confirmation() -> None:
    text = f'multipaths {{\n\tmultipath {{\n\t\twwid "{W1}"\n\t\talias "db"\n\t}}\n}}\n'
    before = Configured(DropIns(text), frozenset((W1,)))
    after = Configured(DropIns(text + "defaults {\n\tfailback manual\n}\n"), frozenset((W1,)))
    renames = (Kept(W1, "mpatha", "db"),)
    assert effects.of(setup(), NOTHING, before, confirmed={}).renames == renames
    assert effects.of(setup(), before, after, confirmed={}).renames == ()
    assert effects.of(setup(), before, before, confirmed={}, naming=W1).renames == renames
    assert effects.of(setup(), NOTHING, before, confirmed={W1: ("mpatha", "db")}).renames == ()


def test_unchanged_settings_have_no_effects() -> None:
    pinned = DropIns(names=map_names.render({W1: "mpatha", W2: "mpathb"}))
    node = Setup(Seen({W1: "mpatha", W2: "mpathb"}, earlier=(FRIENDLY,), ours=pinned), listed=(W1, W2))
    assert effects.of(node, defaults("", W1), defaults("\tfailback manual\n", W1), confirmed={}).effects == ()


def test_wider_policy_names_the_disks_that_can_get_maps():
    (what,) = told(setup(luns=(W1, "boot")), defaults(), defaults("find_multipaths no\n"), "luns")
    assert what.startswith("all disks, even local ones,")
    assert what.endswith("this can affect boot")


def test_outranked_key_of_a_node_is_an_effect():
    node = Setup(Seen({W1: "db"}, earlier=("defaults {\nreservation_key hidden\n}",)))
    assert "own reservation key" in told(node, defaults(), defaults("reservation_key file\n"), "luns")[0]
    assert told(node, defaults(), defaults("prio alua\n"), "luns") == []


@pytest.mark.parametrize(("old", "keeps_queueing"), [("12", True), ("queue", True), ("fail", False)])
def test_maps_queue_until_a_reload_after_an_unset(old: str, keeps_queueing: bool) -> None:
    line = f"\tno_path_retry {old}\n"
    (found,) = told(setup(line), defaults(line), defaults(), "queueing")
    assert ("once a map is reloaded" in found) == keeps_queueing
    by_proxmox = effects.of_proxmox(setup(line), defaults(line), defaults()).effects[0].what
    assert ("`multipathd reload map MAP`" in by_proxmox) == keeps_queueing


def test_existing_maps_need_a_reboot_for_a_new_request_limit() -> None:
    line = "\tmax_sectors_kb 128\n"
    late = "existing maps need a reboot for the change of max_sectors_kb: mpatha, mpathb"
    assert late in told(setup(), defaults(), defaults(line), "luns")
    assert late not in told(setup(line), defaults(line), defaults(line), "luns")


FC = [{"fast_io_fail_tmo": 5, "dev_loss_tmo": 60}] * 2
ISCSI = [{"recv_tmo": 5, "ping_tmo": 5, "recovery_tmo": 5}] * 2


@pytest.mark.parametrize(
    ("paths", "old", "new", "words"),
    [
        (FC, "", "polling_interval 2", "if all paths drop, I/O fails after 30 s instead of 66 s"),
        (FC, "polling_interval 2", "", "fails after 66 s instead of 30 s"),
        (FC, "", "fast_io_fail_tmo off", "pauses for 60 s instead of 5 s"),
        (FC, "", "dev_loss_tmo 90", None),
        (FC, "", "dev_loss_tmo 30", "the new dev_loss_tmo has no effect"),
        (FC, "eh_deadline 10", "", "the kernel can keep eh_deadline"),
        (ISCSI, "", "fast_io_fail_tmo 25", "pauses for 35 s instead of 15 s"),
        (ISCSI, "", "fast_io_fail_tmo off", None),
        ([], "", "polling_interval 2", "once all paths have failed, I/O fails after 25 s instead of 61 s"),
        ([], "", "fast_io_fail_tmo 25", "the time of a failover can change"),
    ],
)
def test_the_preview_compares_computed_times(paths, old, new, words):
    old, new = (f"no_path_retry 12\n{line}\n" for line in (old, new))
    lines = told(setup(old, timers={W1: paths, W2: paths}), defaults(old), defaults(new), "queueing")
    assert [words in line for line in lines] == ([True] if words else [])


OWN_TIMER = f"multipaths {{\nmultipath {{\nwwid {W2}\nno_path_retry 30\n}}\n}}\n"
DEVICE_TIMER = 'devices {\ndevice {\nvendor NETAPP\nproduct "LUN"\nno_path_retry 30\n}\n}\n'


@pytest.mark.parametrize(
    ("paths", "array", "old", "new", "named"),
    [
        pytest.param(FC, ARRAYS[W1], "", "", ["all maps"], id="alike"),
        pytest.param(ISCSI, ARRAYS[W1], "", "", ["mpatha", "mpathb"], id="other paths"),
        pytest.param(FC, ARRAYS[W2], DEVICE_TIMER, DEVICE_TIMER, ["mpatha", "mpathb"], id="another model"),
        pytest.param(FC, ARRAYS[W1], OWN_TIMER, OWN_TIMER, ["mpatha", "mpathb"], id="an own entry"),
        pytest.param(FC, ARRAYS[W1], "", OWN_TIMER, ["mpatha"], id="a new entry"),
        pytest.param(FC, ARRAYS[W1], OWN_TIMER, "", ["mpatha"], id="a removed entry"),
    ],
)
def test_only_maps_that_are_alike_share_their_times(paths, array, old, new, named):
    node = setup(effective=None, timers={W1: FC, W2: paths}, arrays={W1: ARRAYS[W1], W2: array})
    before = Configured(DropIns("defaults {\nno_path_retry 12\n}\n", old), frozenset())
    after = Configured(DropIns("defaults {\nno_path_retry 12\npolling_interval 2\n}\n", new), frozenset())
    lines = [line for line in told(node, before, after, "queueing") if "I/O fails after" in line]
    assert [line.partition(",")[0] for line in lines] == [f"for {maps}" for maps in named]


@pytest.mark.parametrize(
    ("old", "new", "waits"),
    [
        ("no_path_retry queue", "no_path_retry fail", True),
        ("no_path_retry queue", "no_path_retry 300", True),
        ("no_path_retry 30", "no_path_retry 12", True),
        ("no_path_retry 30", "", True),
        ("", "no_path_retry 30", True),
        ("no_path_retry 30", "no_path_retry 30\npolling_interval 2", True),
        ("no_path_retry queue", "no_path_retry queue\nflush_on_last_del yes", True),
        ("no_path_retry queue", "no_path_retry queue\npolling_interval 2", False),
        ("no_path_retry 12", "no_path_retry 30", False),
        ("no_path_retry 12", "no_path_retry queue", False),
        ("", "failback manual", False),
    ],
)
def test_the_preview_names_queued_io_that_a_change_can_fail(old, new, waits):
    change = defaults(f"{old}\n"), defaults(f"{new}\n")
    dangers = effects.of(setup(f"{old}\n", queued=(W2,)), *change, confirmed={}).dangers
    assert ["for mpathb, and this change can fail it" in danger for danger in dangers] == [True] * waits
    assert effects.of(setup(f"{old}\n"), *change, confirmed={}).dangers == ()


LOCAL = "defaults {\n\tno_path_retry 12\n}\n"


@table(
    ("local", "change", "replaced"),
    {
        "it replaces a local value": (LOCAL, "\tno_path_retry 30\n", [("no_path_retry", "12", "30")]),
        "it repeats that value": (LOCAL, "\tno_path_retry 12\n", []),
        "it sets another keyword": (LOCAL, "\tfailback manual\n", []),
        "it replaces only a default": ("", "\tno_path_retry 30\n", []),
    },
)
def test_a_change_names_the_values_of_the_node_that_it_replaces(local, change, replaced):
    node = Setup(Seen({W1: W1}, earlier=(local,)), listed=(W1,), arrays=ARRAYS, effective=LOCAL)
    assert effects.replaced(node, defaults(), defaults(change)) == replaced
