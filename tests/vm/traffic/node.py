"""A node with I/O on a map over iSCSI and on a namespace over NVMe/TCP. Both use two portals in turn."""

import json

from tests.vm import installation
from tests.vm.guest import nvmet, target
from tests.vm.verdicts import node
from tests.vm.verdicts.node import AT_ARRAY, OWN, SECONDS

ISCSI, NVME = 3260, 4420
WWID = {ISCSI: target.wwid(0), NVME: f"uuid.{nvmet.UUIDS['1']}"}
DISK = {ISCSI: f"/dev/mapper/{WWID[ISCSI]}", NVME: f"/dev/disk/by-id/nvme-{WWID[NVME]}"}
PORT = {
    ISCSI: node.PORT,
    NVME: {portal: f"array-port:{address}:{NVME}" for portal, address in target.PORTALS.items()},
}
#: The timers have their defaults, and so has the path selector.
CONFIGURATION = b"""defaults {
    polling_interval 5
    max_polling_interval 20
    fast_io_fail_tmo 5
}
blacklist {
    devnode "^nvme"
}
overrides {
    path_grouping_policy multibus
    no_path_retry 4
}
"""
LOG = "/run/load.jsonl"


class Node(node.Node):
    def set_up(self):
        installation.install_commands(self.machine)
        self.make_networks()
        self.machine.put(CONFIGURATION, "/etc/multipath/conf.d/timers.conf")
        self.run(f"{AT_ARRAY} /usr/local/sbin/san target 1 64 && systemctl restart multipathd")
        self.run(f"echo 0 | tee {target.BACKSTORES}/lun*/alua/portal*/alua_access_state")
        self.run(f"san login && san healthy {SECONDS}")
        self.run(f"cd {installation.GUEST_HOME} && python3 -m guest.nvmet target 'namespace 1 1'")
        for portal, address in target.PORTALS.items():
            port = nvmet.ROOT / f"ports/{portal}"
            self.run(f"echo {address} > {port}/addr_traddr && {AT_ARRAY} ln -s {nvmet.SUBSYSTEM} {port}/subsystems/")
        self.connect()
        self._shape(line for portal in OWN for line in _queues(portal))
        self.run("systemctl start pathfleet-agent")

    def connect(self, *portals):
        for portal in portals or target.PORTALS:
            address = target.PORTALS[portal]
            options = f"nqn={nvmet.NQN},transport=tcp,traddr={address},trsvcid={NVME},host_traddr={OWN[portal]}"
            self.run(f"echo {options},reconnect_delay=2 > /dev/nvme-fabrics")
        self.run(f"until test -e {DISK[NVME]}; do sleep 0.5; done")
        self.run("echo round-robin | tee /sys/class/nvme-subsystem/*/iopolicy")

    def disturb(self, fault, *services, to_array=True):
        """Apply a fault of netem to services, each a portal and a TCP port."""
        lines = (f"qdisc change dev san{portal} handle {port}: netem {fault}" for portal, port in services)
        self._shape(lines, to_array=to_array)

    def drop(self, *portals):
        """Lose all iSCSI and NVMe packets of these portals, while the links stay up."""
        self.disturb("loss 100%", *((portal, port) for portal in portals for port in WWID))

    def repair(self):
        self.disturb("delay 0ms loss 0%", *((portal, port) for portal in OWN for port in WWID))

    def _shape(self, lines, *, to_array=True):
        self.machine.put("".join(f"{line}\n" for line in lines).encode(), "/run/shape")
        self.run(f"{AT_ARRAY} tc -batch /run/shape" + " && tc -batch /run/shape" * to_array)

    def start_load(self, kind="steady"):
        self.run(
            f"systemctl stop load; rm -f {LOG}; systemd-run --collect --unit=load -p StandardOutput=append:{LOG}"
            f" --working-directory={installation.GUEST_HOME} python3 -m guest.load {kind} {' '.join(DISK.values())}"
            f" && until test -s {LOG}; do sleep 0.5; done"
        )

    def delays(self):
        """Return the requests that failed or took more than a second."""
        return [json.loads(line) for line in self.run(f"grep disk {LOG} || true").splitlines()]

    def label(self, wwid):
        return self.until(f"status {wwid}")["label"]

    def cause_ids(self):
        return {each["id"] for each in self.until("causes")["causes"]}

    def io_errors(self):
        return [each for each in self.delays() if each["failed"]]

    def until_healthy(self):
        self.until_cells(*["optimal 2/2"] * len(WWID))


def _queues(portal):
    """Yield the commands of tc that give each service of a portal a queue, named after its TCP port."""
    link = f"dev san{portal}"
    yield f"qdisc add {link} root handle 1: prio bands 5"
    for band, port in enumerate(WWID, 4):
        yield f"qdisc add {link} parent 1:{band} handle {port}: netem"
        for end in ("sport", "dport"):
            yield f"filter add {link} parent 1: protocol ip prio 2 u32 match ip {end} {port} 0xffff flowid 1:{band}"
