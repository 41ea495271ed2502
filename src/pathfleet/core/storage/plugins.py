"""The storage plug-ins of Proxmox VE."""

from __future__ import annotations

import re
from typing import Final

#: The types of plug-ins that attach no LUN. `drbd` is LINSTOR.
WITHOUT_LUNS: Final = re.compile(r"drbd|storpool|vitastor|moosefs|sshfs|nfs")
