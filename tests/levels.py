"""The folders whose tests all have one level."""

#: All tests in these folders have the marker `system`, or `real`.
SYSTEM_FOLDERS = ("fault/", "meaning/", "packaging/", "truth/", "ui/", "upgrade/", "vm/")
REAL_FOLDERS = (
    "vm/audit/",
    "vm/cluster/",
    "vm/guests/",
    "vm/load/",
    "vm/messages/",
    "vm/platforms/",
    "vm/reboot/",
    "vm/remedies/",
    "vm/routine/",
    "vm/traffic/",
    "vm/verdicts/",
)
#: Fixtures in these folders build and start guests, or wait for a worker that does. Each step has its own deadline.
GUEST_FOLDERS = ("packaging/", "vm/")
