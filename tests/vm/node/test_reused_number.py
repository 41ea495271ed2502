"""An array gives the number of a LUN to another LUN, while the node keeps its paths."""

import json
import time

import pytest

from tests.patience import block_until
from tests.vm import installation
from tests.vm.guest import target
from tests.vm.node.agent import STATE, UNITS, is_ok, until
from tests.vm.reading import lun, overridden

pytestmark = pytest.mark.real

WWID = lun(2)
MAP = f"/dev/mapper/{WWID}"
OTHER = target.wwid(target.STRANGER_NUMBER)
MESSAGES = "/run/messages"
#: One process, so that the path checker hardly sees the gap.
SWAP = f"cd {installation.GUEST_HOME} && python3 -c 'from guest import target as t; t.unmap_lun(2); t.%s(2)'"
CREATE_GROUP = f"""import asyncio, pathlib, sys
sys.path.insert(0, "{installation.HOME}")
from pathfleet.core.storage.tasks import CreateGroup
from pathfleet.system.services.executor import Executor
executor = Executor(pathlib.Path("/run/pathfleet-executor/executor.sock"))
asyncio.run(executor.do(CreateGroup(wwid="{WWID}", vgname="data")))
"""


@pytest.fixture
def node(installed, machine):
    installation.configure_executor(installed, storage=True)
    machine.put(CREATE_GROUP.encode(), "/root/create_group.py")
    machine.run(f"rm -rf {STATE}; systemctl start {UNITS}")
    is_ok(machine, 3)
    yield machine
    machine.run(f"systemctl stop {UNITS}; rm -rf {STATE}; dd if=/dev/zero of={MAP} bs=1M count=1 oflag=direct")
    machine.run("san unmap 2; san map 2")


def has_lvm_label(node):
    return b"LABELONE" in node.run(f"dd if={MAP} iflag=direct count=4").stdout


def test_a_group_is_made_while_all_paths_lead_to_their_lun(node):
    node.run("python3 /root/create_group.py")

    assert has_lvm_label(node)


def test_no_group_is_written_to_the_other_lun(node):
    node.run("san unmap 2 && san reuse 2")
    until(node, f"test $(dmsetup status {WWID} | grep -oE ':[0-9]+ A ' | wc -l) = 2")

    created = node.run("python3 /root/create_group.py", check=False)

    assert not has_lvm_label(node)
    assert f"leads to LUN {target.wwid(target.STRANGER_NUMBER)}" in created.stderr.decode()


@pytest.fixture
def paging(node):
    """The node with a webhook as its route. Afterward, LUN 2 has new disks."""
    node.run(f"systemd-run --collect --unit=hook python3 {installation.GUEST_HOME}/guest/webhook.py 8099 {MESSAGES}")
    until(node, f"test -e {MESSAGES}")
    add = "pathfleet alerts routes add hook json://127.0.0.1:8099/"
    node.run(f"{add} || {add} || {add}")  # an emulated guest can be too slow for the check of the URL
    yield node
    node.run(f"systemctl stop {UNITS}; multipathd disablequeueing maps; systemctl stop hook user; rm {MESSAGES}")
    node.run("san unmap 2; echo 1 | tee /sys/bus/scsi/devices/*:2/delete; rm -f /etc/multipath/conf.d/*; san map 2")
    node.run(f"udevadm settle; multipath -f {OTHER}; san restore 90")


def message(node, event):
    """Return the first message with this event that is about an error."""

    def received():
        messages = map(json.loads, node.run(f"cat {MESSAGES}").stdout.splitlines())
        return [one for one in messages if (one["event"], one["alerts"][0]["severity"]) == (event, "error")]

    return block_until(received, bool, seconds=120, every=1)[0]


def test_a_swap_between_two_requests_pages_within_a_minute_and_its_end_names_both_luns(paging):
    paging.run(f"systemd-run --collect --unit=user -p StandardInput=file:{MAP} sleep infinity")
    paging.run("sleep 45")  # until the examinations after the start have ended

    paging.run(SWAP % "reuse_number")
    began = time.monotonic()
    page = message(paging, "begin")
    print(f"paged after {(seconds := time.monotonic() - began):.0f} s: {page['title']}")
    paging.run(SWAP % "map_lun")

    assert (page["alerts"][0]["kind"], seconds < 60) == ("path-of-another-lun", True)
    assert f"Check the data on LUN {WWID} and on LUN {OTHER}" in message(paging, "end")["message"]


def test_a_swap_while_the_paths_are_down_writes_nothing_to_the_other_lun(paging):
    paging.run("pathfleet config import --yes")
    until(paging, "multipathd show config | grep -q 'recheck_wwid .yes'")
    overridden(paging, "no_path_retry queue")
    write = f"yes WRITTEN | dd of={MAP} bs=4k count=8 iflag=fullblock oflag=direct status=none"
    paging.run(f"systemd-run --collect --unit=user sh -c 'while {write}; do sleep 0.2; done'")
    until(paging, f"dd if={MAP} iflag=direct count=8 | grep -q WRITTEN")

    paging.run("san unmap 2")
    began = time.monotonic()
    until(paging, f"test $(dmsetup status {WWID} | grep -o ' F ' | wc -l) = 2")
    paging.run("san reuse 2")
    page = message(paging, "begin")
    print(f"paged after {(seconds := time.monotonic() - began):.0f} s: {page['title']}")
    until(paging, f'test -z "$(ls /sys/block/$(basename $(readlink -f {MAP}))/slaves)"')

    assert (page["alerts"][0]["luns"], seconds < 60) == ([WWID], True)
    assert b"WRITTEN" not in paging.run(f"head -c 32768 {target.BACKING_FILES}/{target.STRANGER}").stdout
