"""The guests and mounts of a forgotten node protect their LUNs until something shows that they are gone."""

from msgspec.structs import replace

from pathfleet.core.report.users import GUEST, HIDEPID, User
from pathfleet.core.use.guests.configs import Guests, parse
from pathfleet.core.use.guests.last_known import (
    UNNAMED,
    LastKnown,
    decode,
    encode,
    may_have_volume,
    still_kept,
    unexplained_groups,
)
from pathfleet.core.use.guests.usage import LastSeen, Target, Usage
from tests.core.matrix.columns import NOW
from tests.core.matrix.reports import agent
from tests.core.tables import table
from tests.core.use.guests.cluster import ON_SAN, SAN, WEB, configured
from tests.core.use.sites import SRV, W, having, node

OF_LIBVIRT = User(GUEST, "VM web", W)
UNKNOWN = User(UNNAMED, "", W)
JUST_STARTED = replace(agent(), start=NOW - 5)


def peer(*users, **more):
    return node(*users, name="n2", **more)


@table(
    ("user", "columns", "guests", "stays"),
    {
        "nothing has changed": (WEB, [peer()], configured(ON_SAN), True),
        "the node reports again": (WEB, [node()], None, False),
        "its agent has not looked for users yet": (WEB, [node(info=JUST_STARTED, users=None)], None, True),
        "its agent cannot see all users": (WEB, [node(users=having(unseen=HIDEPID))], None, True),
        "its report is not newer": (WEB, [node(info=agent(age=100))], None, True),
        "another node reports the guest": (WEB, [peer(WEB)], None, False),
        "that node is offline": (WEB, [peer(WEB, online=False)], None, True),
        "its configuration was deleted": (WEB, [], Guests(), False),
        "a configuration is unreadable": (WEB, [], parse({"nodes": None}), True),
        "libvirt runs it elsewhere": (OF_LIBVIRT, [peer(OF_LIBVIRT)], None, False),
        "libvirt has another guest of that name": (
            OF_LIBVIRT,
            [peer(replace(OF_LIBVIRT, luns=frozenset("x")))],
            None,
            True,
        ),
        "a mount does not move": (SRV, [peer(SRV)], Guests(), True),
        "unknown users": (UNKNOWN, [], None, True),
        "the configurations name all guests": (UNKNOWN, [], Guests(), False),
    },
)
def test_whether_a_user_of_a_forgotten_node_is_kept(user, columns, guests, stays):
    kept = {"n1": LastKnown(NOW - 100, (user,))}
    stored = encode(still_kept(kept, {column.node: column for column in columns}, guests))
    assert decode(stored) == (kept if stays else {})


@table(
    ("users", "guests", "protecting"),
    {
        "a program may have a volume open": ([SAN], None, {SAN}),
        "a guest explains the group": ([SAN, WEB], None, set()),
        "a guest on another LUN does not": ([SAN, replace(WEB, luns=frozenset("x"))], None, {SAN}),
        "on Proxmox VE, volumes belong to guests": ([SAN], Guests(), set()),
    },
)
def test_when_an_active_volume_group_protects_its_lun(users, guests, protecting):
    assert unexplained_groups(LastKnown(NOW, tuple(users)), guests) == protecting


@table(
    ("user", "owner", "has_configurations", "may"),
    {
        "its ID is in the name": (WEB, 101, True, True),
        "another ID is": (WEB, 102, False, False),
        "no ID is": (WEB, None, False, True),
        "no ID is, but its configuration tells": (WEB, None, True, False),
        "a guest without an ID": (OF_LIBVIRT, 102, True, True),
        "a mount": (SRV, 102, True, True),
        "unknown users": (UNKNOWN, 102, True, True),
        "the group itself": (SAN, None, False, False),
    },
)
def test_whether_a_user_of_a_lun_may_have_a_volume_on_it(user, owner, has_configurations, may):
    assert may_have_volume(user, owner, has_configurations=has_configurations) == may


@table(
    ("users", "is_user", "is_doubt"),
    {"a guest": ((WEB,), True, False), "a mount": ((SRV,), True, False), "unknown users": ((UNKNOWN,), False, True)},
)
def test_a_last_report_gives_a_guard_either_a_user_or_a_doubt(users, is_user, is_doubt):
    usage = Usage(Target(("w",)), last_seen=(LastSeen("n1", users),))
    assert (bool(usage.users), bool(usage.doubts)) == (is_user, is_doubt)
