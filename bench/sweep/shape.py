"""The size of a site, and what a running one tells about itself."""

from __future__ import annotations

from msgspec import Struct

FIRST_GUEST = 100
_NAMED = {"small": "4x12x40x8", "large": "16x300x2000x100", "deep": "3x1500x1500x10"}


class Shape(Struct, frozen=True):
    name: str
    nodes: int
    luns: int
    guests: int
    storages: int

    @classmethod
    def parse(cls, name: str) -> Shape:
        """Return the shape with a name, or of a text such as `8x600x800x50`."""
        shape = cls(name, *map(int, _NAMED.get(name, name).split("x")))
        if shape.nodes < 2 or not 0 < shape.storages <= min(shape.luns - 2, shape.guests):
            raise ValueError(f"{name}: a site needs two nodes, a LUN and a guest for each storage, and two more LUNs")
        return shape

    def over(self, other: Shape) -> float:
        """Return the growth of a cost that is linear in the paths, the guests, or the storages of all nodes."""
        paths = self.nodes * self.luns / (other.nodes * other.luns)
        storages = self.nodes * self.storages / (other.nodes * other.storages)
        return max(paths, storages, self.guests / other.guests)


class Facts(Struct, frozen=True):
    """The API of the first node with an admin's token, and the WWIDs of a storage's LUN, an unused and a new one."""

    address: str
    token: str
    wwid: str
    unused: str
    new: str
