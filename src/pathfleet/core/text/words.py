"""Lists, plurals and short forms in sentences."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

#: Texts show this many digits of a configuration's digest, and commands accept them.
SHORT_DIGEST: Final = 8


def plural(amount: int, noun: str) -> str:
    """Return the noun for an amount: `LUN`, `LUNs`."""
    return noun if amount == 1 else f"{noun}s"


def count(number: int, noun: str) -> str:
    """Return a number and its noun: `1 LUN`, `1,200 LUNs`."""
    return f"{number:,} {plural(number, noun)}"


def and_more(more: int, before: str = " ") -> str:
    """Return the end of a list that leaves out this many: ` and 4 more`. It is empty if it leaves out none."""
    return f"{before}and {more} more" if more > 0 else ""


def first_few(words: Iterable[str], most: int, between: str = ", ", before_more: str = " ") -> str:
    """Return up to `most` words, and the number of the others: `a, b, c`, or `a, b, c and 3 more`."""
    every = [*words]
    return between.join(every[:most]) + and_more(len(every) - most, before_more)


def listed(words: Iterable[str], most: int = 3) -> str:
    """Return words as a list with up to `most` items: `a, b and c`, or `a, b and 4 more`."""
    shown = [*words]
    if len(shown) > most:
        shown = [*shown[: most - 1], f"{len(shown) - most + 1} more"]
    return " and ".join([", ".join(shown[:-1]), shown[-1]] if len(shown) > 1 else shown)


def shortened(text: str, limit: int = 200) -> str:
    """Return text with at most `limit` characters."""
    return text if len(text) <= limit else f"{text[: limit - 1]}…"
