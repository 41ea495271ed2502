"""An array gives the number of a LUN to another LUN, while the node keeps its paths."""

import pytest

from tests.vm import installation
from tests.vm.guest import target
from tests.vm.node.agent import STATE, UNITS, is_ok, until
from tests.vm.reading import lun

pytestmark = pytest.mark.real

WWID = lun(2)
MAP = f"/dev/mapper/{WWID}"
CREATE_GROUP = f"""import asyncio, pathlib, sys
sys.path.insert(0, "{installation.HOME}")
from pathfleet.core._storage.tasks import CreateGroup
from pathfleet.system._services.executor import Executor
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
