"""The effects of a change of the configuration on all nodes, as commands and the API return them."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final

from msgspec import Struct

from pathfleet.core.config.drift import Difference
from pathfleet.core.config.effects import Effect, Effects
from pathfleet.core.config.hiding import Hiding
from pathfleet.core.config.outranking import Outranked
from pathfleet.core.config.renames import Rename
from pathfleet.core.config.rollout.map_changes import some
from pathfleet.core.text import typed_names
from pathfleet.core.text.words import first_few

#: A sentence names this many maps or nodes. The review has all.
_NAMED: Final = 64
_REBUILD: Final = (
    "the initramfs has its own list of WWIDs; if a new LUN on Fibre Channel or SAS has or gets a volume group, run"
    " `update-initramfs -u -k all` or `dracut -f --regenerate-all` after the rollout, while no I/O is queued or"
    " stalled, or the next boot activates it on a single path"
)


class OnNodes(Struct, frozen=True, rename="kebab"):
    """An effect on some nodes. `about` is names, queueing, values or luns.

    `everywhere`: these are all that responded.
    """

    nodes: list[str]
    about: str
    what: str
    everywhere: bool = False


class OutrankedOn(Struct, frozen=True, rename="kebab"):
    """A changed setting that maps of some nodes do not use."""

    nodes: list[str]
    setting: Outranked

    def __str__(self) -> str:
        return f"{self.setting} (on {some(self.nodes)})"


class HiddenOn(Struct, frozen=True, rename="kebab"):
    """Running maps that a change hides on each of some nodes. `maps` has their names by WWID."""

    nodes: list[str]
    maps: dict[str, str]
    cause: Hiding

    def text(self, unlisted: Iterable[str]) -> str:
        """Return the warning. `unlisted` is as for `Hiding.text`."""
        return f"on {named(self.nodes)}: {self.cause.text(named(self.maps.values()), unlisted)}"


class ReplacedOn(Struct, frozen=True, rename="kebab"):
    """A running value of some nodes that the first configuration replaces."""

    nodes: list[str]
    keyword: str
    before: str
    after: str

    def __str__(self) -> str:
        what = f"{self.keyword} {self.before} with {self.after}"
        return f"on {named(self.nodes)}: this first configuration replaces {what}"


class ValuesOn(Struct, frozen=True):
    """The values that change for the maps of some nodes."""

    nodes: list[str]
    differences: tuple[Difference, ...]


def named(names: Collection[str]) -> str:
    """Return the names of maps or nodes for a sentence."""
    return first_few(typed_names.in_order(names), _NAMED)


class Review(Struct, frozen=True, rename="kebab"):
    """All effects. Maps get the new names in `renames` only if you confirm them.

    `unknown` has the nodes whose effects are unknown, with the reason. `outranked` has the changed settings that some
    maps do not use. `on-one-node` has the new LUNs of the allowlist that only one of several nodes has, with that
    node. `dangers` has by node the local lines and the maps that make a reconfigure harmful. `cautions`
    names open maintenance windows, LUNs that lack paths, and guests and mounts of hidden maps. `implied` are those of
    the `renames` that Proxmox VE does even if a script does not confirm them: they follow from `nodes`, or their node
    does not respond. `initramfs` has the nodes that get new LUNs, and whose initramfs has a copy of the allowlist.
    `hidden` has the running maps that the change hides, and `replaced` the values that a first configuration replaces.
    `values` has all nodes whose multipathd responded. `unlisted` has the WWIDs of the maps that no list allows yet.
    """

    effects: tuple[OnNodes, ...] = ()
    renames: tuple[Rename, ...] = ()
    unknown: dict[str, str] = {}
    outranked: tuple[OutrankedOn, ...] = ()
    on_one_node: dict[str, str] = {}
    dangers: dict[str, tuple[str, ...]] = {}
    cautions: tuple[str, ...] = ()
    implied: tuple[Rename, ...] = ()
    initramfs: tuple[str, ...] = ()
    hidden: tuple[HiddenOn, ...] = ()
    replaced: tuple[ReplacedOn, ...] = ()
    values: tuple[ValuesOn, ...] = ()
    unlisted: tuple[str, ...] = ()

    @property
    def warnings(self) -> tuple[str, ...]:
        """The sentences for `outranked`, `dangers`, `hidden`, `cautions` and `initramfs`."""
        rebuild = [f"on {some(self.initramfs)}: {_REBUILD}"] if self.initramfs else []
        # maps that a local line hides are among the dangers
        hidden = (maps.text(self.unlisted) for maps in self.hidden if not maps.cause.is_local)
        return *map(str, self.outranked), *self.dangers_on_nodes, *hidden, *self.cautions, *rebuild

    @property
    def sentences(self) -> Iterator[str]:
        """The sentences for `effects`."""
        for effect in self.effects:
            is_everywhere = effect.everywhere and len(effect.nodes) > 1 and not self.unknown
            yield f"{'all nodes' if is_everywhere else named(effect.nodes)}: {effect.what}"

    @property
    def dangers_on_nodes(self) -> Iterator[str]:
        """The sentences for `dangers`."""
        pairs = ((node, danger) for node, dangers in self.dangers.items() for danger in dangers)
        return (f"on {some(nodes)}: {danger}" for danger, nodes in _nodes_by_text(pairs).items())

    @property
    def unknown_nodes(self) -> Iterator[str]:
        """The sentences for `unknown`."""
        for why, nodes in _nodes_by_text(self.unknown.items()).items():
            yield f"the effects on {named(nodes)} are unknown: {why}"

    @property
    def differences(self) -> dict[str, list[Difference] | str]:
        """By node, the values that change, or why they are unknown."""
        known = {node: [*group.differences] for group in self.values for node in group.nodes}
        return {
            node: known.get(node, self.unknown.get(node, "")) for node in typed_names.in_order({*known, *self.unknown})
        }


def _nodes_by_text(pairs: Iterable[tuple[str, str]]) -> dict[str, list[str]]:
    nodes: dict[str, list[str]] = {}
    for node, text in pairs:
        nodes.setdefault(text, []).append(node)
    return nodes


def together(by_node: Mapping[str, Effects]) -> tuple[OnNodes, ...]:
    """Return each effect once, with all its nodes."""
    nodes_by_effect: dict[Effect, list[str]] = {}
    for node, there in by_node.items():
        for effect in there.effects:
            nodes_by_effect.setdefault(effect, []).append(node)
    return tuple(
        OnNodes(nodes, effect.about, effect.what, everywhere=len(nodes) == len(by_node))
        for effect, nodes in nodes_by_effect.items()
    )
