"""The time from multipathd's reply to the plain report, compared with plain Python and plain Perl.

All contenders must return the same bytes. Sizes and transports, which come from sysfs, are input for all.
"""

from __future__ import annotations

import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from bench import rival_json, san
from bench.row import Row
from bench.san import San
from bench.timing import here, take_turns
from pathfleet.core.maps import maps
from pathfleet.core.maps.health import Facts, judge
from pathfleet.core.report import report

_NOW = 1_751_546_766
_PYTHON, _PERL = "Python json", "Perl JSON::XS"
_TARGETS = {_PYTHON: 2.5, _PERL: 1.8}


def rows() -> Iterator[Row]:
    made = san.make(1_000)
    for each in (made, san.make(200, troubled=0.7)):
        _check_agreement(each)
    facts, transports = made.facts, made.transports()
    with _perl(made) as perl:
        rivals = {_PYTHON: here(lambda: rival_json.report(made.reply, made.sizes, transports, _NOW))}
        rivals |= {_PERL: perl.run} if perl else {}
        times = take_turns({"ours": here(lambda: _ours(made.reply, facts)), **rivals}, rounds=51, repeats=1)
    for rival, target in _TARGETS.items():
        if rival in times:
            ratio = times[rival] / times["ours"]
            yield Row(f"{rival} over pathfleet", ratio.best, ratio.median, "x", at_least=target)
        else:
            yield Row(rival, skipped="needs libjson-xs-perl")


def _ours(reply: bytes, facts: Facts) -> bytes:
    return report.plain(report.summarise([judge(map_, facts) for map_ in maps.decode(reply)]), _NOW)


class _Perl:
    """A running rival.pl."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self._process = process

    def ask(self, line: str) -> str:
        """Return the reply to one line."""
        assert self._process.stdin
        assert self._process.stdout
        print(line, file=self._process.stdin, flush=True)
        return self._process.stdout.readline().rstrip("\n")

    def run(self, repeats: int) -> float:
        """Return the seconds of one execution."""
        return float(self.ask(str(repeats)))


@contextmanager
def _perl(made: San) -> Iterator[_Perl | None]:
    """Start rival.pl. Yields None without JSON::XS."""
    with tempfile.TemporaryDirectory() as directory:
        reply, facts = Path(directory, "reply"), Path(directory, "facts")
        reply.write_bytes(made.reply)
        facts.write_bytes(san.facts_document(made))
        command = ["perl", str(Path(__file__).with_name("rival.pl")), str(reply), str(facts), str(_NOW)]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            assert process.stdout
            yield None if process.stdout.readline() == "missing\n" else _Perl(process)


def _check_agreement(made: San) -> None:
    """Raise AssertionError unless all contenders make the same report."""
    answers = {_PYTHON: rival_json.report(made.reply, made.sizes, made.transports(), _NOW)}
    with _perl(made) as perl:
        answers |= {_PERL: perl.ask("report").encode()} if perl else {}
    for rival, answer in answers.items():
        if answer != _ours(made.reply, made.facts):
            raise AssertionError(f"{rival} makes another report than pathfleet, so a comparison is meaningless")
