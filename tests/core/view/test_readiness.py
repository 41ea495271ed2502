"""Whether a node can take guests. The node in question is n1, and its paths are those of `fc`."""

import pytest
from msgspec.structs import replace

from pathfleet.core.config import configuration
from pathfleet.core.doctor import mutes
from pathfleet.core.doctor.accepting import plan
from pathfleet.core.report import notes
from pathfleet.core.report.boot import Boot
from pathfleet.core.report.examination import mark
from pathfleet.core.report.fabric import NO_ROOM, BareDisk, Impaired, Omission, Outage, digest
from pathfleet.core.report.report import MapReport, Report
from pathfleet.core.report.users import MOUNT
from pathfleet.core.view.readiness import readiness
from pathfleet.core.view.view import Source
from tests.core.fabric.reports import NOW, fc
from tests.core.fabric.small_cluster import INFO, column, running, unplugged, view_with

PEERS = (column("n2"), column("n3"))
BOTH = {"lun": "uuuu", "more": "uuuu"}
PEERS_WITH_MORE = (column("n2", BOTH), column("n3", BOTH))
ON_DEMAND = {notes.FILE: notes.encode(notes.Notes(on_demand=(notes.CLUSTER,)))}
A1, A2 = (f"from a to target port array-a{number} of array array" for number in (1, 2))


def setting(wwid, text):
    return {configuration.FILE: f"wwid: {wwid}\n\t{text}\n".encode()}


def lost(wwid):
    """Return n1 after it has lost the map of a LUN with all its paths."""
    node = column(luns={"lun": "uuuu", wwid: "gggg"})
    maps = {"lun": MapReport("optimal", 4, 4)}
    had = Report({**maps, wwid: MapReport("optimal", 4, 4)}, NOW)
    return replace(node, published=replace(node.published, report=Report(maps, NOW), had=had))


def with_only(letters, name="n1"):
    """Return a node whose map has only the usable ones of these paths."""
    paths = letters.count("u")
    return column(name, {"lun": letters}, report=Report({"lun": MapReport("optimal", paths, paths)}, NOW))


def case(name, node, answer, kinds="", peers=PEERS, **options):
    return pytest.param((node, *peers), options, answer, set(kinds.split()), id=name)


CASES = [
    case("healthy", column(), "ready"),
    case("the only node", column(), "ready", peers=()),
    case("a standby path", column(luns={"lun": "usus"}), "ready"),
    case("a peer is broken", column(), "ready", peers=(unplugged("n2"), column("n3", online=False))),
    # what it had
    case("a port without link", unplugged(), "not-ready", "path"),
    case("a link that multipathd has not missed yet", column(pairs=fc("down")), "not-ready", "path"),
    case("a failed path", column(luns={"lun": "duuu"}), "not-ready", "path"),
    case("a returning path", column(luns={"lun": "ruuu"}), "not-ready", "path"),
    case("a marginal path", column(luns={"lun": "muuu"}), "not-ready", "path"),
    case("a slow path", column(reported={"impaired": (Impaired(0, NOW, 10),)}), "not-ready", "path"),
    case("a path that does not answer", column(reported={"silent": (0,)}), "not-ready", "path"),
    case("stalled I/O", column(reported={"waiting": mark("lun")}), "not-ready", "path"),
    case("a LUN without a working path", column(luns={"lun": "dddd"}), "not-ready", "lun path"),
    case("a LUN that is gone", lost("old"), "not-ready", "lun path"),
    case("no paths to a standby controller", with_only("ugug"), "ready", files=setting("lun", "paths-expected 2")),
    # what it needs
    case("a LUN that is expected", column(), "not-ready", "lun", files=setting("new", "nodes n1")),
    case("fewer paths than expected", column(), "not-ready", "path", files=setting("lun", "paths-expected 8")),
    case("no link to LUNs on demand", column(luns={}, pairs=fc("down")), "not-ready", "path", files=ON_DEMAND),
    case("no link to an unused array", column(luns={}, pairs=fc("down")), "ready", peers=()),
    case(
        "no link below a disk without a map",
        column(luns={}, pairs=fc("down"), reported={"bare": (BareDisk("sda", 0, users=("/mnt",)),)}),
        "not-ready",
        "path",
        peers=(),
    ),
    # what its peers have
    case("fewer paths than its peers", with_only("-uuu"), "not-ready", "peers"),
    case("one port, unlike its peers", with_only("--uu"), "not-ready", "peers"),
    case("as few as most", with_only("-uuu"), "ready", peers=(with_only("-uuu", "n2"), PEERS[1])),
    case("without a LUN of its peers", column(), "not-ready", "peers", PEERS_WITH_MORE),
    case("without any LUN", column(luns={}), "not-ready", "peers"),
    case(
        "its peers are silent", column(), "not-ready", "peers", [column(n, BOTH, online=False) for n in ("n2", "n3")]
    ),
    case("a LUN of one peer", column(), "ready", peers=(column("n2", BOTH), PEERS[1])),
    case("a LUN of half the nodes", column(), "ready", peers=(*PEERS_WITH_MORE, column("n4"))),
    case("a LUN for other nodes", column(), "ready", peers=PEERS_WITH_MORE, files=setting("more", "nodes n2,n3")),
    case("a LUN on demand", column(), "ready", peers=PEERS_WITH_MORE, files=ON_DEMAND),
    case("the boot disk of the other", column(luns={}), "ready", peers=[column("n2", users=running("/", kind=MOUNT))]),
    case("a guest's LUN on the other", column(luns={}), "not-ready", "peers", [column("n2", users=running("VM 1"))]),
    # for how long
    case("just booted", column(boot=Boot("id", NOW - 29, new=True)), "not-ready", "time"),
    case("booted earlier", column(boot=Boot("id", NOW - 30, new=True)), "ready"),
    case("only its agent restarted", column(boot=Boot("id", NOW - 1)), "ready"),
    case("a path has just returned", column(reported={"outages": (Outage((0,), 5, NOW - 29),)}), "not-ready", "time"),
    case("a path returned earlier", column(reported={"outages": (Outage((0,), 5, NOW - 30),)}), "ready"),
    # what is not known
    case("offline", column(online=False), "cannot-tell", "unknown"),
    case("its agent has just stopped", column(info=replace(INFO, stopped=True)), "cannot-tell", "unknown"),
    case("no multipathd", column(info=replace(INFO, multipathd="not-running")), "cannot-tell", "unknown"),
    case("its past is lost", column(info=replace(INFO, unread_state=("damaged",))), "cannot-tell", "unknown"),
    case("it is writing its report", column(reported={"of": digest(["other"])}), "cannot-tell", "unknown"),
    case("its report is cut", column(reported={"omitted": (Omission(NO_ROOM, 9),)}), "cannot-tell", "unknown"),
    case("no store", column(), "cannot-tell", "unknown", source=Source(troubles=("no connection",))),
    case("not a member yet", column("n4"), "cannot-tell", "unknown"),
]


