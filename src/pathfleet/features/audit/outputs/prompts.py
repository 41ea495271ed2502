"""Split a terminal session at its prompts."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.errors import CannotTell
from pathfleet.features.audit.bundle.model import Output
from pathfleet.features.audit.maps.subsystems import CONTROLLER
from pathfleet.features.audit.outputs.pieces import COMMANDS_LIMIT, lines_like, pieces
from pathfleet.features.audit.outputs.wrapped_search import omission

_HOST: Final = r"[\w.-]{1,253}+"
_LISTING: Final = r"(?:sudo )?(?:/\S*/)?(?:multipath (?:-v ?[0-9] )?-l|multipathd (?:-k|show|list)|nvme list-subsys)"
#: The first group of each is the host. Anything in parentheses can stand before them, such as `(venv)`.
_WITH_HOST: Final = (
    # root@host:~# and [root@host ~]#
    rf"(?:\[[^\]\n@]{{0,30}}?)?(?!pdsh@)[\w.\\-]++@({_HOST})(?!: Permission|'s )[^\n#$>%]{{0,200}}+[#$>%]",
    rf"\[?({_HOST}):[~/][^\n#$>%]{{0,200}}+[#$>%]",  # SUSE: host:~ #
    rf"\[(?:[0-9:]{{5,8}} )?({_HOST}) [~/\w][^\]\s]{{0,200}}+\] ?[#$]",  # XCP-ng: [10:43 host ~]#
    rf"┌──\(\w++㉿({_HOST})\).*\n└─[#$]",
    rf"(?!(?:ba|z|k|a)?sh\b)([A-Za-z]{_HOST})(?: [~/]\S*+)? ?[#$](?= ?{_LISTING})",  # Gentoo: host ~ #
)
_WITHOUT_HOST: Final = (
    r"[#$%](?= |$)(?! [A-Za-z._-]*+[0-9][\w.-]*+ *+$| .*#$)",  # `# node1` is a heading
    r"-?(?:ba|z|k|a)?sh(?:-[0-9.]++)?[#$]|[~/][\w/.-]*+ ?[#$](?= |$)|PS [A-Z]:[^>\n]*+>",
    r"\u279c  \S++ (?:git:\(\S++ (?:\u2717 )?)?(?!-)|[\u279c\u276f] ",
    r"[A-Za-z][\w.-]*+(?: [~/]\S*+ )?[#$](?= |$)",
    r"\++ (?=ssh )",  # sh -x
    rf"[^\n#$>%]{{0,80}}+[#$>%](?= ?{_LISTING})",
)
_PROMPT: Final = lines_like(
    r" *+(?:(?P<own>multipathd)>|(?:\([\w .:-]{1,60}+\) ?)?(?:" + "|".join(_WITH_HOST + _WITHOUT_HOST) + ")"
    rf"|(?P<title>(?:[-=*+]++ )?)(?={_LISTING}[\w -]{{0,30}}+(?::| [=*]++)?$)) *+"
    # a listing or a reply can begin in the line of its command, and a loop can take several lines
    r"(?P<command>multipath -ll?(?= \S++ (?:\(\S++ )?dm-[0-9]++ \S)"
    r"|(?:for|while) (?!.*\bdone\b)(?:.{0,300}+\n){1,12}? *+done\b.*|(?>[^\n{]++|\{(?![\s\"]))*+)"
)
#: A part of a listing that cannot be its start.
_INNER: Final = (
    r"(?:\[?size=[0-9]|[|`'\\ _+-]*+(?:policy=|[0-9#]++:[0-9#]++:[0-9#]++:?[0-9#]*+ \S++ ++[0-9#]++:)|\+- nvme)"
)
_INSIDE: Final = re.compile(rf"\s*+(?:{_INNER}|[\s+-]{{0,9}}+{CONTROLLER}|hostnqn=|iopolicy=|\\\n)")
_JOINED: Final = re.compile(rf"\+- {CONTROLLER}|[|`]- [0-9#]++:[0-9#]++:")
_FIRST: Final = r"\S++ (?:\(\S++ )?(?:dm-[0-9]++ [\w# ]*+,|\[nvme\]:)|nvme-subsys[0-9]"
_OUTER: Final = re.compile(rf"\s*+(?:{_FIRST})")
_COMMENTED: Final = re.compile(rf"{_INNER}|{_FIRST}")
NAMED: Final = lines_like(r" *+(?:\([\w .:-]{1,60}+\) ?)?(?:" + "|".join(_WITH_HOST) + ")")


class Step(Struct, frozen=True):
    """A `command` and its `output`, which begins in the same line. `host` is that of the prompt.

    Without `has_prompt`, the command only stands in a line of its own, or the text begins with the output.
    """

    host: str | None
    command: str
    output: Output
    has_prompt: bool = True


def _dividing(text: str) -> Iterator[re.Match[str]]:
    """Yield the prompts that end an output. An idle one of the same host can stand between two maps."""
    here = None
    for prompt in filter(_divides, _PROMPT.finditer(text)):
        host = _host(prompt)
        is_idle = not prompt["command"].strip() and (here is None or host in (None, here))
        if not (is_idle and _OUTER.match(text, prompt.end())):
            here = host or here
            yield prompt


def _host(prompt: re.Match[str]) -> str | None:
    return next(filter(None, prompt.groups()[1 : 1 + len(_WITH_HOST)]), None)


def _divides(prompt: re.Match[str]) -> bool:
    """Return whether a prompt is more than a note inside a listing, or a line of a listing in a comment."""
    command = prompt["command"]
    if _COMMENTED.match(command):
        return False
    # an idle prompt prints nothing, so a mark for lines that are left out is about the output before it
    words = command.strip() or prompt.string[prompt.end() : prompt.end() + 200].lstrip().partition("\n")[0]
    if re.match(r"[^\w^]|_", words) and omission(f"\n{words}\n", inside=False) is not None:
        return False
    is_inside = _JOINED.search(command) or _INSIDE.match(prompt.string, prompt.end())
    return bool(re.search(r"multipath |nvme |ssh |grep ", command)) or not is_inside


def command_in(line: str) -> str | None:
    """Return what follows the prompt in a line, None without a prompt."""
    prompt = _PROMPT.match(f"\n{line}")
    return prompt["command"] if prompt else None


def steps(*session: Output) -> Iterator[Step]:
    """Yield the text before the first prompt, and each command. Raises CannotTell."""
    found = (piece for part in session for piece in pieces(part, _dividing(f"\n{part.text}")))
    for count, (prompt, output) in enumerate(found):
        if count > COMMANDS_LIMIT:
            raise CannotTell(f"it has more than {COMMANDS_LIMIT} commands, which is the limit")
        if prompt is None:
            yield Step(None, "", output, has_prompt=False)
            continue
        command = f"{prompt['own'] or ''} {prompt['command']}".replace("\n", "; ")
        step = Step(_host(prompt), command, output)
        yield step if prompt["title"] is None else replace(step, command=command.rstrip(" :=*-"), has_prompt=False)
