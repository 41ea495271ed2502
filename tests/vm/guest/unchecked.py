"""Run `pathfleet` without its linter, so that invalid overrides reach multipathd."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pathfleet.cli import main
from pathfleet.core.config import render

if TYPE_CHECKING:
    from pathfleet.core.config.language.lint import Diagnostic


def nothing_found(*_: object, **__: object) -> tuple[Diagnostic, ...]:
    """Return no diagnostics."""
    return ()


if __name__ == "__main__":
    render.lint = nothing_found
    main()
