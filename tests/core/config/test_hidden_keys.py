"""Reservation keys leave a multipath.conf, and return to the same LUNs."""

import pytest

from pathfleet.core.config.hidden_keys import hidden, restored


def entries(**keys):
    luns = "".join(f"multipath {{\nreservation_key {key}\nwwid {wwid}\n}}\n" for wwid, key in keys.items())
    return f"multipaths {{\n{luns}}}\n"


@pytest.mark.parametrize(
    ("line", "shown"),
    [
        ("reservation_key 0xAb1", "reservation_key hidden"),
        ('\treservation_key\t"0x1:aptpl" # ours', '\treservation_key\t"hidden:aptpl" # ours'),
        ("reservation_key 4711", "reservation_key hidden"),
        ("reservation_key c0ffee", "reservation_key hidden"),
        ("reservation_key x1f:aptpl", "reservation_key hidden:aptpl"),
        ('reservation_key "DEADBEEF" ! ours', 'reservation_key "hidden" ! ours'),
        ("# reservation_key added for fencing", "# reservation_key added for fencing"),
        (
            "# Reservation key: 0x1, before: reservation_key=0x2",
            "# Reservation key: hidden, before: reservation_key=hidden",
        ),
        ("reservation_key file", "reservation_key file"),
        ("# reservation_key is set on each node", "# reservation_key is set on each node"),
    ],
)
def test_a_key_is_hidden_and_comes_back(line, shown):
    text = f"defaults {{\n{line}\n}}\n"
    assert hidden(text) == f"defaults {{\n{shown}\n}}\n"
    assert restored(hidden(text), text) == (text, [])


def test_a_key_follows_its_lun():
    assert restored(entries(b="hidden", a="hidden"), entries(a="0x1", b="0x2")) == (entries(b="0x2", a="0x1"), [])


def test_a_lun_never_gets_the_key_of_another_one():
    text, lacking = restored(entries(c="hidden"), entries(a="0x1"))
    assert (text.split("\n")[2], lacking) == ("#reservation_key hidden", [3])
