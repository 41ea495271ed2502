"""Families of metrics with valid labels."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final, Protocol, TypeVar

from msgspec import Struct
from prometheus_client.metrics_core import GaugeMetricFamily, InfoMetricFamily, Metric

#: The maximum length of a label.
LABEL_LIMIT: Final = 200

#: The labels of a sample and its value. None has no sample.
Sample = tuple[Sequence[str], float | None]

_Row = TypeVar("_Row")


class KeepRows(Protocol):
    """Returns the rows of a kind that get series: up to `limit`, and none that repeats a name."""

    def __call__(self, kind: str, rows: Sequence[_Row], name: Callable[[_Row], str], limit: int) -> list[_Row]:
        """Count the others as omitted."""


#: Yields further families of a scrape, with only the rows that it may keep.
MoreMetrics = Callable[[KeepRows], Iterable[Metric]]


class Series(Struct, frozen=True):
    """A sample with its name and labels."""

    name: str
    labels: dict[str, str]
    value: float


class Family(Struct, frozen=True):
    """A metric with its samples."""

    name: str
    meaning: str
    kind: str
    unit: str
    samples: list[Series]


class Families(Struct, frozen=True):
    """Metrics on their way to another node, and the number of objects without series by kind."""

    families: list[Family]
    omitted: dict[str, int]

    @classmethod
    def of(cls, metrics: Iterable[Metric], omitted: dict[str, int]) -> Families:
        """Return metrics in this form."""
        families = []
        for each in metrics:
            samples = [Series(sample.name, sample.labels, float(sample.value)) for sample in each.samples]
            families.append(Family(each.name, each.documentation, each.type, each.unit, samples))
        return cls(families, omitted)

    def metrics(self) -> Iterator[Metric]:
        """Yield the metrics."""
        for each in self.families:
            metric = Metric(each.name, each.meaning, each.kind, each.unit)
            for sample in each.samples:
                metric.add_sample(sample.name, sample.labels, sample.value)
            yield metric


def gauge(
    name: str, meaning: str, labels: Sequence[str], samples: Iterable[Sample], *, unit: str = ""
) -> GaugeMetricFamily:
    """Return a gauge with its samples, without those that have no value."""
    family = GaugeMetricFamily(name, meaning, labels=labels, unit=unit)
    for texts, value in samples:
        if value is not None:
            family.add_metric([label(text) for text in texts], value)
    return family


def info(
    name: str, meaning: str, labels: Sequence[str], rows: Iterable[tuple[Sequence[str], dict[str, str | None]]]
) -> InfoMetricFamily:
    """Return an info metric. Its value is always 1, and the facts are labels."""
    family = InfoMetricFamily(name, meaning, labels=labels)
    for texts, facts in rows:
        family.add_metric([label(text) for text in texts], {key: label(fact or "") for key, fact in facts.items()})
    return family


def one_of(choices: Sequence[str], rows: Iterable[tuple[Sequence[str], str]]) -> Iterator[Sample]:
    """Yield a sample for each word: 1 for the current one, 0 for the others. Any other word counts as unknown."""
    for labels, word in rows:
        current = word if word in choices else "unknown"
        yield from (((*labels, each), each == current) for each in choices)


def label(text: str) -> str:
    """Return a valid label, limited in length and without control characters."""
    text = text[:LABEL_LIMIT]
    return text if text.isprintable() else "".join(c if c.isprintable() else "\N{REPLACEMENT CHARACTER}" for c in text)
