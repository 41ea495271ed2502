"""The settings that the vendor of an array requires, if the vendor names a concrete harm.

Mere recommendations do not belong here: guides repeat the table of multipath-tools, or contradict each other.
"""

from __future__ import annotations

from typing import Final

from msgspec import Struct

from pathfleet.core.config.language.effective import Resolver, applies, of_node
from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.core.maps.maps import Model


class Requirement(Struct, frozen=True, kw_only=True):
    """`vendor` and `product` are patterns, as in a `device` section. A number in `wanted` is the lowest good one.

    `file`: where sysfs has the setting, with DEV for a path device. Without one, it is a keyword of multipath.conf.
    """

    array: str
    vendor: str
    product: str
    setting: str
    wanted: str
    file: str = ""
    harm: str
    source: str
    remedy: str
    without_agent: str = ""
    #: It keeps the setting after a reboot.
    kernel_argument: str = ""

    def is_for(self, model: Model) -> bool:
        """Return whether a LUN is certainly of this array."""
        return bool(applies(("devices", self.vendor, self.product, "", ""), "", model))

    def is_for_another(self, array: str) -> bool:
        """Return whether a LUN is certainly of another array. `array` has its vendor, and its product if known."""
        vendor, _, product = array.partition(" ")
        return applies(("devices", self.vendor, self.product, "", ""), "", Model(vendor, product or None)) is False


#: With this ending, the key of an unmet requirement has the wrong value in the section `overrides`.
IN_OVERRIDES: Final = "/overrides"
_PURE_SECTION: Final = (
    "a `device` section in `devices` with the three lines `vendor PURE`, `product FlashArray` and `detect_prio no`."
)
_IBM_HARM: Final = "paths may not return after an upgrade of the array"
_IBM_GUIDE: Final = "IBM FlashSystem 9.1.2, Requirements for attaching systems to hosts running Linux"

#: Nodes publish the keys, so these must stay.
REQUIREMENTS: Final = {
    "pure-detect-prio": Requirement(
        array="Pure FlashArray",
        vendor="^PURE",
        product="^FlashArray",
        setting="detect_prio",
        wanted="no",
        harm="paths can stay non-optimized after an upgrade of the array",
        source="Pure Storage, Linux Recommended Settings; multipath-tools, commit ca62dfa2",
        remedy=f"In `pathfleet config overrides edit`, add {_PURE_SECTION}",
        without_agent=f"In /etc/multipath.conf on NODE, add {_PURE_SECTION} Then run `multipathd reconfigure`.",
    ),
    "ibm-command-timeout": Requirement(
        array="IBM FlashSystem and SVC",
        vendor="^IBM",
        product="^2145",
        setting="the SCSI command timeout",
        wanted="120",
        file="block/DEV/device/timeout",
        harm=_IBM_HARM,
        source=f"{_IBM_GUIDE}; IBM's ibm-block-csi-operator, deploy/99-ibm-attach.yaml",
        remedy='On NODE, run `echo \'ACTION=="add|change", SUBSYSTEM=="scsi", ATTR{vendor}=="IBM*", '
        'ATTR{model}=="2145*", ATTR{timeout}="120"\' > /etc/udev/rules.d/99-ibm-2145-timeout.rules && '
        "udevadm control --reload && udevadm trigger --subsystem-match=scsi`.",
    ),
    "ibm-inquiry-timeout": Requirement(
        array="IBM FlashSystem and SVC",
        vendor="^IBM",
        product="^2145",
        setting="scsi_mod.inq_timeout",
        wanted="70",
        file="module/scsi_mod/parameters/inq_timeout",
        harm=_IBM_HARM,
        source=_IBM_GUIDE,
        remedy="On NODE, run `echo 70 > /sys/module/scsi_mod/parameters/inq_timeout`.",
        kernel_argument="scsi_mod.inq_timeout=70",
    ),
}


def unmet(facts: NodeFacts) -> dict[str, str]:
    """Return the effective value for each requirement that a node certainly does not meet."""
    models = [Model(*each) for each in facts.failover.models]
    found = {}
    for name, row in REQUIREMENTS.items():
        if row.file:
            if (value := facts.failover.kernel.get(name)) is not None and value < int(row.wanted):
                found[name] = str(value)
        elif facts.effective and (own := [*filter(row.is_for, models)]):
            resolver = Resolver(of_node(facts.effective, (file.text for file in facts.files)))
            choices = [resolver.choose("", model, row.setting) for model in own]
            values = {choice.value for choice in choices if choice.is_sure and choice.value}
            if wrong := values - {row.wanted}:
                found[name] = min(wrong)[:40]
                if any(choice.key == ("overrides", row.setting) for choice in choices):
                    found[name + IN_OVERRIDES] = found[name]
    return found
