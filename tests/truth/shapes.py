"""Draw a small SAN of a real shape, as the content of a SAN file."""

from __future__ import annotations

from random import Random

_VERSIONS = ("0.8.5", "0.9.4", "0.11.1", "0.14.3")
_TWO = [{"name": "switch-a", "fabric": "a"}, {"name": "switch-b", "fabric": "b"}]
_EDGES = [{"name": f"edge-{side}{n}", "fabric": side, "uplink": f"switch-{side}"} for side in "ab" for n in (1, 2)]
_ISCSI = {"transport": "iscsi"}
_NATIVE = {"transport": "nvme-tcp", "native": True}

#: By shape, what it changes in the file, in its arrays or only in the second one, its hosts, and its first LUN.
SHAPES = {
    "fc": {},
    "iscsi": {"array": _ISCSI},
    "nvme under dm": {"array": {"transport": "nvme-tcp"}},
    "direct fc": {"file": {"switches": []}, "array": {"direct": True}},
    "sas": {"file": {"switches": []}, "array": {"transport": "sas"}},
    "equal domains": {"file": {"switches": [each | {"domain": 1} for each in _TWO]}},
    "core and edge": {"file": {"switches": _TWO + _EDGES}},
    "dual-port adapters": {"host": {"ports-per-adapter": 2}},
    "active/passive": {"array": {"standby": True}},
    "target per lun": {"array": _ISCSI | {"target-per-lun": True}},
    "redirect": {"array": _ISCSI | {"redirect": True}},
    "sessions": {"array": _ISCSI | {"sessions": 2}},
    "offload": {"array": _ISCSI, "host": {"iscsi": "offload"}},
    "iser": {"array": _ISCSI, "host": {"iscsi": "iser"}},
    "ipv6": {"file": {"ipv6": True}, "array": _ISCSI},
    "vlan": {"array": _ISCSI, "host": {"network": "vlan"}},
    "bond": {"array": _ISCSI, "host": {"network": "bond"}},
    "disk without a map": {"array": _ISCSI, "lun": {"mount": "/mnt/data", "in-use": True}},
    "native nvme": {"array": _NATIVE},
    "maps and namespaces": {"array": _ISCSI, "box2": _NATIVE | {"ctrl-loss-tmo": -1}},
}


def drawn(shape: str, random: Random) -> dict:
    """Return a SAN of this shape. Sizes, releases and timeouts vary, and a node can be zoned without LUNs."""
    own = SHAPES[shape]
    hosts = [f"n{number}" for number in range(1, random.choice((1, 2, 3, 3, 3, 4)) + 1)]
    users = random.sample(hosts, len(hosts) - (len(hosts) > 1 and random.random() < 0.25))
    arrays = ["box1", "box2"][: 2 if "box2" in own else random.choice((1, 1, 1, 2))]
    luns = [
        {
            "name": f"lun{number}",
            "size": "10G",
            "array": arrays[number % len(arrays)],
            "hosts": users if number < 2 else random.sample(users, random.randint(1, len(users))),
            "in-use": random.random() < 0.7,
        }
        for number in range(3)
    ]
    luns[0] |= own.get("lun", {})
    return {
        "name": "drawn",
        "defaults": {"no_path_retry": random.choice((6, "queue", "fail")), "dev_loss_tmo": random.choice((20, 600))},
        "switches": _TWO,
        "arrays": [
            {"name": name, "ports": random.choice((1, 2, 2))} | own.get(name, own.get("array", {})) for name in arrays
        ],
        "hosts": [{"name": name, "version": random.choice(_VERSIONS)} | own.get("host", {}) for name in hosts],
        "luns": luns,
    } | own.get("file", {})
