"""The files and the scripts that the Debian package and the RPM share.

A package contains its Python dependencies as locked in uv.lock. Only msgspec needs compiled code, one file for each
Python version. So one package serves all distributions with these versions, and the build needs no compiler.
"""

from __future__ import annotations

import gzip
import os
import shutil
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from string import Template

from man_pages import pages
from pathfleet import __version__

REPOSITORY = Path(__file__).parents[1]
PACKAGING = REPOSITORY / "packaging"
UV = shutil.which("uv") or REPOSITORY / ".uv/bin/uv"
#: Debian 12 and SLES 15; Ubuntu 24.04 and RHEL 9 and 10; Debian 13, Proxmox VE 9 and SLES 16; Ubuntu 26.04.
PYTHONS = ("3.11", "3.12", "3.13", "3.14", "3.15")
LIBRARY = "usr/lib/pathfleet"
DOCUMENTS = "usr/share/doc/pathfleet"
#: Target and source of files that the package contains unchanged.
FILES = {
    "usr/lib/systemd/system/pathfleet-agent.service": "packaging/pathfleet-agent.service",
    "usr/lib/systemd/system/pathfleet-executor.service": "packaging/pathfleet-executor.service",
    "usr/lib/systemd/system/pathfleet-until-guests-stop@.target": "packaging/pathfleet-until-guests-stop@.target",
    "usr/lib/systemd/system/pathfleet-until-agent-stops.target": "packaging/pathfleet-until-agent-stops.target",
    "usr/lib/sysusers.d/pathfleet.conf": "packaging/pathfleet.sysusers",
    f"{DOCUMENTS}/examples/pathfleet.toml": "packaging/pathfleet.toml",
    f"{DOCUMENTS}/examples/without-storage-tasks.conf": "packaging/without-storage-tasks.conf",
}
COMPLETIONS = {
    "bash": "usr/share/bash-completion/completions/pathfleet",
    "fish": "usr/share/fish/vendor_completions.d/pathfleet.fish",
}


@contextmanager
def workspace() -> Iterator[Path]:
    """Give a temporary directory with the wheel and the locked requirements."""
    os.umask(0o022)
    epoch()
    with tempfile.TemporaryDirectory(prefix="pathfleet-package-") as directory:
        work = Path(directory)
        run(UV, "export", "--frozen", "--no-dev", "--no-emit-project", "--output-file", work / "requirements.txt")
        run(UV, "build", "--wheel", "--out-dir", work)
        yield work


def tree(work: Path, machine: str, *, python: str, zsh: str, versions: tuple[str, ...] = PYTHONS) -> Path:
    """Write the shared files to a directory of the workspace, and return it.

    `machine` is as in `uname -m`. `python` runs the command, and `zsh` is the directory for that shell's completions.
    `versions`: the Pythons that get compiled code.
    """
    root = work / machine
    add_python(work, root / LIBRARY, f"{machine}-manylinux_2_28", versions)
    for target, source in FILES.items():
        write(root / target, (REPOSITORY / source).read_bytes())
    for file in (PACKAGING / "monitoring").iterdir():
        if ".test." not in file.name:
            write(root / "usr/share/pathfleet/monitoring" / file.name, file.read_bytes())
    write(root / "usr/bin/pathfleet", filled("launcher", python=python).encode(), mode=0o755)
    (root / "etc/pathfleet").mkdir(parents=True)
    for shell, target in {**COMPLETIONS, "zsh": f"{zsh}/_pathfleet"}.items():
        write(root / target, run(Path(sys.executable).with_name("pathfleet"), "completion", shell))
    for name, text in pages():
        write(root / f"usr/share/man/man1/{name}.1.gz", compressed(text.encode()))
    for page in (*REPOSITORY.glob("docs/**/*.md"), *REPOSITORY.glob("docs/images/*.png")):
        write(root / DOCUMENTS / page.relative_to(REPOSITORY / "docs"), page.read_bytes())
    write(root / DOCUMENTS / "CHANGELOG.md.gz", compressed((REPOSITORY / "CHANGELOG.md").read_bytes()))
    return root


