"""What a command line asks for, and on which hosts."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final, Literal

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.errors import CannotTell
from pathfleet.features.audit.bundle.model import CAPTURES_LIMIT
from pathfleet.features.audit.outputs.pieces import Budget
from pathfleet.features.audit.sources.inputs import subject_of

#: What an output covers: `all` maps, the `named` or `changed` ones, `some` unknown part, or what a filter left.
Scope = Literal["all", "named", "changed", "some", "filtered"]

LISTINGS: Final = ("maps", "nvme")
NAME: Final = r"\w[\w.-]{0,252}+"
#: Hosts as pdsh and clush write them, such as `n[1-3,7],db1`.
NAMES: Final = r"\w(?>[\w.,-]++|\[[0-9][0-9,/-]*+\])*+"

_LENGTH_LIMIT: Final = 2000
_STEPS_LIMIT: Final = 20
_WORD: Final = r"""(?>"[^"]*+"|'[^']*+'|[^ ])++"""
_BEFORE: Final = re.compile(
    rf"(?>(?:(?:sudo|doas)(?> -[ug] \S+| -\S+)*+|time|env|tsh|do|then|timeout \S+|sshpass(?: -[pf] {_WORD}| -\S+)"
    r"|watch(?> -n [0-9.]+| -\S+)*+|(?:ba)?sh -l?c|chroot /\S*|\w+=[^ ;]*+) )*+(?:/\S*/)?"
)
_SSH_OPTIONS: Final = rf"(?> -[A-Za-z46]{{0,8}}?[BbcDEeFIiJLlmOopQRSWw] ?{_WORD}| -[\w-]++)*+"
_OPTIONS: Final = rf"(?> -[A-Za-z]{{0,8}}?[wxXgRlfutoHhpOe] ?{_WORD}| -{_WORD})*+"
#: The programs that run the `inner` command on other hosts.
_REMOTE: Final = tuple(
    re.compile(each)
    for each in (
        rf"ssh{_SSH_OPTIONS} (?:ssh://)?(?:\S+@)?(?P<host>[^ ;]+){_SSH_OPTIONS} ?(?P<inner>.*)",
        rf"plink(?:\.exe)?(?> -(?:[ilP]|pw|hostkey) {_WORD}| -\S++)*+ (?:\S+@)?(?P<host>[^ ;]+) ?(?P<inner>.*)",
        rf"(?:pdsh|clush|pssh|parallel-ssh)(?P<options>{_OPTIONS}) ?(?P<inner>.*)",
        r"(?:oc|kubectl) .*?debug .*?\bnodes?/(?P<host>\S++).*? -- (?P<inner>.*)",
        r"(?:oc|kubectl) .*?exec(?> -[nc] \S++| -\S++)*+ (?P<host>\S++).*? -- (?P<inner>.*)",
        rf"ansible .*?(?:-a ?|--args[ =])(?P<inner>{_WORD}.*)",
        r"salt(?:-ssh)? .*?\bcmd\.\w+ (?P<inner>.*)",
        r"(?P<inner>ansible|ansible-playbook|salt|salt-ssh) ",
    )
)
_LOOP: Final = re.compile(
    r"\b(?:for (?P<variable>\w+) in (?P<values>[^;]*+)|while [^;]*+); ?do;? (?P<body>.*?)(?:; ?done\b|$)"
)
_HARMLESS: Final = r"(?:sudo )?(?:tee|less|more|cat|dshbak|clubak)\b|sed (?:-e )?.?s.\^"
_FILTER: Final = re.compile(rf"(?<!\|)\|(?!\|)&? *+(?!{_HARMLESS})")
_SAVED: Final = re.compile(r"(?<![2<-])>(?!&)")
#: These print no paths below their maps.
_TABLE: Final = re.compile(r"multipathd (?!.*(?:topology|json)).*|multipath .*-v ?[01]\b.*")
_ONE_MAP: Final = re.compile(r"multipath(?> -v ?[0-9]| -\w+)*+ [\w/\"'$]|multipathd .*\b(?:map|multipath) \S")


class Command(Struct, frozen=True):
    """`subjects`: what its output has for certain. If it `is_plain`, it prints nothing else.

    `hosts`: those that it names. If it `is_remote`, it may run on others too, and `is_many` on several.
    """

    text: str = ""
    subjects: tuple[str, ...] = ()
    scope: Scope = "some"
    is_plain: bool = False
    hosts: tuple[str, ...] = ()
    is_remote: bool = False
    is_many: bool = False

    @property
    def listings(self) -> tuple[str, ...]:
        """The subjects that show LUNs."""
        return tuple(each for each in self.subjects if each in LISTINGS)

    @property
    def is_login(self) -> bool:
        """Whether it opens a shell on a host."""
        return bool(self.hosts) and not (self.text or self.is_many)


def parse(line: str, budget: Budget) -> Command:
    """Return the meaning of a command line. Raises CannotTell."""
    line = " ".join(line[:_LENGTH_LIMIT].split()).partition(" #")[0]
    if "^C" in line:
        return Command(line)
    loop = _LOOP.search(line) if "do" in line else None
    steps = re.split(r" ?(?:;|&&) ?", loop["body"] if loop else line)[:_STEPS_LIMIT]
    remotes = [(place, each) for place in range(len(steps)) if (each := _remote("; ".join(steps[place:])))]
    if not remotes:
        return _local("; ".join(steps) if loop else line)
    place, remote = remotes[0]
    inner = re.sub(r"""(["']) -\w.*""", r"\1", remote["inner"]) if remote[0].startswith("ansible") else remote["inner"]
    found = _local(inner + (line[loop.end() :] if loop else ""))
    hosts = (host for _, each in remotes for host in _hosts(each, loop, budget))
    return replace(
        found,
        is_plain=found.is_plain and not place,
        hosts=tuple(dict.fromkeys(hosts)),
        is_remote=True,
        is_many=bool(loop or remotes[1:]) or "host" not in remote.groupdict(),
    )


