"""Test the guest and its SAN, which the other tests of this directory need."""

import json
import socket

import pytest

from tests.vm.guest import target
from tests.vm.machine import Machine, MachineError


def usable_paths(machine: Machine) -> dict[str, int]:
    maps = json.loads(machine.run("ask show maps json").stdout)["maps"]
    return {shown["uuid"]: shown["paths"] for shown in maps}


@pytest.mark.real
def test_restore_undoes_all_faults(machine: Machine) -> None:
    machine.run("san offline $(san devices 0 | head -n 1)")
    machine.run("ask fail path $(san devices 1 | head -n 1)")
    machine.run("san delete $(san devices 2 | head -n 1)")
    machine.run("san alua 2 2 standby && san unmap 0 && san portal 1 down")
    machine.run("echo 'defaults { no_path_retry queue }' > /etc/multipath/conf.d/test.conf")
    machine.run("systemctl stop multipathd.socket multipathd.service", check=False)
    machine.run("san restore 180")
    assert usable_paths(machine) == {target.wwid(lun): 2 for lun in range(3)}


def test_files_are_copied_to_and_from_the_guest_unchanged(machine: Machine) -> None:
    content = bytes(range(256)) * 1000
    machine.put(content, "/root/bytes")
    assert machine.get("/root/bytes") == content


def test_a_command_that_fails_raises_an_error(machine: Machine) -> None:
    with pytest.raises(MachineError, match=r"status 3: .*\nwhy"):
        machine.run("echo why; exit 3")


def test_a_command_that_hangs_raises_an_error_and_shares_no_connection_with_later_ones(machine):
    before = machine.run("echo $PPID").stdout
    with pytest.raises(MachineError, match="still running after 1 s"):
        machine.run("sleep 30", deadline=1)
    after = machine.run("echo $PPID").stdout
    machine.connect()
    assert after != before


def test_the_guest_has_no_access_to_this_machine(machine: Machine) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        where = ("10.0.2.2", listener.getsockname()[1])  # this machine's loopback address in the guest
        probe = f"import socket; socket.create_connection({where}, timeout=3)"
        refused = machine.run(f'python3 -c "{probe}"', check=False)
    assert b"Error" in refused.stderr


def test_the_project_and_its_dependencies_load_in_the_guests_own_python(installed: Machine) -> None:
    assert b"pathfleet" in installed.run("/usr/local/bin/pathfleet --version").stdout
