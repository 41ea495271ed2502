"""Real Ansible runs the manual's playbook over a demo. Only its reboot and the move of the guests are simulated."""

import asyncio
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.lab import demos
from tests.manual.pages import ROOT
from tests.truth.admin import site

ANSIBLE = Path(sys.executable).with_name("ansible-playbook")
pytestmark = [pytest.mark.system, pytest.mark.skipif(not ANSIBLE.exists(), reason="Ansible needs a later Python")]

#: It takes the place of Ansible's own `reboot`, which refuses a local connection.
_REBOOT = """
import subprocess

from ansible.plugins.action import ActionBase


class ActionModule(ActionBase):
    def run(self, tmp=None, task_vars=None):
        subprocess.run(["reboot-in-lab", task_vars["inventory_hostname"]], check=True)
        return {"changed": True}
"""
_HOSTS = ("pve1", "pve2")


def _script(path, text):
    path.write_text(f"#!/bin/sh -e\n{text}\n")
    path.chmod(0o755)


def _prepare(directory, demo, fault):
    """Write the playbook, an inventory of the demo's hosts, and the commands that act on the lab."""
    (playbook,) = re.findall(r"```yaml\n(- name: .*?)```", (ROOT / "docs/automation.md").read_text(), re.DOTALL)
    (directory / "reboot.yml").write_text(playbook)
    (directory / "action_plugins").mkdir()
    (directory / "action_plugins/reboot.py").write_text(_REBOOT)
    inventory = ["[storage_nodes]"]
    for host in _HOSTS:
        python = directory / f"python-on-{host}"
        _script(python, f'export PATHFLEET_CONFIG={demo.settings_file(host)} HOST={host}\nexec {sys.executable} "$@"')
        inventory.append(f"{host} ansible_connection=local ansible_become=false ansible_python_interpreter={python}")
    (directory / "inventory").write_text("\n".join(inventory))
    _script(directory / "move-guests-away", "pathfleet lab stop-guest 10${HOST#pve}")
    steps = (
        f"export PATHFLEET_CONFIG={demo.settings_file('pve1')}",
        f"echo $1 >> {directory}/rebooted",
        "pathfleet lab break $1",
        "while pathfleet ready $1; do sleep 1; done",  # a real reboot outlasts the heartbeat too
        f"pathfleet lab break {fault}" if fault else "",
        "pathfleet lab mend $1",
    )
    _script(directory / "reboot-in-lab", "\n".join(steps))


def _play(directory, patience):
    environment = os.environ | {
        "PATH": f"{directory}:{ANSIBLE.parent}:{os.environ['PATH']}",
        "ANSIBLE_HOME": str(directory / "home"),
        "ANSIBLE_REMOTE_TMP": str(directory / "home/tmp"),
        "LC_ALL": "C.UTF-8",
    }
    command = [ANSIBLE, "--inventory", "inventory", "--extra-vars", f"patience={patience}", "reboot.yml"]
    return subprocess.run(
        command, cwd=directory, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )


@pytest.mark.long
@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        pytest.param("cable:pve1-hba1", "the path from host2 to target port", id="a dead port"),
        pytest.param("vm2 pve1 --fault unmap", "the node lost all paths and the map", id="a lost LUN"),
        pytest.param(None, None, id="all is well"),
    ],
)
async def test_the_playbook_goes_on_only_after_a_node_has_come_back_whole(fault, reason, tmp_path):
    async with demos.running(tmp_path / "lab", site(hosts=len(_HOSTS))) as demo:
        _prepare(tmp_path, demo, fault)
        played = await asyncio.to_thread(_play, tmp_path, "75s")
    rebooted = (tmp_path / "rebooted").read_text().split()
    if fault is None:
        assert (played.returncode, rebooted) == (0, ["pve1", "pve2"]), played.stdout + played.stderr
    else:
        assert (played.returncode, rebooted) == (2, ["pve1"]), played.stdout + played.stderr
        assert "pve1 is not ready for guests" in played.stdout
        assert reason in played.stdout
