"""What people do to a listing, applied to the maps and namespaces of simulated hosts."""

import random
import re
import tempfile
import textwrap
from functools import cache
from pathlib import Path

from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.bundle.model import paths
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict
from tests.features.audit.hosts import captured, of_lab
from tests.lab import shapes
from tests.truth import timelapse
from tests.truth.stepped import stepped

PROMPTS = [
    "# ",
    "root@a:~# ",
    "sh-5.2# ",
    "bash-4.4$ exit",
    "[09:12 xen3 ~]# ",
    "(venv) ops@n4:/srv# ",
    "Connection to n4 closed.",
]
NOTES = ["<-- this one", "<<< why?", "(since Monday)", "  # second HBA", "?!"]
QUESTIONS = ["Is that normal?", "Any idea... I am lost.", "We rebooted twice, and dm-3 is still busy.", "Thanks, Kim"]
#: Nothing shows a cut exactly after a map or a controller, or after a state that needs no ANA state.
_WHOLE = re.compile(r"(?m)(?:^  `-.*|optimized|inaccessible|live|connecting)(?=(\s*))")
OMISSIONS = ["...", "[...]", "  ...", "<snip>", "…", "(output omitted)", "[3 more paths]", "--- cut ---", "|  ..."]


def _as_listing(capture):
    """Return the maps as libmultipath/print.c does."""
    for place, map_ in enumerate(capture.maps):
        yield (
            f"{map_.name} ({map_.uuid}) {map_.sysfs} ACME,Big Box"
            if place % 2
            else f"{map_.uuid} {map_.sysfs} ACME,Box"
        )
        yield "size=1.5T features='3 queue_if_no_path pg_init_retries 50' hwhandler='1 alua' wp=rw"
        for group in map_.path_groups:
            is_last = group is map_.path_groups[-1]
            yield f"{'|`'[is_last]}-+- policy='service-time 0' prio={group.pri} status={group.dm_st}"
            for path in group.paths:
                marks = f"{'| '[is_last]} {'|`'[path is group.paths[-1]]}-"
                address = capture.ports[path.dev].hctl
                yield f"{marks} {address} {path.dev} 8:16  {path.dm_st} {path.chk_st:6} {path.dev_st}"


def _as_subsystems(capture):
    """Return each namespace as a subsystem, as nvme-cli does."""
    for place, namespace in enumerate(capture.namespaces):
        yield f"nvme-subsys{place} - NQN={namespace.subsystem.nqn}-{place}"
        yield from ("               hostnqn=nqn.2020-01.com.example:host", "               iopolicy=numa", "\\")
        for number, path in enumerate(paths(namespace)):
            address = f"traddr=192.0.{number}.1,trsvcid=4420,src_addr=192.0.{number}.2"
            yield f" +- nvme{place * 10 + number} tcp {address} {path.dev_st} {path.chk_st}"


async def _before_and_after_a_fault(text, directory):
    async with stepped(san_file.load(text), directory) as lab:
        await lab.after(1, 60)
        before = captured(**await of_lab(lab.san, directory / "before"))
        inflict(lab.san, "break", next(name for name, kind in lab.san.components().items() if kind == "controller"))
        await lab.after(1, 30)
        return before[0], captured(**await of_lab(lab.san, directory / "after"))[0]


@cache
def outputs():
    """Return the lines of hosts with all paths, and with a failed controller."""
    found = []
    for options, lines in (
        (', transport = "iscsi"', _as_listing),
        (', transport = "nvme-tcp", native = true', _as_subsystems),
    ):
        with tempfile.TemporaryDirectory() as directory:
            captures = timelapse.run(_before_and_after_a_fault(shapes.text(options), Path(directory)))
        found += [tuple(lines(each)) for each in captures]
    return found


