"""Only lines that stop or hang multipathd count as fatal."""

from __future__ import annotations

import ctypes

import pytest

from pathfleet.core.config.language import ere, fatal
from pathfleet.core.config.node_setup import DropIns, Seen

MAIN, DROP_IN = "/etc/multipath.conf", "/etc/multipath/conf.d/site.conf"
ZERO, FIVE = (f"defaults {{\n polling_interval {value}\n}}\n" for value in (0, 5))
UNCLOSED = 'blacklist {\n devnode "^(sd[a"\n}\n'
NO_WWID = "multipaths {\n multipath {\n alias x\n }\n}\n"


@pytest.mark.parametrize(
    ("path", "text", "version", "effect"),
    [
        (MAIN, FIVE + ZERO, "0.11.1", "line 5: polling_interval '0' stops"),
        (DROP_IN, ZERO.replace("0", "abc"), "0.11.1", "line 2: polling_interval 'abc' hangs"),
        (MAIN, UNCLOSED, "0.9.4", "line 2: the invalid pattern devnode '^(sd[a' stops"),
        (MAIN, NO_WWID, "0.8.5", "line 2: a multipath section without a wwid stops"),
        (MAIN, NO_WWID, "0.9.4", None),
        (MAIN, ZERO, "0.9.4", None),
        (MAIN, ZERO + FIVE, "0.11.1", None),
        (MAIN, ZERO.replace("0", "120"), "0.11.1", None),
        (MAIN, "defaults {\n no_path_retry often\n unknown 1\n", "0.11.1", None),
        (MAIN, 'blacklist {\n devnode "(sd)\\1"\n}\n', "0.11.1", None),
        (DROP_IN, UNCLOSED, "0.11.1", None),
    ],
)
def test_a_line_is_fatal_by_file_and_release(path: str, text: str, version: str, effect: str | None) -> None:
    found = fatal.lines(Seen({}, earlier=(text,), paths=(path,)), DropIns(), version)
    assert found == ([f"{path}, {effect} multipathd"] if effect else [])


def test_only_the_last_polling_interval_counts() -> None:
    assert fatal.lines(Seen({}, earlier=(ZERO,)), DropIns(FIVE), "0.11.1") == []
    assert fatal.lines(Seen({}, later=(ZERO,)), DropIns(FIVE), "0.11.1")


@pytest.mark.parametrize("pattern", ["*", "^*", "a|+", "{1}", "a{3,2}", "(a", "a\\", "[a", "[z-a]", "[[:no:]]"])
def test_the_c_library_rejects_what_is_invalid(pattern: str) -> None:
    extended = 1
    assert ere.is_invalid(pattern)
    assert ctypes.CDLL(None).regcomp(ctypes.create_string_buffer(1024), pattern.encode(), extended) != 0
