"""Sizes that a sentence compares."""

from pathfleet.core.text.quantities import size_texts, sizes_of

GIB = 1 << 30


def test_sizes_have_units() -> None:
    assert size_texts(32 * GIB, 64 * GIB) == ("32 GiB", "64 GiB")
    assert sizes_of({"sda": GIB, "sdb": None}) == "sda 1 GiB, sdb unknown"


def test_different_sizes_never_read_the_same() -> None:
    assert size_texts(500 * GIB, 500 * GIB + 4096) == ("500 GiB", "500 GiB + 4 KiB")
    assert sizes_of({"sda": 500 * GIB + 512, "sdb": 500 * GIB}) == "sda 500 GiB + 512 B, sdb 500 GiB"