def _with_prompts(lines, chance):
    place = chance.randint(0, len(lines))
    prompt = chance.choice(PROMPTS)
    is_before_last_mark = place == len(lines) - 1 and lines[-1] in OMISSIONS
    if is_before_last_mark and prompt.endswith("exit"):  # after `exit`, a mark stands for the rest of the session
        place += 1
    return [*lines[:place], prompt, *lines[place:]]


def _with_notes(lines, chance):
    noted = [f"{line} {chance.choice(NOTES)}" if chance.random() < 0.2 else line for line in lines]
    return [chance.choice(QUESTIONS), *noted, "", chance.choice(QUESTIONS)]


def _wrapped(lines, chance):
    width = chance.randint(1, 100)
    return [line[start : start + width] for line in lines for start in range(0, len(line), width)]


def _wrapped_at_spaces(lines, chance):
    width = chance.randint(1, 100)
    return [part for line in lines for part in textwrap.wrap(line, width, break_long_words=False)]


def _joined(lines, chance):
    share = chance.choice((0.2, 1))
    return "".join(line + " \n"[chance.random() >= share] for line in lines).splitlines()


def _indented(lines, chance):
    return [chance.choice(("", "\t", "    ")) + line.lstrip() for line in lines]


def _with_damaged_marks(lines, chance):
    old, new = chance.choice(
        (("`", ""), ("`", "'"), ("|", ""), ("|", "│"), ("`-", "└─"), ("`", "|"), ("+-", "-"), ("\\", ""))
    )
    share = chance.choice((0.2, 1))
    return [line.replace(old, new) if chance.random() < share else line for line in lines]


def _elided(lines, chance):
    start = chance.randrange(len(lines))
    return [*lines[:start], chance.choice(OMISSIONS), *lines[start + chance.randint(1, 6) :]]


#: In the order in which they happen. The first ones leave nothing to doubt.
HARMLESS = (_with_prompts, _with_notes, _indented, _joined, _wrapped_at_spaces)
DAMAGES = (_elided, _with_damaged_marks, *HARMLESS, _wrapped)


def _judged(text):
    capture, *others = captured(a=text)
    found = Audited([capture, *others]).document()
    if others:  # the end of a wrapped word, before an indented line, looks like the name of a host
        assert not any(each.luns for each in others), text
        return found.result, {}, capture.trouble
    rows = {lun.wwid: lun.nodes["a"] for lun in found.luns}
    counts = {lun.uuid: (rows[lun.uuid].paths_active, len(paths(lun))) for lun in capture.luns if not capture.unread}
    return found.result, counts, capture.trouble


@cache
def _clean(lines):
    return _judged("\n".join((*lines, "")))


def check(seed):
    """Damage an output. Return whether the result is the clean one; else it must name the doubt."""
    chance = random.Random(seed)
    lines = whole = chance.choice(outputs())
    result, counts, trouble = _clean(whole)
    assert counts
    assert not trouble
    damages = sorted(chance.sample(DAMAGES, chance.choice((0, 1, 1, 2))), key=DAMAGES.index)
    for damage in damages:
        lines = damage(lines, chance)
    text, is_cut = "\n".join((*lines, "")), not damages
    if is_cut:
        unseen = {end for found in _WHOLE.finditer(text) for end in range(found.end(), found.end(1) + 1)}
        text = text[: chance.choice([end for end in range(1, len(text)) if end not in unseen])]
    now, rows, why = _judged(text)
    if damages[1:] and _wrapped in damages:  # the rest of a wrapped name looks like a piece of a note
        rows = {next((each for each in counts if wwid.startswith(each)), wwid): row for wwid, row in rows.items()}
    case = f"seed {seed}, {[each.__name__ for each in damages]}: {why}\n{text}"
    if why is None:
        assert not is_cut, case
        assert _elided not in damages, case
        assert (now, rows) == (result, counts), case
        return True
    assert now != "healthy", case
    assert re.match(r"line [0-9]+: ", why), case
    assert rows.items() <= counts.items(), case
    assert len(damages) != 1 or damages[0] not in HARMLESS, case
    return False
