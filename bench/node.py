"""The files of a node with a generated SAN."""

from __future__ import annotations

import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from msgspec import Struct

from bench.san import San
from pathfleet.core.maps import maps
from pathfleet.core.maps.ports import Port


class Node(Struct, frozen=True):
    """Its sysfs is `sys` in `directory`."""

    directory: Path


@contextmanager
def prepared(made: San) -> Iterator[Node]:
    """Create a node for a SAN in a temporary directory."""
    with tempfile.TemporaryDirectory(prefix="pathfleet-bench-") as directory:
        _write_sysfs(made, Path(directory, "sys"))
        yield Node(Path(directory))


def _write_sysfs(made: San, root: Path) -> None:
    attributes = {f"block/{dm}/size": str(size // 512) for dm, size in made.sizes.items()}
    for map_ in maps.decode(made.reply):
        attributes |= {f"block/{map_.sysfs}/dm/uuid": f"mpath-{map_.uuid}", f"block/{map_.sysfs}/dm/name": map_.name}
        slaves = root / "block" / map_.sysfs / "slaves"
        slaves.mkdir(parents=True)
        for path in (path for group in map_.path_groups for path in group.paths):
            (slaves / path.dev).symlink_to(f"../../{path.dev}")
    for device, port in made.ports.items():
        host, rport = _places(port)
        address = f"{host}/{rport}/target{(port.hctl or '').rpartition(':')[0]}/{port.hctl}"
        (root / "block" / device).symlink_to(f"../devices/pci0000:3a/0000:3b:00.0/{address}/block/{device}")
        attributes[f"class/fc_host/{host}/port_name"] = port.initiator or ""
        remote = {"port_name": port.target or "", "roles": "FCP Target", "port_id": "0x010200", "node_name": "0x5001"}
        attributes |= {f"class/fc_remote_ports/{rport}/{name}": text for name, text in remote.items()}
        attributes |= {
            f"class/{each}/port_state": "Online" for each in (f"fc_host/{host}", f"fc_remote_ports/{rport}")
        }
    for name, text in attributes.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(f"{text}\n", "ascii")


def _places(port: Port) -> tuple[str, str]:
    host, bus, target, _ = (port.hctl or "").split(":")
    return f"host{host}", f"rport-{host}:{bus}-{target}"
