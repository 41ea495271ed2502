"""Whether a boot opens a session that Proxmox VE or a file in /etc/nvme is responsible for. None is unknown."""

from msgspec.structs import replace

from pathfleet.core.fabric.state.boot_logins import Logins
from pathfleet.core.facts.boot.facts import BootFacts, Login, Session
from pathfleet.core.storage import storagecfg
from tests.core.tables import table

UNITS = dict.fromkeys(("open-iscsi.service", "iscsid.service", "nvmf-autoconnect.service"), "enabled")
ISCSI = Session("iscsi", "iqn.x", "10.0.0.1", "3260", "default")
NVME = Session("tcp", "nqn.x", "10.0.0.1", "4420", model="Linux")
OF_ISCSI = "iscsi: san\n\tportal 10.0.0.9\n\ttarget iqn.x\n"
OF_NVME = "nvmeof: san\n\tportals {}\n\tsubsysnqn nqn.x\n"


def fate(session, logins, storages="", others=()):
    boot = BootFacts((session, *others), logins=tuple(logins), units=UNITS)
    predicted = Logins(boot, "n1", storagecfg.parse(storages)).fate(session)
    return predicted.returns, [fault.kind for fault in predicted.faults]


@table(
    ("storages", "record", "expected"),
    {
        "a manual record": ("", {}, (False, ["manual"])),
        "Proxmox VE logs in to all portals of its target": (OF_ISCSI, {}, (True, [])),
        "the storage has another target": (OF_ISCSI.replace("iqn.x", "iqn.y"), {}, (False, ["manual"])),
        "it is disabled": (OF_ISCSI + "\tdisable\n", {}, (False, ["manual"])),
        "it is for another node": (OF_ISCSI + "\tnodes n2\n", {}, (False, ["manual"])),
        "its discovery drops the CHAP secret": (OF_ISCSI, {"has_only_chap": True}, (False, ["reset-chap"])),
        "open-iscsi logs in before that": (OF_ISCSI, {"has_only_chap": True, "startup": "automatic"}, (True, [])),
        "its discovery sets another secret": (OF_ISCSI, {"has_other_chap": True}, (None, [])),
    },
)
def test_a_storage_of_proxmox_logs_in_with_the_values_of_iscsid_conf(storages, record, expected):
    assert fate(ISCSI, [Login(ISCSI, "record", **{"startup": "manual"} | record)], storages) == expected


@table(
    ("record", "expected"),
    {
        "both files have two": ({"count": 2}, (True, [])),
        "only the record has two": ({"count": 2, "default_count": 1}, (False, ["reset-sessions"])),
        "it was opened by hand": ({}, (False, ["sessions"])),
    },
)
def test_a_second_session_of_a_storage_needs_nr_sessions_in_iscsid_conf(record, expected):
    assert fate(replace(ISCSI, rank=1), [Login(ISCSI, "record", "manual", **record)], OF_ISCSI, [ISCSI]) == expected


def entry(address="10.0.0.1", port="4420", **binding):
    return Login(Session("tcp", "", address, port, **binding), "discovery.conf")


UNLISTED, UNKNOWN, RETURNS = (False, ["unlisted"]), (None, []), (True, [])


@table(
    ("model", "entries", "storages", "expected"),
    {
        "no entry": ("Linux", [], "", UNLISTED),
        "an entry for its port": ("Linux", [entry()], "", RETURNS),
        "one for the discovery port there": ("Linux", [entry(port="8009")], "", RETURNS),
        "its interface may not exist": ("Linux", [entry(iface="eth9")], "", UNKNOWN),
        "its host address may not exist": ("Linux", [entry(source="10.0.0.99")], "", UNKNOWN),
        "the kernel's target announces no other port": ("Linux", [entry("10.0.0.2")], "", UNLISTED),
        "most arrays do": ("Pure", [entry("10.0.0.2")], "", UNKNOWN),
        "a host name may be its port": ("Linux", [entry("array.example.com")], "", UNKNOWN),
        "a storage lists its portal": ("Linux", [], OF_NVME.format("10.0.0.2,10.0.0.1"), RETURNS),
        "it lists only another": ("Linux", [], OF_NVME.format("10.0.0.2"), UNLISTED),
    },
)
def test_an_nvme_controller_needs_an_entry_or_a_storage_for_its_port(model, entries, storages, expected):
    session = replace(NVME, model=model)
    assert fate(session, entries, storages, [replace(session, address="10.0.0.2")]) == expected
