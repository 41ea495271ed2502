"""The distribution of this node, and how to install a package on it."""

from __future__ import annotations

import platform
import re
from collections.abc import Mapping
from pathlib import Path


def distribution(root: Path) -> str:
    """Return the family of the system below `root`: `debian`, `proxmox`, `rhel`, `suse`, or empty for another."""
    try:
        if (root / "usr/sbin/proxmox-boot-tool").exists():
            return "proxmox"
        text = (root / "etc/os-release").read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""
    return _family(dict(re.findall(r"""^(\w+)=["']?([^"'\n]*)""", text, re.MULTILINE)))


def _family(release: Mapping[str, str]) -> str:
    names = {release.get("ID"), *release.get("ID_LIKE", "").split()}
    if names & {"debian", "ubuntu"}:
        return "debian"
    if names & {"fedora", "rhel"}:
        return "rhel"
    return "suse" if "suse" in names else ""


def install_hint(package: str, *, debian: str | None = None) -> str:
    """Return the command that installs a package. `debian` is its name there, if that differs."""
    try:
        release = platform.freedesktop_os_release()
    except OSError:
        release = {}
    family = _family(release)
    if family == "debian":
        return f"apt install {debian or package}"
    if family == "rhel":
        return f"dnf install {package}"
    return f"zypper install {package}" if family == "suse" else f"install the package {package}"
