"""The kinds of values in multipath.conf(5): what multipathd accepts, and which spellings have the same meaning."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config.language.ere import why_refused

INT_MAX = 2**31 - 1
UINT_MAX = 2**32 - 1

_WHOLE = re.compile(r"0|-?[1-9][0-9]{0,9}")
_MODE = re.compile(r"0?[0-7]{1,3}")
_KEY = re.compile(r"(?:0x)?(?!0+(?::|$))[0-9a-f]{1,16}(?::aptpl)?", re.IGNORECASE)
_REGEX_HARM = "multipathd ignores the line, or rejects the file and does not start"


class Kind(Struct, frozen=True):
    """The values of a keyword: `words`, numbers from `least` to `most`, or texts of a `form`.

    A text must match `pattern`, or `check` returns why it is rejected. `spellings` maps a value to the one that
    multipathd prints for it; `spell` does the same where a table cannot. `harm` is the effect of a bad value.
    """

    words: tuple[str, ...] = ()
    least: int | None = None
    most: int | None = None
    unit: str | None = None
    pattern: str | None = None
    form: str | None = None
    check: Callable[[str], str | None] | None = None
    spellings: Mapping[str, str] = {}
    spell: Callable[[str], str] = str
    harm: str = "multipathd ignores the line, before 0.8.8 often the whole file"

    @property
    def allowed(self) -> str:
        """The accepted values, for people."""
        choices = [f"`{word}`" for word in self.words]
        if self.least is not None:
            choices.append(f"a number from {self.least} to {self.most}" + (f" {self.unit}" if self.unit else ""))
        return ", ".join([*choices, self.form] if self.form else choices)

    def within(self, least: int, most: int) -> Kind:
        """Return this kind with a smaller range of numbers."""
        return replace(self, least=least, most=most)

    def canonical(self, value: str) -> str:
        """Return the spelling that multipathd prints, so that values with the same meaning are equal."""
        return self.spellings.get(value) or self.spell(value)

    def why_not(self, value: str, *, exact: bool = False) -> str | None:
        """Return why a value is rejected, None if it is not. `exact`: accept no other spellings."""
        if value in self.words or (value in self.spellings and not exact):
            return None
        if self.check is not None:
            return self.check(value)
        if self.pattern is not None:
            return None if re.fullmatch(self.pattern, value) else "wrong form"
        if self.least is None or self.most is None:
            return near(value, self.words) or "unknown word"
        if not _WHOLE.fullmatch(value):
            return near(value, self.words) or "not a whole number"
        return None if self.least <= int(value) <= self.most else "out of range"


def near(value: str, allowed: tuple[str, ...]) -> str | None:
    """Return a question for the most similar word, None if no word is similar."""
    from difflib import get_close_matches  # noqa: PLC0415 - only a mistake needs it

    found = get_close_matches(value[:80].lower(), allowed, n=1)
    return f"did you mean {found[0]}?" if found else None


def words(*allowed: str, spellings: Mapping[str, str] = {}) -> Kind:
    """Return the kind of value that is one of these words."""
    return Kind(allowed, spellings=spellings)


def whole(
    least: int, most: int = INT_MAX, *others: str, unit: str | None = None, spellings: Mapping[str, str] = {}
) -> Kind:
    """Return the kind of value that is a whole number or one of the `others`."""
    return Kind(others, least, most, unit, spellings=spellings)


def off_or(unit: str) -> Kind:
    """Return the kind of value that is a number from 1, or `no`; 0 also means `no`."""
    return whole(1, INT_MAX, "no", unit=unit, spellings={"0": "no"})


def matching(pattern: str, form: str, *others: str, spell: Callable[[str], str] = str) -> Kind:
    """Return the kind of value that matches a pattern as a whole, or is one of the `others`."""
    return Kind(others, pattern=pattern, form=form, spell=spell)


def counted(at: int, *names: str) -> Kind:
    """Return the kind of value with a count of its arguments: `NAME COUNT …` (`at` 1) or `COUNT …` (`at` 0)."""
    form = '"NAME COUNT ARGUMENTS…"' if at else '"COUNT ARGUMENTS…"'

    def why_not(value: str) -> str | None:
        parts = value.split()
        if len(parts) <= at or not re.fullmatch(r"[0-9]{1,3}", parts[at]):
            return f"the count of its arguments is missing in {form}"
        if int(parts[at]) != len(parts) - at - 1:
            return f"the count is {parts[at]}, but {len(parts) - at - 1} arguments follow"
        name = parts[0] if at else parts[1] if len(parts) > 1 else None
        if not names or name is None or name in names:
            return None
        return near(name, names) or f"{name!r} is unknown"

    about = f" with one of {', '.join(names)}" if names else ""
    return Kind(form=form + about, check=why_not, spell=lambda value: " ".join(value.split()))


def _why_no_pattern(value: str) -> str | None:
    return "only a blacklist pattern may start with !" if value.startswith("!") else why_refused(value)


def _spell_key(value: str) -> str:
    key, colon, flags = value.lower().partition(":")
    return f"{int(key, 16):#x}{colon}{flags}" if _KEY.fullmatch(value) else value


def _spell_owner(value: str) -> str:
    """Return the number in octal, as multipathd prints it (libmultipath/dict.c)."""
    if value == "root":
        return "00"
    return f"0{int(value):o}" if _WHOLE.fullmatch(value) else value


def _spell_mode(value: str) -> str:
    return f"0{int(value, 8):o}" if _MODE.fullmatch(value) else value


_ANY_PATTERN = "a POSIX extended regular expression (`.*` matches everything)"

YES_NO = words("yes", "no", spellings={"1": "yes", "0": "no"})
COUNT = whole(0)
OFF_OR_SECONDS = whole(1, INT_MAX, "0", "off", unit="seconds")
NO_PATH_RETRY = whole(1, INT_MAX, "fail", "queue", unit="checks", spellings={"0": "fail"})
DEV_LOSS = whole(
    1, UINT_MAX, "infinity", unit="seconds", spellings={str(INT_MAX): "infinity", str(UINT_MAX): "infinity"}
)
FAILBACK = whole(1, INT_MAX, "immediate", "manual", "followover", unit="seconds")
REGEX = Kind(form=_ANY_PATTERN, check=_why_no_pattern, harm=_REGEX_HARM)
BLACKLIST_REGEX = Kind(form=_ANY_PATTERN, check=lambda value: why_refused(value.removeprefix("!")), harm=_REGEX_HARM)
MODE = matching(_MODE.pattern, "three octal digits", spell=_spell_mode)
RESERVATION_KEY = matching(
    f"(?i:{_KEY.pattern})",
    "1 to 16 hexadecimal digits, not all 0, with an optional `:aptpl`",
    "file",
    spell=_spell_key,
)
#: Only numbers: a node ignores a name that it does not have.
OWNER = Kind(("root",), 0, UINT_MAX, spell=_spell_owner)
UID_ATTRIBUTES = matching(r"[a-z]+:[A-Za-z0-9_]+(?: +[a-z]+:[A-Za-z0-9_]+)*", '"TYPE:ATTRIBUTE TYPE:ATTRIBUTE…"')
#: device-mapper changes names with other characters, and /dev/mapper has `control`, `.` and `..` already.
ALIAS = matching(
    r"(?!(?:control|\.{1,2})$)[A-Za-z0-9#+:=@_.\-]{1,127}",
    "1 to 127 of the characters A-Z a-z 0-9 # + - . : = @ _, but not `control`, `.` or `..`",
)
GRAPHIC = matching(r"[!-~]{1,1000}", "one word of ASCII characters")
PATHNAME = matching(r"/[ -~]{0,999}", "an absolute path")
TEXT = matching(r"[ -~]{0,1000}", "a text of ASCII characters")
NO_SLASH = matching(r"[ -.0-~]{0,1000}", "a text of ASCII characters without /")
