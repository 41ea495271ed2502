"""An idle agent with 1,000 maps that samples I/O, against one that does not, in the same run."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from bench import agent_idle, node, san
from bench.row import Row
from pathfleet.core.report import report
from pathfleet.core.traffic.link_errors import OF_INITIATOR, OF_TARGET

_COUNT = 1_000
_STAT = " ".join(f"{each:8}" for each in (912345, 0, 58390080, 731209, 412345, 0, 26390080, 531209, 0, 9, *[0] * 7))


class _Node(node.Node):
    def __init__(self, directory: Path, *, samples: bool) -> None:
        super().__init__(directory)
        self._settings = {"PATHFLEET_IO_SAMPLING": str(samples).lower(), "PATHFLEET_SYSFS": str(directory / "sys")}
        for disk in (directory / "sys/block").glob("sd*"):
            disk.resolve().mkdir(parents=True, exist_ok=True)
            (disk / "stat").write_text(f"{_STAT}\n")
        for kind, names in (("fc_host", OF_INITIATOR), ("fc_remote_ports", OF_TARGET)):
            for port in (directory / "sys/class" / kind).iterdir():
                (port / "statistics").mkdir()
                for name in names:
                    (port / "statistics" / name).write_text("0x0\n")

    def _environment(self, daemon_socket: Path) -> dict[str, str]:
        return super()._environment(daemon_socket) | self._settings


def rows() -> Iterator[Row]:
    made = san.make(_COUNT, troubled=0)
    with node.prepared(made) as one, node.prepared(made) as other:
        nodes = _Node(one.directory, samples=False), _Node(other.directory, samples=True)
        without, sampling = agent_idle.costs(dict.fromkeys(nodes, report.KEY))
    for name, cost in (("without sampling", without), ("with sampling", sampling)):
        yield Row(f"{name}, CPU", cost.cpu_seconds * 100, unit="% of a core")
        yield Row(f"{name}, RSS", cost.rss_mib, unit="MiB")
    yield Row("with / without, CPU", sampling.cpu_seconds / without.cpu_seconds, unit="times", at_most=1.3)
    yield Row("with / without, RSS", sampling.rss_mib / without.rss_mib, unit="times", at_most=1.3)
