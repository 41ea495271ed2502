"""All keywords of multipath.conf(5) in multipath-tools 0.8.5 to 0.15, one row each, from libmultipath/dict.c."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct

from pathfleet.core.config.language import values
from pathfleet.core.config.language.values import (
    COUNT,
    OFF_OR_SECONDS,
    YES_NO,
    Kind,
    counted,
    matching,
    off_or,
    whole,
    words,
)

#: The names of the sections around a keyword, the outermost first.
Place = tuple[str, ...]

DEFAULTS: Place = ("defaults",)
LUN: Place = ("multipaths", "multipath")
DEVICE: Place = ("devices", "device")
#: The letters that stand for places in the table.
PLACES: Mapping[str, Place] = {
    "D": DEFAULTS,
    "B": ("blacklist",),
    "b": ("blacklist", "device"),
    "E": ("blacklist_exceptions",),
    "e": ("blacklist_exceptions", "device"),
    "-": ("devices",),
    "H": DEVICE,
    "O": ("overrides",),
    "P": ("overrides", "protocol"),
    "=": ("multipaths",),
    "M": LUN,
}
#: Sections that are newer than the oldest supported release.
SECTION_SINCE: Mapping[Place, str] = {("overrides", "protocol"): "0.9.0"}
#: The releases of RHEL 8 and 9, which have keywords and sections of later ones.
WITH_BACKPORTS = ((0, 8, 4), (0, 8, 7))
#: Places where a keyword may occur more than once.
REPEATABLE = frozenset({("blacklist",), ("blacklist_exceptions",)})
#: The keywords that select the LUNs or devices of a section.
IDENTITY: Mapping[Place, tuple[str, ...]] = {
    ("devices", "device"): ("vendor", "product", "revision"),
    ("blacklist", "device"): ("vendor", "product"),
    ("blacklist_exceptions", "device"): ("vendor", "product"),
    LUN: ("wwid",),
    ("overrides", "protocol"): ("type",),
}
#: The current names of keywords that old releases had.
RENAMED: Mapping[str, str] = {
    "default_features": "features",
    "default_path_checker": "path_checker",
    "default_path_grouping_policy": "path_grouping_policy",
    "default_selector": "path_selector",
    "default_uid_attribute": "uid_attribute",
    "devnode_blacklist": "blacklist",
}
#: Keywords that name a program or its directory, which releases before 0.9.0 run as root, and the replacement.
PROGRAMS: Mapping[str, str] = {
    "getuid_callout": "write uid_attribute instead",
    "prio_callout": "write prio instead",
    "multipath_dir": "remove it",
}
#: Second names that still work.
ALIASES: Mapping[str, str] = {"checker": "path_checker"}


class Keyword(Struct, frozen=True):
    """A keyword in the places whose letters `where` has; without any, pathfleet itself reads it.

    The cluster configuration can set a keyword that has a `help`. `settable` is what it accepts where that is less
    than `kind`, `fixed` the only value that works in a cluster. `since` is the release that added the keyword,
    `ignored` the first that ignores it, `newer` has words that are newer than the keyword, and `instead` what
    older releases get for them.
    """

    name: str
    where: str
    kind: Kind
    help: str = ""
    settable: Kind | None = None
    default: str | None = None
    fixed: str | None = None
    since: str | None = None
    ignored: str | None = None
    newer: Mapping[str, str] = {}
    deprecated: str | None = None
    instead: Mapping[str, str] = {}


_POLLING = Kind((), 1, 60, "seconds", harm="0 stops multipathd, and a value that is not a number makes it loop")
_SELECTORS = ("service-time", "round-robin", "queue-length", "historical-service-time")
_PLAIN_SELECTOR = words(*(f"{name} 0" for name in _SELECTORS))
_POLICY = words("failover", "multibus", "group_by_serial", "group_by_prio", "group_by_node_name", "group_by_tpg")
_PRIO = words(
    *("const", "sysfs", "alua", "ana", "emc", "ontap", "rdac", "hp_sw", "hds"),
    *("random", "weightedpath", "path_latency", "datacore", "iet"),
)
_CHECKER = words("tur", "directio", "rdac", "emc_clariion", "hp_sw", "cciss_tur", "readsector0", "none")
_PROTOCOL = words(
    *("scsi:fcp", "scsi:spi", "scsi:ssa", "scsi:sbp", "scsi:srp", "scsi:iscsi", "scsi:sas", "scsi:adt", "scsi:ata"),
    *("scsi:usb", "scsi:unspec", "ccw", "cciss", "nvme:pcie", "nvme:rdma", "nvme:fc", "nvme:tcp", "nvme:loop"),
    *("nvme:apple-nvme", "nvme:unspec", "undef"),
)
_ON_OFF = {"no": "off", "0": "off", "yes": "on", "1": "on"}
_FIND = words("strict", "off", "on", "greedy", "smart", spellings=_ON_OFF)
_MARGINAL = words("off", "on", "fpin", spellings=_ON_OFF)
_FLUSH = words("always", "unused", "never", spellings={"yes": "always", "1": "always", "no": "unused", "0": "unused"})
_FLUSH_WORDS = {"always": "0.9.9", "unused": "0.9.9", "never": "0.9.9"}
_SAMPLE = whole(120, values.INT_MAX, "no", unit="seconds", spellings={"0": "no"})
_REQUESTS = whole(1, unit="requests")
_FILES = whole(1, values.INT_MAX, "max", unit="files")
_KIB = whole(1, unit="KiB")
_TIMEOUT = whole(4000, unit="milliseconds")
_PER_MILLE = off_or("per mille")
_SECONDS = whole(1, unit="seconds")
_NODE = r"[A-Za-z0-9](?:[A-Za-z0-9._-]{0,61}[A-Za-z0-9])?"
#: Keywords for the `repeat_count` of a path. The kernel's selectors ignore it, and choose a path for each request.
WITHOUT_EFFECT = ("rr_weight", "rr_min_io", "rr_min_io_rq")
_REPLACED = "the san-path-err properties replace it"

# What the cluster configuration accepts: only values that all supported releases read in the same way.
_ALIAS = matching(
    r"[A-Za-z0-9#+:=@_][A-Za-z0-9#+\-.:=@_]{0,126}",
    "1 to 127 of the characters A-Z a-z 0-9 # + - . : = @ _, but no - or . at the start, not `control`, and not the "
    "form of another LUN's WWID",
)
_FEATURES = matching(
    r"(?:[0-9]|1[0-9])(?: (?:queue_if_no_path|retain_attached_hw_handler|pg_init_(?:retries|delay_msecs) [0-9]{1,6}"
    r"|queue_mode (?:bio|rq|mq)))*",
    "`0`, or the number of words and then queue_if_no_path, retain_attached_hw_handler, pg_init_retries N, "
    "pg_init_delay_msecs N, queue_mode bio|rq|mq",
)
_KEY = matching(
    r"0x(?!0+(?::|$))[0-9a-fA-F]{1,16}(?::aptpl)?",
    "0x and 1 to 16 hexadecimal digits, not all 0; add `:aptpl` for a key that survives a power loss",
    "file",
)
_PRIO_ARGS = matching(r"[!-~](?:[ -~]{0,253}[!-~])?", "up to 255 printable ASCII characters")
_NODES = matching(f"{_NODE}(?:,{_NODE})*", "names of nodes, separated by commas")
_WAIT = whole(0, 3600, unit="seconds")
_TIMES = whole(0, 1000, unit="times")
_ID = whole(0, values.UINT_MAX - 1)

# fmt: off
_ROWS = (
    Keyword("alias", "M", values.ALIAS, settable=_ALIAS,
            help="The name of the LUN's map under /dev/mapper. Proxmox VE 9.3 applies it only on the LUN's `nodes`,"
                 " and accepts only 64 characters, without # + : = @."),
    Keyword("nodes", "", _NODES,
            help="The nodes that must have the LUN. Without a map on one of them, it is missing there."
                 " On Proxmox VE 9.3, a change can rename maps."),
    Keyword("paths_expected", "", whole(1, unit="paths"),
            help="The number of paths that each node must have to the LUN."),
    Keyword("path_grouping_policy", "DHOM", _POLICY, default="failover", newer={"group_by_tpg": "0.9.6"},
            help="How to form path groups, which carry I/O one at a time."),
    Keyword("path_selector", "DHOM", counted(1, *_SELECTORS), settable=_PLAIN_SELECTOR, default="service-time 0",
            help="How to distribute I/O over the paths of a group."),
    Keyword("prio", "DHOM", _PRIO, default="const",
            help="How to get path priorities. The path group with the highest one carries I/O."),
    Keyword("prio_args", "DHOM", values.TEXT, settable=_PRIO_ARGS,
            help="Arguments of the prioritizer, for example for `weightedpath` or `alua`."),
    Keyword("failback", "DHOM", values.FAILBACK, settable=values.FAILBACK.within(1, 86400), default="manual",
            help="When I/O returns to the best path group after it recovers."),
    Keyword("no_path_retry", "DHOM", values.NO_PATH_RETRY, settable=values.NO_PATH_RETRY.within(0, 100_000),
            help="For how many path checks I/O is queued when no path works. `queue` sets no limit."),
    Keyword("features", "DHOM", counted(0), settable=_FEATURES, default="0",
            help="A count followed by features, such as `2 pg_init_retries 50`."),
    Keyword("polling_interval", "D", _POLLING, default="5", help="The shortest time between two checks of a path."),
    Keyword("max_polling_interval", "D", whole(1, 3600, unit="seconds"), default="20",
            help="The longest time between two checks of a path, used while it works."),
    Keyword("path_checker", "DHO", _CHECKER, default="tur", help="How to test a path."),
    Keyword("checker_timeout", "D", _SECONDS, settable=_SECONDS.within(1, 3600),
            help="How long a path check may take before the path fails."),
    Keyword("detect_checker", "DHO", YES_NO, default="yes",
            help="Choose the path checker automatically if the device supports it."),
    Keyword("detect_prio", "DHO", YES_NO, default="yes",
            help="Choose the prioritizer automatically if the device supports it."),
    Keyword("detect_pgpolicy", "DHO", YES_NO, default="yes", since="0.9.6",
            help="Group paths by priority if the device has ALUA."),
    Keyword("detect_pgpolicy_use_tpg", "DHO", YES_NO, since="0.9.6",
            help="Make detect-pgpolicy group by target port group."),
    Keyword("fast_io_fail_tmo", "DHOP", OFF_OR_SECONDS, default="5",
            settable=whole(0, values.INT_MAX - 1, "off", unit="seconds"),
            help="How long after the loss of a target port its I/O fails over; less than dev-loss-tmo."),
    Keyword("dev_loss_tmo", "DHOP", values.DEV_LOSS, settable=values.DEV_LOSS.within(1, values.INT_MAX),
            help="How long after the loss of a target port the kernel removes its paths."),
    Keyword("eh_deadline", "DHOP", OFF_OR_SECONDS, since="0.8.6",
            settable=whole(0, values.INT_MAX // 1000, "off", unit="seconds"),
            help="How long SCSI error handling may take before the kernel resets the host adapter."),
    Keyword("max_retries", "D", whole(0, 5, "off", unit="times"), since="0.9.7",
            help="How often the kernel retries a SCSI command. `off` removes the limit."),
    Keyword("flush_on_last_del", "DHOM", _FLUSH, settable=words("yes", "no", "never"), newer=_FLUSH_WORDS,
            instead={"never": "no"},
            help="Fail queued I/O when the last path is removed: `yes` (or `always`) even if the map is in use, "
                 "`no` (or `unused`) only if it is not."),
    Keyword("queue_without_daemon", "D", YES_NO, help="Keep queuing I/O while multipathd is stopped."),
    Keyword("deferred_remove", "DHOM", YES_NO, help="Remove a map without paths as soon as it is not in use."),
    Keyword("reassign_maps", "D", YES_NO, help="Replace single paths with maps in the tables of other devices."),
    Keyword("retain_attached_hw_handler", "DHO", YES_NO, default="yes",
            help="Keep the hardware handler that the kernel chose."),
    Keyword("user_friendly_names", "DHOM", YES_NO, fixed="no",
            help="Use names such as mpatha, which differ between nodes."),
    Keyword("find_multipaths", "D", _FIND, settable=words("strict", "yes", "no", "greedy", "smart"), default="strict",
            help="Which devices get maps. `strict`: only LUNs on the allowlist. `yes`, `smart`: also all with "
                 "several paths. `no`, `greedy`: all that no blacklist hides."),
    Keyword("allow_usb_devices", "D", YES_NO, help="Use USB devices as paths."),
    Keyword("recheck_wwid", "DHO", YES_NO, since="0.8.6",
            help="Remove a returning path if its WWID has changed. pathfleet writes `yes` unless you set it."),
    Keyword("purge_disconnected", "DHOM", YES_NO, since="0.14.0",
            help="Remove paths to a LUN that the array does not export anymore."),
    Keyword("marginal_pathgroups", "D", _MARGINAL, settable=words("yes", "no", "fpin"), newer={"fpin": "0.9.0"},
            help="Use marginal paths last. `fpin` includes those that the fabric reports."),
    Keyword("marginal_path_err_sample_time", "DHOM", _SAMPLE,
            help="How long to count errors of a path that failed. Needs the other marginal-path properties."),
    Keyword("marginal_path_err_rate_threshold", "DHOM", _PER_MILLE, settable=_PER_MILLE.within(1, 1000),
            help="The share of failed I/O that makes a path marginal."),
    Keyword("marginal_path_err_recheck_gap_time", "DHOM", off_or("seconds"),
            help="How long a path stays marginal before it is tested again."),
    Keyword("marginal_path_double_failed_time", "DHOM", off_or("seconds"),
            help="Start to count errors when a path fails twice within this time."),
    Keyword("san_path_err_threshold", "DHOM", off_or("failures"), help="How many failures mark a path as flapping."),
    Keyword("san_path_err_forget_rate", "DHOM", off_or("checks"),
            help="How many successful checks cancel one failure."),
    Keyword("san_path_err_recovery_time", "DHOM", off_or("seconds"), help="How long a flapping path stays unused."),
    Keyword("delay_watch_checks", "DHOM", off_or("checks"), deprecated=_REPLACED,
            help="How many checks to watch a path that recovered."),
    Keyword("delay_wait_checks", "DHOM", off_or("checks"), deprecated=_REPLACED,
            help="How many successful checks a path needs if it failed while watched."),
    Keyword("ghost_delay", "DHOM", off_or("seconds"),
            help="How long a map with only standby paths waits for an active one."),
    Keyword("reservation_key", "DM", values.RESERVATION_KEY, settable=_KEY,
            help="The key of persistent reservations. `file` gives each node its own, as fencing requires."),
    Keyword("all_tg_pt", "DHO", YES_NO, help="Register a reservation key for all target ports together."),
    Keyword("skip_kpartx", "DHOM", YES_NO, help="Create no devices for the partitions of a map."),
    Keyword("max_sectors_kb", "DHOM", _KIB, settable=_KIB.within(4, 1024 * 1024),
            help="The largest request to a path."),
    Keyword("auto_resize", "D", words("never", "grow_only", "grow_shrink"), default="never", since="0.9.7",
            help="Resize a map when the size of its paths changes."),
    Keyword("remove_retries", "D", COUNT, settable=_TIMES, default="0",
            help="How often to retry the removal of a map that is in use."),
    Keyword("uxsock_timeout", "D", _TIMEOUT, settable=_TIMEOUT.within(4000, 600_000), default="4000",
            help="How long a client waits for a reply of multipathd."),
    Keyword("retrigger_tries", "D", COUNT, settable=_TIMES, default="3",
            help="How often to query udev again for a missing WWID."),
    Keyword("retrigger_delay", "D", COUNT, settable=_WAIT, default="10",
            help="How long to wait before querying udev again."),
    Keyword("missing_uev_wait_timeout", "D", COUNT, settable=_WAIT, default="30",
            help="How long a new map waits for its udev event before it gets more paths."),
    Keyword("force_sync", "D", YES_NO, help="Check paths one after the other."),
    Keyword("strict_timing", "D", YES_NO, help="Start path checks exactly every second."),
    Keyword("log_checker_err", "D", words("always", "once"), default="always",
            help="How often to log an error of a path checker."),
    Keyword("verbosity", "D", whole(0, 6), settable=whole(0, 4), default="2", help="How much multipathd logs."),
    Keyword("max_fds", "D", _FILES, settable=_FILES.within(1024, 1_000_000), default="max",
            help="How many files multipathd may open."),
    Keyword("mode", "DM", values.MODE, settable=matching(r"0[0-7]{3}", "an octal mode such as `0660`"),
            help="The permissions of the map's device."),
    Keyword("uid", "DM", values.OWNER, settable=_ID, help="The numeric owner of the map's device."),
    Keyword("gid", "DM", values.OWNER, settable=_ID, help="The numeric group of the map's device."),
    Keyword("rr_weight", "DHOM", words("uniform", "priorities"), default="uniform", ignored="0.15.0",
            help="How paths with different priorities share I/O."),
    Keyword("rr_min_io", "DHOM", _REQUESTS, default="1000", ignored="0.15.0",
            help="Requests to a path before the next one, before Linux 2.6.31."),
    Keyword("rr_min_io_rq", "DHOM", _REQUESTS, default="1", ignored="0.15.0",
            help="Requests to a path before the next one."),
    Keyword("uid_attrs", "D", values.UID_ATTRIBUTES),
    Keyword("uid_attribute", "DHO", values.GRAPHIC),
    Keyword("checker", "DHO", _CHECKER),
    Keyword("alias_prefix", "DHO", values.ALIAS),
    Keyword("partition_delimiter", "D", values.NO_SLASH),
    Keyword("find_multipaths_timeout", "D", whole(-values.INT_MAX)),
    Keyword("enable_foreign", "D", values.REGEX),
    Keyword("config_dir", "D", values.TEXT, ignored="0.9.0"),
    Keyword("pg_timeout", "DHM", values.TEXT, ignored="0.9.0"),
    Keyword("bindings_file", "D", values.PATHNAME, ignored="0.9.7"),
    Keyword("wwids_file", "D", values.PATHNAME, ignored="0.9.7"),
    Keyword("prkeys_file", "D", values.PATHNAME, ignored="0.9.7"),
    Keyword("disable_changed_wwids", "D", values.TEXT, ignored="0.9.7"),
    Keyword("devnode", "BE", values.BLACKLIST_REGEX),
    Keyword("wwid", "BE", values.BLACKLIST_REGEX),
    Keyword("property", "BE", values.BLACKLIST_REGEX),
    Keyword("protocol", "BE", values.BLACKLIST_REGEX),
    Keyword("vendor", "be", values.BLACKLIST_REGEX),
    Keyword("product", "be", values.BLACKLIST_REGEX),
    Keyword("vendor", "H", values.REGEX),
    Keyword("product", "H", values.REGEX),
    Keyword("revision", "H", values.REGEX),
    Keyword("product_blacklist", "H", values.BLACKLIST_REGEX),
    Keyword("hardware_handler", "H", counted(0, "alua", "emc", "hp_sw", "rdac")),
    Keyword("vpd_vendor", "H", words("hp3par")),
    Keyword("type", "P", _PROTOCOL),
    Keyword("wwid", "M", values.GRAPHIC),
)
# fmt: on

#: Every place with its keywords by name.
KEYWORDS: Mapping[Place, Mapping[str, Keyword]] = {
    place: {row.name: row for row in _ROWS if letter in row.where} for letter, place in PLACES.items()
}
#: The keywords that the cluster configuration can set.
SETTABLE = tuple(row for row in _ROWS if row.help)


def places_of(name: str) -> tuple[Place, ...]:
    """Return the places where a keyword may occur."""
    return tuple(place for place, keywords in KEYWORDS.items() if name in keywords)


def canonical(place: Place, name: str, value: str) -> str:
    """Return a value as multipathd prints it; unchanged for an unknown keyword."""
    keyword = KEYWORDS.get(place, {}).get(name)
    return keyword.kind.canonical(value) if keyword is not None else value
