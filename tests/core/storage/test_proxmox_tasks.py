"""The calls that turn the objects of Proxmox VE into the wanted ones."""

import pytest

from pathfleet.core.storage.proxmox_tasks import ChangeProxmox, changes
from tests.core.tables import table

LVM = {"type": "lvm", "vgname": "vms", "nodes": "a,b"}


@table(
    ("after", "calls"),
    {
        "no change": (LVM, []),
        "a list in another order": (LVM | {"nodes": "b,a"}, []),
        "the default content": (LVM | {"content": "images"}, []),
        "disable 0": (LVM | {"disable": "0"}, []),
        "content that LVM cannot have": (LVM | {"content": "images,iso"}, []),
        "disable 1": (LVM | {"disable": "1"}, [({"disable": "1"}, ())]),
        "fewer nodes": (LVM | {"nodes": "a"}, [({"nodes": "a"}, ())]),
        "all nodes": ({"type": "lvm", "vgname": "vms"}, [({}, ("nodes",))]),
    },
)
def test_a_storage_is_set_only_if_its_meaning_changes(after, calls):
    wanted = [ChangeProxmox("storage", "set", "san", *call) for call in calls]
    assert [*changes("storage", {"san": LVM}, {"san": after})] == wanted


def test_a_removal_comes_first_because_it_frees_a_name():
    calls = changes("storage", {"old": LVM}, {"new": LVM})
    assert [*calls] == [ChangeProxmox("storage", "delete", "old"), ChangeProxmox("storage", "create", "new", LVM)]


@pytest.mark.parametrize(("action", "takes_digest"), [("create", False), ("set", True), ("delete", False)])
def test_only_the_change_of_a_storage_takes_a_digest(action, takes_digest):
    assert ChangeProxmox("storage", action, "san").takes_digest == takes_digest


def test_a_log_of_the_task_has_no_value():
    logged = str(ChangeProxmox("storage", "set", "san", {"password": "secret"}))
    assert "san" in logged
    assert "secret" not in logged