def add_python(work: Path, library: Path, platform: str, versions: tuple[str, ...]) -> None:
    """Install the project and its dependencies for these Python versions into one directory."""
    (wheel,) = work.glob("*.whl")
    for python in versions:
        target = work / f"{platform}-{python}"
        options = ("--python-version", python, "--python-platform", platform, "--only-binary", ":all:", "--no-deps")
        install = (UV, "pip", "install", "--python", sys.executable, "--target", target, *options)
        run(*install, "--require-hashes", "--requirement", work / "requirements.txt")
        run(*install, wheel)
        shutil.copytree(target, library, dirs_exist_ok=True)
    # rich needs pygments only to color source code, which pathfleet does not print.
    for unused in (library / "bin", *library.glob("pygments*")):
        shutil.rmtree(unused)
    (library / ".lock").unlink(missing_ok=True)  # left by uv
    for name in ("RECORD", "INSTALLER", "REQUESTED", "direct_url.json", "uv_cache.json"):
        for file in library.glob(f"*.dist-info/{name}"):
            file.unlink()
    # PyYAML, tomli and charset-normalizer have the same code in Python, and 10 MB less.
    for file in library.rglob("*.so"):
        if file.parent.name != "msgspec":
            file.unlink()
    for file in library.rglob("*"):
        file.chmod(0o755 if file.is_dir() else 0o644)


def licenses(root: Path) -> bytes:
    """Return the license of pathfleet, with the paths of those of its dependencies."""
    others = sorted(str(path.relative_to(root)) for path in root.glob(f"{LIBRARY}/*.dist-info/**/*LICENSE*"))
    text = (PACKAGING / "copyright").read_text() + "".join(f"  /{path}\n" for path in others)
    return f"{text}\n{(REPOSITORY / 'LICENSE').read_text()}".encode()


def filled(template: str, **fields: object) -> str:
    """Return a file of packaging/ with the values of the project and `fields`."""
    project = tomllib.loads((REPOSITORY / "pyproject.toml").read_text())["project"]
    first = project["maintainers"][0]
    known = {
        "version": __version__,
        "maintainer": f"{first['name']} <{first['email']}>",
        "summary": project["description"],
        "description": description(),
    }
    return Template((PACKAGING / template).read_text()).substitute(known, **fields)


def description() -> str:
    """Return the paragraphs that describe the package."""
    return (PACKAGING / "description").read_text().strip()


def script(name: str, python: str) -> str:
    """Return a script of packaging/ with the shared steps. It cannot read them, since it also runs after a removal."""
    steps = f"python={python}\n\n{(PACKAGING / 'steps.sh').read_text()}"
    return (PACKAGING / name).read_text().replace("#STEPS#\n", steps)


def epoch() -> str:
    """Return the time of the sources. All files get it, so that equal sources give equal packages."""
    if "SOURCE_DATE_EPOCH" not in os.environ:
        os.environ["SOURCE_DATE_EPOCH"] = run("git", "log", "-1", "--format=%ct").decode().strip()
    return os.environ["SOURCE_DATE_EPOCH"]


def write(file: Path, content: bytes, *, mode: int = 0o644) -> None:
    """Write a file and create its directory."""
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(content)
    file.chmod(mode)


def compressed(content: bytes) -> bytes:
    """Return content in gzip, without a time."""
    return gzip.compress(content, compresslevel=9, mtime=0)  # the level that Debian Policy asks for


def run(*command: str | Path) -> bytes:
    """Run a program in the repository and return its output. Exit with its errors if it fails."""
    done = subprocess.run(command, cwd=REPOSITORY, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    if done.returncode:
        sys.exit(f"{' '.join(map(str, command))}:\n{done.stderr.decode()}")
    return done.stdout
