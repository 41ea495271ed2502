"""What a node publishes about its next boot: only what does not return, or is not known to.

Nodes publish names. The reader makes the commands from them, and only from names that are safe in a root shell.
"""

from __future__ import annotations

import re
import shlex
from typing import Final

from msgspec import Struct

from pathfleet.core.facts.boot.facts import GROUP_OFF, NETWORKS, SKIPPED, VOLUME_LISTS, VOLUME_OFF, Session, Text
from pathfleet.core.wire.wire import Count

#: The codes of the rules.
NO_LOGIN, NO_CONNECT, UNIT_OFF = "iscsi-login-not-at-boot", "nvme-connect-not-at-boot", "service-not-at-boot"
NO_MAP, NO_NETDEV, UNSTABLE = "map-not-allowed", "fstab-without-netdev", "fstab-unstable-name"
STALE: Final = "initramfs-stale"
INACTIVE: Final = "volume-not-at-boot"

#: A node publishes no more faults of one code.
MOST_FAULTS: Final = 16

#: A discovery writes the records of all targets that it finds again, from this file.
ISCSID_CONF: Final = "/etc/iscsi/iscsid.conf"
ALSO_IN_ISCSID_CONF: Final = f"set the same in {ISCSID_CONF}, because Proxmox VE can reset node records to that file"

_UPDATE: Final = "iscsiadm -m node -T {target} -p {portal}{iface} -o update"
_RESET: Final = "Proxmox VE resets the node record of {target} at {portal} to " + ISCSID_CONF
#: Code, evidence and command by the kind of a fault.
_KINDS: Final = {
    "manual": (
        NO_LOGIN,
        "node.startup is manual in the node record of {target} at {portal}",
        _UPDATE + " -n node.startup -v automatic",
    ),
    "leading": (
        NO_LOGIN,
        "node.leading_login allows only one session to {target}, and leaves out {portal}",
        # any record of the target that keeps it would be left out instead
        "iscsiadm -m node -T {target} -o update -n node.leading_login -v No",
    ),
    "sessions": (
        NO_LOGIN,
        "node.session.nr_sessions is below {value} in the node record of {target} at {portal}",
        _UPDATE + " -n node.session.nr_sessions -v {value}",
    ),
    "manual-scan": (
        NO_LOGIN,
        "node.session.scan is manual in the node record of {target} at {portal}",
        _UPDATE + " -n node.session.scan -v auto",
    ),
    "reset-chap": (NO_LOGIN, _RESET + ", which lacks its CHAP credentials", ""),
    "reset-sessions": (NO_LOGIN, _RESET + ", which has a lower node.session.nr_sessions", ""),
    GROUP_OFF: (INACTIVE, "autoactivation is off for volume group {name}", "vgchange --setautoactivation y {name}"),
    VOLUME_OFF: (INACTIVE, "autoactivation is off for volume {name}", "lvchange --setautoactivation y {name}"),
    SKIPPED: (INACTIVE, "volume {name} is set to skip activation", "lvchange --setactivationskip n {name}"),
    **{setting: (INACTIVE, setting + " in lvm.conf lacks {name}", "") for setting in VOLUME_LISTS},
    # the last line of the file may lack its end
    "unlisted": (
        NO_CONNECT,
        "/etc/nvme/discovery.conf lacks {portal}",
        r"printf '\n%s\n' '{line}' >> /etc/nvme/discovery.conf",
    ),
    "disabled": (UNIT_OFF, "{name} is disabled", "systemctl enable {name}"),
    "masked": (UNIT_OFF, "{name} is masked", "systemctl unmask {name} && systemctl enable {name}"),
    "nompath": (UNIT_OFF, "the kernel's command line in {name} turns multipath off", ""),
    "wwids": (NO_MAP, "/etc/multipath/wwids lacks the WWID, and find_multipaths is {value}", "multipath -a {name}"),
    "blacklist": ("lun-blacklisted", "{source} hides the LUN", ""),
    "initramfs": (STALE, "{source} lacks the WWID {name} of volume group {value}", "update-initramfs -u -k all"),
    "netdev": (
        NO_NETDEV,
        "/etc/fstab mounts {name} without _netdev",
        r"sed -i -E 's|^(\s*\S+\s+{pattern}/?\s+\S+)\s*|\1 _netdev,|' /etc/fstab",
    ),
    "name": (
        UNSTABLE,
        "/etc/fstab mounts {name} from {source}",
        r"sed -i -E 's|^\s*/\S+(\s+{pattern}/?\s)|{value}\1|' /etc/fstab",
    ),
}
_SAFE: Final = re.compile(r"(?:[A-Za-z0-9_/:][A-Za-z0-9_/.:+%@=-]*)?")
_UNITS: Final = (
    r"(open-iscsi|iscsi|iscsi-starter|iscsid|nvmf-autoconnect|multipathd)\.service"
    r"|remote-(fs|cryptsetup)\.target"
)
#: By kind, the only names and values that a node finds. Others would let a writer of the store choose a unit or file.
_NAMES: Final = {"disabled": _UNITS, "masked": _UNITS, "wwids": r"[^/]*", "netdev": r"/.*", "name": r"/.*"}
_VALUES: Final = {"sessions": r"[0-9]{1,2}", "name": r"/dev/(mapper|disk/by-id)/\w[^/]*"}


