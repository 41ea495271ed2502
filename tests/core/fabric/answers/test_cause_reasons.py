"""Which messages give a cause its reason, and which must not."""

import pytest
from msgspec.structs import replace

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.core.fabric.causes.actions import action_of
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.facts.failover import NetworkInterface, StorageNetwork
from pathfleet.core.logs import reasons
from pathfleet.core.logs.binding import Device, bound
from pathfleet.core.logs.reader import Message
from pathfleet.core.logs.selection import selected
from pathfleet.core.logs.tally import Tally
from pathfleet.core.matrix import column
from pathfleet.core.report.examination import Examination, marks
from pathfleet.core.report.fabric import FabricReport, Initiator, Outage, PhysicalPort, Target, digest
from pathfleet.core.report.log import NodeLog
from pathfleet.core.report.log_events import Event
from tests.core.fabric.published import NOW, values

IQN, NQN, A, B = "iqn.2020-01.example:box", "nqn.2020-01.example:box", "10.0.1.1:3260", "10.0.2.1:3260"
CHAP = "session 1 login rejected: Initiator failed authentication with target"
ACL = "connection1:0 login rejected: initiator failed authorization with target"
REFUSED = f"connect to {A} failed (Connection refused)"
CLOSED = "connection1:0: detected conn error (1020)"
PING = "connection1:0: ping timeout of 5 secs expired"
TIMED_OUT = "session1: session recovery timed out after 5 secs"
BACK = "connection1:0 is operational after recovery (1 attempts)"
SENSE = "sd 1:0:0:1: [sdb] tag#1 Add. Sense: "
LOSSES = tuple(Outage((0,), NOW - age, NOW - age + 2) for age in (50, 30, 10))
SOUND = column.read(values()["pve1"])
WWIDS = sorted(column.judge("n1", True, SOUND, NOW).maps)


def node(*texts, number=1, age=0, session="down", link="up", first_lun=None, is_nvme=False, **more):
    """Return a node with a fault at portal A. Its messages are 6 s apart."""
    ports = tuple(
        Initiator(
            f"10.0.{net}.2{number}",
            "nvme-tcp" if is_nvme else "iscsi",
            state,
            f"10.0.{net}.0/24",
            physical=(PhysicalPort(f"eth{net}", state),),
        )
        for net, state in ((1, link), (2, "up"))
    )
    targets = tuple(Target(portal, NQN) if is_nvme else Target(f"{IQN}@{portal}", IQN) for portal in (A, B))
    pattern = session[0] + "u"
    report = FabricReport(
        NOW, ports, targets, ((0, 0, session), (1, 1, "up")), profiles=(first_lun or pattern, pattern),
        luns=((0, 1), (1, len(WWIDS) - 1)), of=digest(WWIDS), watched=0, **more,
    )  # fmt: skip
    tally = Tally()
    for place, text in enumerate(texts, 1):
        tally.read(Message(text, time=NOW - age - 6 * (len(texts) - place)))
    devices = {f"session{net + 1}": Device((), ports[net].name, targets[net].name) for net in (0, 1)}
    devices |= {port.physical[0].name: Device(initiator=port.name) for port in ports}
    devices |= {"sdb": replace(devices["session1"], luns=(WWIDS[0],)), "sdc": Device((WWIDS[1],))}
    events = bound(tally.events(), {}.get if session == "gone" else devices.get)
    network = StorageNetwork("10.0.1.0/24", (NetworkInterface("eth1", 9000),))
    log = NodeLog(1, events=tuple(selected(events, NOW)))
    published = replace(SOUND, fabric=report, log=log, examination=Examination(1, networks=(network,)))
    return column.judge(f"n{number}", True, published, NOW)


def cause_of(*nodes):
    fabric = Fabric()
    fabric.follow({one.node: one for one in nodes}, NOW)
    (cause,) = fabric.causes(NOW).causes
    return cause


@pytest.mark.parametrize(
    ("texts", "state", "reason"),
    [
        ([CLOSED, CHAP] * 3, {}, "chap-rejected"),
        ([CLOSED, ACL.replace("connection1:0", "conn 0")] * 3, {}, "initiator-rejected"),
        ([CHAP, REFUSED, REFUSED], {}, "connection-refused"),
        ([CHAP, *[REFUSED.replace("Connection refused", "No route to host")] * 2], {}, ""),
        ([CHAP, BACK], {}, ""),
        ([CHAP.replace("1", "2"), REFUSED.replace(A, B)], {}, ""),
        ([CHAP], {"link": "down"}, ""),
        ([CHAP, "ixgbe 0000:01:00.0 eth1: NIC Link is Down"], {"link": None}, "link-down"),
        (["ixgbe 0000:01:00.0 eth2: NIC Link is Down"], {"link": None}, ""),
        ([CHAP], {"age": 100, "outages": (Outage((0,), NOW - 20),)}, ""),
        ([*[PING, BACK] * 3, PING, TIMED_OUT], {}, ""),
        ([f"nvme nvme4: Connect for subsystem {NQN} is not allowed"], {"session": "gone", "is_nvme": True},
         "nvme-host-rejected"),
        ([f"nvme nvme4: Connect for subsystem {NQN}2 is not allowed"], {"session": "gone", "is_nvme": True}, ""),
    ],
)  # fmt: skip
def test_only_a_current_message_about_its_own_connection_explains_a_loss(texts, state, reason):
    cause, plain = cause_of(node(*texts, **state)), cause_of(node(**state))
    assert cause.reason == reason
    assert (cause.id, cause.state, cause.severity) == (plain.id, plain.state, plain.severity)
    assert (cause.title == plain.title) == (not reason)


