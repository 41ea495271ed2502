"""Find LUNs, nodes and ports by the names that people type or paste.

An exact name always wins. A text that matches nothing is returned unchanged, so that the caller decides whether it is
an error, and adds `hint` to it.
"""

from __future__ import annotations

import ipaddress
import re
import unicodedata
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import lru_cache
from heapq import nlargest
from typing import Final

from pathfleet.errors import BadRequest, BadValue, NotFound

#: A WWID with a name of its LUN. A LUN with several names has several pairs.
LunNames = Iterable[tuple[str, str | None]]

_DEVICE: Final = re.compile(r"\A(?:/dev/(?:mapper/|disk/by-id/)?)?(?:dm-name-|dm-uuid-mpath-)?")
_LINK: Final = re.compile(r"\A(?:scsi-|wwn-|nvme-|mpath-)")
#: scsi_id writes the type of the identifier before it: 3 for NAA, 2 for EUI-64.
_IDENTIFIER: Final = re.compile(r"(?:naa\.|eui\.|0x|[23])?([0-9a-f]{16}|[0-9a-f]{24}|[0-9a-f]{32})")
_WWPN: Final = re.compile(r"(?<![0-9a-z.])(?:0x)?([0-9a-f]{2}([:-]?)(?:[0-9a-f]{2}\2){6}[0-9a-f]{2})(?![0-9a-z:])")
#: iscsiadm prints the portal group after a comma.
_PORTAL: Final = re.compile(r"(?:\[([^\]]+)\]|([^:,]+))(?::([0-9]+))?(?:,-?[0-9]+)?")
_DIGITS: Final = re.compile(r"([0-9]{1,18})")
#: What tells a part from its partner: a WWN, a number, a single letter, or the end of `ctrlA`.
_MARKS: Final = re.compile(r"0x[0-9a-f]+|[0-9]+|\b[a-z]\b|[a-d]\Z")
#: What tells the members of a series apart, such as `vms1` and `vms2`, or `san-a` and `san-b`.
_SERIAL: Final = re.compile(r"[0-9]+|(?<![a-z])[a-z](?![a-z])")
#: difflib needs a second for some thousand WWIDs, so it gets only this number of them.
_COMPARED: Final = 50


class UnknownLun(NotFound):
    """No LUN has the name `text`. A caller that knows the labels can add a hint."""

    def __init__(self, message: str, text: str = "") -> None:
        super().__init__(message)
        self.text = text


def lun(text: str, known: LunNames, *, parameter: str = "wwid") -> str:
    """Return the WWID of the LUN that a WWID, name or device path stands for. Raises BadRequest for several."""
    return luns([text], known, parameter=parameter)[0]


def luns(texts: Sequence[str], known: LunNames, *, parameter: str = "wwid") -> list[str]:
    """Return the `lun` for each text. Raises BadRequest."""
    pairs, left, meant = [*known], {*texts}, dict[str, str]()
    for form in (str, _without_device, _lun_key):
        for names in ([(wwid, wwid) for wwid, _ in pairs], pairs) if left else ():
            index = defaultdict[str, set[str]](set)
            for wwid, each in {*names}:
                if each:
                    index[form(each)].add(wwid)
            meant |= {text: _only(text, found, parameter) for text in left if (found := index.get(form(text)))}
            left -= meant.keys()
    return [meant.get(text, text) for text in texts]


def _only(text: str, wwids: set[str], parameter: str) -> str:
    if len(wwids) > 1:
        raise BadRequest({parameter: f"several LUNs have the name {text}: {', '.join(sorted(wwids))}; give the WWID"})
    return min(wwids)


def _without_device(text: str) -> str:
    return _DEVICE.sub("", text.strip())


def _lun_key(text: str) -> str:
    """Return what all spellings of a WWID or name have in common."""
    plain = _without_device(text).lower()
    found = _IDENTIFIER.fullmatch(_LINK.sub("", plain).replace(":", "").strip("/()"))
    # `nvme-db` and `db` are two aliases, but `nvme-uuid.…` and `scsi-1IET…` are links to a WWID
    return found[1] if found else re.sub(r"\A(?:scsi-(?=[0-3s].{8})|nvme-(?=uuid\.|nvme\.))", "", plain)


def name(text: str, known: Iterable[str]) -> str:
    """Return the only name that differs from the text in nothing but letter case and surrounding blanks."""
    names = {*known}
    found = [each for each in names if each.lower() == text.strip().lower()]
    return found[0] if len(found) == 1 else text


def line(text: str, parameter: str, limit: int) -> str:
    """Return a short text with single blanks and composed letters. Raises BadValue."""
    plain = unicodedata.normalize("NFC", " ".join(text.replace("\ufeff", "").split()))
    if not (0 < len(plain) <= limit and plain.isprintable()):
        raise BadValue(parameter, text, f"1 to {limit} printable characters")
    return plain


def node(text: str, known: Iterable[str]) -> str:
    """Return the only node that a host name stands for, in any letter case, with or without its domain."""
    names = {*known}
    if (same := name(text, names)) in names:
        return same
    host = text.strip().lower()
    found = [each for each in names if _short(host) == each.lower() or host == _short(each.lower())]
    return found[0] if len(found) == 1 else text