@pytest.mark.parametrize(("columns", "options", "answer", "kinds"), CASES)
def test_a_node_is_ready_only_with_all_that_it_had_or_needs_or_its_peers_have(columns, options, answer, kinds):
    result = readiness(view_with(*columns, **options), "n1", NOW)
    assert (result.answer, {lack.kind for lack in result.lacks}) == (answer, kinds)


@pytest.mark.parametrize(
    ("node", "peers", "texts"),
    [
        (unplugged(), PEERS, [f"the path {A1} has no link", f"the path {A2} has no link"]),
        (column(luns={"lun": "uuuu", "more": "uduu"}), PEERS, [f"the path {A2} is not usable for LUN more"]),
        (with_only("-uuu"), PEERS, [f"there is no path {A1}, although other nodes have one"]),
        (column(), PEERS_WITH_MORE, ["other nodes have LUN more, but n1 does not"]),
    ],
)
def test_each_missing_pair_of_ports_and_each_lun_is_named(node, peers, texts):
    assert [lack.text for lack in readiness(view_with(node, *peers), "n1", NOW).lacks] == texts


@pytest.mark.parametrize(
    ("node", "peers", "answer"),
    [
        pytest.param(with_only("-uuu"), PEERS, "ready", id="fewer paths than its peers"),
        pytest.param(column(), PEERS_WITH_MORE, "ready", id="fewer LUNs than its peers"),
        pytest.param(unplugged(), PEERS, "not-ready", id="a lost path"),
    ],
)
def test_an_acknowledgment_excuses_only_what_the_node_never_had(node, peers, answer):
    view = view_with(node, *peers)
    (problem,) = readiness(view, "n1", NOW).problems
    mute = plan(problem, view.examined(NOW), view.fabric, None, "on purpose", date="").mute
    view = view_with(node, *peers, files={mutes.FILE: mutes.encode([mute])})
    assert readiness(view, "n1", NOW).answer == answer


def test_a_new_node_is_compared_at_once_although_much_advice_is_renewed_seldom():
    many = dict.fromkeys(map(str, range(200)), "uuuu")
    peers = [column(f"n{number}", many) for number in (2, 3, 4)]
    view = view_with(*peers, column("without-san", {}))
    view.findings(NOW)
    view.online = {**view.online, "n1": True}
    view._published["n1"] = column(luns={"0": "uuuu"}).published
    view.update(NOW + 1)
    assert [lack.kind for lack in readiness(view, "n1", NOW + 1).lacks] == ["peers"]
