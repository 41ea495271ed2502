"""The released names of `core.fabric.components`."""

from pathfleet.core._fabric.answers.components import (
    ArrayEntry,
    ArrayPort,
    Component,
    ConnectionEntry,
    ControllerEntry,
    FabricDocument,
    FabricEntry,
    HostPort,
    PartState,
    SwitchEntry,
    fabric,
    known_as,
    listing,
    switch_id,
)

__all__ = [
    "ArrayEntry",
    "ArrayPort",
    "Component",
    "ConnectionEntry",
    "ControllerEntry",
    "FabricDocument",
    "FabricEntry",
    "HostPort",
    "PartState",
    "SwitchEntry",
    "fabric",
    "known_as",
    "listing",
    "switch_id",
]
