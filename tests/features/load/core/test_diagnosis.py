"""Where the time goes, from the figures of two nodes. VM 1 on node `a` asks why it is slow."""

import pytest
from msgspec.structs import replace

from pathfleet.features.load.core.diagnosis import Measurements, of_guest, of_lun
from pathfleet.features.load.core.flows import Flow, Io, io_sum
from pathfleet.features.load.core.node_load import DiskLoad, GuestLoad, LunLoad, NodeLoad, PathLoad, Usual
from pathfleet.features.load.core.texts import Names, text_of

DAY = Usual(iops=100, bytes=409_600, read_ms=1.0, read_seconds=86_400)
ARRAYS = {"data": "array:1", "logs": "array:1", "far": "array:2"}


def reads(iops, ms, size=4096):
    return Io(Flow(round(iops * 30), iops, iops * size, iops * ms / 1000))


def lun(wwid, iops, ms, *, queue_ms=0, usual=DAY, size=4096):
    paths = tuple(PathLoad("hba", target, reads(iops / 2, ms, size)) for target in "12")
    return LunLoad(wwid, reads(iops, ms + queue_ms, size), paths, usual=usual)


def uneven(fast_ms, slow_ms, *, is_known, slow_iops=50):
    paths = PathLoad("hba", "1", reads(50, fast_ms)), PathLoad("hba", "2", reads(slow_iops, slow_ms), is_known)
    return LunLoad("data", io_sum(path.io for path in paths), paths, usual=DAY)


def vm(number, iops, ms, wwid="data", size=4096):
    return GuestLoad(f"VM {number}", (DiskLoad("disk", (wwid,), reads(iops, ms, size)),), DAY)


def measured(a, b=(), unheard=()):
    def node(parts):
        luns = tuple(part for part in parts if isinstance(part, LunLoad))
        return NodeLoad(luns, tuple(part for part in parts if isinstance(part, GuestLoad)))

    return Measurements({"a": node(a), "b": node(b)}, unheard, ARRAYS, {("a", "hba", "2"): "fabric:B"})


def answer(*arguments, **options):
    diagnosis = of_guest("VM 1", "a", measured(*arguments, **options))
    return diagnosis.doubt or diagnosis.verdict, [(source.node, *source.guests) for source in diagnosis.sources]


def sentence(*arguments, **options):
    names = Names(str, {"data": "flash"}, str, {})
    return text_of(of_guest("VM 1", "a", measured(*arguments, **options)), names)


def test_a_busy_neighbor_alone_is_no_cause():
    assert answer([vm(1, 100, 1.1), vm(2, 1600, 1.1), lun("data", 1700, 1.1)]) == ("usual", [])


def test_a_full_queue_names_its_guest():
    on_a = [vm(1, 1.5, 658), vm(2, 47, 342), lun("data", 48.5, 40, queue_ms=312, usual=None)]
    assert sentence(on_a) == (
        "Reads take 658 ms, and wait 618 ms of that in the queue of a: LUN data answers in 40 ms."
        " Most of the load comes from VM 2 on a (94 %, 47 IOPS, 0.2 MB/s)."
    )


def test_the_queue_of_a_namespace_shows_in_its_volumes():
    paths = (PathLoad("hba", "1", reads(1000, 1)),)
    namespace = LunLoad("data", paths[0].io, paths, volumes=reads(1000, 9), usual=DAY)
    assert answer([vm(1, 100, 9), vm(2, 900, 9), namespace]) == ("host-queue", [("a", "VM 2")])


def test_a_full_queue_of_an_hba_names_a_guest_on_another_lun():
    luns = lun("data", 100, 1, queue_ms=9), lun("logs", 5000, 1, queue_ms=9)
    assert answer([vm(1, 100, 10), vm(2, 5000, 10, "logs"), *luns]) == ("host-queue", [("a", "VM 2")])


def test_a_queue_behind_a_slow_array_is_only_its_effect():
    assert answer([vm(1, 100, 60), lun("data", 100, 20, queue_ms=40)]) == ("lun", [])


@pytest.mark.parametrize(("logs_ms", "verdict"), [(1, "lun"), (9, "array")])
def test_other_luns_tell_a_slow_lun_from_a_slow_array(logs_ms, verdict):
    on_b = [lun("logs", 100, logs_ms), lun("far", 100, 10 - logs_ms)]
    assert answer([vm(1, 100, 9), lun("data", 100, 9)], on_b) == (verdict, [])


