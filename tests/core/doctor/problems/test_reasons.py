"""Code decides by kinds, not by sentences."""

import pytest

from pathfleet.core.fabric.san import Fabric
from pathfleet.core.matrix import cells, column
from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.matrix.matrix import Cell, NodeHead, State
from pathfleet.core.matrix.published import Published
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.report import MapReport, Report
from pathfleet.core.text import words
from pathfleet.core.wire import reasons
from pathfleet.core.wire.reasons import NodeDoubt
from pathfleet.features.audit.bundle.assemble import assemble
from pathfleet.features.audit.bundle.model import Output
from pathfleet.features.audit.maps.repeated_listings import Listed
from pathfleet.features.history.core import changes as history
from tests.core.fabric.published import NOW, PORT, columns, values

REPORT = Report({"w": MapReport("optimal", 2, 2)}, NOW)
LISTING = """mpatha (36001) dm-0 LIO-ORG,disk
size=1.0G features='0' hwhandler='0' wp=rw
`-+- policy='service-time 0' prio=1 status=active
  `- 1:0:0:0 sda 8:0 active ready running
"""


def causes(found):
    fabric = Fabric()
    fabric.follow(found, NOW)
    return fabric.causes(NOW).causes


def test_doubts_do_not_depend_on_their_words(monkeypatch):
    monkeypatch.setattr(reasons, "_DOUBTS", dict.fromkeys(reasons._DOUBTS, "marker"))
    ahead, stale = (column.judge("a", True, Published(REPORT), NOW + seconds) for seconds in (-999, 999))
    rejected = column.judge("a", True, Published(REPORT).doubted(NodeDoubt("unaccepted")), NOW)
    assert ahead.doubt == stale.doubt == rejected.doubt
    assert (ahead.is_ahead, stale.is_ahead, rejected.is_unheard, stale.is_unheard) == (True, False, True, False)


def test_a_fabric_without_a_view_calls_luns_by_their_aliases():
    fabric, published = Fabric(), Published(REPORT, details={"w": MapDetail(name="erp")})
    fabric.follow({"a": column.judge("a", True, published, NOW)}, NOW)
    assert fabric.names.lun("w") == "erp"


def test_the_parts_of_the_reason_of_a_cell_do_not_depend_on_its_words():
    error = "x; last reported: y"
    published = Published(REPORT, Report({"lost": MapReport("failed", 0, 2)}, NOW), error)
    node, expected = (
        column.judge("a", True, published, NOW),
        {"w": Expected(paths=4), "new": Expected(everywhere=True)},
    )
    found = cells.cells(node, expected)
    assert {wwid: cells.own_reason(cell, wwid, node, expected) for wwid, cell in found.items()} == {
        "w": "last reported: degraded 2/4",
        "lost": "last reported: failed 0/2",
        "new": "expected by its entry in multipath.cfg",
    }
    assert {cells.common_reason(found[wwid], wwid, node, expected) for wwid in ("w", "lost")} == {error}


@pytest.mark.parametrize("node", ["pve1", "host"])
def test_a_cause_has_the_part_that_is_down(node):
    published = values([PORT])
    published[node] = published.pop("pve1")
    (cause,) = causes(columns(published))
    assert cause.down.endswith(" host1 (fabric A)")
    assert (cause.title, cause.lost, cause.silence) == (f"{cause.down}: link is down", "", None)


def test_a_cause_says_why_a_node_is_silent():
    (cause,) = causes(columns(values(), "pve1"))
    assert (cause.silence, cause.down) == ("offline", "")


@pytest.mark.parametrize("file", ["a", "not found", "only root"])
def test_the_name_of_a_file_does_not_excuse_a_failed_listing(file):
    def trouble(later: str) -> str | None:
        outputs: list[Output] = [Listed(LISTING, file), Listed(later, file, is_later=True)]
        return assemble("a", "text", {"maps": outputs}).trouble

    assert trouble("Segmentation fault\n")
    assert trouble("bash: multipath: command not found\n") is None


def test_changes_in_the_history_have_their_tags():
    plain, flagged = (history.of_cell(Cell(State.OPTIMAL, 2, 2, "", flags)) for flags in ((), ("marginal",)))
    up, down = history.of_head(NodeHead("a", True, "running")), history.of_head(NodeHead("a", False, "unknown"))
    changes = [
        *history.lun_changes(None, plain),
        *history.lun_changes(plain, flagged),
        *history.lun_changes(flagged, plain),
        *history.node_changes(up, down),
    ]
    assert [change.tag for change in changes] == ["", "flags", "flags", "presence", "presence"]


def test_lists_and_plurals():
    assert [words.first_few(names, 2) for names in ("", "ab", "abc")] == ["", "a, b", "a, b and 1 more"]
    assert [words.listed(names) for names in ("a", "abc", "abcd")] == ["a", "a, b and c", "a, b and 2 more"]
    assert [words.count(number, "LUN") for number in (0, 1, 1200)] == ["0 LUNs", "1 LUN", "1,200 LUNs"]
