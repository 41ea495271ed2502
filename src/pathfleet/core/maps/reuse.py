"""Do the work for a LUN only once. Of thousands of LUNs, most are alike, and few change between two readings."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Mapping, Sequence
from itertools import repeat
from typing import Generic, TypeVar

T = TypeVar("T")
R = TypeVar("R", bound=Hashable)


class Reused(Generic[T, R]):
    """A pure function for each of many immutable items. It runs again only for those that are new objects."""

    def __init__(self, function: Callable[..., R]) -> None:
        self._function = function
        self._items: Sequence[T] = ()
        self._arguments: tuple[object, ...] = ()
        self._results: list[R] = []

    def __call__(self, items: Sequence[T], *arguments: object) -> Sequence[R]:
        """Return `function(item, *arguments)` for each item. Equal results of one call are one object."""
        is_known = len(items) == len(self._items) and arguments == self._arguments
        function, share = self._function, dict[R, R]().setdefault
        if not is_known:
            self._results = [share(new, new) for new in map(function, items, *map(repeat, arguments))]
        elif items is not self._items:
            self._results = [
                result if item is old else share(new := function(item, *arguments), new)
                for item, old, result in zip(items, self._items, self._results, strict=True)
            ]
        self._items, self._arguments = tuple(items), arguments
        return self._results


def by_object(function: Callable[[T], R], values: Mapping[str, T]) -> dict[str, R]:
    """Return the results of a pure function by key, with one call for each object. Equal results are one object."""
    idents, share = [*map(id, values.values())], dict[R, R]().setdefault
    objects = dict(zip(idents, values.values(), strict=True))
    results = {ident: share(new := function(value), new) for ident, value in objects.items()}
    return dict(zip(values, map(results.__getitem__, idents), strict=True))
