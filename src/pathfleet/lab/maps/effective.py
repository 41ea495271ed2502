"""The effective configuration of a simulated multipathd: `show config` and `show config local`."""

from __future__ import annotations

from pathfleet.core.config.language.keywords import KEYWORDS
from pathfleet.lab.maps.daemon import Daemon
from pathfleet.lab.maps.dialect import Dialect

#: The section `defaults` in multipathd's order, with the built-in values.
_DEFAULTS = """
verbosity 2
polling_interval 5
max_polling_interval 20
reassign_maps "no"
path_selector "service-time 0"
path_grouping_policy "failover"
uid_attribute "ID_SERIAL"
prio "const"
prio_args ""
features "0"
path_checker "tur"
alias_prefix "mpath"
failback "manual"
rr_min_io 1000
rr_min_io_rq 1
max_fds "max"
rr_weight "uniform"
no_path_retry
queue_without_daemon "no"
allow_usb_devices "no"
flush_on_last_del "no"
user_friendly_names "no"
fast_io_fail_tmo 5
dev_loss_tmo
eh_deadline
log_checker_err "always"
all_tg_pt "no"
retain_attached_hw_handler "yes"
detect_prio "yes"
detect_checker "yes"
detect_pgpolicy "yes"
detect_pgpolicy_use_tpg "no"
force_sync "no"
strict_timing "no"
deferred_remove "no"
delay_watch_checks "no"
delay_wait_checks "no"
san_path_err_threshold "no"
san_path_err_forget_rate "no"
san_path_err_recovery_time "no"
marginal_path_err_sample_time "no"
marginal_path_err_rate_threshold "no"
marginal_path_err_recheck_gap_time "no"
marginal_path_double_failed_time "no"
find_multipaths "strict"
reservation_key
uxsock_timeout 4000
retrigger_tries 3
retrigger_delay 10
missing_uev_wait_timeout 30
skip_kpartx "no"
remove_retries 0
max_sectors_kb
ghost_delay "no"
auto_resize "never"
find_multipaths_timeout -10
enable_foreign "NONE"
marginal_pathgroups "off"
recheck_wwid "no"
purge_disconnected "no"
"""


def config_text(daemon: Daemon, *, local: bool) -> bytes:
    """Return the effective configuration. With `local`, it lists the LUNs with a map and the devices in use."""
    configuration = daemon.configuration
    blacklist = [f'\twwid "{pattern}"' for pattern in configuration.blacklist]
    blacklist += [f'\tdevnode "{pattern}"' for pattern in configuration.blacklisted_devices]
    blacklist.append('\tdevnode "!^(sd[a-z]|dasd[a-z]|nvme[0-9])"')
    wwids = [map_.wwid for map_ in daemon.maps] if local else list(configuration.multipaths)
    parts = (
        _section("defaults", _defaults(configuration.defaults, daemon.dialect)),
        _section("blacklist", blacklist),
        _section("blacklist_exceptions", ['\tproperty "(SCSI_IDENT_|ID_WWN)"']),
        _section("devices", [_device(each, configuration.devices[each]) for each in _devices(daemon, local=local)]),
        _section("overrides", [f"\t{keyword} {_quoted(value)}" for keyword, value in configuration.overrides.items()]),
        _section("multipaths", [_multipath(wwid, configuration.multipaths.get(wwid, {})) for wwid in wwids])
        if wwids
        else "",
    )
    return "".join(parts).encode(errors="surrogateescape")


def _section(name: str, lines: list[str]) -> str:
    return f"{name} {{\n" + "".join(f"{line}\n" for line in lines) + "}\n"


def _defaults(values: dict[str, str], dialect: Dialect) -> list[str]:
    shown = []
    for line in _DEFAULTS.strip().splitlines():
        keyword, _, built_in = line.partition(" ")
        value = values.get(keyword)
        since = KEYWORDS["defaults",][keyword].since
        if (since is None or dialect.knows(since)) and (value is not None or built_in):
            shown.append(f"\t{keyword} {built_in if value is None else _quoted(value)}")
    return shown


def _devices(daemon: Daemon, *, local: bool) -> list[tuple[str, str, str]]:
    """Return the patterns of the entries. Those in use are in the order of their disks, as in get_used_hwes."""
    if not local:
        return list(daemon.configuration.devices)
    arrays = (path.nexus.array for paths in daemon.kernel.by_wwid.values() for path in paths)
    models = dict.fromkeys(
        (each.vendor, each.product, each.revision) for each in arrays if each.transport != "nvme-tcp"
    )
    return list(dict.fromkeys(entry for model in models for entry in daemon.configuration.entries_for(model)))


def _device(patterns: tuple[str, str, str], values: dict[str, str]) -> str:
    named = zip(("vendor", "product", "revision"), patterns, strict=True)
    lines = [f'\t\t{keyword} "{pattern}"\n' for keyword, pattern in named if pattern]
    lines += [f"\t\t{keyword} {_quoted(value)}\n" for keyword, value in values.items()]
    return f"\tdevice {{\n{''.join(lines)}\t}}"


def _multipath(wwid: str, values: dict[str, str]) -> str:
    settings = "".join(f"\t\t{keyword} {_quoted(value)}\n" for keyword, value in values.items())
    return f'\tmultipath {{\n\t\twwid "{wwid}"\n{settings}\t}}'


def _quoted(value: str) -> str:
    return value if value.lstrip("-").isdigit() else f'"{value}"'