def test_a_neighbor_on_another_node_is_named():
    assert sentence([vm(1, 100, 9), lun("data", 100, 9)], [vm(2, 9900, 9), lun("data", 9900, 9)]) == (
        "Reads take 9.0 ms at array flash: LUN data answers in 9.0 ms (usually 1.0 ms), and no other LUN there has"
        " enough I/O to compare. Most of the load comes from VM 2 on b (99 %, 9,900 IOPS, 41 MB/s)."
    )


def test_load_that_is_of_no_guest_blames_none():
    on_b = [vm(2, 100, 9), lun("data", 9900, 9)]
    assert answer([vm(1, 100, 9), lun("data", 100, 9)], on_b) == ("lun", [("b",)])


def test_guests_are_only_victims_if_the_load_has_fallen():
    without_past = GuestLoad("VM 2", (DiskLoad("disk", ("data",), reads(12, 120)),))
    assert answer([vm(1, 5, 120), without_past, lun("data", 17, 40, queue_ms=80)]) == ("lun", [])


def test_a_guest_with_files_is_not_blamed_for_all_other_io():
    with_files = GuestLoad("VM 2", (DiskLoad("/srv", ("data",), is_shared=True),))
    assert "the files of VM 2 or other I/O on a" in sentence([vm(1, 100, 9), with_files, lun("data", 9000, 9)])


def test_scans_of_other_nodes_do_not_clear_the_array():
    assert answer([vm(1, 100, 9), lun("data", 100, 9)], [lun("data", 2, 0.4)]) == ("lun", [])


@pytest.mark.parametrize(("ms", "pace"), [(130, "as fast as usual"), (201, "somewhat slower than usual")])
def test_a_latency_below_twice_the_usual_one(ms, pace):
    usual = Usual(read_ms=124, read_seconds=86_400)
    on_a = [replace(vm(1, 100, ms), usual=usual), lun("data", 100, ms, usual=usual)]
    assert sentence(on_a).startswith(f"Storage is {pace}: reads take {ms} ms")


def test_a_guest_that_is_always_slower_than_its_lun_is_as_usual():
    guest = GuestLoad("VM 1", (DiskLoad("disk", ("data",), reads(100, 3)),), Usual(read_ms=3, read_seconds=86_400))
    assert sentence([guest, lun("data", 100, 3)]).startswith(
        "Storage is as fast as usual: reads take 3.0 ms (usually 3.0"
    )


def test_a_silent_node_is_named_as_a_possible_source():
    assert "The load on c is unknown." in sentence([vm(1, 100, 9), lun("data", 100, 9)], unheard=("c",))


def test_a_lun_that_is_fast_for_other_nodes_is_not_slow_at_the_array():
    assert answer([vm(1, 100, 9), lun("data", 100, 9)], [lun("data", 100, 1)]) == ("node", [])


@pytest.mark.parametrize(("is_known", "verdict"), [(True, "path"), (False, "uneven-paths")])
def test_a_slow_path_is_never_blamed_on_the_array(is_known, verdict):
    assert answer([vm(1, 100, 5), uneven(1, 9, is_known=is_known)]) == (verdict, [])


def test_a_slow_path_that_the_selector_avoids_slows_nobody():
    assert answer([vm(1, 51, 1.2), uneven(1, 9, is_known=True, slow_iops=1)]) == ("usual", [])


def test_large_requests_are_neither_slow_nor_usual():
    assert answer([vm(1, 100, 8, size=2**20), lun("data", 100, 8, size=2**20)]) == ("large-requests", [])


@pytest.mark.parametrize(
    ("on_a", "verdict"),
    [
        ([vm(1, 0.1, 20), lun("data", 0.1, 20)], "idle"),
        ([vm(1, 0.4, 900), lun("data", 0.4, 900)], "few-requests"),
        ([GuestLoad("VM 1", (DiskLoad("disk", ("data",), reads(100, 25)),)), lun("data", 10_000, 1)], "unexplained"),
        ([GuestLoad("VM 1", (DiskLoad("disk", ("data",), Io(), is_stalled=True),)), lun("data", 9, 1)], "stalled"),
        ([vm(1, 100, 1), lun("data", 100, 1, usual=None)], "no-past"),
        ([vm(1, 100, 1), lun("data", 100, 1, usual=Usual(read_ms=1, read_seconds=600))], "no-past"),
        ([vm(1, 100, 9), lun("data", 10_000, 1)], "unexplained"),
        ([vm(1, 100, 1)], "no-samples"),
        ([], "no-samples"),
        ([vm(1, 0, 0), LunLoad("data", Io(), is_stalled=True)], "stalled"),
    ],
)
def test_nothing_is_usual_without_evidence(on_a, verdict):
    assert answer(on_a) == (verdict, [])


