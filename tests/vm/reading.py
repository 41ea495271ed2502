"""Read the replies of a guest's multipathd, and record them."""

from collections.abc import Callable, Iterator
from pathlib import Path

from pathfleet.core.maps import maps
from pathfleet.core.maps.health import Facts, Verdict, flags, judge
from pathfleet.errors import CannotTell
from tests.patience import block_until
from tests.vm.guest import target
from tests.vm.machine import Machine

RECORDINGS = Path(__file__).parents[1] / "data/vm"
NOTICE_SECONDS = 180


class Reading:
    """The replies of a guest's multipathd. With `recording`, the tests update the recordings of the project."""

    def __init__(self, machine: Machine, *, recording: bool) -> None:
        self._machine = machine
        self._recording = recording

    def reply(self, command: str = "show maps json") -> bytes:
        """Return multipathd's raw reply."""
        return self._machine.run(f"ask {command}").stdout

    def until(self, name: str, reached: Callable[[dict[str, Verdict]], bool]) -> dict[str, Verdict]:
        """Return the verdicts by WWID once `reached` accepts them. Record the reply as `name`."""
        reply = block_until(
            self.reply,
            lambda reply: reached(_judged(reply)),
            seconds=NOTICE_SECONDS,
            explain=lambda: f"{name}: {_shown(_judged(self.reply()))}",
        )
        self.record(name, reply)
        return _judged(reply)

    def record(self, name: str, reply: bytes) -> None:
        """Write the reply to a file if this run records."""
        if self._recording:
            directory = RECORDINGS / (maps.version_in(self.reply("help")) or "unknown")
            directory.mkdir(parents=True, exist_ok=True)
            (directory / f"{name}.json").write_bytes(reply)


def _judged(reply):
    try:
        return {map_.uuid: judge(map_, Facts()) for map_ in maps.decode(reply)}
    except CannotTell:
        return {}


def _shown(verdicts: dict[str, Verdict]) -> list[str]:
    return [
        f"{wwid}: {verdict.health} {verdict.active}/{verdict.total} {[*flags(verdict, Facts())]}"
        for wwid, verdict in verdicts.items()
    ]


def lun(number: int) -> str:
    """Return the WWID of a LUN of the guest's SAN."""
    return target.wwid(number)


def paths(machine: Machine, number: int) -> list[str]:
    """Return the path devices of a LUN, with the one of portal 1 first."""
    return machine.run(f"san devices {number}").stdout.decode().split()


def configured(machine: Machine, text: str) -> None:
    """Add a configuration file for multipathd. The `machine` fixture removes it after the test."""
    machine.put(text.encode(), "/etc/multipath/conf.d/test.conf")
    machine.run("ask reconfigure")
    block_until(lambda: machine.run("ask show daemon").stdout, lambda said: b"idle" in said, seconds=NOTICE_SECONDS)


def overridden(machine: Machine, *properties: str) -> None:
    """Set properties for all maps in `overrides`, since multipathd's hardware table has priority over `defaults`."""
    configured(machine, "\n".join(("overrides {", *properties, "}", "")))


def recorded() -> Iterator[tuple[str, str, bytes]]:
    """Yield the version, name and reply of each recording."""
    for file in sorted(RECORDINGS.glob("*/*.json")):
        yield file.parent.name, file.stem, file.read_bytes()
