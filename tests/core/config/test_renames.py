from __future__ import annotations

import re

import msgspec
import pytest

from pathfleet.core.config.renames import PATTERN, Rename, decode, encode, read, with_more

KNOWN = {"pve1": {"W1": ("mpatha", "db"), "W2": ("mpathb", "web")}, "pve2": {"W1": ("mpathc", "db")}}


def test_confirmed_renames_survive_encoding() -> None:
    assert decode(encode(KNOWN)) == {
        "pve1": {"W1": ("mpatha", "db"), "W2": ("mpathb", "web")},
        "pve2": {"W1": ("mpathc", "db")},
    }


@pytest.mark.parametrize("content", [None, b"", b"{", b"\xff", b'[{"nodes":1}]'])
def test_invalid_file_allows_no_rename(content: bytes | None) -> None:
    assert decode(content) == {}


def test_rename_text_may_have_a_slash_in_the_wwid() -> None:
    text = "pve1/1ATA/x 1/mpatha/db"
    assert re.fullmatch(PATTERN, text)
    assert read(text) == Rename("pve1", "1ATA/x 1", "mpatha", "db")


def test_rename_to_an_old_alias_is_removed() -> None:
    more = [Rename("pve2", "W2", "mpathx", "new")]
    assert with_more(KNOWN, more, {"W1": "db", "W2": "new"}) == {
        "pve1": {"W1": ("mpatha", "db")},
        "pve2": {"W1": ("mpathc", "db"), "W2": ("mpathx", "new")},
    }


def test_thousand_luns_on_64_nodes_fit_into_the_file() -> None:
    names = {f"3600a098038314c6c6e3f4b6f4c{number:06}": (f"mpath{number}", f"vm-{number}") for number in range(1000)}
    assert len(encode({f"pve{number}": names for number in range(64)})) < 200_000


def test_small_file_with_millions_of_names_is_invalid() -> None:
    nodes, names = [f"{number}" for number in range(2000)], {f"{number}": ("a", "b") for number in range(2000)}
    content = msgspec.json.encode([{"nodes": nodes, "names": names}])
    assert len(content) < 50_000
    assert decode(content) == {}
