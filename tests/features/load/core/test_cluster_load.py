"""The answer of `top`, from the figures of nodes. A read usually takes 1 ms."""

import pytest

from pathfleet.core.use.guests.located import Located
from pathfleet.features.load.core.cluster_load import SanFacts, cluster_load, san_facts, slow_times_of
from pathfleet.features.load.core.diagnosis import notable_subjects
from pathfleet.features.load.core.flows import NO_IO, Flow, Io
from pathfleet.features.load.core.node_load import DiskLoad, GuestLoad, LunLoad, NodeLoad, PathLoad, Usual
from pathfleet.features.load.core.selection import Selection, measured_guests_named, of_guests
from tests.core.fabric.reports import NOW
from tests.core.tables import table
from tests.core.view.clusters import DB, ERP, WEB, cluster, failure, host, stuck

DAY = Usual(iops=100, bytes=409_600, read_ms=1.0, read_seconds=86_400)
ARRAYS = dict.fromkeys(("db", "web"), ("array:1", "flash"))
IDLE = NodeLoad((LunLoad("db", NO_IO),))


def reads(iops, ms):
    return Io(Flow(iops * 30, iops, iops * 4096, iops * ms / 1000))


def node(*guests):
    """Return a node. Each guest has a LUN of its own, and is given as its number, WWID, IOPS and latency."""
    luns, loads = [], []
    for number, wwid, iops, ms in guests:
        io = reads(iops, ms)
        luns.append(LunLoad(wwid, io, (PathLoad("hba", "1", io),), usual=DAY))
        loads.append(GuestLoad(f"VM {number}", (DiskLoad("disk", (wwid,), io),), DAY))
    return NodeLoad(tuple(luns), tuple(loads))


def san(**fields):
    return SanFacts({}, ARRAYS, {}, {}, {}, frozenset(), **fields)


USUAL, SLOW_WEB = node((1, "db", 100, 1)), node((1, "db", 100, 1), (2, "web", 100, 9))


def guest(state="running", luns=("db",)):
    return of_guests((Located("VM 1", "n1", state, frozenset(luns)),))


LUN, STORAGE = Selection("lun", wwids=frozenset({"db"})), Selection("storage", wwids=frozenset(ARRAYS))


@table(
    ("selection", "loads", "silent", "verdicts"),
    {
        "the cluster gets none": (Selection("cluster"), {"n1": SLOW_WEB}, "", []),
        "a guest as usual": (guest(), {"n1": SLOW_WEB}, "", ["usual"]),
        "a stopped guest": (guest("stopped"), {}, "n1", ["idle"]),
        "a guest without a known LUN": (guest(luns=()), {"n1": IDLE}, "", ["unknown"]),
        "a guest on a silent node": (guest(), {"n2": USUAL}, "n1", ["unknown"]),
        "an idle LUN": (LUN, {"n1": IDLE}, "", ["idle"]),
        "a silent node may use it": (LUN, {"n1": IDLE}, "n2", ["unknown"]),
        "all nodes are silent": (LUN, {}, "n1", ["unknown"]),
        "the worst LUN of a storage": (STORAGE, {"n1": SLOW_WEB}, "", ["lun"]),
    },
)
def test_idle_or_usual_is_said_only_if_that_is_known(selection, loads, silent, verdicts):
    answer = cluster_load(selection, loads, dict.fromkeys(silent.split(), "no response"), san())
    assert [diagnosis.verdict for diagnosis in answer.diagnoses] == verdicts


def test_a_lun_without_a_path_is_not_idle_while_multipathd_hangs():
    answer = cluster_load(LUN, {"n1": IDLE}, {}, san(pathless={"n1": {"db"}}))
    assert (answer.diagnoses[0].verdict, answer.luns[0].trouble) == ("stalled", "stalled")


def test_rows_have_the_busiest_first_and_a_lun_has_the_sum_and_the_worst_of_its_nodes():
    loads = {"n1": node((1, "db", 100, 1), (2, "web", 150, 1)), "n2": node((3, "db", 120, 9)), "n3": IDLE}

    answer = cluster_load(Selection("cluster"), loads, {}, san())

    assert [(row.name, row.trouble) for row in answer.guests] == [("VM 2", None), ("VM 3", "slow"), ("VM 1", None)]
    assert [(row.wwid, row.figures.iops, [*row.nodes], row.trouble) for row in answer.luns] == [
        ("db", 220, ["n1", "n2"], "slow"),
        ("web", 150, ["n1"], None),
    ]


def test_a_guest_is_shown_with_the_neighbors_on_its_luns():
    loads = {"n1": SLOW_WEB, "n2": node((3, "db", 50, 1))}
    answer = cluster_load(of_guests(measured_guests_named(loads, "1")), loads, {}, san())
    assert ([row.name for row in answer.guests], [row.wwid for row in answer.luns]) == (["VM 1", "VM 3"], ["db"])


def test_only_what_is_slow_becomes_a_slow_time():
    subjects = notable_subjects(SLOW_WEB)
    times = slow_times_of(subjects, {"n1": SLOW_WEB}, {}, san(), node="n1", now=NOW)

    assert subjects.keys() == {"VM 2", "web"}
    assert [(time.subject, time.diagnosis.verdict) for time in times] == [("VM 2", "lun"), ("web", "lun")]


@pytest.mark.parametrize(("wwids", "luns", "guests"), [({"db"}, ["db", "logs"], ["VM 1"]), ({"other"}, [], [])])
def test_a_node_sends_a_lun_with_all_the_luns_of_its_guests(wwids, luns, guests):
    on_two = GuestLoad("VM 1", (DiskLoad("a", ("db",)), DiskLoad("b", ("logs",))))
    whole = NodeLoad(tuple(map(LunLoad, ("db", "logs", "web"))), (on_two, SLOW_WEB.guests[1]))
    part = whole.around(wwids)
    assert ([lun.wwid for lun in part.luns], [guest.name for guest in part.guests]) == (luns, guests)


def test_a_diagnosis_gets_arrays_controllers_and_failed_io_from_the_view():
    facts = san_facts(cluster(n1=host(ERP, failed=failure(ERP, lost_paths=False)), n2=host()), {}, NOW)

    assert facts.arrays[DB] == facts.arrays[WEB]
    assert facts.controllers["array-a1"] == facts.controllers["array-b1"] != facts.controllers["array-a2"]
    assert (facts.failing, facts.slow_parts, facts.pathless) == ({("n1", DB)}, {}, {})


def test_the_storage_of_a_paused_guest_is_not_called_idle():
    facts = san_facts(cluster(n1=host(ERP, states=stuck(ERP))), {}, NOW)
    selection = of_guests((Located(ERP.name, "n1", "running", ERP.luns),))
    loads = {"n1": NodeLoad((LunLoad(DB, NO_IO),), (GuestLoad(ERP.name, (DiskLoad("disk", (DB,), NO_IO),)),))}

    (diagnosis,) = cluster_load(selection, loads, {}, facts).diagnoses

    assert (diagnosis.verdict, diagnosis.doubt, "paused" in diagnosis.text) == ("unknown", "failed-io", True)
