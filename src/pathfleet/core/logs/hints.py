"""The messages that only help to explain a pasted log. No agent reads them, and no rule uses their events."""

from __future__ import annotations

from typing import Final

from pathfleet.core.logs.kinds import (
    DEVICE,
    EMULEX,
    KINDS,
    MAP,
    NVME,
    PATH,
    QLOGIC,
    SCSI,
    STOPPED,
    STOPPED_SOMEWHERE,
    Kind,
    kind_of,
)
from pathfleet.core.report.log_events import Event

_TABLE: Final = r"device-mapper: table: \d+:\d+: multipath: "
_FABRICS: Final = r"(?:nvme.fabrics: )?"
_ISCSI_ERROR: Final = r"initiator reported error \("

_SETUP_FAULTS: Final = (
    Kind(
        "module-missing",
        "reason",
        "a kernel module is not loaded",
        "Load it with `modprobe`, such as dm_multipath, iscsi_tcp or nvme_tcp, and list it in /etc/modules-load.d. "
        "If that fails, install the modules of the running kernel. A container needs them on its host.",
        pasted=(
            r"DM (?P<code>multipath) kernel driver not loaded|Cannot communicate with kernel DM",
            rf"{_TABLE}(?P<code>unknown (?:target|path selector) type)",
            r"(?:Could not insert module|iSCSI driver(?= \w+ is not loaded)) (?P<code>\w+)",
            rf"{_ISCSI_ERROR}12 - |can not create NETLINK_ISCSI socket",
            rf"{_FABRICS}no handler found for transport (?P<code>\w+)",
            r"Failed to open /dev/(?P<code>nvme-fabrics): No such file",
        ),
    ),
    Kind(
        "initiator-name-missing",
        "reason",
        "iscsid has no initiator name",
        "Write `InitiatorName=` and a unique name from `iscsi-iname` to /etc/iscsi/initiatorname.iscsi, then restart "
        "iscsid. If the array already knows this host, use that name.",
        pasted=(
            r"(?:Warning: )?InitiatorName (?:file \S+ does not exist|is required|not set)",
            r"(?:can't|[Cc]an ?not) open InitiatorName configuration file|[Aa]n InitiatorName=? is required",
            r"No initiator name set",
            r"(?:Cannot perform discovery|iSNS registration failed)\. (?:Invalid )?Initiatorname",
        ),
    ),
    Kind(
        "iscsid-unreachable",
        "reason",
        "iscsid does not run, or cannot be reached",
        "Check `systemctl status iscsid`, and that only one iscsid runs. A container needs the host's network and an "
        "iscsiadm of the same version.",
        pasted=(
            r"can not connect to iSCSI daemon|Can not bind IPC socket|can not bind NETLINK_ISCSI socket",
            rf"(?:got )?read error \([-\d/]+\), daemon died|{_ISCSI_ERROR}(?:18|20|33) -",
        ),
    ),
    Kind(
        "iscsi-record-unusable",
        "reason",
        "an iSCSI node record cannot be read or written",
        "As root, look for empty or damaged files and a full disk in /etc/iscsi and /var/lib/iscsi. Move a damaged "
        "record away, and discover its target again.",
        pasted=(rf"(?:{_ISCSI_ERROR}6 - |Could not [^:]+: )encountered iSCSI database failure",),
    ),
    Kind(
        "discovery-unanswered",
        "reason",
        "an iSCSI discovery cannot connect to its portal",
        "Check that the address is still right and the target listens there, then the route and the firewall.",
        pasted=(
            r"cannot make connection to \S+ \(?(?P<code>[\w ]+)",
            r"connect to [\w.:]+ timed out|[Cc]annot resolve host |connection login retries \(reopen_max\)",
        ),
    ),
    Kind(
        "discovery-refused",
        "reason",
        "an iSCSI discovery is rejected, or finds no target",
        "Check that the array offers a target to this initiator name and address at this portal. Discovery has its "
        "own CHAP settings, in `discovery.sendtargets.auth`.",
        pasted=(
            r"discovery login to \S+ (?:rejected|failed)|No portals found|Connection to Discovery Address \S+ closed",
        ),
    ),
    Kind(
        "target-rejects-chap",
        "reason",
        "this Linux target rejects the authentication of an initiator",
        "Compare the CHAP settings of the target, its ACL and its discovery with those of the initiator.",
        pasted=(
            r"Initiator (?:is requesting CSG|sent AuthMethod=None).* enforcing iSCSI Authentication",
            r"CHAP_N values do not match|CHAP user or password not set|Security negotiation failed",
        ),
    ),
    Kind(
        "target-rejects-host",
        "reason",
        "this Linux target does not allow a host",
        "If the host should have access, add its exact name to the ACLs or allowed hosts. If not, log it out.",
        pasted=(
            r"iSCSI Initiator Node: (?P<code>\S+) is not authorized",
            r"nvmet: connect by host (?P<code>\S+) for subsystem \S+ not allowed",
        ),
    ),
    Kind(
        "target-not-offered",
        "reason",
        "a host asks this Linux target for a name that it does not offer at this portal",
        "If the target should exist, check that it is configured and enabled at this portal. If not, remove the "
        "stale sessions and records on the hosts.",
        pasted=(
            r"Unable to locate Target (?:IQN:|Portal Group on) (?P<code>\S+)",
            r"nvmet: connect request for invalid subsystem (?P<code>[^\s!]+)",
        ),
    ),
    Kind(
        "nvme-option-invalid",
        "reason",
        "an option of an NVMe connect is missing, empty or not accepted",
        "Check the options and addresses of the connect, and that /etc/nvme/hostnqn and hostid have valid values. "
        "The kernel may lack an option that nvme-cli sends.",
        pasted=(
            r"nvme.fabrics: (?:unknown parameter or missing value|(?:missing|invalid) parameter) '(?P<code>\w*)",
            r"nvme.(?:fabrics|tcp|rdma): (?P<code>Invalid \w+|malformed (?:src )?address)",
            rf"{NVME}(?:failed to bind queue|Connect Invalid (?:SQE|Data) Parameter)",
        ),
    ),
    Kind(
        "lun-number-too-large",
        "reason",
        "the array reports a LUN number above the limit of the host's driver",
        "Check the LUN number and the host type on the array, which sets the addressing. Then check the driver's "
        "limit, such as `lpfc_max_luns` or `ql2xmaxlun`.",
        pasted=(rf"(?:{SCSI}|scsi: host \d+ channel \d+ id \d+ )lun ?\w+ has a LUN larger than",),
    ),
    Kind(
        "adapter-fails",
        "reason",
        "a Fibre Channel adapter fails, or is reset",
        "Check the versions of its driver and firmware, and the options of its module. A reset can also follow "
        "commands that the array has not answered.",
        pasted=(
            rf"{QLOGIC}(?:ISP System Error|ADAPTER RESET|Failed to initialize adapter|register_localport failed)",
            rf"{EMULEX}\d+ (?:(?:Deferred )?Adapter (?:Hardware Error|heartbeat)|SCSI layer issued Host Reset)",
        ),
    ),
)
_REFUSALS: Final = (
    Kind(
        "nvme-connect-failed",
        "reason",
        "an NVMe connect has failed",
        "Try again, and if it was interrupted (-4), update nvme-cli. Otherwise compare the address, port, transport "
        "and TLS settings with the array, and read `dmesg` and the array's log.",
        pasted=(
            r"nvme_tcp: queue \d+: failed to (?:receive icresp|send icreq), error (?P<code>-?\d+)",
            rf"{NVME}(?:rdma connection establishment failed|Connect (?:rejected|command failed))",
            rf"{NVME}failed to connect (?:socket: |queue: \d+ ret=)(?P<code>-?\d+)",
            r"Failed to write to /dev/nvme-fabrics: (?!Operation already)(?P<code>[\w /]+)",
        ),
    ),
    Kind(
        "unit-not-ready",
        "reason",
        "a disk is not ready, as on the passive path of an active/passive array",
        "If other paths of the LUN work, check the array's host mode and the hardware handler, and keep LVM off "
        "single paths with a filter. If none works, check that the LUN is online on the array.",
        pasted=(rf"{SCSI}(?:Device not ready|Unit Not Ready)",),
    ),
    Kind(
        "discard-refused",
        "reason",
        "a disk refuses a discard or WRITE SAME",
        "That alone is harmless. If paths fail each time, turn off discards and update the kernel.",
        pasted=(
            rf"{SCSI}Discard failure",
            rf"{DEVICE}: WRITE SAME failed",
        ),
    ),
)
_MAP_FAULTS: Final = (
    Kind(
        "device-name-taken",
        "reason",
        "a volume cannot be activated, because the node still has an older device of that name",
        "Find it with `dmsetup info -c`. If its open count is 0, run `dmsetup remove VOLUME`, and try again. Then "
        "look for such devices on the other nodes, because they can point at the data of another guest.",
        pasted=(r"(?:.{0,200} )?device-mapper: create ioctl on \S+ LVM-\S+ +failed: Device or resource busy",),
    ),
    Kind(
        "luns-changed",
        "reason",
        "the array has changed its LUNs or their size",
        "Check on the array what has changed. Rescan a LUN that has grown, and remove the map and disks of a deleted "
        "one.",
        pasted=(
            rf"{SCSI}(?:Warning! Received an indication that the )?LUN assignments on this target have changed",
            rf"{SCSI}Capacity data has changed",
        ),
    ),
    Kind(
        "configuration-invalid",
        "reason",
        "multipath does not accept a part of its configuration",
        "Run `multipath -t`, and correct the first line that it complains about. Check braces and quotes above it, "
        "and that this version has the option.",
        pasted=(
            r"\S*multipath\S* line \d+, (?:invalid|parsing failed)|error parsing config file$",
            r"(?:missing|unmatched|expecting|invalid keyword) .* line \d+ of /etc/multipath",
        ),
    ),
    Kind(
        "reservation-key-wrong",
        "reason",
        "multipath has no reservation key for a map, or another one",
        "Set `reservation_key` in multipath.conf to `file`, or to the key that this host registers.",
        pasted=(rf"{MAP}(?:configured reservation key doesn't match|no configured reservation key)",),
    ),
    Kind(
        "map-in-use",
        "reason",
        "a map cannot be removed while it is open",
        "Find what holds it with `lsblk` and `fuser -vm /dev/mapper/MAP`: a mount, a volume, a partition or a guest. "
        "Release that first.",
        pasted=(rf"{MAP}(?:map (?:or partition )?in use|can't flush$)",),
    ),
    Kind(
        "wwid-unreadable",
        "reason",
        "multipath cannot read the WWID of a disk",
        "Blacklist a local or virtual disk, or set `disk.EnableUUID` under VMware. For a LUN, check that it is still "
        "mapped, and that `udevadm info /dev/DEV` shows its ID.",
        pasted=(rf"{PATH}failed to get \w+ uid",),
    ),
)
_SYMPTOMS: Final = (
    Kind(
        "map-not-set-up",
        "symptom",
        "multipath cannot set up a map",
        "Look for the reason in `dmesg` and `multipath -d -v3`. Check with `lsblk` whether LVM or a mount holds a "
        "path.",
        pasted=(rf"{MAP}(?:ignoring map|failed to (?:setup|load|create) map|failed in domap|domap \(0\) failure)",),
    ),
    Kind(
        "path-state-unreadable",
        "symptom",
        "the size or the ALUA or ANA state of a disk cannot be read or set",
        "Check that the path is up and the LUN still mapped. Then check that the host mode on the array fits `prio` "
        "and `hardware_handler`. A standby path may refuse to tell the size.",
        pasted=(
            rf"{PATH}(?:alua not supported|couldn't get (?:target port group|asymmetric access state))",
            rf"{SCSI}(?:alua: [rs]tpg failed|\w+: Attach failed|(?:Read Capacity|READ CAPACITY)(?:\(\d+\))? failed)",
            rf"{NVME}(?:Failed to get ANA log|ANATT timeout)",
        ),
    ),
    Kind(
        "contact-lost",
        "symptom",
        "a disk, target or initiator cannot be reached",
        "Check the session or link, and the log of the other side. If the LUN or target was removed, remove its "
        "stale disks and sessions. A disk can stay offline after the repair: see `lsblk -S -o +STATE`.",
        pasted=(
            rf"{SCSI}rejecting I/O to (?:offline|dead) device",
            rf"{SCSI}(?:FAILED )?Result: hostbyte=(?P<code>DID_(?:NO_CONNECT|TRANSPORT_\w+))",
            rf"{NVME}(?:failed nvme_keep_alive_end_io|keep-alive failed)",
            r"Kernel reported iSCSI connection (?P<session>\d+):\d+ error \((?!1022)",
            r"nvmet: ctrl \d+ keep-alive timer .* expired|Did not receive response to NOPIN",
        ),
    ),
    Kind(
        "task-hung",
        "symptom",
        "a process has been blocked for a long time",
        "Check with `multipath -ll` whether a LUN without a path holds its I/O, and restore a path.",
        pasted=(r"INFO: task .+ blocked for more than \d+ seconds",),
    ),
)

#: The hints by the kind before which they rank.
_BEFORE: Final[dict[str, tuple[Kind, ...]]] = {
    STOPPED: _SETUP_FAULTS,
    "queueing-ended": _REFUSALS,
    STOPPED_SOMEWHERE: _MAP_FAULTS,
    "path-reinstated": _SYMPTOMS,
}
KINDS_AND_HINTS: Final = tuple(row for kind in KINDS for row in (*_BEFORE.get(kind.name, ()), kind))
_HINTS: Final = {row.name: row for row in KINDS_AND_HINTS if row.pasted}
_RANKS: Final = {row.name: rank for rank, row in enumerate(KINDS_AND_HINTS)}


def is_hint(event: Event) -> bool:
    """Return whether an event only helps to explain a pasted log."""
    return event.kind in _HINTS


def kind_or_hint(event: Event) -> Kind:
    """Return the row of an event in either table."""
    return _HINTS.get(event.kind) or kind_of(event)


def rank_with_hints(event: Event) -> int:
    """Return a key that sorts the best explanation of both tables first."""
    return _RANKS.get(event.kind, len(_RANKS))
