"""The forms in which programs print a log."""

import json
from calendar import timegm

import pytest

from pathfleet.core.logs.clock import date_at_end, period_text
from pathfleet.core.logs.lines import LineReader
from pathfleet.core.logs.reader import Message

TEXT = "nvme nvme0: Removing controller"
THEN = timegm((2026, 12, 20, 8, 56, 40))


@pytest.mark.parametrize(
    ("prefix", "time", "host"),
    [
        ("Dec 20 09:56:40 n1 kernel: ", THEN, "n1"),
        ("Dec 20 09:56:40 NODE kernel: ", THEN, "NODE"),
        ("Dec 20 09:56:40.123456 kernel: ", THEN, ""),
        ("2026-12-20T03:56:40-0500 n1 kernel: ", THEN, "n1"),
        ("2026-12-20T08:56:40.123456+00:00 n1.lan kernel: [   12.500000] ", THEN, "n1.lan"),
        ("Sun 2026-12-20 09:56:40 CET n1 kernel: ", THEN, "n1"),
        ("Sun 2026-12-20 08:56:40 UTC n1 kernel: ", THEN, "n1"),
        ("Sun 2026-12-20 09:56:40 CET kernel: ", THEN, ""),
        ("[   12.500000] n1 kernel: ", 12, "n1"),
        (f"{THEN}.123456 n1 kernel: ", THEN, "n1"),
        ("[   12.500000] ", 12, ""),
        ("<3>[   12.500000][  T123] ", 12, ""),
        ("[   12.500000] [  T123] ", 12, ""),
        ("[Sun Dec 20 09:56:40 2026] [    C1] ", THEN, ""),
        ("kern  :err   : [   12.500000] ", 12, ""),
        ("[Sun Dec 20 09:56:40 2026] ", THEN, ""),
        ("[Dec20 09:56] ", THEN - 40, ""),
        ("2026-12-20T08:56:40,123456+00:00 ", THEN, ""),
        ("/var/log/messages-20261220:17:Dec 20 09:56:40 n1 kernel: ", THEN, "n1"),
        ("déc. 20 09:56:40 n1 kernel: ", THEN, "n1"),
        ("12月 20 09:56:40 n1 kernel: ", THEN, "n1"),
        ("joulu 20 09:56:40 n1 kernel: ", None, "n1"),
        ("Dec 20 09:56:40 n1 kern.err kernel: ", THEN, "n1"),
        ("n2: [   12.500000] ", 12, "n2"),
        ("2026-12-20 09:56:40 [   12.500000][T7] ", THEN, ""),
        ("2026-12-20 09:56:40 ", THEN, ""),
        ("2026-12-20 09:56:40.814 0 4 n1 kernel:[   12.500000] ", THEN, ""),
        ("alert 7 | kernel: ", None, ""),
        ("kernel: [   12.500000] ", 12, ""),
    ],
)
def test_lines_of_the_kernel(prefix, time, host):
    assert LineReader(THEN + 60, 3600).message(f"{prefix}{TEXT}\n") == Message(TEXT, "kernel", time, host)


@pytest.mark.parametrize(
    "prefix",
    [
        "Dec 20 09:56:40 n1 root: kernel: ",
        "Dec 20 09:56:40 n1 kernel[4711]: ",
        "Dec 20 09:56:40 NODE root: kernel: ",
        "Dec 20 09:56:40 n1 qemu[7]: [   12.500000] ",
        "Dec 20 09:56:40 n1 ann: Dec 20 09:56:40 n1 kernel: ",
        "[   12.500000] n1 ann[7]: ",
        "[   12.500000] systemd[1]: ",
        "<14>[   12.500000] ",
        "user  :notice: [   12.500000] ",
        "qemu[7]: [   12.500000] ",
    ],
)
def test_other_programs_never_speak_for_the_kernel(prefix):
    message = LineReader().message(prefix + TEXT)
    assert (message.source, message.text) == ("daemon", "")


@pytest.mark.parametrize("line", ["", "Hello", "Dec 20 09:56:40 | sdb: prio = const", "multipathd: not found", "{"])
def test_other_lines_have_no_message(line):
    assert LineReader().message(line) is None


@pytest.mark.parametrize("form", ["Dec 20 09:56:40 | {}", "12.500000 | {}", "**{}**", 'level=error msg="{}"'])
def test_a_message_after_an_unknown_prefix_explains_but_shows_no_harm(form):
    assert LineReader().message(form.format("data: map in use")).text == "data: map in use"
    assert LineReader().message(form.format("I/O error, dev dm-3, sector 64")) is None


def test_json_and_lines_without_a_prefix():
    entry = json.dumps({"__REALTIME_TIMESTAMP": f"{THEN}000000", "MESSAGE": TEXT, "_TRANSPORT": "kernel"})
    assert [*map(LineReader().message, (entry, TEXT))] == [Message(TEXT, "kernel", THEN), Message(TEXT)]


@pytest.mark.parametrize(
    ("now", "period"),
    [
        (None, "Dec 31 23:59:59 to Jan 01 00:00:01"),
        (THEN + 20 * 86400, "2026-12-31 23:59:59 to 2027-01-01 00:00:01 UTC"),
    ],
)
def test_the_turn_of_the_year(now, period):
    reader = LineReader(now)
    first, last = (reader.message(f"{stamp} n1 kernel: x").time for stamp in ("Dec 31 23:59:59", "Jan  1 00:00:01"))
    assert (last - first, period_text(first, last)) == (2, period)


def test_the_finnish_november_is_not_march():
    assert [date_at_end(f"{month} 20 ").month for month in ("marras", "maalis", "mars")] == [11, 3, 3]
