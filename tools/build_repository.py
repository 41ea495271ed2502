"""Build a signed apt repository: `build_repository.py DIRECTORY URL KEY`.

It contains the packages in DIRECTORY, and is written to DIRECTORY/apt as static files, which any web
server can serve at URL. KEY names a secret key of gpg, such as its fingerprint.
"""

from __future__ import annotations

import hashlib
import lzma
import re
import shutil
import sys
from email.utils import formatdate
from pathlib import Path

from build_tree import run, write

README = """\
Packages of pathfleet for Debian 12 and 13, Proxmox VE 9 and Ubuntu 24.04.

To install pathfleet on a node, run as root:

    wget -P /etc/apt/sources.list.d {url}/pathfleet.sources
    apt update
    apt install pathfleet

The key that signs this repository has the fingerprint

    {fingerprint}
"""
#: apt accepts the key in the file itself from release 2.3.10 on. So one file is enough.
SOURCES = """\
Types: deb
URIs: {url}
Suites: ./
Signed-By:
{key}
"""
RELEASE = """\
Origin: pathfleet
Label: pathfleet
Date: {date}
Acquire-By-Hash: yes
SHA256:
{sums}"""


def main() -> None:
    """Build the repository that the command line describes, and print its path."""
    directory, url, key = Path(sys.argv[1]).absolute(), sys.argv[2].rstrip("/"), sys.argv[3]
    if not re.fullmatch(r"https?://\S+", url):
        sys.exit(f"{url!r} is not the address of a web server; use URL=https://HOST/PATH")
    fingerprint = secret_key(key)
    packages = sorted(directory.glob("*.deb"))
    if not packages:
        sys.exit(f"{directory} has no packages; run `make deb` first")
    repository = directory / "apt"
    shutil.rmtree(repository, ignore_errors=True)
    repository.mkdir()
    for package in packages:
        shutil.copy(package, repository)
    add_index(repository, fingerprint)
    public = run("gpg", "--armor", "--export", fingerprint).decode().strip()
    lines = (f" {line or '.'}" for line in public.splitlines())
    write(repository / "pathfleet.sources", SOURCES.format(url=url, key="\n".join(lines)).encode())
    write(repository / "README.txt", README.format(url=url, fingerprint=fingerprint).encode())
    print(repository)


def secret_key(name: str) -> str:
    """Return the fingerprint of a secret key. Exit if gpg has none of this name, or several."""
    listed = run("gpg", "--batch", "--with-colons", "--list-secret-keys", "--", name).decode()
    found = re.findall(r"^sec:.*\n(?:(?!sec:).*\n)*?fpr:(?:[^:]*:){8}([0-9A-F]+):", listed, re.MULTILINE)
    if len(found) != 1:
        sys.exit(f"{name!r} names {len(found)} secret keys; use a fingerprint from `gpg --list-secret-keys`")
    return str(found[0])


def add_index(repository: Path, key: str) -> None:
    """Write the list of packages, and sign it. https://wiki.debian.org/DebianRepository/Format describes the files."""
    text = "\n".join(map(entry, sorted(repository.glob("*.deb")))).encode()
    sums = []
    for name, content in (("Packages", text), ("Packages.xz", lzma.compress(text))):
        digest = hashlib.sha256(content).hexdigest()
        write(repository / name, content)
        # A client that has read the previous Release still finds its files, if the web server keeps them.
        write(repository / "by-hash/SHA256" / digest, content)
        sums.append(f" {digest} {len(content)} {name}\n")
    release = RELEASE.format(date=formatdate(usegmt=True), sums="".join(sums))
    write(repository / "Release", release.encode())
    sign = ("gpg", "--batch", "--yes", "--local-user", key)
    run(*sign, "--output", repository / "InRelease", "--clear-sign", repository / "Release")
    run(*sign, "--armor", "--output", repository / "Release.gpg", "--detach-sign", repository / "Release")


def entry(package: Path) -> str:
    """Return the paragraph of one package in the list."""
    control = run("dpkg-deb", "--field", package).decode()
    digest = hashlib.sha256(package.read_bytes()).hexdigest()
    return f"{control}Filename: ./{package.name}\nSize: {package.stat().st_size}\nSHA256: {digest}\n"


if __name__ == "__main__":
    main()
