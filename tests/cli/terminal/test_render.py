from __future__ import annotations

import json
import re
import sys

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from pathfleet.cli.terminal import render

TEXT = st.text(st.characters(exclude_categories=["Cs"]), max_size=40)
VALUES = st.recursive(
    st.none() | st.booleans() | st.integers(-(1 << 63), 1 << 63) | TEXT,
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(TEXT, inner, max_size=4),
    max_leaves=20,
)


@given(VALUES)
def test_yaml_is_read_back(value: object) -> None:
    text = render.yaml_text(value)
    assert yaml.safe_load(text) == value
    assert all(char.isprintable() or char == "\n" for char in text)


def test_names_with_shell_syntax_are_not_completed() -> None:
    names = ("vm-1", "vm-$(reboot)", "vm;reboot", "vm\nreboot", "vm `reboot`", "vm*", "-vm", "other")
    assert [item.value for item in render.completions(dict.fromkeys(names), "vm")] == ["vm-1"]
    assert [item.value for item in render.completions(dict.fromkeys(names), "")] == ["vm-1", "other"]


@pytest.mark.parametrize(
    "word",
    [
        "yes",
        "No",
        "NULL",
        "true",
        "1",
        "1e5",
        "0x1f",
        "-",
        "~",
        "",
        " a",
        "a: b",
        "#",
        "=",
        "2001-01-01",
        "36001e5",
        "y",
    ],
)
def test_yaml_quotes_ambiguous_strings(word: str) -> None:
    assert yaml.safe_load(render.yaml_text({word: [word]})) == {word: [word]}
    assert render.yaml_text(word).startswith("'")


def test_yaml_leaves_plain_words_plain() -> None:
    assert render.yaml_text({"maps": [{"alias": "data", "paths": [1, 2]}, []]}) == (
        "maps:\n- alias: data\n  paths:\n  - 1\n  - 2\n- []"
    )


@given(VALUES)
def test_json_is_read_back_and_has_no_control_characters(value: object) -> None:
    text = render.json_text(value)
    assert json.loads(text) == value
    assert all(char.isprintable() or char == "\n" for char in text)


@given(TEXT)
def test_cleaned_text_has_no_control_characters(text: str) -> None:
    cleaned = render.clean(text)
    assert cleaned.isprintable()
    assert len(cleaned) == len(text)


@pytest.mark.parametrize(
    ("size_bytes", "text"),
    [
        (None, "?"), (0, "0 B"), (1023, "1023 B"), (1024, "1 KiB"), (34359738368, "32 GiB"),
        (3 << 39, "1.5 TiB"), (1 << 60, "1024 PiB"),
    ],
)  # fmt: skip
def test_a_size_is_in_binary_units(size_bytes: int | None, text: str) -> None:
    assert render.size(size_bytes) == text


def drawn(heads: list[str], rows: list[list[str]], width: int | None) -> list[str]:
    lines = render.table(heads, ([(cell, "") for cell in row] for row in rows), width)
    return ["".join(text for text, _ in line).rstrip() for line in lines]


WORD = st.text("abcdef0", min_size=1, max_size=12) | st.text("abcdef0", min_size=30, max_size=130)
CELL = st.lists(WORD, max_size=4).map(" ".join)


@given(st.lists(st.lists(CELL, min_size=6, max_size=6), max_size=3), st.integers(20, 120))
def test_a_table_keeps_each_word_whole_and_only_a_single_word_exceeds_the_width(
    rows: list[list[str]], width: int
) -> None:
    lines = drawn(["PORT", "LUN", "READ MB/S", "", "SIZE", "IN USE BY"], rows, width)
    assert {word for row in rows for cell in row for word in cell.split()} <= {*" ".join(lines).split()}
    assert [line for line in lines if len(line) > width and line.split() != [line]] == []


def test_wide_columns_move_below_their_rows_and_a_pipe_keeps_them() -> None:
    heads = ["LUN", "TARGET", "SIZE", "HOLDS"]
    rows = [
        ["mail", "iqn.2001-04.com.example:storage", "8 GiB", "-"],
        ["database", "iqn.2001-04.com.example:storage", "16 GiB", "/dev/mapper/data-base-files"],
    ]
    assert drawn(heads, rows, 42) == [
        "LUN         SIZE",
        "mail       8 GiB",
        "database  16 GiB",
        "    holds: /dev/mapper/data-base-files",
        "all rows: target:",
        "      iqn.2001-04.com.example:storage",
    ]
    assert [line.split() for line in drawn(heads, rows, None)] == [" ".join(row).split() for row in (heads, *rows)]


COMMAND = "pathfleet config lun add 3600a098038314c6c6e3f4b6f4c6c5a30 --alias oracle-production-1"
ADVICE = f"the LUN is not on the allowlist, so it loses its map; run `{COMMAND}`, then `pathfleet config status`"


@pytest.mark.parametrize("err", [False, True])
@pytest.mark.parametrize("terminal", ["stdout", "stderr"])
def test_a_sentence_wraps_only_on_a_terminal(
    terminal: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, *, err: bool
) -> None:
    monkeypatch.setenv("COLUMNS", "40")
    monkeypatch.setattr(getattr(sys, terminal), "isatty", lambda: True)
    text = "cluster: cannot restart the services; run: systemctl restart pathfleet-agent pathfleet-executor"
    render.say(text, err=err)
    lines = [
        "cluster: cannot restart the services;",
        "  run:",
        "  systemctl restart pathfleet-agent pathfleet-executor",
    ]
    assert capsys.readouterr()[err].splitlines() == (lines if err == (terminal == "stderr") else [text])


@pytest.mark.parametrize("width", [40, 80, 100])
def test_no_command_is_wrapped(width: int) -> None:
    table = render.table(("NODE", "REMARK"), [[("a", ""), (ADVICE, "")]], width)
    for parts in (
        table,
        render.hanging([(ADVICE, "")], width, 4),
        [[(each, "")] for each in render.wrapped(ADVICE, width, 4)],
    ):
        lines = ["".join(text for text, _ in part).strip() for part in parts]
        assert re.findall(r"`(.*?)`", "\n".join(lines)) == [COMMAND, "pathfleet config status"]
        assert all(len(line) <= width or line == f"`{COMMAND}`," for line in lines)


def test_a_wrapped_line_keeps_its_styles() -> None:
    line = [("12:00  a LUN with a long name  ", ""), ("optimal", "green"), (" -> ", ""), ("failed", "red")]
    first, second = map(render.text_of, render.hanging(line, 42, 7))
    assert (first.plain, second.plain) == ("12:00  a LUN with a long name  optimal ->", "       failed")
    styled = [(each.plain[span.start : span.end], span.style) for each in (first, second) for span in each.spans]
    assert styled == [("optimal", "green"), ("failed", "red")]
