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


def with_quirks(content: dict, random: Random) -> dict:
    """Return the SAN with what real ones have: a zoning mistake, a boot LUN for each host, a disk without a map."""
    hosts, arrays = [host["name"] for host in content["hosts"]], content["arrays"]
    luns, first = [*content["luns"]], arrays[0]
    has_maps = not first.get("native")
    if has_maps and random.random() < 0.1:
        luns[0] = luns[0] | {"mount": "/mnt/data", "in-use": True}
    if has_maps and random.random() < 0.25:
        content = content | {"defaults": content["defaults"] | {"user_friendly_names": "yes"}}
        boot = {"size": "10G", "array": first["name"], "in-use": True}
        luns = [lun if lun.get("mount") or _is_native(lun, arrays) else lun | {"alias": lun["name"]} for lun in luns]
        # as in docs/reference/parts.md: only a shared LUN shows that the SAS ports of two hosts belong to one array
        booting = luns[0]["hosts"] if first.get("transport") == "sas" else hosts
        luns = [*(boot | {"name": f"boot-{host}", "hosts": [host]} for host in booting), *luns]
    if content["switches"] and random.random() < 0.25:
        wrong, names = random.choice(hosts), [array["name"] for array in arrays]
        mistakes = (
            [[wrong, *(f"{name}-ct0" for name in names)]],
            [[f"{wrong}-hba0", *names]],
            [[f"{wrong}-hba{side}", *(f"{name}-ct{side}" for name in names)] for side in (0, 1)],
        )
        # each mistake leaves a path to every array; another transport has adapters of its own
        is_alike = len({array.get("transport") for array in arrays}) == 1
        possible = mistakes[: 1 + min(array["ports"] for array in arrays)] if is_alike else mistakes[:1]
        zones = [[host, *names] for host in hosts if host != wrong] + random.choice(possible)
        content = content | {"zones": [{"name": f"zone{n}", "members": each} for n, each in enumerate(zones)]}
        if first.get("standby"):  # the mistake can leave only standby paths, on which nothing could run
            luns = [lun if lun.get("mount") or wrong not in lun["hosts"] else lun | {"in-use": False} for lun in luns]
    return content | {"luns": luns}


def _is_native(lun: dict, arrays: list[dict]) -> bool:
    return any(array.get("native") for array in arrays if array["name"] == lun["array"])
