"""Find the parts of a listing of multipath by their content (libmultipath/print.c), wherever they are in a text."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import lru_cache
from sys import intern
from typing import Final, Literal

from msgspec import Struct

from pathfleet.core.maps import nvme
from pathfleet.features.audit.outputs.wrapped_search import omission, run, unwrapped, word

#: What the mark of the tree says of a group or path. Without a mark it is the last, because Markdown drops backticks.
Mark = Literal["more", "last", "none"]

_NUMBER: Final = run("0-9#", 20)
_COLON: Final = r"\n*+:\n*+"
_IN_KERNEL: Final = word("active", "failed", "undef", "n/a")
_CHECKED: Final = word(
    *("ready", "faulty", "shaky", "ghost", "i/o pending", "i/o timeout", "delayed", "disconnected", "undef", "n/a"),
    *nvme.SERVING,
    *nvme.REFUSING,
)
_STATE: Final = word("running", "offline", "unknown", "reconnecting", "n/a", *nvme.CONTROLLER_STATES)
_STATUS: Final = word("active", "enabled", "disabled", "undef", "n/a", *nvme.SERVING, *nvme.REFUSING)
_QUOTE: Final = r"""\n*+['"`\u201c\u201d\u00b4]{1,2}+"""
_QUOTED: Final = r"""[^'"`\u201c\u201d\u00b4=]{0,200}+"""
_ACCESS: Final = word("rw", "ro", "undef")
_OPEN, _CLOSE = r"\s*+\[\n*+", r"\n*+\]"
#: Each part ends with an empty group that names it. The forms with brackets are those of releases before 0.4.9.
_PART: Final = re.compile(
    r"(?=[0-9#sp\[\\])(?:"
    rf"(?<![0-9#:])(?P<address>{_NUMBER}(?:{_COLON}{_NUMBER}){{2,3}})\s++(?P<device>{run('a-zA-Z0-9_!/-', 32)})"
    rf"(?:\s++{_NUMBER}{_COLON}{_NUMBER}\s*+|\s++)"
    rf"(?:(?P<kernel>{_IN_KERNEL})\s++(?P<checked>{_CHECKED})"
    rf"(?:\s++(?P<state>{_STATE})|(?=\n++(?![a-z]{{1,7}}\s)))"
    rf"|{_OPEN}(?P<old_kernel>{_IN_KERNEL})\s*+\]{_OPEN}(?P<old_checked>{_CHECKED})\s*+\])(?P<path>)"
    rf"|{word('policy=')}{_QUOTE}(?P<policy>{_QUOTED}){_QUOTE}"
    rf"\s*+{word('prio=')}\n*+(?P<priority>{run('0-9a-z/-', 10)})"
    rf"\s++{word('status=')}\n*+(?P<status>{_STATUS}|[a-z]{{2,16}}+(?=\n[|` ]))(?P<group>)"
    rf"|{word('size=')}\n*+(?P<size>{run('0-9.,A-Za-z', 24)})\s++(?:[KMGTP]i?B? )?"
    rf"{word('features=')}{_QUOTE}(?P<features>{_QUOTED}){_QUOTE}"
    rf"\s*+{word('hwhandler=')}{_QUOTE}(?P<handler>{_QUOTED}){_QUOTE}(?:\s*+{word('wp=')}\n*+(?P<access>{_ACCESS}))?"
    r"(?P<properties>)"
    # damaged lines that hold no state of a path
    r"|size=(?P<loose_size>[0-9][\w.]{0,20}+) (?=features=|hwhandler=|wp=)"
    r"(?P<rest>(?>[^\n|+:.]|\n(?=features=|hwhandler=|wp=)){0,300}+)(?=\n)(?P<loose_properties>)"
    r"|policy=(?P<loose_policy>[\w '-]{1,40}+)(?:= ?(?P<loose_priority>[0-9]{1,9}+))?"
    r"(?: status=(?P<loose_status>\w++))?"
    r"(?=\n[|` ]{0,5}- )(?P<loose_group>)"
    r"|\[size=(?P<old_size>[^\]\[]{1,24}+)\]\s*+\[features=(?P<old_features>[^\]\[]{0,200}+)\]"
    rf"\s*+\[hwhandler=(?P<old_handler>[^\]\[]{{0,80}}+)\](?:{_OPEN}(?P<old_access>{_ACCESS}){_CLOSE})?"
    r"(?P<old_properties>)"
    rf"|\\{{1,2}}_\s*+(?P<selector>[a-z-]{{1,30}}+\s++0)(?:{_OPEN}prio=(?P<old_priority>-?[0-9]{{1,10}})\])?"
    rf"{_OPEN}(?P<old_status>{_STATUS}){_CLOSE}(?P<old_group>))"
)
_PLAIN_GROUP: Final = r"-\+- policy='[\w -]{0,80}+' prio=[0-9]{1,9}+ status=(?:active|enabled)\n"
_PLAIN_PATH: Final = (
    r"- [0-9]++:[0-9]++:[0-9]++:[0-9]++ ++sd[a-z]++ ++[0-9]++:[0-9]++"
    r" ++(?:active|failed) ++(?:ready|ghost|faulty|undef) ++(?:running|offline)\n"
)
#: A whole map of SCSI disks, exactly as multipath prints it.
PLAIN: Final = re.compile(
    r"(?P<name>[\w.-]++)(?: \((?P<wwid>[\w.-]++)\))? (?P<dm>dm-[0-9]++) (?P<vendor>[\w -]++),(?P<product>[\w -]*+)\n"
    r"size=(?P<size>[\w.]++) features='(?P<features>[\w ]*+)' hwhandler='(?P<handler>[\w ]*+)' wp=(?P<access>r[wo])\n"
    rf"(?P<groups>(?>\|{_PLAIN_GROUP}(?>\| \|{_PLAIN_PATH})*+\| `{_PLAIN_PATH})*+"
    rf"`{_PLAIN_GROUP}(?>  \|{_PLAIN_PATH})*+  `{_PLAIN_PATH})\s*+"
)
_DEVICE: Final = (
    rf"{word('dm-')}\n*+{run('0-9', 8)}(?![\w:])|{word('[nvme]:')}\n*+{word('nvme')}\n*+{run('0-9n', 16)}(?!\w)"
)
_HEAD: Final = re.compile(
    rf"\((?P<wwid>[^()]{{1,200}}+)\)\s*+(?P<dm>{_DEVICE}|{word('undef')})"
    rf"|(?<!\S)(?P<bare>{_DEVICE}|undef(?= [^,\n]{{0,8}},))"
)
#: A first line without the device, as before release 0.4.7.
_OLD_HEAD: Final = re.compile(r"(?:\((?P<wwid>[^()\s]{8,200}+)\)|(?<=[0-9a-f]{16})(?!\S))(?P<dm>)(?P<bare>)")
_HEX: Final = r"(?:\n*+[0-9a-f])"
_WWID: Final = re.compile(
    rf"(?:3\n*+6{_HEX}{{31}}|2{_HEX}{{32}}|[23]{_HEX}{{16}}|{word('eui.', 'uuid.', 'nvme.')}[0-9a-f\n-]++)\Z"
)
_NAME: Final = re.compile(
    r"(?:^(?:[a-z]*+: )?((?:\w[\w.-]*+ ){1,4}(?!mpath)\w[\w.-]*+)|(<[\w -]++>|[^\s`'\"*>#$][^\s`'\">#$]*+))\Z",
    re.MULTILINE,
)
#: An alias with the signs of a prompt, if it fills its line and has nothing else of one.
_ODD_NAME: Final = re.compile(r"^(?:<\S++|\w[\w.-]*+[#$][\w.#$-]*+)\Z", re.MULTILINE)
#: No first line of a map is longer, and no mark of the tree.
_HEAD_LIMIT, _MARK_LIMIT = 600, 24
_MARK: Final = re.compile(r"""(?>[|\u2502\u00a6`'"\u00b4\u2514\u251c\\_+.,*\u2500\u252c\u2013\u2014-]|\s)*+""")
_MESSAGE: Final = re.compile(
    r"^(?:(?:\w{3} [0-9]+ [0-9:]{8}|[0-9]+\.[0-9]+) \||(?:sd[a-z]+|nvme\w+|dm-[0-9]+): |/etc/multipath\S* line "
    r"|\[sudo\]|=====|uuid hcil |(?:\w\S* )?[0-9#:]{7,} \S+ [0-9]+:[0-9]+ -?[0-9]+ )"  # the list of paths of `-v3`
    r"(?![^\n]*?(?:[|`]- [0-9#]|policy='|size=))[^\n]*+",
    re.MULTILINE,
)
#: The tables of multipathd, up to a row with a failure.
_TABLE: Final = re.compile(
    r"^(?:[\w/]++ ){0,12}?(?:dev_t|dm_st|chk_st|sysfs)\b[^\n]{0,200}+"
    r"(?>\n(?![^\n]*?(?:fa[iu]l|[|`]-|=|\) ?dm-))[^\n]++)*+",
    re.MULTILINE,
)
#: A line that talks about a listing.
_SENTENCE: Final = re.compile(
    r"^(?=.*?\b(?:[Tt]he|[Tt]his|is|are|be|and|as|in|of|[Ww]e|I) )"
    r"(?!.*?(?:[0-9#]:[0-9#]|='|[|`]-|\) dm-)).++",
    re.MULTILINE,
)
#: What only a listing has, and what may be a piece of a path inside one.
_PIECE: Final = re.compile(
    r"size=[0-9]|features=|hwhandler=|policy=|prio=-?[0-9]|status=(?:act|ena|dis|und)|wp=r"
    r"|[|`]-\+-|[|`\\][_-] ?[0-9#]{1,5}(?::|$)"
    r"|(?:active|failed|undef)[ \]\[]{1,3}(?:ready|faulty|ghost|shaky|undef|i/o)"
    r"|[0-9#]:[0-9#]{1,8} \[?(?:active|failed|n/a)"
    r"|dm-[0-9]{1,8} [\w#]{0,8} ?,|\[nvme\]:"
    r"|(?:ready|faulty|ghost) (?:running|offline)|\A\s*+(?:running|offline)$|^[|` ]{1,5}-[+-]{0,2}$",
    re.MULTILINE,
)
_PIECE_INSIDE: Final = re.compile(
    r"[0-9#]:[0-9#]{1,8}:[0-9#]{1,8}:|sd[a-z]{1,4} [0-9]{1,4}:"
    r"|\n[|` ]{1,5}-(?!-)|\n.{0,200}?\b(?:faulty|failed|offline)\b"
)
_BEGUN: Final = re.compile(r"\s*+(?:[\w.-]++(?: ?\([\w .-]*+\)?)?(?: ?(?:d|dm|dm-|\[[\w\]:]*+))?|[|` +-]++)")
_BEGUN_SURELY: Final = re.compile(
    r"^(?:\S++ \()?(?:3[0-9a-f]{6}|eui\.|uuid\.)\S*+(?: \S{1,3})?$|^mpath\w{1,4}(?: \(\w*+)?$", re.MULTILINE
)
_FAREWELL: Final = re.compile(r"\s*+(?:thanks?|thx|regards|cheers|exit|logout|ok)\W*+", re.IGNORECASE)


class Head(Struct, frozen=True, gc=False):
    """The first line of a map, from `start` to the `end` of `dm` in a text. `dm` is `undef` in a dry run."""

    name: str
    wwid: str
    dm: str
    vendor: str
    product: str
    start: int
    end: int

    @property
    def is_native(self) -> bool:
        """Whether it is an NVMe namespace whose paths the kernel handles."""
        return self.dm.startswith("nvme")


def parts(text: str) -> Iterator[re.Match[str]]:
    """Yield the properties of maps, the groups and the paths. `lastgroup` tells which."""
    return _PART.finditer(text)


def without_messages(text: str) -> str:
    """Return a text of the same length and lines, with spaces for the messages of multipath."""
    return _MESSAGE.sub(lambda found: " " * len(found[0]), text)


def head(text: str, *, is_sure: bool) -> Head | None:
    """Return the first line of a map at the end of a text. It `is_sure` to be there if the properties follow."""
    quiet = without_messages(text).rstrip()
    return _head(quiet, is_sure=is_sure) or (_head(text.rstrip(), is_sure=True) if is_sure else None)


def _head(text: str, *, is_sure: bool) -> Head | None:
    first = max(len(text) - _HEAD_LIMIT, 0)
    anchors = [*_HEAD.finditer(text, first)] or ([*_OLD_HEAD.finditer(text, first)] if is_sure else [])
    if not anchors:
        return None
    anchor = anchors[-1]
    before, after = text[first : anchor.start()].rstrip(), text[anchor.end() :].strip()
    named = (_ODD_NAME if anchor["wwid"] else _WWID).search(before) or _NAME.search(before)
    if named is None:
        return None
    name = unwrapped(named[named.lastindex or 0])
    wwid = unwrapped(anchor["wwid"] or name)
    vendor, comma, product = after.partition(",")
    is_likely = _WWID.fullmatch(wwid) or (comma and re.fullmatch(r"[\w#]{1,8} ?", vendor))
    if not is_sure and (not is_likely or anchor["bare"] == "undef" or _WWID.match(after.partition("\n")[0])):
        return None
    if not comma and len(vendor) > 8:  # a note after a map without paths
        vendor = ""
    dm = unwrapped(anchor["dm"] or anchor["bare"]).removeprefix("[nvme]:")
    product = re.split(r" ?(?:<|\*\*| #| {3})", " ".join(product.split("\n")[:2]))[0]
    name, wwid, dm, vendor, product = map(intern, (name, wwid, dm, unwrapped(vendor).strip(), product.strip()[:80]))
    return Head(name, wwid, dm, vendor, product, first + named.start(), anchor.end())


def marked(text: str) -> tuple[str, Mark]:
    """Return the text before a group or path without the mark of the tree, and what that says."""
    if len(text) <= _MARK_LIMIT:
        return _marked(text)
    rest, mark = _marked(text[-_MARK_LIMIT:])
    return text[:-_MARK_LIMIT] + rest, mark


@lru_cache(maxsize=256)
def _marked(text: str) -> tuple[str, Mark]:
    drawn = _MARK.match(text[::-1])
    start = len(text) - (drawn.end() if drawn else 0)
    # dots may stand for an omission, and two marks for a line that has lost its words
    own = re.search(
        r"(?:[|\u2502]\s*+)?(?:[^\s.]\s*+)??[-\u2500\u2013\u2014][-+\u2500\u252c\u2013\u2014\s]*+\Z|\\*+_\s*+\Z",
        text[start:],
    )
    if own is None:
        return text.rstrip(), "none"
    branch = re.split(r"[-\u2500\u2013\u2014_]", unwrapped(own[0]))[0][-1:]
    mark: Mark = "none" if branch in " \\" else "more" if branch in "|\u2502\u00a6\u251c" else "last"
    return text[: start + own.start()].rstrip(), mark


def suspect(text: str, *, inside: bool) -> tuple[int, str] | None:
    """Return where and why a text between the parts may hide some. Less is enough `inside` a map."""
    text = _TABLE.sub(lambda found: re.sub(".", " ", found[0]), without_messages(text))
    if (place := omission(text, inside=inside)) is not None:
        return place, "lines are left out"
    text = text if inside else _SENTENCE.sub(lambda found: " " * len(found[0]), text)
    if found := _PIECE.search(text) or (inside and _PIECE_INSIDE.search(text)) or _BEGUN_SURELY.search(text):
        return found.end() - 1, "a line is cut off, damaged or out of place"
    if "\n" in text and (_PIECE.search(unwrapped(text)) or _PIECE.search(text.replace("\n", " "))):
        return len(text) - len(text.lstrip()), "a line is cut off, damaged or out of place"
    return None


def is_begun(text: str) -> bool:
    """Return whether the text after the last map may be the start of another."""
    return bool(
        text[-1:] != "\n" and text.strip() and _BEGUN.fullmatch(unwrapped(text)) and not _FAREWELL.fullmatch(text)
    )
