"""Find the headings that a loop, Salt or a person puts above the output of each host."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final, NamedTuple

from msgspec.structs import replace

from pathfleet.features.audit.bundle.model import CAPTURES_LIMIT, Output
from pathfleet.features.audit.outputs.commands import NAME, Command
from pathfleet.features.audit.outputs.pieces import Budget, lines_like, pieces
from pathfleet.features.audit.outputs.wrapped_search import unwrapped
from pathfleet.features.audit.sources import ssh_messages
from pathfleet.features.audit.sources.inputs import shows_luns

_STYLES_LIMIT: Final = 4
_RULE: Final = r"[-=#*~_+<>]"
_HEADING: Final = lines_like(
    rf" *+(?P<before>{_RULE}{{2,}}+ *+|[#\[] ?|h[1-6]\. )?"
    r"(?P<label>(?P<words>(?:[A-Za-z-]++ ){1,4}?)??(?i:host(?:name)?|node|server|checking|on|from|for)(?::|(?= )) *+)?"
    rf"(?:\w++@)?(?P<host>{NAME})(?: \([\w.:-]++\))?(?P<after>[\]:]| ?\.\.\.| *+{_RULE}{{2,}}+)? *+$"
    rf"(?:\n *+{_RULE}{{3,}}+ *+$)?"
)
#: These are the words of a document or of a program.
_NO_HOST: Final = re.compile(
    r"multipathd?|mpath\w*|dm-[0-9]+|sd[a-z]+[0-9]*|nvme[0-9nc]*|[0-9a-f]{16,}|[0-9]+(?:\.[0-9]+){0,2}"
    r"|(?:[in]qn|uuid|eui)\..*|before|after|outputs?|results?|examples?|notes?|code|quote|snip|cut|begin|start|end"
    r"|edit|update|std(?:out|err)|info|debug|warning|error|bash|paths?|maps?|topology|status|config(?:uration)?|done"
    r"|(?:step|case|example|lun|path|disk)[_-]?[0-9]+|lsblk|lsscsi|dmsetup|iscsi(?:adm)?|lvm2?|pvs|fc|ext[234]|x86_64"
    r"|dmesg|journal(?:ctl)?|(?:sys)?logs?|messages|kernel|iscsid"
    r"|thanks|regards|cheers|active|failed|undef|ready|faulty|ghost|running|offline|live|optimized",
    re.IGNORECASE,
)
_FIRST_LINE: Final = lines_like(
    r"(?:\S++ \(\S{8,}\)|(?!\()\S{17,}+) ?(?:dm-[0-9]|\[nvme\])|nvme-subsys[0-9]++ - NQN=|\{|#pathfleet "
    r"|(?:\w{3} [0-9]++ [0-9:]{8}|[0-9.]++) \| "
)
#: A path follows before another map begins.
_REST_OF_MAP: Final = re.compile(r"(?:(?!size=|dm-[0-9]).){0,200}?[|`]-\s*+(?P<address>[0-9]++(?::[0-9]++){3})")
#: The rest of a wrapped note, and the first line of a map.
_NEXT_MAP: Final = re.compile(r"[^<]{0,80}?dm-[0-9]")
#: Neither a signature nor a piece of a wrapped listing begins like this.
_LEAD: Final = re.compile(r"-+>|-{3}|##|\*{3}")
_REFUSAL: Final = re.compile(r"not found|need to be root|sudo: |denied")
FAILED_COMMAND: Final = lines_like(
    r" *+(?:(?:[\w/-]++: (?:(?:line )?[0-9]++: )?)?(?:/\S*/)?multipathd?: "
    r"(?:(?:command )?not found|No such|Permission)"
    r"|zsh: command not found: multipath|need to be root|sudo: (?:a password|a terminal|no tty|sorry))"
)


class _Style(NamedTuple):
    before: str
    label: str
    after: str

    @classmethod
    def of(cls, head: re.Match[str]) -> _Style:
        """Return what a heading has beside its host."""
        after = head["after"] or ("." if head["host"].endswith("..") else "")
        return cls((head["before"] or "")[:2].strip(), (head["label"] or "").strip(), after.strip()[:2])


def split(output: Output, command: Command, budget: Budget) -> Iterator[tuple[str | None, Output]]:
    """Yield each host with its output. A word in a line can be anything, so a style counts only if it repeats."""
    commonest = sorted(_candidates(output, command, budget), key=len)[-_STYLES_LIMIT:]
    counted = [(_evidence(output, heads), heads) for heads in commonest]
    evidence, best = max(counted, key=lambda pair: pair[0], default=(0, []))
    needed = 1 if command.is_many else 2
    by_number = {re.sub(r"\D", "", host): host for host in command.hosts}  # a loop can print only the number
    for heading, body in pieces(output, best if evidence >= needed else ()):
        yield by_number.get(_host(heading), _host(heading)) if heading else None, body


def _candidates(output: Output, command: Command, budget: Budget) -> list[list[re.Match[str]]]:
    """Return the lines that may be the headings of hosts, with one list for each style."""
    styles = defaultdict[_Style, list[re.Match[str]]](list)
    titles = set[_Style]()
    bare: list[re.Match[str]] = []
    known = {host.partition(".")[0] for host in command.hosts} | {*command.hosts}
    for head in _HEADING.finditer(f"\n{output.text}"):
        host, style = _host(head), _Style.of(head)
        if not any(style) and _is_numbered(head) and not _NO_HOST.fullmatch(host) and len(bare) <= CAPTURES_LIMIT:
            bare.append(head)
        if host in known or host.partition(".")[0] in known or (host.isdigit() and command.is_many):
            styles[style].append(head)
        elif _NO_HOST.fullmatch(host):
            titles.add(style)
        elif _is_likely(head, style, is_expected=command.is_many and not known):
            styles[style].append(head)
        else:
            continue
        budget.spend()
    likely = [heads for style, heads in styles.items() if command.is_many or _is_used(style, heads, titles)]
    return [*likely, bare] if _share_a_banner(bare) else likely


def last(output: Output) -> tuple[Output, str | None]:
    """Return an output without the heading at its end, and the host of that heading."""
    text, newline, line = output.text.rstrip().rpartition("\n")
    head = _HEADING.fullmatch(f"\n{line}")
    if head and _is_numbered(head) and not _NO_HOST.fullmatch(_host(head)):
        style = _Style.of(head)
        if style.before or style.after or (style.label and not head["words"]):
            return replace(output, text=text + newline), _host(head)
    return output, None


def host_in(line: str) -> str | None:
    """Return the host that a line may name as a heading."""
    head = _HEADING.fullmatch(f"\n{line}")
    return _host(head) if head and _may_name_host(head) else None


def unplaced(output: Output) -> str | None:
    """Return a complaint if the listing of one host has a line that may be the heading or the error of another."""
    text = f"\n{output.text}"
    if heading := next(_stray_headings(text), None):
        place, why = heading.start(), "this may be the heading of another host; put `=== HOST ===` above each listing"
    elif error := FAILED_COMMAND.search(text):
        place, why = error.start(), "a command has failed here, perhaps on another host"
    else:
        return None
    return output.at(output.line + text.count("\n", 0, place), why)


def _stray_headings(text: str) -> Iterator[re.Match[str]]:
    """Yield the possible headings of hosts, except one above all listings."""
    heads = [*islice(_HEADING.finditer(text), CAPTURES_LIMIT)]
    titles = {_Style.of(head) for head in heads if _NO_HOST.fullmatch(_host(head))}
    names = [head for head in filter(_may_name_host, heads) if _is_numbered(head) or _Style.of(head) not in titles]
    own = _host(names[0]) if names and not shows_luns(text[: names[0].start()]) else None
    yield from (head for head in names if _host(head) != own and not _is_note(head))
    yield from (head for head in heads if _host(head) != own and _lacks_answer(head))


def _lacks_answer(head: re.Match[str]) -> bool:
    """Return whether a line such as `--> web` has no listing below it."""
    if _NO_HOST.fullmatch(_host(head)) or head["label"]:
        return False
    if _repeats_path(head):
        return True
    return bool(_LEAD.match(head["before"] or "")) and head["host"].islower() and not _below(head).strip()


def _repeats_path(head: re.Match[str]) -> bool:
    """Return whether the next line has a path that the map above already has, so that it is of another listing."""
    path = _REST_OF_MAP.match(_next_line(head)[1:])
    above = head.string[max(head.start() - 400, 0) : head.start()].rpartition("size=")[2]
    return path is not None and f"- {path['address']} " in above


def _may_name_host(head: re.Match[str]) -> bool:
    style = _Style.of(head)
    if _NO_HOST.fullmatch(_host(head)):
        return False
    if head["words"] or style.label.lower() in ("from", "from:", "for", "on"):  # a sentence, or the head of a mail
        return _is_numbered(head) and bool(style.before or style.after)
    if _is_numbered(head):
        return any(style) and style.after != "."
    if style.before in ("[", "**", "__"):  # the markup of a forum
        return False
    is_framed = bool(style.before and style.after)
    return is_framed or style.label.endswith(":") or style.before.startswith(("<", "="))


def _is_note(head: re.Match[str]) -> bool:
    """Return whether a line is inside a map, or an arrow that points at the map above it."""
    if _REST_OF_MAP.match(unwrapped(_below(head))):
        return True
    style, below = _Style.of(head), _next_line(head)
    is_repeated = bool(_FIRST_LINE.match(below)) and head.string.find(below, 0, head.start()) >= 0
    return style.before == "<-" and not (style.after or is_repeated)


def _host(head: re.Match[str]) -> str:
    return head["host"].rstrip(".").removesuffix(".txt")


def _is_numbered(head: re.Match[str]) -> bool:
    return any(map(str.isdigit, head["host"]))


def _is_likely(head: re.Match[str], style: _Style, *, is_expected: bool) -> bool:
    """Return whether a line can be the heading of a host. One `is_expected` after a loop over unknown hosts."""
    if head["words"] or style.label.lower() in ("from", "for"):  # a sentence
        return bool(style.before or style.after) and (is_expected or _is_numbered(head))
    if style.before or style.label:
        return True
    if style.after and (_is_numbered(head) or _is_indented(head)):
        return True
    line = _next_line(head)
    return line == "\n" or _opens(head) or bool(_HEADING.match(line) or _REFUSAL.search(line))


def _is_used(style: _Style, heads: Sequence[re.Match[str]], titles: set[_Style]) -> bool:
    """Return whether lines are headings of hosts, and neither titles nor the pieces of wrapped lines."""
    if all(map(_is_numbered, heads)):
        return bool(style.before or style.label) or any(map(_opens, heads))
    if style.label:
        return True
    if _are_notes(style, heads):
        return False
    are_names = style not in titles and all(_is_numbered(each) or each["host"].islower() for each in heads)
    is_first = not heads[0].string[: heads[0].start()].strip() or _is_indented(heads[0])
    return are_names and (bool(style.before) or (is_first and any(map(_opens, heads))))


def _are_notes(style: _Style, heads: Sequence[re.Match[str]]) -> bool:
    """Return whether lines are notes, such as `<-- dead`: they have an arrow or one word, and one is inside a map."""
    if style.after or not shows_luns(heads[0].string[: heads[0].start()]):
        return False
    inside = {_host(each) for each in heads if _REST_OF_MAP.match(unwrapped(_below(each)))}
    if not inside or not all(_precedes_map(head) for head in heads if _host(head) not in inside):
        return False  # without a map below it, a line can name a silent host
    return style.before.startswith("<") or len({*map(_host, heads)}) == 1


def _precedes_map(head: re.Match[str]) -> bool:
    line = _next_line(head)
    if _FIRST_LINE.match(line) and " dm-" in line:
        return True
    is_narrow = len(line) <= len(head[0])
    return is_narrow and _Style.of(head).before == "<-" and bool(_NEXT_MAP.match(unwrapped(_below(head))))


def _share_a_banner(heads: Sequence[re.Match[str]]) -> bool:
    """Return whether a text begins with one of several names, most of which have the same words below them."""
    if not heads[1:] or heads[0].string[: heads[0].start()].strip() or len({*map(_host, heads)}) < len(heads):
        return False
    ((line, count),) = Counter(map(_next_line, heads)).most_common(1)
    return count > max(1, len(heads) // 2) and len(line) > 10 and not shows_luns(line)


def _is_indented(head: re.Match[str]) -> bool:
    return head["after"] == ":" and head.string.startswith("\n    ", head.end())


def _below(head: re.Match[str]) -> str:
    return head.string[head.end() : head.end() + 400]


def _next_line(head: re.Match[str]) -> str:
    return "\n" + _below(head).lstrip().partition("\n")[0]


def _opens(head: re.Match[str]) -> bool:
    """Return whether an answer begins below a line."""
    line = _next_line(head)
    return bool(_FIRST_LINE.match(line) or ssh_messages.ERROR.match(line))


def _evidence(output: Output, heads: Sequence[re.Match[str]]) -> int:
    """Return how many of these headings have a listing, an error or nothing below them; 0 if all have nothing."""
    bodies = [body.text for head, body in pieces(output, heads) if head]
    told = sum(shows_luns(body) or bool(ssh_messages.ERROR.search(f"\n{body}")) for body in bodies)
    if not told or all(map(_is_numbered, heads)):
        return told and len(bodies)
    return told + sum(not body.strip() or bool(_REFUSAL.search(body) and not shows_luns(body)) for body in bodies)
