"""The guesses of releases 0.5 and 0.6 at the array of a plug-in. Agents now learn its LUNs, so nothing is offered."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from typing import Final

from pathfleet.core._fabric.notes import OnDemandOffer
from pathfleet.core._problems.examined import Examined
from pathfleet.core._problems.outputs import Concerned
from pathfleet.core._report.users import GROUP, MOUNT
from pathfleet.core._storage.plugins import WITHOUT_LUNS
from pathfleet.core._storage.storagecfg import Storage, base_lun
from pathfleet.core._use.reports import current_users

#: By a piece of the type, because a vendor can have several plug-ins: its array's model, IQN or NQN, in lower case.
_ARRAYS: Final = {
    "pure": r"^pure\b|com\.purestorage",
    "truenas|freenas": r"^(true|free)nas|org\.freenas|com\.truenas",
    "powerstore": r"powerstore",
    "powervault": r"^dellemc me",
    "powerflex": r"powerflex",
    "dellunity": r"^dgc\b",
    "hitachi": r"^hitachi|co\.hitachi",
    "netapp|ontap": r"^netapp(?! inf-| e-)|com\.netapp:sn\.",
    "synology": r"^synology|com\.synology",
    "jovian": r"joviandss",
    "lightbits": r"lightbits",
}
#: The properties with the name of a target, its last part (TrueNAS), or the beginning of one for each guest.
_TARGET: Final = re.compile(r"(target_iqn|subsys(tem)?_nqn|target_prefix)$")


def may_attach(storage: Storage, model: str, targets: Collection[str]) -> bool:
    """Return whether a plug-in can attach the LUNs of this model behind these IQNs or NQNs."""
    if WITHOUT_LUNS.search(storage.kind):
        return False
    names = [name.lower() for name in (model, *targets)]
    of_type = {vendor for vendor in _ARRAYS if re.search(vendor, storage.kind)}
    of_array = {vendor for vendor, marks in _ARRAYS.items() if any(re.search(marks, name) for name in names)}
    if own := tuple(value.lower() for key, value in storage.properties.items() if _TARGET.search(key)):
        if any(f"{name}:".startswith(f"{start.rstrip(':')}:") for name in names for start in own):
            return True
        if not any(name.endswith(f":{end}") for name in names for end in own):
            return False
    # a short name such as `pve` is not unique, so the vendor must fit too
    return bool(of_type & of_array) or not (of_type or of_array)


def needed_by_storages(examined: Examined) -> set[str]:
    """Return the LUNs that are known to be below a shared storage, even if no file expects them."""
    storages = examined.storages.storages
    shared = [one for one in storages.values() if (one.shared or one.base) and not one.disabled]
    names = {name for one in shared for name in ((GROUP, one.vgname), (MOUNT, one.properties.get("path")))}
    users = (user for of_node in current_users(examined.columns.values()).values() for user in of_node.users)
    bases = {base.wwid for storage in shared if (base := base_lun(storages, storage.base))}
    return bases.union(*(user.luns for user in users if (user.kind, user.name) in names))


def offers(examined: Examined) -> dict[OnDemandOffer, set[tuple[str, str]]]:  # noqa: ARG001
    """Return no offer."""
    return {}


def offers_for(cells: Iterable[Concerned], examined: Examined) -> tuple[OnDemandOffer, ...]:  # noqa: ARG001
    """Return no offer."""
    return ()
