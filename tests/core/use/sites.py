"""Evidence about the use of LUN `w` on node n1."""

from pathfleet.core.report.cause_users import AffectedUser, Blocked
from pathfleet.core.report.examination import MOUNTS, Examination, trait
from pathfleet.core.report.fabric import BareDisk, FabricReport
from pathfleet.core.report.users import GROUP, GUEST, MOUNT, PROGRAM, User, Users
from pathfleet.core.use.states import UseEvidence
from tests.core.matrix.columns import NOW
from tests.core.matrix.reports import MAP, host

W = frozenset("w")
VM, FIO, SRV, VG = User(GUEST, "VM 101", W), User(PROGRAM, "fio", W), User(MOUNT, "/srv", W), User(GROUP, "vg", W)
LOST = {"report": None, "had": MAP}


def having(*listed, **more):
    return Users(users=listed, **{"by_open_devices": True} | more)


def node(*listed, fstab=(), **more):
    examination = Examination(1, traits={MOUNTS: trait(dict(fstab))})
    return host(**{"report": MAP, "users": having(*listed), "examination": examination} | more)


def site(*columns, expected=None, stopped=None, **more):
    by_name = {column.node: column for column in columns or [node()]}
    return UseEvidence(by_name, {"w": expected} if expected else {}, blocking=stopped and (lambda _: stopped), **more)


PEER = node(VM, name="n2")
BARE = FabricReport(NOW, bare=(BareDisk("sda", 0, "w"),))
STOPPED = Blocked((AffectedUser("n1", GUEST, "VM 102", "no-path"),))