def _short(host: str) -> str:
    first = host.partition(".")[0]
    return host if first.isdecimal() else first


def part_key(text: str) -> str:
    """Return the id or name of a part of the SAN in lower case, with each WWPN as the kernel writes it."""
    return _WWPN.sub(lambda found: "0x" + re.sub("[:-]", "", found[1]), text.strip().lower())


def parts(text: str, known: Mapping[str, str | None]) -> list[str]:
    """Return the ids of all parts with this id or name. `known` has the name, if any, for each id."""
    for form in (str, part_key):
        wanted = form(text)
        if by_id := [id_ for id_ in known if form(id_) == wanted]:
            return by_id
        if by_name := [id_ for id_, name in known.items() if name and form(name) == wanted]:
            return by_name
    return []


def behind_portal(text: str, ports: Mapping[str, str]) -> list[str]:
    """Return the ids of all ports at `ADDRESS` or `ADDRESS:PORT`. `ports` has the name for each id."""
    address, port = _portal(text.strip())
    if address is None:
        return []
    places = {id_: _portal(named.rpartition("@")[2]) for id_, named in ports.items()}
    return [id_ for id_, (host, own_port) in places.items() if host == address and port in (None, own_port)]


def _portal(text: str) -> tuple[str | None, str | None]:
    found = _PORTAL.fullmatch(text)
    host, port = (found[1] or found[2], found[3]) if found else (text, None)
    try:
        return str(ipaddress.ip_address(host)), port
    except ValueError:
        return None, None


def hint(text: str, known: Iterable[str | None], key: Callable[[str], str] = part_key) -> str:
    """Return ` (did you mean NAME?)` for the most similar name, or nothing if none is similar."""
    wanted = key(text[:256])
    names = {key(name): name for name in in_order({*filter(None, known)} - {text})}
    pieces = {wanted[start : start + 3] for start in range(len(wanted))}
    likely = nlargest(_COMPARED, names, key=lambda each: sum(piece in each for piece in pieces))
    from difflib import get_close_matches  # noqa: PLC0415 - only a mistake needs it

    found = get_close_matches(wanted, likely, n=1)
    return f" (did you mean {names[found[0]]}?)" if found else ""


def hint_for_gone(text: str, known: Collection[str]) -> str:
    """Return the `hint` for something to remove that does not exist.

    Raises NotFound if it exists in another letter case or without blanks, because success would say that it is gone.
    """
    if (existing := name(text, known)) != text:
        raise NotFound(f"cannot use {text[:100]!r}, nothing was changed (did you mean {existing}?)")
    return hint(text, known)


def misspelled(text: str, known: Iterable[str]) -> str | None:
    """Return the name from which a text differs by one slip of the finger. Another number is no slip."""
    typed = text.strip().lower()
    for candidate in in_order(known):
        meant = candidate.lower()
        if _SERIAL.findall(typed) == _SERIAL.findall(meant) and _is_one_slip(typed, meant):
            return candidate
    return None


def _is_one_slip(typed: str, meant: str) -> bool:
    """Return whether at most one character is added, missing or wrong, or two neighbors are swapped."""
    while typed and typed[0] == meant[:1]:
        typed = typed[1:]
        meant = meant[1:]
    swapped = typed[:2][::-1] + typed[2:]
    return meant in (swapped, typed[1:]) or meant[1:] in (typed, typed[1:])


def part_hint(text: str, known: Iterable[str | None]) -> str:
    """Return the `hint` for an unknown part. It has the same numbers and letters, so that it is not the partner."""
    marks = _MARKS.findall(part_key(text))
    return hint(text, (other for other in known if other and _MARKS.findall(part_key(other)) == marks))


def lun_hint(text: str, known: LunNames) -> str:
    """Return the `hint` for an unknown LUN."""
    return hint(text, (each for pair in known for each in pair), _lun_key)


@lru_cache(maxsize=4096)
def natural(text: str) -> tuple[tuple[str | int, ...], str]:
    """Return a sort key that compares numbers by value: pve2 comes before pve10."""
    return tuple(int(piece) if place % 2 else piece for place, piece in enumerate(_DIGITS.split(text))), text


def in_order(names: Iterable[str]) -> list[str]:
    """Return names in `natural` order."""
    return sorted(names, key=natural)


def by_array(array: str | None, number: int | None, name: str) -> tuple[object, ...]:
    """Return the sort key for lists of LUNs: by array, then by LUN number as on the array. Unknown ones are last."""
    return not array, natural(array or ""), number is None, number or 0, natural(name)


def is_disk(text: str) -> bool:
    """Return whether a text can name a disk or partition, such as `sdc` or a link in /dev/disk."""
    return bool(re.fullmatch(r"(?i)(/dev/)?((sd|x?vd|dasd)[a-z]+[0-9]*|nvme[0-9np]+)|/dev/disk/[^\0]+", text.strip()))
