"""Help and hints name one command for each job. The others keep working for scripts."""

import re

import click

from tests.cli.commands import run
from tests.manual.contents import commands
from tests.remedies.printed import SOURCE, commands_by_file, name_of

HIDDEN = {
    *("causes", "node", "events", "alerts list", "doctor explain", "inspect", "doctor mute", "doctor unmute"),
    *("baseline", "fabric replaced", "storage add multipath", "storage path", "config lun add"),
}
_IN_USE = "the LUN can have data, and `storage add lun` scans the SAN and offers to create a storage on it"
_OVERLAP = "`accept` refuses if the LUN lacks paths because of two problems"
#: The hints for jobs that only a hidden command does, and the texts of these commands themselves.
KEPT = {
    ("cli/doctor/explain.py", "doctor explain"): "it lists the codes for itself",
    ("cli/storage/add_lun.py", "config lun add"): "the scan of `storage add lun` has failed",
    ("cli/view/status.py", "events"): "only it follows changes as JSON",
    ("cluster/config/loading.py", "config lun add"): "it brings back a retired LUN without a scan or a storage",
    ("cluster/doctor/accept.py", "doctor unmute"): "`doctor mute` has made the mute",
    ("cluster/doctor/diagnosis.py", "doctor explain"): "an error of `doctor mute`",
    ("cluster/doctor/mute_file.py", "doctor unmute"): "an error of `doctor mute`",
    ("cluster/storage/retire.py", "baseline"): "it names one LUN, which has no problem with an id yet",
    ("cluster/storage/new_lvm.py", "storage add multipath"): "a node lacks the base for `storage add lvm`",
    ("core/config/retired.py", "config lun add"): "the head of a file that nodes already have",
    ("core/doctor/rules/nodes.py", "baseline"): "`accept` does not write a new state file",
    ("core/doctor/rules/nvme.py", "config lun add"): "`storage add lun` puts no namespace on the allowlist",
    ("core/fabric/causes/on_demand.py", "baseline"): "`accept` cannot decommission a port without LUNs",
    ("core/fabric/causes/remedies.py", "baseline"): _OVERLAP,
    ("core/maps/glossary.py", "baseline"): _OVERLAP,
    ("cluster/config/importing.py", "config lun add"): _IN_USE,
    ("cluster/storage/grow.py", "config lun add"): _IN_USE,
    ("core/facts/boot/outlook.py", "config lun add"): _IN_USE,
    ("core/config/hiding.py", "config lun add"): _IN_USE,
    ("core/doctor/rules/current/broken_luns.py", "config lun add"): _IN_USE,
    ("core/doctor/rules/files.py", "config lun add"): _IN_USE,
    ("core/doctor/rules/luns.py", "config lun add"): _IN_USE,
    ("core/doctor/rules/lvm.py", "config lun add"): _IN_USE,
    ("core/doctor/rules/map_names.py", "config lun add"): _IN_USE,
}


def hidden_in(name: str) -> list[str]:
    return [each for each in HIDDEN if f"{name} ".startswith(f"{each} ")]


def test_help_and_hints_leave_out_the_hidden_commands() -> None:
    found = {path.removeprefix("pathfleet "): command for path, command in commands()}
    shown = {name: command for name, command in found.items() if not hidden_in(name)}
    assert found.keys() >= HIDDEN
    for name in ("", *shown):
        text = run(*name.split(), "--help").out
        quoted = re.findall(r"`(?:pathfleet )?([^`]+)`", " ".join(text.split()))
        assert [each for each in quoted if hidden_in(each)] == [], name
        if name and not isinstance(shown[name], click.Group):
            continue
        if name:
            listed = re.findall(r"^  (\S+)", text.partition("\nCommands:")[2], re.MULTILINE)
        else:
            listed = [
                word
                for row in re.findall(r"^  (?:[a-z]+|[A-Z].*  .*)", text, re.MULTILINE)
                for word in re.split(",? +", row)
            ]
        below = {each for each in found if each.rpartition(" ")[0] == name}
        assert {f"{name} {word}".strip() for word in listed} & below == below - HIDDEN, name

    hints = {
        (str(file.relative_to(SOURCE)), hidden)
        for file, line in commands_by_file()
        if line.startswith("pathfleet ")
        for hidden in hidden_in(name_of(line))
    }
    assert hints == KEPT.keys()


def test_each_hidden_command_has_its_own_help() -> None:
    for name in HIDDEN:
        assert run(*name.split(), "--help").out.startswith(f"Usage: pathfleet {name} ")
    assert "`man pathfleet`" in run("--help").out
