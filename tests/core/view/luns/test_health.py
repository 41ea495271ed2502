"""Whether a storage is usable, and the result of `status STORAGE --one-line`."""

from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.users import GROUP, User
from pathfleet.core.view.luns.health import storage_health
from tests.core.fabric.reports import NOW
from tests.core.tables import table
from tests.core.view.clusters import DB, ERP, QUEUEING, WEB, cluster, failure, host

SHARED = f"multipath: san\n\nlvm: vms\n\tvgname vms\n\tbase san:{DB}\n\tshared 1\n"


def answer(storages, name="vms", **nodes):
    health = storage_health(cluster(storages, **nodes), name, NOW)
    return health.usable, health.plugin, [node.state for node in health.nodes]


@table(
    ("n2", "is_usable", "plugin", "state"),
    {
        "healthy": (host(), True, "OK", "usable"),
        "another LUN fails": (host(web="dddd"), True, "OK", "usable"),
        "half the paths": (host(db="dduu"), True, "WARNING", "degraded"),
        "never mapped to the node": (host(db=None), False, "WARNING", "unusable"),
        "no path": (host(db="dddd", of_db=QUEUEING), False, "CRITICAL", "unusable"),
        "suspended": (host(ERP, of_db=MapDetail(("suspended",))), False, "CRITICAL", "unusable"),
        "read-only": (host(of_db=MapDetail(("read-only",))), False, "CRITICAL", "unusable"),
        "I/O has failed": (host(ERP, failed=failure(ERP, lost_paths=False)), False, "CRITICAL", "unknown"),
        "a stale report": (host(age=181), False, "UNKNOWN", "unknown"),
    },
)
def test_a_shared_storage_needs_its_lun_on_each_node(n2, is_usable, plugin, state):
    assert answer(SHARED, n1=host(), n2=n2) == (is_usable, plugin, ["usable", state])


@table(
    ("line", "expected"),
    {
        "a failure is worse than a silent node": ("", (False, "CRITICAL", ["usable", "unusable", "unknown"])),
        "only its own nodes count": ("\tnodes n1\n", (True, "OK", ["usable"])),
        "disabled": ("\tdisable\n", (False, "UNKNOWN", [])),
    },
)
def test_the_worst_of_its_nodes_decides(line, expected):
    assert answer(SHARED + line, n1=host(), n2=host(db="dddd"), n3=host(age=181)) == expected


LOCAL_GROUP = User(GROUP, "vms", frozenset({WEB}))


@table(
    ("storages", "n1", "expected"),
    {
        "its group lies on a LUN": ("lvm: vms\n\tvgname vms\n", host(LOCAL_GROUP), (True, "OK", ["usable"])),
        "that LUN fails": (
            "lvm: vms\n\tvgname vms\n",
            host(LOCAL_GROUP, web="dddd"),
            (False, "CRITICAL", ["unusable"]),
        ),
        "no LUN below it is known": ("lvm: vms\n\tvgname vms\n", host(), (False, "UNKNOWN", ["unknown"])),
        "a plug-in attaches its LUNs": ("purestorage: vms\n\tshared 1\n", host(), (False, "UNKNOWN", ["unknown"])),
    },
)
def test_a_storage_without_a_base_is_usable_only_if_its_luns_are_known(storages, n1, expected):
    assert answer(storages, n1=n1) == expected


def test_a_name_that_is_no_storage_has_no_answer():
    assert storage_health(cluster(SHARED, n1=host()), "other", NOW) is None
