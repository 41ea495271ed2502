"""Listings are read by their content, and a doubt is limited to its LUN."""

import gzip
import json

import pytest
from msgspec.structs import replace

from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.bundle import bundle
from pathfleet.features.audit.bundle.anonymize import Anonymizer
from pathfleet.features.audit.sources import contents
from tests.cli.commands import run
from tests.features.audit.hosts import DOWN, UP, audit_of, captured, cells, codes, listing, wwid
from tests.features.audit.texts import FOREIGN, HALF, SUBSYSTEM, inspected

DB, WEB = listing(UP, UP), listing(UP, UP, UP, UP, lun=2, name="web").replace(":0:", ":1:")
UNKNOWN = "unknown None/None"
OLD = f"""db ({wwid(1)}) dm-1 ACME,Box
[size=50G][features=1 queue_if_no_path][hwhandler=0][rw]
\\_ round-robin 0 [prio=1][active]
 \\_ 3:0:0:1 sdc 8:32  [active][ready]
 \\_ 4:0:0:1 sdd 8:48  [failed][faulty]
"""
LOCAL = "nvme-subsys0 - NQN=nqn.2014.08.org.nvmexpress:1bbb1bbbS7   SSD 1TB\n\\\n +- nvme0 pcie 0000:01:00.0 live\n"


def states(text):
    return [*cells(audit_of(a=text)).values()]


@pytest.mark.parametrize("alias", ["ora$data", "db#1", "db#"])
def test_an_alias_can_have_the_signs_of_a_prompt(alias):
    found = audit_of(a=DB + listing(UP, UP, lun=2, name=alias).replace(":0:", ":1:"))
    assert {each.alias for each in found.luns} == {"db", alias}


def lacks(found):
    return " ".join(each.what for each in found.not_examined)


@pytest.mark.parametrize(
    "text",
    [
        HALF.replace("\n", " "),
        HALF.replace("\n", ""),
        HALF.replace("\n", "\\n"),
        HALF.replace("=", "=3D").replace("queue_if", "queue=\n_if"),
        HALF.replace("'", "&#39;").replace("\n", "<br>\n"),
        HALF.replace("|", "\\|").replace("`", "\\`"),
        HALF.replace(" wp=rw", "").replace(" running", ""),
        HALF.replace("|-", "├─").replace("`-", "└─").replace("| ", "│ "),
        "".join(f"Mar  2 10:00:01 n1 check[77]: {line}\n" for line in HALF.splitlines()),
        HALF.replace("faulty running", "faulty running  <== broken?") + "\nWhy is 8:0:0:1 (sdbb) in dm-1 failed...?",
        HALF + "The bad one is\n| `- 8:0:0:1 sdbb 8:16  failed faulty running\n",
        HALF + "\nhcil    dev dev_t pri dm_st  chk_st\n7:0:0:1 sdba 8:0 50 active ready\n",
        HALF.replace("db", "**db**", 1).replace("failed faulty", "*failed faulty*"),
        HALF.replace(" hwhandler", " \\\nhwhandler").replace(" ready", " \\\n ready"),
        HALF.replace("'", "").replace(" status=enabled", ""),
        HALF + "\nAll of them should be active ready running.\n" + f"`-{wwid(1)} 253:2 0 80G 0 mpath\n",
        HALF.replace("`-+-", "--More--\n`-+-") + "Connection to n1 closed.\n",
    ],
    ids=range(17),
)
def test_what_hides_nothing_is_skipped(text):
    (capture,) = captured(a=text)
    assert (capture.trouble, states(text)) == (None, ["degraded 2/4"])
    assert (capture.maps[0].uuid, capture.maps[0].features) == (wwid(1), "1 queue_if_no_path")


