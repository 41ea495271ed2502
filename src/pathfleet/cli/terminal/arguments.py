"""Types of arguments that several commands share."""

from __future__ import annotations

import click

from pathfleet.core.text import quantities


class Comment(click.ParamType[str]):
    """A comment of limited length."""

    name = "text"

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> str:
        """Return the comment. Fails with a usage error."""
        from pathfleet.cluster.config.author import COMMENT_LIMIT  # noqa: PLC0415 - commands without a comment start faster

        text = str(value)
        if len(text) > COMMENT_LIMIT:
            self.fail(f"it has {len(text)} characters; the limit is {COMMENT_LIMIT}", param, ctx)
        if not is_text(text):
            self.fail("it is not valid UTF-8", param, ctx)
        return text


class Duration(click.ParamType[int]):
    """A duration in seconds."""

    name = "duration"

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """Return the seconds. Fails with a usage error."""
        text = str(value).strip()
        seconds = quantities.duration(f"{text}s" if text.isdecimal() else text)
        if seconds is None:
            self.fail(f"{text[:80]!r}: write a duration such as 30s, 15min or 2h", param, ctx)
        return seconds


def is_text(argument: str) -> bool:
    """Check whether all bytes of an argument could be decoded."""
    return argument.encode(errors="replace").decode() == argument
