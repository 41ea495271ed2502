"""Captures in comparison, and the commands."""

import gzip

import pytest
from msgspec.structs import replace

from pathfleet.features.audit.audit import Audited
from tests.cli.commands import run
from tests.features.audit.hosts import DOWN, UP, audit_of, audited, captured, codes, listing, scripted, wwid

GOOD, WEB = listing(UP, UP, UP, UP), listing(UP, UP, lun=2, name="web")


@pytest.mark.parametrize(
    ("other", "code", "problems"),
    [
        (GOOD, 0, []),
        (GOOD + listing(UP, UP, UP, UP, lun=2, name="web"), 0, ["luns-on-some-nodes"]),
        (GOOD + WEB, 1, ["luns-below-expected", "luns-on-some-nodes"]),
        (listing(UP, UP), 1, ["luns-below-expected"]),
        (listing(UP, UP, UP, DOWN), 1, ["luns-degraded"]),
        (listing(UP, UP, UP, UP, size="1.0T"), 1, ["size-differs"]),
        (listing(UP, UP, UP, UP, features="0"), 1, ["settings-differ"]),
        (listing(DOWN, DOWN, DOWN, DOWN), 2, ["luns-failed"]),
        (GOOD[:-20], 3, ["capture-unread"]),
        ("", 3, ["capture-unread"]),
    ],
    ids=range(10),
)
def test_nodes_are_compared_without_settings(tmp_path, other, code, problems):
    (tmp_path / "a.txt").write_text(GOOD)
    (tmp_path / "10.0.0.2").write_text(other)
    status, found = audited(tmp_path, config="/nonexistent")
    assert (status, [each["code"] for each in found["problems"]]) == (code, problems)
    assert [(each["node"], each["daemon"]) for each in found["nodes"]] == [("10.0.0.2", "unknown"), ("a", "unknown")]
    assert not any("`pathfleet" in each["remedy"] for each in found["problems"])


def test_one_path_and_no_lun_are_not_healthy():
    assert codes(audit_of(a=listing(UP))) == ["single-path"]
    assert audit_of(a='{"maps": []}').result == "unknown"


def test_a_rounded_size_equals_an_exact_one_that_it_fits():
    a, b = captured(a=listing(UP, UP, size="931G"), b=listing(UP, UP))
    assert codes(Audited([a, replace(b, sizes={"dm-1": 10**12})]).document()) == []
    assert codes(Audited([a, replace(b, sizes={"dm-1": 2 * 10**12})]).document()) == ["size-differs"]


def test_a_listing_blames_no_part_and_clears_none():
    found = Audited(captured(a=listing(UP, DOWN), b=listing(UP, DOWN))).document(["fabric:A"])
    assert (found.causes, found.impact.answer) == ((), "cannot-tell")
    assert "multipathd show config" in [each.command for each in found.not_examined]


def test_only_settings_that_apply_to_a_lun_are_compared_and_no_key_is_printed(tmp_path):
    def host(name, vendor):
        device = f'device {{\nvendor "{vendor}"\nproduct ".*"\nno_path_retry 30\n}}'
        config = f"defaults {{\nno_path_retry 5\n\treservation_key 0xabc123\n}}\ndevices {{\n{device}\n}}\n"
        return scripted(tmp_path / name, name, GOOD, config)

    hosts = {"a": host("a", "^AC"), "b": host("b", "OTHER"), "c": host("c", "THIRD")}
    assert "abc123" not in hosts["a"]
    (problem,) = audit_of(**hosts).problems
    assert (problem.title, problem.detail) == (
        "Nodes differ in no_path_retry",
        "no_path_retry is '30' on a; '5' on b, c. LUNs: db",
    )


def test_the_earlier_capture_is_the_baseline_and_is_never_overwritten(tmp_path):
    before = tmp_path / "before"
    assert audited("-", "--save", before, stdin=(GOOD + WEB).encode())[0] == 1
    kept = before.read_bytes()
    assert audited(before, "--compare", before)[1]["changes"] == []
    code, found = audited("-", "--compare", before, stdin=listing(UP, UP).encode())
    assert (code, [(each["before"], each["after"]) for each in found["changes"]]) == (
        2,
        [("4/4", "2/2"), ("2/2", "no LUN")],
    )
    for option in ("--save", "--html"):
        assert run("audit", "-", option, str(before), stdin=GOOD.encode()).code == 69
    assert (before.read_bytes(), before.stat().st_mode & 0o777) == (kept, 0o600)