def test_after_a_migration_the_past_of_another_node_counts():
    assert answer([vm(1, 100, 1), lun("data", 100, 1, usual=None)], [lun("data", 100, 1)]) == ("usual", [])


@pytest.mark.parametrize(("former_iops", "blamed"), [(400, []), (100, [("a", "VM 2")])])
def test_after_a_migration_a_guest_has_the_usual_load_of_its_former_node(former_iops, blamed):
    migrated = replace(vm(2, 240, 9), usual=Usual(iops=0))
    on_a = NodeLoad((lun("data", 300, 9),), (vm(1, 60, 9), migrated))
    on_b = NodeLoad(former_guests={"VM 2": Usual(former_iops, former_iops * 4096)})
    diagnosis = of_guest("VM 1", "a", Measurements({"a": on_a, "b": on_b}))
    assert [(source.node, *source.guests) for source in diagnosis.sources] == blamed


def test_a_guest_is_not_as_usual_only_because_a_backup_has_set_the_past_of_its_lun():
    of_backups = replace(DAY, read_ms=12)
    assert sentence([vm(1, 20, 20), lun("data", 20, 20, usual=of_backups)]).startswith(
        "Cannot tell why reads take 20 ms instead of 1.0 ms"
    )


def test_a_disk_on_a_slow_tier_does_not_hide_that_the_fast_one_is_slow():
    disks = DiskLoad("system", ("data",), reads(50, 12)), DiskLoad("archive", ("far",), reads(200, 8))
    luns = lun("data", 50, 12), lun("far", 200, 8, usual=replace(DAY, iops=200, read_ms=8))
    assert answer([GuestLoad("VM 1", disks, replace(DAY, iops=250, bytes=1e6, read_ms=6.5)), *luns]) == ("lun", [])


def test_a_file_has_the_figures_of_its_lun():
    guest = GuestLoad("VM 1", (DiskLoad("/srv", ("data",), is_shared=True),))
    assert "Its disk is shared" in sentence([guest, lun("data", 100, 1)])


def test_a_second_slow_lun_of_a_guest_is_named():
    guest = GuestLoad("VM 1", (DiskLoad("a", ("data",), reads(100, 9)), DiskLoad("b", ("far",), reads(100, 5))))
    assert "Its I/O to far is slow too" in sentence([guest, lun("data", 100, 9), lun("far", 100, 5)])


def test_a_second_lun_without_a_path_is_stalled_and_not_slow():
    guest = GuestLoad("VM 1", (DiskLoad("a", ("data",), Io()), DiskLoad("b", ("far",), Io())))
    luns = (LunLoad(wwid, Io(), is_stalled=True) for wwid in ("data", "far"))
    assert sentence([guest, *luns]) == "I/O to LUN data is stalled on a. Its I/O to far is stalled too."


def test_the_first_minutes_are_compared():
    minutes = replace(DAY, read_seconds=300)
    assert sentence([vm(1, 100, 1), lun("data", 100, 1, usual=minutes)]).startswith(
        "Storage is as fast as before: reads take 1.0 ms, and LUN data answers in 1.0 ms (1.0 ms over 5 min before)."
    )


def test_a_node_that_knows_a_lun_only_as_slow_does_not_set_the_usual_latency():
    on_a = [vm(1, 100, 7), lun("data", 100, 7, usual=replace(DAY, read_seconds=300))]
    on_b = [vm(2, 1900, 7), lun("data", 1900, 7, usual=replace(DAY, read_ms=7, read_seconds=900))]
    assert answer(on_a, on_b) == ("lun", [("b", "VM 2")])


def test_a_lun_is_judged_on_its_worst_node():
    diagnosis = of_lun("data", measured([lun("data", 100, 1)], [lun("data", 100, 1, queue_ms=9)]))
    assert (diagnosis.verdict, diagnosis.node) == ("host-queue", "b")


def test_a_guest_beside_a_full_thin_pool_is_not_idle():
    with_full_pool = replace(measured([vm(1, 0, 0), lun("data", 0, 0)]), full={("a", "data")})
    assert of_guest("VM 1", "a", with_full_pool).doubt == "full-pool"
