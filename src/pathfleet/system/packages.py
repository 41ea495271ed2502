"""How to install a package on this distribution."""

from __future__ import annotations

import platform


def install_hint(package: str, *, debian: str | None = None) -> str:
    """Return the command that installs a package. `debian` is its name there, if that differs."""
    try:
        release = platform.freedesktop_os_release()
    except OSError:
        release = {}
    family = {release.get("ID"), *release.get("ID_LIKE", "").split()}
    if family & {"debian", "ubuntu"}:
        return f"apt install {debian or package}"
    if family & {"fedora", "rhel"}:
        return f"dnf install {package}"
    return f"zypper install {package}" if "suse" in family else f"install the package {package}"
