"""Build a Debian package for each architecture: `build_deb.py DIRECTORY ARCHITECTURE…`.

The package contains its Python dependencies as locked in uv.lock. Only msgspec needs compiled code, one file for each
Python version. So one package serves all releases of Debian and Ubuntu with these versions, and the build needs no
compiler.
"""

from __future__ import annotations

import gzip
import os
import shutil
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path
from string import Template

from man_pages import pages
from pathfleet import __version__

REPOSITORY = Path(__file__).parents[1]
PACKAGING = REPOSITORY / "packaging"
UV = shutil.which("uv") or REPOSITORY / ".uv/bin/uv"
#: Debian 12, Ubuntu 24.04, Debian 13 and Proxmox VE 9.
PYTHONS = ("3.11", "3.12", "3.13")
NEWER_PYTHON = "3.14"
#: The names of an architecture in Debian and in wheels.
PLATFORMS = {"amd64": "x86_64-manylinux_2_28", "arm64": "aarch64-manylinux_2_28"}
LIBRARY = "usr/lib/pathfleet"
DOCUMENTS = "usr/share/doc/pathfleet"
#: Target and source of files that the package contains unchanged.
FILES = {
    "usr/lib/systemd/system/pathfleet-agent.service": "packaging/pathfleet-agent.service",
    "usr/lib/systemd/system/pathfleet-executor.service": "packaging/pathfleet-executor.service",
    "usr/lib/systemd/system/pathfleet-until-guests-stop@.target": "packaging/pathfleet-until-guests-stop@.target",
    "usr/lib/sysusers.d/pathfleet.conf": "packaging/pathfleet.sysusers",
    "usr/share/lintian/overrides/pathfleet": "packaging/debian/lintian-overrides",
    f"{DOCUMENTS}/examples/pathfleet.toml": "packaging/pathfleet.toml",
    f"{DOCUMENTS}/examples/without-storage-tasks.conf": "packaging/without-storage-tasks.conf",
}
COMPLETIONS = {
    "bash": "usr/share/bash-completion/completions/pathfleet",
    "zsh": "usr/share/zsh/vendor-completions/_pathfleet",
    "fish": "usr/share/fish/vendor_completions.d/pathfleet.fish",
}


def main() -> None:
    """Build the packages that the command line names, and print their paths."""
    with tempfile.TemporaryDirectory(prefix="pathfleet-deb-") as directory:
        work = Path(directory)
        run(UV, "export", "--frozen", "--no-dev", "--no-emit-project", "--output-file", work / "requirements.txt")
        run(UV, "build", "--wheel", "--out-dir", work)
        for architecture in sys.argv[2:]:
            build(work, architecture)
            package = Path(sys.argv[1]).absolute() / f"pathfleet_{__version__}_{architecture}.deb"
            package.parent.mkdir(parents=True, exist_ok=True)
            run("dpkg-deb", "--root-owner-group", "-Zxz", "--build", work / architecture, package)
            print(package)


def build(work: Path, architecture: str) -> None:
    """Write the files of one architecture's package to a directory in `work`."""
    root = work / architecture
    add_python(work, root / LIBRARY, PLATFORMS[architecture])
    for target, source in FILES.items():
        write(root / target, (REPOSITORY / source).read_bytes())
    (root / "usr/lib/systemd/system/pathfleet-apply.service").symlink_to("pathfleet-executor.service")  # as in 0.1
    for file in (PACKAGING / "monitoring").iterdir():
        if ".test." not in file.name:
            write(root / "usr/share/pathfleet/monitoring" / file.name, file.read_bytes())
    write(root / "usr/bin/pathfleet", (PACKAGING / "debian/launcher").read_bytes(), mode=0o755)
    (root / "etc/pathfleet").mkdir(parents=True)
    for shell, target in COMPLETIONS.items():
        write(root / target, run(Path(sys.executable).with_name("pathfleet"), "completion", shell))
    for name, text in pages():
        write(root / f"usr/share/man/man1/{name}.1.gz", compressed(text.encode()))
    add_documents(root)
    add_control(root, architecture)
    for path in root.rglob("*"):
        os.utime(path, (int(epoch()), int(epoch())), follow_symlinks=False)


def add_python(work: Path, library: Path, platform: str) -> None:
    """Install the project and its dependencies for all Python versions into one directory."""
    (wheel,) = work.glob("*.whl")
    for python in PYTHONS:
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
    # PyYAML and charset-normalizer have the same code in Python, and 10 MB less.
    for file in library.rglob("*.so"):
        if file.parent.name != "msgspec":
            file.unlink()
    for file in library.rglob("*"):
        file.chmod(0o755 if file.is_dir() else 0o644)


def add_documents(root: Path) -> None:
    """Write the documentation, and the changelogs and the copyright file, which Debian requires."""
    for page in (REPOSITORY / "docs").rglob("*.md"):
        write(root / DOCUMENTS / page.relative_to(REPOSITORY / "docs"), page.read_bytes())
    date = run("date", "--rfc-email", "--date", f"@{epoch()}").decode()
    fields = {"version": __version__, "date": date.strip(), "maintainer": maintainer()}
    entry = Template((PACKAGING / "debian/changelog").read_text()).substitute(fields)
    write(root / DOCUMENTS / "changelog.gz", compressed(entry.encode()))
    write(root / DOCUMENTS / "CHANGELOG.md.gz", compressed((REPOSITORY / "CHANGELOG.md").read_bytes()))
    licenses = sorted(str(path.relative_to(root)) for path in root.glob(f"{LIBRARY}/*.dist-info/**/*LICENSE*"))
    text = (PACKAGING / "debian/copyright").read_text() + "".join(f"  /{path}\n" for path in licenses)
    write(root / DOCUMENTS / "copyright", f"{text}\n{(REPOSITORY / 'LICENSE').read_text()}".encode())


def add_control(root: Path, architecture: str) -> None:
    """Write the package's metadata and maintainer scripts."""
    size = sum(file.stat().st_size for file in root.rglob("*") if file.is_file()) // 1024
    fields = {"version": __version__, "architecture": architecture, "size": size, "maintainer": maintainer()}
    pythons = {"oldest": PYTHONS[0], "newer": NEWER_PYTHON}
    control = Template((PACKAGING / "debian/control").read_text()).substitute(fields, **pythons)
    write(root / "DEBIAN/control", control.encode())
    write(root / "DEBIAN/triggers", (PACKAGING / "debian/triggers").read_bytes())
    for script in ("postinst", "prerm", "postrm"):
        write(root / "DEBIAN" / script, (PACKAGING / "debian" / script).read_bytes(), mode=0o755)


def maintainer() -> str:
    """Return the name and address of the maintainers."""
    first = tomllib.loads((REPOSITORY / "pyproject.toml").read_text())["project"]["maintainers"][0]
    return f"{first['name']} <{first['email']}>"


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
    return gzip.compress(content, mtime=0)


def run(*command: str | Path) -> bytes:
    """Run a program in the repository and return its output. Exit with its errors if it fails."""
    done = subprocess.run(command, cwd=REPOSITORY, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    if done.returncode:
        sys.exit(f"{' '.join(map(str, command))}:\n{done.stderr.decode()}")
    return done.stdout


if __name__ == "__main__":
    os.umask(0o022)
    main()