class Fault(Struct, frozen=True, omit_defaults=True):
    """A setting that keeps something from returning. `name` is a unit, file, WWID, volume or mount point.

    `value` is what its remedy sets, or a volume group. `source` is the device in fstab, the initramfs, or a line.
    It is `ISCSID_CONF` for a node record that Proxmox VE can reset.
    """

    kind: Text
    name: Text = ""
    session: Session = Session()
    value: Text = ""
    source: Text = ""

    @property
    def code(self) -> str:
        """The code of its rule, empty for a kind of a later release."""
        return _KINDS.get(self.kind, ("",))[0]

    @property
    def is_of_multipathd(self) -> bool:
        """Whether it keeps multipathd from starting."""
        return self.kind == "nompath" or (self.code == UNIT_OFF and self.name.startswith("multipathd."))

    @property
    def can_be_reset(self) -> bool:
        """Whether a discovery of Proxmox VE can undo its command."""
        return self.source == ISCSID_CONF

    @property
    def is_of_iscsid_conf(self) -> bool:
        """Whether the node record is right, and only iscsid.conf lacks its setting."""
        return self.kind in ("reset-chap", "reset-sessions")

    @property
    def text(self) -> str:
        """The evidence, with the record, file or unit."""
        to = self.session
        bound = [each for each in (to.iface, to.source) if each not in ("", "default")]
        portal = to.portal + (f" through {bound[0]}" if bound else "")
        words = {"name": self.name, "value": self.value, "source": self.source, "target": to.target, "portal": portal}
        return _KINDS[self.kind][1].format_map(words) if self.code else self.kind

    @property
    def _is_safe(self) -> bool:
        to = self.session
        of_session = to.transport, to.target, to.address, to.port, to.iface, to.source
        if not all(map(_SAFE.fullmatch, (self.name, self.value, *of_session))):
            return False
        if "/" in "".join(of_session):  # iscsiadm makes file names of them
            return False
        if self.kind == "unlisted" and to.transport not in NETWORKS:
            return False
        is_usual_name = re.fullmatch(_NAMES.get(self.kind, ".*"), self.name)
        return bool(is_usual_name and re.fullmatch(_VALUES.get(self.kind, ".*"), self.value))

    @property
    def command(self) -> str:
        """The lasting change. Empty if no command makes it, or if a name is not safe in a root shell."""
        to, form = self.session, _KINDS[self.kind][2] if self.code else ""
        if not self._is_safe:
            return ""
        options = {"transport": to.transport, "traddr": to.address, "trsvcid": to.port}
        options |= {"host-traddr": to.source, "host-iface": to.iface, "ctrl-loss-tmo": "-1"}
        return form.format(
            name=self.name,
            value=self.value,
            target=to.target,
            portal=shlex.quote(to.portal),
            iface=f" -I {to.iface}" if to.iface not in ("", "default") else "",
            line=" ".join(f"--{key}={value}" for key, value in options.items() if value),
            pattern=re.sub(r"[.+]", r"[\g<0>]", self.name),
        )

    @property
    def command_if_managed(self) -> str:
        """The lasting change on a node whose wwids file follows the allowlist."""
        if self.kind == "wwids" and self._is_safe:
            return f"pathfleet config lun add {self.name}"
        return self.command


class Fate(Struct, frozen=True):
    """Whether a path or a map `returns`. False comes with all its `faults`, and None with a `doubt`."""

    returns: bool | None
    faults: tuple[Fault, ...] = ()
    doubt: str = ""

    def __and__(self, other: Fate) -> Fate:
        """Return the fate of something that needs both."""
        if faults := (*self.faults, *other.faults):
            return Fate(False, faults)
        return other if self.returns else self

    @property
    def why(self) -> str:
        """The reason in words, empty if it returns."""
        return "; ".join(each.text for each in self.faults) or self.doubt


class Outcome(Struct, frozen=True, omit_defaults=True):
    """LUNs, as marks, that have `paths` now. Of these, `back` return and `unknown` may. The others do not.

    `map`: whether their map returns, True if they need none. `faults` are indexes in those of the NextBoot.
    """

    luns: str
    paths: Count
    back: Count = 0
    unknown: Count = 0
    map: bool | None = True
    faults: tuple[Count, ...] = ()
    doubt: Text = ""


class Unmounted(Struct, frozen=True):
    """A mount point that the boot leaves out even if its LUNs return."""

    place: Text
    faults: tuple[Fault, ...]


class NextBoot(Struct, frozen=True, omit_defaults=True):
    """The prediction of a node. A LUN without an outcome returns whole, unless it comes on demand.

    `stops`: the mount points that end the boot in emergency mode. `one_path`: those that it mounts without a map.
    `doubt`: what is unknown beyond the outcomes, such as fstab. `initramfs`: it has multipath's files, if known.
    An outcome without LUNs, which nodes that are not upgraded yet can have, only repeats `unmounted`.
    """

    outcomes: tuple[Outcome, ...] = ()
    faults: tuple[Fault, ...] = ()
    stops: tuple[Text, ...] = ()
    one_path: tuple[Text, ...] = ()
    doubt: Text = ""
    initramfs: bool | None = None
    unmounted: tuple[Unmounted, ...] = ()

    def faults_of(self, outcome: Outcome) -> list[Fault]:
        """Return the faults that cause an outcome."""
        return [self.faults[index] for index in outcome.faults if index < len(self.faults)]