def test_a_comparison_with_something_unknown_is_not_healthy():
    assert Audited(captured(a=GOOD), captured(a=GOOD, b=GOOD)).document().result == "unknown"
    assert Audited(captured(a=GOOD), captured(a=GOOD[:-9])).document().result == "unknown"


@pytest.mark.parametrize(
    ("damage", "reason"),
    [
        (lambda text: text[:-9], "line 2"),
        (lambda text: text.replace(b'"captures":1', b'"captures":2'), "line 3"),
        (lambda text: text.replace(b'bundle":1', b'bundle":2'), "upgrade"),
        (lambda text: text + text[:-9], "line 2"),
    ],
)
def test_a_damaged_bundle_is_unknown(tmp_path, damage, reason):
    assert run("bundle", "-", "--save", str(tmp_path / "b"), stdin=GOOD.encode()).code == 0
    code, found = audited("-", stdin=damage(gzip.decompress((tmp_path / "b").read_bytes())))
    assert code == 3
    assert reason in found["problems"][0]["detail"]


def test_two_captures_with_one_name_are_both_shown(tmp_path):
    for name in "12":
        (tmp_path / name).write_text(f"root@localhost:~# multipath -ll\n{GOOD}")
    assert [each["node"] for each in audited(tmp_path)[1]["nodes"]] == ["localhost", "localhost~2"]


def test_names_stay_text_in_the_terminal(tmp_path):
    (tmp_path / "a\x1bc\udcff.txt").write_text(listing(UP, DOWN, name="[red]\x1bc\x07\u202e"))
    ran = run("audit", str(tmp_path))
    assert "[red]" in ran.out
    assert ran.out.replace("\n", "").isprintable()


def test_only_non_optimized_paths_show_a_controller_that_all_nodes_lost():
    slow = listing(UP, UP).replace("prio=50", "prio=10")
    assert codes(audit_of(a=slow, b=slow)) == ["no-optimized-path"]
    assert codes(audit_of(a=slow.replace("1 alua", "0"))) == []
    controllers = "".join(f"+- nvme{n} tcp traddr=192.0.2.{n} live non-optimized\n" for n in (1, 2))
    assert codes(audit_of(a=f"nvme-subsys1 - NQN=nqn.a\n{controllers}")) == ["no-optimized-path"]


def test_the_terminal_states_the_harm_and_prints_remedies_and_the_advice_that_counts():
    message = "Dec 20 09:00:00 | /etc/multipath.conf line 5, invalid keyword: x\n"
    ran = run("audit", "-", "--all", stdin=(message + listing(UP, DOWN)).encode())
    assert ran.code == 1
    assert ran.out.splitlines()[4].startswith("       impact   stdin runs on")
    for text in ("all paths of SCSI host 8 have failed", "remedy", "invalid lines on stdin (warning)", "duplicate-pv"):
        assert text in ran.out


def test_released_codes_keep_their_ids_and_their_place():
    found = audit_of(a=listing(UP) + listing(UP, lun=2, name="web"), b=listing(UP, features="0"))
    assert {each.id for each in found.problems} == {
        *(f"single-path:{wwid(lun)}" for lun in (1, 2)),
        f"settings-differ:queue_if_no_path:{wwid(1)}",
        f"luns-on-some-nodes:{wwid(2)}",
    }
    assert (found.result, found.advice) == ("warning", ())


def test_a_label_does_not_change_an_id():
    unnamed = "".join(listing(UP, UP, UP, UP, lun=lun, name=wwid(lun)) for lun in (2, 10))
    found = audit_of(a=GOOD + listing(UP, UP, UP, UP, lun=3, name="9") + unnamed, b=GOOD)
    assert [each.id for each in found.problems] == [f"luns-on-some-nodes:{wwid(2)}"]