@pytest.mark.parametrize("link", ["up", None])
def test_failed_sessions_blame_no_cable(link):
    cause = cause_of(node(link=link))
    assert cause.title.startswith("The sessions t")
    assert (action_of(cause), "cable" in cause.remedy) == ("check the portal and the login", False)


def test_a_changed_secret_needs_a_new_session():
    cause = cause_of(node(CHAP))
    assert cause.title == f"n1 cannot log in to {A}: the array rejects the CHAP name or secret"
    assert f"`iscsiadm -m session -r 1 --logout` and `iscsiadm -m node -T {IQN} -p {A} --login`" in cause.remedy


@pytest.mark.parametrize(("target", "reason"), [(IQN, "chap-rejected"), (f"{IQN}-deleted", "")])
def test_a_rejection_at_boot_is_tied_to_its_target_by_later_lines(target, reason):
    record = f"target: {target}, portal: 10.0.1.1,3260]"
    ended = f"Connection1:0 to [{record} through [iface: default] is shutdown."
    summary = f"Could not login to [iface: default, {record}.", "initiator reported error (24 - authorization failure)"
    cause = cause_of(node(CHAP, ended, *summary, session="gone", age=9000))
    assert (cause.reason, "Then run `iscsiadm" in cause.remedy) == (reason, bool(reason))


def test_the_reason_of_one_node_is_not_claimed_for_another():
    assert cause_of(node(ACL), node(ACL, number=2)).title.startswith("2 nodes cannot log in")
    cause = cause_of(node(ACL), node(number=2))
    assert cause.title.endswith("have failed")
    assert cause.remedy.startswith(f"For n1 at {A}, the array does not allow this initiator.")
    assert "For the rest: Check that the portal answers" in cause.remedy


@pytest.mark.parametrize(
    ("texts", "age", "action"),
    [
        ([PING, BACK] * 3, 0, "check the MTU"),
        ([CLOSED, BACK] * 3, 0, "compare the initiator names"),
        (["connection1:0: detected conn error (1015)"], 0, "check error counters and cables"),
        ([PING, BACK] * 3, 400, "check the array and the network"),
        ([PING, TIMED_OUT, BACK] * 3, 0, "check the array and the network"),
        ([CLOSED, CHAP, BACK] * 3, 0, "check the array and the network"),
        ([BACK, *[CLOSED, CLOSED, BACK] * 2], 0, "check the array and the network"),
    ],
)
def test_a_loop_needs_logins_that_work_at_once(texts, age, action):
    assert action_of(cause_of(node(*texts, age=age, session="up", outages=LOSSES))) == action


@pytest.mark.parametrize(("age", "is_explained"), [(0, True), (100, False)])
def test_a_stall_in_a_loop_begins_with_a_large_ping(age, is_explained):
    cause = cause_of(node(*[PING, BACK] * 3, age=age, session="up", stalled=(0,), waiting=marks(WWIDS[:1])))
    assert ("`ping -M do -s 8972 10.0.1.1`" in cause.remedy) == is_explained


@pytest.mark.parametrize(
    ("text", "age", "is_mapped"),
    [
        (f"{SENSE}Logical unit communication failure", 0, True),
        (f"{SENSE}Logical unit communication failure", 1000, False),
        (f"{SENSE}Logical unit communication failure".replace("sdb", "sdc"), 0, False),
        (f"{SENSE}Logical unit not supported", 0, False),
    ],
)
def test_a_lun_whose_back_end_fails_needs_no_mapping(text, age, is_mapped):
    failing = node(text, age=age, session="up", first_lun="dd")
    cause = cause_of(failing)
    assert cause.remedy.startswith("Check the free space" if is_mapped else "Map it")
    (match,) = BY_CODE["lun-not-served"].matches(Examined(NOW, {"n1": failing}, (cause,)))
    assert ("storage retire" in match.wording.remedy) != is_mapped


@pytest.mark.parametrize(
    ("age", "end"), [(0, "; by the log, the array does not map the LUN to this host"), (1000, "")]
)
def test_an_alua_state_does_not_hide_an_answer_of_the_array(age, end):
    failing = node(f"{SENSE}Logical unit not supported", age=age, session="up", first_lun="au")
    assert cause_of(failing).title.endswith(f"(ALUA state: unavailable){end}")


def test_commands_have_only_checked_names():
    assert "-s 8952 fd00::1`" in reasons.first_step(Event("ping-timeout", target=f"{IQN}@[fd00::1]:3260"), 9000)
    odd = Event("chap-rejected", "session;", target="$(id)@a b:1")
    assert reasons.login_again(odd, has_session=True).endswith(
        "-r SESSION --logout` and `iscsiadm -m node -T TARGET -p PORTAL --login`."
    )
