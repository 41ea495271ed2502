"""Which LUN a message is about, and whether its error has reached a user."""

from pathfleet.core.logs.binding import bound, devices_of, offline_disks
from pathfleet.core.maps import maps
from pathfleet.core.maps.maps import Map, Path, PathGroup
from pathfleet.core.maps.ports import Port
from pathfleet.core.report.log_events import Event
from tests.core.tables import table
from tests.replies import group, map_, path, reply

#: The second map has the name of a path of the first as its alias.
MAPS = maps.decode(
    reply(
        map_("w", group(path("sda"), path("sdb", "failed", "faulty", dev_st="offline")), name="db", sysfs="dm-3"),
        map_("x", group(path("sdc", "failed", "faulty")), name="sda", sysfs="dm-4"),
    )
)
NAMESPACE = Map(name="eui.1", uuid="eui.1", sysfs="nvme0n1", path_groups=(PathGroup(paths=(Path("nvme0c2n1"),)),))
PORTS = {
    "sda": Port(initiator="hba1", target="t1", hctl="1:0:0:1"),
    "sdb": Port(initiator="hba2", target="t2", hctl="2:0:0:1"),
    "nvme0c2n1": Port(initiator="10.0.0.9", target="10.0.0.1:4420"),
}


@table(
    ("device", "kind", "luns", "initiator"),
    {
        "a map": ("dm-3", "request-failed", ("w",), ""),
        "its alias": ("db", "request-failed", ("w",), ""),
        "a path, after which the map tries another": ("sda", "path-request-failed", ("w",), "hba1"),
        "its SCSI address": ("2:0:0:1", "path-request-failed", ("w",), "hba2"),
        "a local disk": ("sdz", "request-failed", (), ""),
        "a namespace": ("nvme0n1", "request-failed", ("eui.1",), ""),
        "its path, whose error is final": ("nvme0c2n1", "request-failed", ("eui.1",), "10.0.0.9"),
        "its controller": ("nvme2", "request-failed", (), "10.0.0.9"),
    },
)
def test_a_failed_request_of_a_device(device, kind, luns, initiator):
    (event,) = bound([Event("request-failed", device)], devices_of([*MAPS, NAMESPACE], PORTS).get)
    assert (event.kind, event.luns, event.initiator) == (kind, luns, initiator)


def test_a_disk_is_offline_by_both_its_names_but_not_for_a_mere_failure():
    assert offline_disks(MAPS, PORTS) == {"sdb", "2:0:0:1"}
