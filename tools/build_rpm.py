"""Build an RPM for each architecture: `build_rpm.py DIRECTORY ARCHITECTURE…`. It serves RHEL and SLES."""

from __future__ import annotations

import shutil
import sys
import tempfile
from pathlib import Path

import build_tree
from build_tree import PACKAGING, run, write
from pathfleet import __version__

#: Chooses among the installed Pythons.
PYTHON = "/usr/libexec/pathfleet/python"
#: The versions that it accepts.
PYTHONS = ("3.11", "3.12", "3.13")
PRESET = "usr/lib/systemd/system-preset/98-pathfleet.preset"
SCRIPTS = ("pre", "post", "posttrans", "preun", "postun")


def main() -> None:
    """Build the packages that the command line names, and print their paths."""
    if shutil.which("rpmbuild") is None:
        sys.exit("the program `rpmbuild` is missing; install the package rpm on Debian, or rpm-build on RHEL and SLES")
    with build_tree.workspace() as work:
        for machine in sys.argv[2:]:
            root = build_tree.tree(work, machine, python=PYTHON, zsh="usr/share/zsh/site-functions", versions=PYTHONS)
            write(root / PYTHON.lstrip("/"), (PACKAGING / "rpm/python").read_bytes(), mode=0o755)
            write(root / PRESET, (PACKAGING / "rpm/pathfleet.preset").read_bytes())
            write(root / "etc/pathfleet/pathfleet.toml", (PACKAGING / "pathfleet.toml").read_bytes())
            write(root / "usr/share/licenses/pathfleet/copyright", build_tree.licenses(root))
            print(pack(spec(root, __version__), machine, Path(sys.argv[1]).absolute()))


def spec(root: Path, version: str) -> str:
    """Return the spec file for a tree."""
    scripts = (f"\n%{name}\n" + build_tree.script(f"rpm/{name}", PYTHON).replace("%", "%%") for name in SCRIPTS)
    return build_tree.filled("rpm/pathfleet.spec", root=root, version=version) + "".join(scripts)


def pack(text: str, machine: str, directory: Path) -> Path:
    """Build the package of a spec file in a directory, and return its path."""
    with tempfile.TemporaryDirectory(prefix="pathfleet-rpm-") as top:
        file = Path(top, "package.spec")
        file.write_text(text)
        places = ("--define", f"_topdir {top}", "--dbpath", f"{top}/database")
        run("rpmbuild", "-bb", "--target", f"{machine}-linux", *places, file)
        (built,) = Path(top).glob("RPMS/*/*.rpm")
        directory.mkdir(parents=True, exist_ok=True)
        return Path(shutil.copy(built, directory))


if __name__ == "__main__":
    main()
