"""The advice about the next boot, from what nodes publish."""

import msgspec
import pytest
from msgspec.structs import replace

from pathfleet.core.doctor import local
from pathfleet.core.facts.boot.facts import BootFacts, Login, Luns, Session
from pathfleet.core.facts.boot.outlook import Fault, NextBoot
from pathfleet.core.report import examination
from pathfleet.core.report.examination import Examination
from pathfleet.core.wire.wire import VALUE_LIMIT
from tests.core.examined import WWID, advice, column, facts, healthy, map_

UNITS = {"open-iscsi.service": "enabled", "multipathd.service": "enabled"}


def boot(targets, startup="manual"):
    """Return the facts of a node with the LUNs of each target over two portals, the second with this `startup`."""
    sessions = [Session("iscsi", target, address, "3260", "default") for target in targets for address in "ab"]
    logins = (Login(each, each.address, startup if each.address == "b" else "automatic") for each in sessions)
    luns = (Luns((2 * index, 2 * index + 1), tuple(of), mapped=True) for index, of in enumerate(targets.values()))
    return BootFacts(tuple(sessions), tuple(luns), tuple(logins), UNITS)


def published(**results):
    columns = {
        node: column(node, examination=examination.decode(examination.encode(each))) for node, each in results.items()
    }
    return [each for each in advice(healthy(columns=columns, facts={})) if each.code.endswith("-at-boot")]


def test_nodes_with_the_same_fault_share_one_advice():
    same, other = (local.examination(facts(boot=boot({name: [WWID]}))) for name in ("iqn.x", "iqn.y"))
    found = published(a=same, b=same, c=other, old=Examination(1))
    assert [(each.nodes, each.remedy.partition(" -p")[0]) for each in found] == [
        (("a", "b"), "On each of these nodes, run `iscsiadm -m node -T iqn.x"),
        (("c",), "On c, run `iscsiadm -m node -T iqn.y"),
    ]
    assert len({each.id for each in found}) == 2


@pytest.mark.parametrize("name", ["x; reboot", "$(id)", "a`b", "-o", "a'b", "a\nb"])
def test_a_name_that_is_not_plain_gets_into_no_command(name):
    faults = (Fault("manual", session=Session("iscsi", name, "a", "3260")), Fault("disabled", name), Fault("later"))
    found = published(a=Examination(1, boot=NextBoot(faults=faults)))
    assert len(found) == 2
    assert not any(name in each.remedy.replace("node -o update", "") or "nompath" in each.remedy for each in found)


@pytest.mark.parametrize("per_target", [1000, 1])
@pytest.mark.parametrize("startup", ["manual", "automatic"])
def test_the_prediction_for_1000_luns_is_small_and_stays_the_same(per_target, startup):
    wwids = [f"36001405{number:025x}" for number in range(1000)]
    targets = {f"iqn.2003-01.org.example:{at}": wwids[at : at + per_target] for at in range(0, 1000, per_target)}
    node = facts(maps=tuple(map(map_, wwids)), wwids=tuple(wwids), boot=boot(targets, startup))
    found = local.examination(node)
    assert len(msgspec.json.encode(found.boot)) <= (2 if startup == "automatic" else VALUE_LIMIT // 3)
    assert examination.encode(local.examination(replace(node, time=1), before=found)) == examination.encode(found)


def test_a_prediction_without_room_says_so_and_keeps_a_fault():
    wwids = [f"36001405{number:025x}" for number in range(6000)]
    found = local.examination(facts(wwids=tuple(wwids), boot=boot({"iqn.x": wwids})))
    kept = examination.decode(examination.encode(found)).boot
    assert (kept.doubt, kept.outcomes, kept.faults) == ("the node has too many LUNs", (), found.boot.faults)
