"""Build a Debian package for each architecture: `build_deb.py DIRECTORY ARCHITECTURE…`."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import build_tree
from build_tree import DOCUMENTS, PACKAGING, PYTHONS, epoch, filled, run, write
from pathfleet import __version__
from pathfleet.system.alerts.proxmox import TEMPLATES

PYTHON = "/usr/bin/python3"
NEWER_PYTHON = "3.16"
#: The names of an architecture in Debian and in `uname -m`.
MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}


def main() -> None:
    """Build the packages that the command line names, and print their paths."""
    with build_tree.workspace() as work:
        for architecture in sys.argv[2:]:
            root = build_tree.tree(work, MACHINES[architecture], python=PYTHON, zsh="usr/share/zsh/vendor-completions")
            for template in PACKAGING.glob("proxmox/*.hbs"):
                write(root / TEMPLATES.relative_to("/") / template.name, template.read_bytes())
            add_documents(root)
            add_control(root, architecture)
            for path in root.rglob("*"):
                os.utime(path, (int(epoch()), int(epoch())), follow_symlinks=False)
            package = Path(sys.argv[1]).absolute() / f"pathfleet_{__version__}_{architecture}.deb"
            package.parent.mkdir(parents=True, exist_ok=True)
            run("dpkg-deb", "--root-owner-group", "-Zxz", "--build", root, package)
            print(package)


def add_documents(root: Path) -> None:
    """Write the files that Debian requires."""
    date = run("date", "--rfc-email", "--date", f"@{epoch()}").decode().strip()
    write(root / DOCUMENTS / "changelog.gz", build_tree.compressed(filled("debian/changelog", date=date).encode()))
    write(root / DOCUMENTS / "copyright", build_tree.licenses(root))
    write(root / "usr/share/lintian/overrides/pathfleet", (PACKAGING / "debian/lintian-overrides").read_bytes())


def add_control(root: Path, architecture: str) -> None:
    """Write the package's metadata and maintainer scripts."""
    control = filled(
        "debian/control",
        architecture=architecture,
        size=sum(file.stat().st_size for file in root.rglob("*") if file.is_file()) // 1024,
        oldest=PYTHONS[0],
        newer=NEWER_PYTHON,
        description="\n".join(f" {line or '.'}" for line in build_tree.description().splitlines()),
    )
    write(root / "DEBIAN/control", control.encode())
    write(root / "DEBIAN/triggers", (PACKAGING / "debian/triggers").read_bytes())
    for name in ("preinst", "postinst", "prerm", "postrm"):
        write(root / "DEBIAN" / name, build_tree.script(f"debian/{name}", PYTHON).encode(), mode=0o755)


if __name__ == "__main__":
    main()
