"""Sources for tests: texts, archives, and the output of the real script on the files of a lab."""

import io
import json
import os
import subprocess
import tarfile

import msgspec

from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.outputs import recognition
from pathfleet.features.audit.sources import ssh
from pathfleet.lab.host.sysfs_tree import Tree
from pathfleet.system.maps.multipathd import Multipathd
from tests.cli.commands import run
from tests.lab.shapes import interfaces

UP, DOWN = "active ready  running", "failed faulty running"


def wwid(lun):
    return f"3600a0980aaaa{lun:020x}"


def disk(number):
    return "sd" + "".join(chr(ord("a") + int(digit)) for digit in str(number))


def listing(*states, lun=1, name="db", size="500G", features="1 queue_if_no_path"):
    """Return a map as `multipath -ll` prints it, with two paths in each group."""
    lines = [f"{name} ({wwid(lun)}) dm-{lun} ACME,Box", f"size={size} features='{features}' hwhandler='1 alua' wp=rw"]
    for place, state in enumerate(states):
        is_last = place // 2 == (len(states) - 1) // 2
        if place % 2 == 0:
            status = "prio=10 status=enabled" if place else "prio=50 status=active"
            lines.append(f"{'`' if is_last else '|'}-+- policy='service-time 0' {status}")
        branch = f"{' ' if is_last else '|'} {'`' if place % 2 or place == len(states) - 1 else '|'}-"
        lines.append(f"{branch} {7 + place % 2}:0:{place // 2}:{lun} {disk(lun * 10 + place)} 8:{place * 16}  {state}")
    return "\n".join([*lines, ""])


def captured(**by_node):
    return [capture for node, text in by_node.items() for capture in recognition.read(text.encode(), node)]


def audit_of(**by_node):
    return Audited(captured(**by_node)).document()


def audited(*arguments, **more):
    ran = run("audit", "-ojson", *map(str, arguments), **more)
    assert ran.out, ran.err
    return ran.code, json.loads(ran.out)


def cells(status):
    return {
        (lun.wwid, node): f"{cell.state} {cell.paths_active}/{cell.paths_total}"
        for lun in status.luns
        for node, cell in lun.nodes.items()
    }


def codes(status):
    return [each.code for each in status.problems]


def archive(files, compression=""):
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode=f"w:{compression}") as tar:
        for name, text in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(text.encode())
            tar.addfile(member, io.BytesIO(text.encode()))
    return packed.getvalue()


def scripted(root, name, reply, config="", addresses=""):
    """Run the script on the sysfs below `root`, with programs that print these texts."""
    files = {
        "proc/1/comm": "multipathd\n",
        "proc/sys/kernel/hostname": f"{name}\n",
        "proc/self/mountinfo": "",
        "-kshow maps json": reply,
        "-kshow config": config,
        "-o": addresses,
        **{f"bin/{program}": f'#!/bin/sh\nexec cat "{root}/$1"\n' for program in ("multipathd", "ip", "dmsetup")},
    }
    (root / "sys/block/loop0").mkdir(parents=True, exist_ok=True)
    for path, text in files.items():
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        if not (root / path).exists():
            (root / path).write_text(text)
            (root / path).chmod(0o755)
    environment = {"PATH": f"{root}/bin:{os.defpath}"}
    return subprocess.check_output(["sh", "-s", root], input=ssh.script(), env=environment).decode()


async def of_lab(san, directory):
    """Return the output of the script on each host."""
    found = {}
    for name, node in san.nodes.items():
        Tree(node.kernel, directory / name / "sys", node.startup).write()
        maps = await Multipathd(node.multipathd_socket).maps()
        addresses = "".join(
            f"2: {each.name}    inet {address}/{64 if ':' in address else 16} scope global\n"
            for address, each in interfaces(node.kernel).items()
        )
        found[name] = scripted(directory / name, name, msgspec.json.encode({"maps": maps}).decode(), "", addresses)
    return found