@pytest.mark.parametrize(
    ("old", "new", "line"),
    [
        ("| `- 8:1:0:2", "| ...\n| `- 8:1:0:2", 10),
        ("| `- 8:1:0:2", "(two more like this)\n| `- 8:1:0:2", 10),
        ("sdca 8:0  active ready", "sdca 8:0  active sleepy", 9),
        ("| `- 8:1:0:2 sdcb 8:16  active ready  running\n", "", 10),
        ("  `- 8:1:1:2 sdcd 8:48  active ready  running\n", "", 12),
        ("|-+- policy='service-time 0' prio=50 status=active\n", "", 8),
        ("dm-2", "undef", 13),
    ],
    ids=range(7),
)
def test_a_doubt_names_its_line_and_spares_the_other_luns(old, new, line):
    assert old in WEB
    found = audit_of(a=DB + WEB.replace(old, new) + listing(UP, UP, lun=3, name="www"))
    assert [*cells(found).values()].count("optimal 2/2") == 2
    assert (found.result, codes(found), cells(found)[wwid(2), "a"]) == ("unknown", ["capture-unread"], UNKNOWN)
    assert found.problems[0].title == "LUN web is in an unknown state on a"
    assert found.problems[0].detail.startswith(f"line {line}: ")
    assert next(each for each in found.luns if each.alias == "web").nodes["a"].reason.startswith(f"line {line}: ")


@pytest.mark.parametrize(
    "text",
    [
        DB + "...\n",
        "[snip]\n" + DB,
        DB + "(12 more LUNs)\n",
        DB + "we",
        WEB.partition("\n")[2] + DB,
        listing(UP, DOWN) + DB,
        DB.replace("  |-", "  `-"),
    ],
    ids=range(7),
)
def test_a_text_that_may_lack_luns_keeps_its_rows_and_is_not_healthy(text):
    found = audit_of(a=text)
    assert (found.result, [*cells(found).values()]) == ("unknown", ["optimal 2/2"])
    assert (found.problems[0].title, found.nodes[0].maps_known) == ("a is known only in part", False)
    assert inspected(text) == (3, ["2/2"])


def test_an_unknown_lun_is_one_problem_on_the_terminal():
    shown = run("audit", "-", stdin=(DB + WEB[:-30]).encode()).out
    assert "line 13: " in shown
    assert "more problem" not in shown


def test_a_known_problem_counts_beside_an_unknown_lun():
    assert audit_of(a=listing(DOWN, DOWN) + WEB[:-30]).result == "error"


def test_the_form_before_the_tree_is_read_but_cannot_show_its_end():
    assert states(OLD) == ["degraded 1/2"]
    assert audit_of(a=OLD.replace("[failed][faulty]", "[active][ready]")).result == "unknown"


@pytest.mark.parametrize("vendor", ["", " ,", " ##,##"])
def test_a_map_without_paths_has_failed(vendor):
    assert states(listing().replace(" ACME,Box", vendor)) == ["failed 0/0"]


@pytest.mark.parametrize(
    ("paths", "state"),
    [
        (["active undef unknown"] * 2, "optimal 2/2"),
        (["active undef running", "failed undef running", "active faulty offline"], "degraded 1/3"),
        (["failed undef running"] * 2, "failed 0/2"),
    ],
)
def test_without_checker_states_the_kernel_decides(paths, state):
    assert states(listing(*paths)) == [state]
    assert "checker states" in lacks(audit_of(a=listing(*paths)))
    assert "not examined: checker states" in run("inspect", "-", stdin=listing(*paths).encode()).err


def test_a_path_without_a_checker_state_beside_tested_ones_is_not_usable():
    text = listing(UP, "active undef running")
    assert (states(text), "checker" in lacks(audit_of(a=text))) == (["degraded 1/2"], False)


def test_namespaces_with_the_path_names_of_the_first_have_their_own_rows():
    second = FOREIGN.replace("1234 [nvme]:nvme1n1", "5678 [nvme]:nvme1n2").replace("inaccessible", "optimized")
    assert cells(audit_of(a=FOREIGN + second)) == {
        ("uuid.1234", "a"): "degraded 1/2",
        ("uuid.5678", "a"): "optimal 2/2",
    }


def test_controllers_with_the_same_number_in_two_subsystems_keep_their_states():
    good = FOREIGN.replace("inaccessible", "optimized")
    other = good.replace("1234", "5678").replace("nvme1", "nvme2")
    assert sorted(states(good.replace("live", "connecting", 1) + other)) == ["degraded 1/2", "optimal 2/2"]


