"""What the names of loose files tell: their host, their command, or that they have only a command's errors."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Mapping
from itertools import takewhile
from typing import Final

from pathfleet.features.audit.bundle.model import Output
from pathfleet.features.audit.outputs import prompts
from pathfleet.features.audit.sources.inputs import FILE, shows_luns

_COMMANDS: Final = {
    "maps": r"(?:multipath|mpath)(?>[-_. ]*(?:ll?|out|list|topology))*+"
    r"|multipathd[-_ ]show[-_ ](?:topology|maps(?:[-_ ]json)?)",
    "nvme": r"nvme(?:(?:[-_ ]list)?[-_ ]subsys)?",
    "hostname": r"hostname|uname(?:[-_ ]+a)?",
    "pvs": r"pvs(?:[-_ ]+a)?",
    "lsblk": r"lsblk",
    "mounted": r"mount|findmnt",
    "date": r"date",
}
_NAMES: Final = {
    subject: re.compile(rf"(?:{form})(?:\.(?:txt|out|log|json))?(?:\.gz|\.xz|\.bz2)?", re.IGNORECASE)
    for subject, form in _COMMANDS.items()
} | {f"{FILE}/etc/multipath.conf": re.compile(r"multipath\.conf")}
_NO_HOST: Final = re.compile(r"stdout|output|(?:dmesg|journal(?:ctl)?|messages|syslog|kern)(?:[-_.].*)?")
#: Ansible's `fetch` keeps the path that a file had on its host.
_ON_HOST: Final = re.compile(r"(?<=/)(?:(?:var/)?tmp|var/log|root|home/[^/]+)/$")
_ERRORS: Final = re.compile(r"(?<![^/])(?:std)?err(?=(?:dir)?/[^/]+$)|(?:(?<=\.)|(?<=\.std))err$")


def subject_of(path: str) -> str | None:
    """Return the subject of a file that is named after its command."""
    name = path.rpartition("/")[2]
    return next((subject for subject, form in _NAMES.items() if form.fullmatch(name)), None)


def output_beside(path: str) -> str | None:
    """Return the path for the output of a command if this one is for its errors, as with `pssh -o out -e err`."""
    other = _ERRORS.sub(lambda found: found[0].replace("err", "out"), path)
    return None if other == path else other


def names(stems: Mapping[str, str]) -> dict[str, str]:
    """Return names for the files in subdirectories whose stem names no host, or not only one. Both are by path."""
    found, alike = dict[str, str](), defaultdict[str, dict[str, list[str]]](dict)
    for path, stem in stems.items():
        directories = _ON_HOST.sub("", path[: path.rfind("/") + 1]).split("/")[:-1]
        if directories and (subject_of(path) or _NO_HOST.fullmatch(stem)):
            found[path] = directories.pop()
        elif output_beside(path) in stems:
            found[path] = f"{stem}_errors"
            continue
        alike[found.get(path, stem)][path] = directories
    for name, of in alike.items():
        shared = len([*takewhile(lambda level: len({*level}) == 1, zip(*of.values(), strict=False))])
        found |= {path: "_".join((*each[shared:], name)) for path, each in of.items() if each[shared:]}
    return found


def of_one_host(texts: Mapping[str, str]) -> dict[str, list[Output]]:
    """Return by subject the files of a directory that are plainly the outputs of different commands on one host."""
    found = defaultdict[str, list[Output]](list)
    for path, text in texts.items():
        subject, output = subject_of(path), Output(text, path.rpartition("/")[2])
        if subject and _is_plain(subject, output):
            found[subject].append(output)
    is_one = len(found) > 1 and not any(of[1:] for of in found.values())
    return dict(found) if is_one and found.keys() & {"maps", "nvme"} else {}


def _is_plain(subject: str, output: Output) -> bool:
    text = output.text
    if subject == "hostname":
        form = r"Linux [\w.-]+ [0-9].*" if output.file.lower().startswith("uname") else r"[\w.-]+"
        return bool(re.fullmatch(form, text.strip()))
    if subject in ("maps", "nvme"):
        is_listing = not text.strip() or shows_luns(text)
        is_mixed = "nvme-subsys" in text if subject == "maps" else "hwhandler=" in text
        return is_listing and not is_mixed and not any(step.command for step in prompts.steps(output))
    return not shows_luns(text)