def _remote(command: str, hops: int = 3) -> re.Match[str] | None:
    """Return the program that runs a command on another host; the last one if it goes through several."""
    command = _bare(command)
    found = next(filter(None, (each.match(command) for each in _REMOTE)), None)
    is_hop = found and hops and command.startswith("ssh ")
    return (found and is_hop and _remote(found["inner"].lstrip("'\""), hops - 1)) or found


def _hosts(remote: re.Match[str], loop: re.Match[str] | None, budget: Budget) -> tuple[str, ...]:
    named = remote.groupdict()
    return _of_loop(named["host"], loop, budget) if "host" in named else _of_options(named.get("options", ""), budget)


def _bare(command: str) -> str:
    before = _BEFORE.match(command)
    return command[before.end() if before else 0 :]


def _local(line: str) -> Command:
    line = line.replace('-k"', "-k ").replace("-k'", "-k ")
    line = re.sub(r""" ?(?:2>&1|2> ?/dev/null|< ?/dev/null)|["']""", "", line)
    steps = [_bare(each.strip()) for each in re.split(r";|&&|\|\|", line) if each.strip()]
    asked = {step: subject for step in steps if not _SAVED.search(step) and (subject := subject_of(step))}
    listings = [step for step, subject in asked.items() if subject in LISTINGS]
    scope: Scope = "all" if listings else "some"
    if any(_FILTER.search(step) for step in listings or steps):
        scope = "filtered"
    elif listings and all(map(_TABLE.fullmatch, listings)):
        scope = "some"
    elif listings and all(map(_ONE_MAP.match, listings)):
        scope = "named"
    elif not listings and any(step.partition(" ")[0] == "multipath" for step in steps):
        scope = "changed"
    return Command("; ".join(steps), tuple(dict.fromkeys(asked.values())), scope, len(steps) == len(asked) == 1)


def _of_options(options: str, budget: Budget) -> tuple[str, ...]:
    """Return the hosts after `-w` or `-H`, without those after `-x`. Groups and files name none."""
    named = {"w": dict[str, None](), "x": dict[str, None]()}
    for option, value in re.findall(rf" -[A-Za-z]{{0,8}}?([wxH]) ?({_WORD})", options):
        for word in value.strip("'\"").split():
            if re.fullmatch(NAMES, names := re.sub(r"\w+@|:[0-9]+$", "", word)):
                named["x" if option == "x" else "w"] |= dict.fromkeys(expanded(names, budget))
            elif option == "x":
                return ()
    return tuple(host for host in named["w"] if host not in named["x"])


def _of_loop(target: str, loop: re.Match[str] | None, budget: Budget) -> tuple[str, ...]:
    """Return the hosts that the argument of ssh stands for, if they are known."""
    targets = [target := target.replace('"', "").replace("'", "")]
    if loop and loop["variable"]:
        values = re.sub(r"(?:\$\(|`)seq ([0-9]+) ([0-9]+)[)`]", r"{\1..\2}", loop["values"].replace('"', ""))
        values = re.sub(r"\{([0-9][0-9.,]*)\}", lambda found: f"[{found[1].replace('..', '-')}]", values)
        values = ",".join(values.split())
        if not re.fullmatch(NAMES, f"x{values}"):
            return ()
        variable = re.compile(rf"\$(?:{loop['variable']}\b|\{{{loop['variable']}\}})")
        targets = [variable.sub(value, target) for value in expanded(values, budget)]
    return tuple(dict.fromkeys(each for each in targets if re.fullmatch(r"\w[\w.:-]*", each)))


def expanded(names: str, budget: Budget) -> list[str]:
    """Return each host of a list such as `n[1-3,7],db1`. Raises CannotTell."""
    found: list[str] = []
    for name in re.findall(r"(?>[^,\[]++|\[[^\]]*+\])++", names):
        hosts = [""]
        for place, part in enumerate(re.split(r"[\[\]]", name[:_LENGTH_LIMIT])):
            ends = [*_numbers(part)] if place % 2 else [part]
            _limit(len(found) + len(hosts) * len(ends))
            hosts = [host + end for host in hosts for end in ends]
        found += hosts
    budget.spend(answers=len(found))
    return found


def _numbers(ranges: str) -> Iterator[str]:
    count = 0
    for first, last, step in re.findall(r"([0-9]{1,18})(?:-([0-9]{1,18})(?:/([1-9][0-9]{0,8}))?)?", ranges):
        low, high = sorted((int(first), int(last or first)))
        numbers = range(low, high + 1, int(step or 1))
        _limit(count := count + len(numbers))
        yield from (f"{number:0{len(first)}}" for number in numbers)


def _limit(hosts: int) -> None:
    if hosts > CAPTURES_LIMIT:
        raise CannotTell(f"it names more than {CAPTURES_LIMIT} hosts, which is the limit")
