"""What is left of a message for a service with a limit."""

import pytest

from pathfleet.core.alerts.text.length import Outline, cut, shortened_to

NOTE = "Shortened; see `pathfleet status`."
LINK = "https://pathfleet.example.com"
SUMMARY = "error: no path\nwarning: half the paths\n  y5c  Switch 1 is down\n  m6p  Port 2 is down"
SWITCH = "y5c  Switch 1 is down.\nCheck its power, its log, and the cables of its uplinks."
PORT = "m6p  Port 2 is down.\nCheck its cable, its transceiver, and its port at the switch."
TEXT = f"{SUMMARY}\n\nDetails:\n\n{SWITCH}\n\n{PORT}\n\n{LINK}\n"


def within(limit, text, outline=None):
    return shortened_to(text, lambda form: len(form) <= limit, outline)


@pytest.mark.parametrize(("length", "line"), [(7, "no path"), (6, "no pa…"), (4, "no…"), (1, "…")])
def test_a_line_is_cut_only_if_it_is_too_long(length, line):
    assert cut("no path", length) == line


def test_details_go_first_then_the_milder_causes_and_harm():
    forms = [TEXT]
    for _ in range(6):
        forms.append(within(len(forms[-1]) - 1, TEXT, Outline(1)))
    assert forms[1:] == [
        f"{SUMMARY}\n\nDetails:\n\n{SWITCH}\n\n{NOTE}\n{LINK}",
        f"{SUMMARY}\n{NOTE}\n{LINK}",
        f"error: no path\nwarning: half the paths\n  y5c  Switch 1 is down\n{NOTE}\n{LINK}",
        f"error: no path\n  y5c  Switch 1 is down\n{NOTE}\n{LINK}",
        f"error: no path\n  y5c  Switch 1 is down\n{LINK}",
        f"error: no path\n  y5c  Switch 1 is…\n{LINK}",
    ]


@pytest.mark.parametrize(
    ("text", "limit", "left"),
    [
        pytest.param(TEXT, 999, TEXT, id="all"),
        pytest.param(TEXT, 30, LINK, id="the link"),
        pytest.param(TEXT, 20, "error: no path", id="the worst harm"),
        pytest.param(TEXT, 1, "…", id="nothing"),
        pytest.param(f"{SWITCH}\n\n{PORT}", 99, f"y5c  Switch 1 is down.\nm6p  Port 2 is down.\n{NOTE}", id="titles"),
        pytest.param(f"a\n{'b' * 500}", 499, f"a\n{'b' * 399}…\n{NOTE}", id="each line of a single paragraph"),
        pytest.param(LINK, 10, "https://p…", id="a text that is only a link"),
    ],
)
def test_a_service_gets_as_much_as_fits(text, limit, left):
    assert within(limit, text) == left


@pytest.mark.parametrize(
    ("limit", "left"),
    [
        pytest.param(300, f"harm\n\nDetails:\n\n{SWITCH} Check VM 1.\n\n{NOTE}", id="in their paragraph"),
        pytest.param(100, f"harm\nI/O failed. Check VM 1.\n{NOTE}", id="after the harm"),
    ],
)
def test_the_users_of_failed_io_are_named_once(limit, left):
    text = f"harm\n\nDetails:\n\n{SWITCH} Check VM 1.\n\n{'x' * 400}"
    assert within(limit, text, Outline(1, ("Check VM 1.",))) == left
