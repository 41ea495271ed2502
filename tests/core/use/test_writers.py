"""Two reports prove two writers only if each was confirmed after the other began, and thousands of volumes fit."""

import random
import string

import msgspec
import pytest

from pathfleet.core.logs.selection import selected
from pathfleet.core.report import lun_contents
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.lun_contents import LUN, VOLUME, LunContents, LunObject, Range
from pathfleet.core.use.writers import conflicts, rivals_of
from pathfleet.core.wire.wire import VALUE_LIMIT
from pathfleet.errors import Malformed
from tests.core.tables import table
from tests.core.use import objects


def mounted(since, until, wwid="36001", rivals=()):
    return LunContents(1, until, (LunObject(LUN, "data", (wwid,), file_system="ext4", since=since, rivals=rivals),))


@pytest.mark.parametrize(
    ("first", "second", "is_proven"),
    [
        (mounted(100, 0, rivals=(50,)), mounted(50, 0, rivals=(100,)), True),
        (mounted(900, 0), mounted(50, 0, rivals=(900,)), False),  # the first node was killed, whatever its clock
        (mounted(100, 0, rivals=(40,)), mounted(50, 0, rivals=(100,)), False),  # it has seen an earlier claim
        (mounted(100, 510), mounted(500, 500), True),
        (mounted(100, 100), mounted(500, 900), False),  # the first node was killed
        (mounted(100, 501), mounted(500, 900), False),  # and its clock was a little ahead
        (mounted(500, 510), mounted(500, 500), False),
        (mounted(100, 510), mounted(500, 510, "36002"), False),  # a clone
    ],
)
def test_an_overlap_needs_proof(first, second, is_proven):
    assert bool([*conflicts({"a": first, "b": second})]) == is_proven


@table(
    ("own", "other", "rivals"),
    {
        "two writers": (objects.mounted(), objects.mounted(since=50), [(50,)]),
        "a reader sees a writer": (objects.mounted(is_read_only=True), objects.mounted(since=50), [(50,)]),
        "two readers": (objects.mounted(is_read_only=True), objects.mounted(is_read_only=True), []),
        "a clone": (objects.mounted(), objects.mounted(wwid="x"), []),
        "a cluster file system": (objects.mounted("gfs2"), objects.mounted("gfs2"), []),
    },
)
def test_a_node_names_the_start_of_each_conflicting_claim(own, other, rivals):
    assert list(rivals_of(objects.contents(own), [objects.contents(other)]).values()) == rivals


def test_the_message_of_a_full_pool_does_not_expire():
    full = Event("thin-pool-full", "252:6", first=1000, last=1000, luns=("36001",))
    assert selected([full], now=1_000_000) == [full]


def volumes(count, name):
    """Return volumes of many sizes, scattered over 20 LUNs. 250 guests have four of them open."""
    chance = random.Random(1)
    wwids = [f"36001405{chance.getrandbits(100):025x}" for _ in range(20)]
    ends = dict.fromkeys(wwids, 2048)
    objects = []
    for number in chance.sample(range(count), count):
        wwid = chance.choice(wwids)
        part = Range(wwid, ends[wwid], chance.choice((4, 8, 16, 20, 32, 50, 64, 100, 200, 500)) << 21)
        ends[wwid] += part.sectors
        uuid = "".join(chance.choices(string.ascii_letters + string.digits, k=6))
        guest = f"VM {100 + number // 4} (web{number // 4})" if number < 1000 else ""
        mapped = f"san{wwids.index(wwid)}-{name(number, chance)}"
        objects.append(LunObject(VOLUME, mapped, (wwid,), uuid, (part,), is_open=bool(guest), guest=guest))
    return objects


def test_2000_volumes_fit_into_one_value():
    objects = volumes(2000, lambda number, _: f"vm--{100 + number // 4}--disk--{number % 4}")
    value = lun_contents.encode(LunContents(1, 2, tuple(objects)))
    assert len(value) < VALUE_LIMIT
    assert set(lun_contents.decode(value).objects) == set(objects)


def test_claims_stay_where_room_is_short():
    objects = volumes(5000, lambda _, chance: f"{chance.getrandbits(128):x}")
    claim = mounted(1, 2).objects[0]
    value = lun_contents.encode(LunContents(1, 2, (*objects, claim)))
    contents = lun_contents.decode(value)
    assert len(value) < VALUE_LIMIT
    assert claim in contents.objects
    assert contents.cut == 5001 - len(contents.objects) > 0


@pytest.mark.parametrize("packed", ["", "?", "c$@(M0003", "AAAA"])
def test_a_damaged_value_is_malformed(packed):
    with pytest.raises(Malformed):
        lun_contents.decode(msgspec.json.encode({"version": 1, "start": 1, "time": 1, "packed": packed}))
