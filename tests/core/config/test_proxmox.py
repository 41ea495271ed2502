"""Which changes Proxmox VE can express. The others are refused before anything is written."""

from contextlib import nullcontext

import pytest

from pathfleet.core.config import proxmox, proxmox_rules
from pathfleet.core.config.configuration import Configuration
from pathfleet.core.config.importing.merge import for_proxmox
from pathfleet.core.config.importing.proposal import Proposal
from pathfleet.errors import BadRequest, BadValue, Refused
from tests.core.tables import table

SUPPORTED = {"alias": "vm-prod", "nodes": "a,b", "no-path-retry": "queue", "paths-expected": "4"}
UNSUPPORTED = {"w": {"failback": "manual"}}


@table(
    ("before", "after", "error", "advice"),
    {
        "all four properties of a LUN": ({}, {"w": SUPPORTED}, None, None),
        "a further property": ({"w": {}}, UNSUPPORTED, Refused, "pathfleet config set"),
        "an alias with a plus": ({}, {"w": {"alias": "vm+prod"}}, BadValue, "alias"),
        "an alias of 64 characters": ({}, {"w": {"alias": "x" * 64}}, None, None),
        "one of 65": ({}, {"w": {"alias": "x" * 65}}, BadValue, "alias"),
        "a new namespace": ({}, {"eui.1": {}}, BadValue, "NVMe"),
        "one that has an entry": ({"eui.1": {}}, {"eui.1": {"nodes": "a"}}, None, None),
        "a WWID that is an alias": ({"w": {"alias": "db"}}, {"w": {"alias": "db"}, "db": {}}, BadValue, "alias"),
        "a LUN named after its WWID": ({}, {"w": {"alias": "w"}}, None, None),
        "any write would drop a setting": (UNSUPPORTED, UNSUPPORTED | {"x": {}}, Refused, "pathfleet config migrate"),
        "that setting is removed": (UNSUPPORTED, {"w": {}}, None, None),
        "it can read no entry": ({"a+b": {}}, {}, Refused, "/etc/pve/multipath.cfg"),
        "it can read one of them": ({"a+b": {}, "w": {}}, {"w": {}}, None, None),
    },
)
def test_a_change_of_luns_must_lose_no_setting(before, after, error, advice):
    with pytest.raises(error, match=advice) if error else nullcontext():
        proxmox.refuse_unsupported(Configuration(wwids=after), Configuration(wwids=before))


@pytest.mark.parametrize("wwid", ["eui.1", "uuid.1", "nvme.1", "-x", ".x", "8:0", "a b", "x" * 129])
def test_some_wwids_get_no_new_entry(wwid):
    assert proxmox.can_add("0QEMU_HARDDISK.drive:0-1")
    assert not proxmox.can_add(wwid)


@table(
    ("text", "line"),
    {
        "nested sections": ("devices {\n device {\n  vendor X\n }\n}\n", None),
        "braces in quotes and comments": ('blacklist { # }\n devnode "^sd{2}"\n ! {\n}\n', None),
        "braces in a value": ("blacklist {\n devnode ^sd{2}\n}\n", 2),
        "settings of a LUN": ("overrides {\n}\nmultipaths {\n}\n", 3),
        "an unknown section": ("device {\n}\n", 1),
        "a section in one line": ("overrides { no_path_retry 3 }\n", 1),
        "a brace in the next line": ("overrides\n{\n}\n", 2),
        "a brace after a value": ("overrides {\n no_path_retry 3 }\n", 2),
        "one brace too many": ("overrides {\n}\n}\n", 3),
        "a section that stays open": ("overrides {\n}\ndevices {\n device {\n }\n", 3),
    },
)
def test_the_first_line_that_proxmox_rejects_is_named(text, line):
    assert [number for number, _ in proxmox_rules.in_overrides(text)] == ([line] if line else [])


def test_the_custom_configuration_has_no_settings_of_single_luns():
    proxmox.refuse_luns("# multipaths {\noverrides {\n}\n")
    with pytest.raises(Refused, match="config lun set"):
        proxmox.refuse_luns("multipaths {\n}\n")


@pytest.mark.parametrize(
    ("text", "written"),
    [("a 1\n\n\n", "a 1\n"), (" \n", ""), ("a 1 # für 5 €", "a 1 # fur 5 ?\n"), ("! für\n", "! fur\n")],
)
def test_only_comments_change_on_their_way_to_ascii(text, written):
    assert proxmox_rules.writable(text) == written


@pytest.mark.parametrize("setting", ["vendor für", 'vendor "#für"'])
def test_a_setting_outside_ascii_is_rejected(setting):
    with pytest.raises(BadRequest, match="line 2"):
        proxmox_rules.writable(f"device {{\n{setting}\n}}\n")


def test_an_import_lists_what_proxmox_cannot_take_and_takes_the_rest():
    luns = {"w": {"alias": "vm+prod", "no-path-retry": "3"}, "eui.new": {}, "eui.known": {"nodes": "a"}}

    proposal = for_proxmox(Proposal({}, luns, ""), Configuration(wwids={"eui.known": {}}))

    assert proposal.wwids == {"w": {"no-path-retry": "3"}, "eui.known": {"nodes": "a"}}
    assert len(proposal.left) == 2
