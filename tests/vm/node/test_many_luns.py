"""With 200 LUNs on a real kernel, a task for one object reads little, and a question about all reads each once."""

import json
import shlex
import time

import pytest

from tests.vm import image, installation, machine
from tests.vm.defaults import SUITE
from tests.vm.guest.target import PORTALS
from tests.vm.machine import Machine
from tests.vm.reading import lun

pytestmark = pytest.mark.real

LUNS = 200
PATHS = LUNS * len(PORTALS)
GROUPS = [f"group{number}" for number in range(10)]
SECONDS = 1800
#: An emulated guest that checks all paths each second has no time for anything else.
RARE_CHECKS = b"defaults {\n    polling_interval 60\n    max_polling_interval 240\n}\n"


def device(number):
    return f"/dev/disk/by-id/dm-uuid-mpath-{lun(number)}"


@pytest.fixture(scope="module")
def guest():
    """A guest with all LUNs, and a volume group on each of the first ones."""
    if lacking := image.missing_tools() + machine.missing_tools():
        pytest.skip(f"a virtual machine needs {', '.join(lacking)}: run tools/system_deps")
    with Machine(image.image(SUITE), memory_mib=2048) as guest:
        installation.install_commands(guest)
        guest.put(RARE_CHECKS, "/etc/multipath/conf.d/rare.conf")
        guest.run(f"multipathd reconfigure && san target {LUNS} 16", deadline=SECONDS)
        for portal in PORTALS:
            guest.run(f"until san login {portal}; do :; done", deadline=SECONDS)  # a step gives up on a busy guest
        guest.run(f"san healthy {SECONDS}", deadline=2 * SECONDS)
        for number, group in enumerate(GROUPS):
            guest.run(f"vgcreate --devices {device(number)} {group} {device(number)}", deadline=SECONDS)
        yield guest


@pytest.fixture(scope="module")
def node(guest):
    """The guest with an executor. An agent's tasks would add to the counts."""
    installation.install(guest, installation.PROGRAMS / "task.py")
    installation.configure_executor(guest, storage=True)
    guest.run("systemctl start pathfleet-executor", deadline=SECONDS)
    return guest


def done(node, task, **fields):
    """Return the `reply` to a task, the executor's `reads`, and the `requests` to a LUN that the task is not about."""
    document = shlex.quote(json.dumps({"task": task, **fields}))
    began = time.monotonic()
    result = json.loads(node.run(f"task {device(LUNS - 1)} {document}", deadline=SECONDS).stdout)
    print(f"{task}: {result['reads']} reads, {result['requests']} requests, {time.monotonic() - began:.1f} s")
    return result


def test_all_groups_cost_as_much_as_one(node):
    one = done(node, "group-status", vgname=GROUPS[3])
    every = done(node, "group-statuses", vgnames=GROUPS)
    assert [*every["reply"]["groups"]] == GROUPS
    assert every["reply"]["groups"][GROUPS[3]] == one["reply"]
    assert every["reads"] < 1.5 * one["reads"]
    assert every["requests"] < 1.5 * one["requests"]


def test_a_foreign_or_ambiguous_group_is_left_to_its_own_task(node):
    foreign = f"vgcreate --yes --systemid other --devices {device(20)} foreign {device(20)}"
    node.run(foreign, deadline=SECONDS)
    for number in (21, 22):
        node.run(f"vgcreate --devices {device(number)} twin {device(number)}", deadline=SECONDS)
    reply = done(node, "group-statuses", vgnames=["foreign", "twin", "absent", GROUPS[0]])["reply"]
    assert ([*reply["groups"]], [*reply["errors"]]) == ([GROUPS[0]], ["absent"])


def test_the_users_of_all_luns_take_a_few_reads_for_each_path(node):
    node.run(f"systemd-run --collect --unit user sh -c 'exec sleep {SECONDS} < {device(150)}'")
    one, every = done(node, "openers", wwid=lun(150)), done(node, "all-openers")
    users = {wwid: of_lun for wwid, of_lun in every["reply"]["users"].items() if not wwid.startswith("nvme")}
    assert users == {lun(150): one["reply"]["holders"]}  # the guest's own disk is NVMe
    assert every["reads"] < 10 * PATHS
    assert one["requests"] == every["requests"] == 0


def test_the_settings_of_a_lun_read_no_path_and_a_preview_reads_each_once(node):
    assert done(node, "setup", **{"only-files": True})["reads"] < LUNS
    preview = done(node, "setup")
    assert preview["reads"] < 10 * PATHS
    assert preview["requests"] == 0
