from pathfleet.core.fabric.evidence import Grounds

NODES = Grounds.of(["pve10", "pve2", "pve1"], "no report from")


def test_evidence_is_incomplete_until_everything_was_seen():
    assert not NODES.is_complete()
    assert NODES.seeing(["pve1", "other"]).text() == "no report from pve2, pve10"
    assert NODES.seeing(NODES.needs).is_complete()
    assert NODES.seeing(NODES.needs).text() == ""


def test_a_conclusion_about_nothing_has_no_evidence():
    nothing = Grounds({}).seeing(["pve1"])
    assert (nothing.is_complete(), nothing.text()) == (False, "nothing was seen")


def test_a_break_starts_the_time_of_a_subject_anew():
    seen = NODES.seeing(NODES.needs, 10).seeing(["pve1", "pve10"], 20).seeing(NODES.needs, 30)
    assert seen.missing() == ()
    assert seen.missing(since=10) == ("pve2",)
    assert (seen.is_complete(since=29), seen.is_complete(since=30)) == (False, True)


def test_the_text_groups_by_the_kind_of_absence_and_stays_short():
    needs = {f"n{number}": "no report from" for number in range(8)} | {"fabric.json": "cannot read"}
    assert Grounds(needs).text() == "cannot read fabric.json; no report from n0, n1, n2, n3, n4 and 3 more"