def test_live_controllers_count_without_ana_states():
    text = SUBSYSTEM.replace("connecting non-optimized", "live").replace(" optimized", "")
    assert (states(text), "ANA states" in lacks(audit_of(a=text))) == (["optimal 2/2"], True)
    assert "ANA" not in lacks(audit_of(a=SUBSYSTEM))


@pytest.mark.parametrize(
    "other",
    [
        LOCAL,
        "nvme-subsys2 - NQN=nqn.2020-01.com.example:sn.7:discovery\n\\\n +- nvme7 rdma traddr=192.0.2.9 connecting\n",
        "nvme-subsys2 - NQN=nqn.a\n\\\n +- nvme7 tcp traddr=192.0.2.9,trsvcid=8009 connecting\n",
        "nvme-subsys2 - NQN=nqn.a\n   type=discovery\n\\\n +- nvme7 fc traddr=nn-0x1:pn-0x2 connecting\n",
    ],
    ids=range(4),
)
def test_local_disks_and_discovery_subsystems_are_no_luns(other):
    assert states(other + SUBSYSTEM) == states(SUBSYSTEM + other) == ["degraded 1/2"]
    assert audit_of(a=DB + other).result == "healthy"


def test_a_subsystem_with_ana_states_is_a_lun_at_any_port():
    text = "nvme-subsys2 - NQN=nqn.a\n\\\n +- nvme7 tcp traddr=192.0.2.9,trsvcid=8009 live inaccessible\n"
    assert sorted(states(text + SUBSYSTEM)) == ["degraded 1/2", "failed 0/1"]


@pytest.mark.parametrize("end", ["live opt", "live", "live marvelous\n", "li", "live optimized\n ...\n"])
def test_trouble_with_nvme_does_not_hide_the_maps(end):
    found = audit_of(a=DB + SUBSYSTEM.replace("connecting non-optimized\n", end))
    assert (found.result, sorted(cells(found).values())) == ("unknown", ["optimal 2/2", UNKNOWN])


def test_a_subsystem_without_controllers_has_failed_unless_the_list_may_be_of_one_device():
    empty = "nvme-subsys5 - NQN=nqn.2020-01.com.example:lost\n\\\n"
    assert sorted(states(empty + SUBSYSTEM + LOCAL)) == ["degraded 1/2", "failed 0/0"]
    assert sorted(states(empty + SUBSYSTEM)) == sorted(states(SUBSYSTEM + LOCAL + empty)) == ["degraded 1/2", UNKNOWN]


def test_an_unknown_lun_survives_a_bundle(tmp_path):
    bundle.write(captures := captured(a=DB + WEB[:-30]), tmp_path / "b")
    assert Audited([*contents.of_path(tmp_path / "b")]).document() == Audited(captures).document()
    hidden = Anonymizer().capture(captures[0])
    assert "web" not in repr(hidden)
    assert sorted(cells(Audited([hidden]).document()).values()) == ["optimal 2/2", UNKNOWN]
    # release 0.3 knows only this field, and calls the node unknown
    assert json.loads(gzip.decompress((tmp_path / "b").read_bytes()).splitlines()[1])["trouble"].startswith("line 13:")


def test_another_trouble_makes_all_luns_unknown():
    (capture,) = captured(a=DB + WEB[:-30])
    assert [*cells(Audited([replace(capture, trouble="timeout")]).document()).values()] == ["unknown 2/2"]


@pytest.mark.parametrize(
    ("before", "after", "state", "change"),
    [
        (DB + WEB, DB + WEB[:-30], "unknown", ("4/4", "unknown")),
        (DB + WEB, DB + "...\n", "unknown", ("4/4", "unknown")),
        (DB + WEB[:-30], DB + WEB, "optimal", ("unknown", "4/4")),
        (DB + WEB[:-30], DB, "missing", ("unknown", "no LUN")),
    ],
    ids=range(4),
)
def test_an_unknown_lun_is_compared_as_unknown(before, after, state, change):
    found = Audited(captured(a=after), captured(a=before)).document()
    assert (cells(found)[wwid(1), "a"], cells(found)[wwid(2), "a"].split()[0]) == ("optimal 2/2", state)
    assert [(each.before, each.after) for each in found.changes if each.luns] == [change]
    assert found.result != "healthy"
