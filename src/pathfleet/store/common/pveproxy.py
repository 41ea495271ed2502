"""How to recognize the web server of Proxmox VE, in a store that has its certificates."""

from __future__ import annotations

from typing import Final, Protocol, runtime_checkable

from msgspec import Struct

#: pveproxy uses the first only if it had its key at the start, so either can be the right one.
CERTIFICATES: Final = ("local/pveproxy-ssl.pem", "local/pve-ssl.pem")


class Pveproxy(Struct, frozen=True):
    """The pveproxy of this node. `certificates` has the content of those files that exist."""

    certificates: tuple[bytes, ...]
    port: int = 8006


@runtime_checkable
class ProxyStore(Protocol):
    """A store on a node with pveproxy."""

    async def pveproxy(self) -> Pveproxy:
        """Return the pveproxy of this node. Raises StoreError."""
