"""Files as editors save them, and files beyond the limits."""

import tomllib

import pytest

from pathfleet import saved

TEXT = 'node = "é"\n# note\n'


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
def test_encoding_and_line_ends_do_not_matter(encoding):
    for end in ("\n", "\r\n", "\r\r\n", "\r"):
        assert saved.decoded(TEXT.replace("\n", end).encode(encoding), "file") == TEXT


def test_another_encoding_is_refused_with_its_line():
    with pytest.raises(saved.Unreadable, match="file, line 2: invalid UTF-8"):
        saved.decoded(b"a\n\xe9", "file")


def test_a_file_is_read_up_to_its_limit(tmp_path):
    (tmp_path / "file").write_text("1234")
    assert saved.read_text(tmp_path / "file", 4) == "1234"
    with pytest.raises(saved.Unreadable, match="more than 4 bytes"):
        saved.read_text("/dev/zero", 4)


_COSTLY = {
    "nested": "x = " + "[" * 5000,
    "parts": "a." * 20_000 + "a = 1",
    "a key": "[" + '"=" . ' * 20_000 + "a]",
    "digits": "x = " + "1" * 5000,
    "tables": "[[a]]\n" * 200_001,
    "201C": "x = \u201ca\u201d",
}


@pytest.mark.parametrize("reason", _COSTLY)
def test_toml_is_refused_with_the_reason(reason):
    with pytest.raises(saved.Unreadable, match=reason):
        saved.toml(_COSTLY[reason])


def test_dots_in_values_and_comments_are_not_parts_of_a_key():
    dots = "a." * 20
    text = f"# it's {dots}\na = \"\\\"{dots}\"\nb = '''\n'{dots}''''\nc = [{'1.5, ' * 20}]\n"
    assert saved.toml(text) == tomllib.loads(text)
