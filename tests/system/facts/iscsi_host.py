"""The files of an iSCSI host, for the readers of an agent and for the script."""

import ipaddress

import msgspec

from pathfleet.core.maps.maps import Map
from pathfleet.system.boot import files as boot_files
from pathfleet.system.facts import failover_files
from pathfleet.system.facts.facts import Outputs, facts_of
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.process.addresses import Interface
from tests.features.audit.hosts import scripted

WWIDS = [f"3600a0980aaaa{lun:020x}" for lun in range(3)]
APART = {"eth1": "10.0.1.9/24", "eth2": "10.0.2.9/24"}


class Host:
    """The files of a host with three LUNs, each over a bound iSCSI session on `eth1` and on `eth2`."""

    def __init__(self, root, files=None, addresses=APART, model=("ACME", "Box"), *, config="", recovery=5):
        self.root, self.addresses, self.config = root, addresses, config or "defaults {\npolling_interval 5\n}\n"
        own, links, maps = {"etc/systemd/system/x": ""}, {}, []
        for name in ("all", *addresses):
            own |= {f"proc/sys/net/ipv4/conf/{name}/{each}": "0" for each in failover_files.SYSCTLS}
        for name in addresses:
            own |= {f"sys/class/net/{name}/{key}": text for key, text in {"mtu": 9000, "device/x": 0}.items()}
        for n, name in enumerate(APART, 1):
            near = addresses[name].partition("/")[0]
            session = f"devices/platform/host{n}/session{n}/iscsi_session/session{n}"
            links[f"sys/class/iscsi_session/session{n}"] = session
            told = {"state": "LOGGED_IN", "targetname": "iqn.box", "recovery_tmo": recovery}
            own |= {f"sys/{session}/{key}": text for key, text in told.items()}
            told = {"persistent_address": f"{near[:-1]}{n}", "persistent_port": 3260, "recv_tmo": 5, "ping_tmo": 5}
            own |= {f"sys/class/iscsi_connection/connection{n}:0/{key}": text for key, text in told.items()}
            own |= {f"sys/class/iscsi_host/host{n}/ipaddress": near, f"sys/class/iscsi_host/host{n}/netdev": name}
        for lun, wwid in enumerate(WWIDS):
            disks = [f"sd{'abc'[lun]}{each}" for each in "ab"]
            for n, disk in enumerate(disks, 1):
                place = f"devices/platform/host{n}/session{n}/target{n}:0:0/{n}:0:0:{lun}/block/{disk}"
                links[f"sys/block/{disk}"] = place
                own |= {f"sys/{place}/device/timeout": 30, f"sys/block/dm-{lun}/slaves/{disk}": ""}
            own |= {f"sys/block/dm-{lun}/dm/name": f"lun{lun}", f"sys/block/dm-{lun}/dm/uuid": f"mpath-{wwid}"}
            paths = [{"dev": each, "dm_st": "active", "dev_st": "running", "chk_st": "ready"} for each in disks]
            told = {"name": f"lun{lun}", "uuid": wwid, "sysfs": f"dm-{lun}", "vend": model[0], "prod": model[1]}
            maps.append(told | {"path_groups": [{"dm_st": "active", "paths": paths}]})
        self.maps = msgspec.convert(maps, tuple[Map, ...])
        for path, target in links.items():
            (root / "sys" / target).mkdir(parents=True)
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            (root / path).symlink_to("../" * (path.count("/") - 1) + target)
        self.write(own | (files or {}))

    def write(self, files):
        for path, text in files.items():
            (self.root / path).parent.mkdir(parents=True, exist_ok=True)
            (self.root / path).unlink(missing_ok=True)
            if text is not None:
                (self.root / path).write_text(f"{text}\n")

    def facts(self):
        networks = {name: ipaddress.ip_interface(each) for name, each in self.addresses.items()}
        interfaces = {str(each.ip): Interface(name, str(each.network)) for name, each in networks.items()}
        texts = failover_files.read(self.root, interfaces)
        told = Outputs("running", maps=self.maps, effective=self.config, mounts=({}, None), failover=texts)
        told = msgspec.structs.replace(told, boot=boot_files.read(self.root))
        return facts_of(self.root.name, 0, Sysfs(self.root / "sys"), told)

    def output(self):
        addresses = "".join(f"2: {name}    inet {each} scope global\n" for name, each in self.addresses.items())
        reply = msgspec.json.encode({"maps": self.maps}).decode()
        if (loop := self.root / "sys/block/loop0").exists():
            loop.rmdir()
        return scripted(self.root, self.root.name, reply, self.config, addresses)
