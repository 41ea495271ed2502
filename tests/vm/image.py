"""Build disk images of Debian guests with multipathd and an iSCSI target, from Debian packages only.

`python -m tests.vm.image bookworm` builds one before the tests need it. Guests run on a snapshot and never
change the image. The cache is outside the repository. The name of an image contains a hash of its inputs.
"""

import fcntl
import hashlib
import os
import platform
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

BUILD_SECONDS = 900
#: apt parses all its lists of packages first, which is slow on a busy machine.
_APT_SECONDS = 300
DISK_MIB = 2048  # sparse
TOOLS = ("mmdebstrap", "mke2fs", "ssh-keygen", *(() if os.geteuid() == 0 else ("newuidmap",)))
CONFIGURATION = Path(__file__).parent / "guest/multipath.conf"
KEYRING = Path("/usr/share/keyrings/debian-archive-keyring.gpg")
PACKAGES = (
    "linux-image-cloud-amd64",  # has ext4 and NVMe built in, so it needs no initrd
    "systemd-sysv",
    "udev",
    "kmod",
    "dbus",
    "iproute2",
    "dropbear",
    "python3",
    "multipath-tools",
    "dmsetup",
    "open-iscsi",
    "lvm2",
    "etcd-server",
    "openssl",  # for the certificates of an etcd cluster
)
APT_OPTIONS = (
    'Acquire::Languages "none"',
    'Acquire::Check-Valid-Until "false"',  # allows old suites
)
DPKG_OPTIONS = (
    "path-exclude=/usr/share/doc/*",
    "path-exclude=/usr/share/man/*",
    "path-exclude=/usr/share/locale/*",
    "force-unsafe-io",  # dpkg would wait for the disk after each file
)

# Runs outside the new tree, whose root directory is $1.
SET_UP = r"""
set -eu
cd "$1"
echo guest > etc/hostname
echo '127.0.0.1 localhost guest' > etc/hosts
# Without a fixed identity, every start would be a first start, which is slow.
echo 9f0c4b6a1d2e4f7c8a5b3d6e7f801234 > etc/machine-id
echo 'InitiatorName=iqn.2025-01.test.pathfleet:guest' > etc/iscsi/initiatorname.iscsi
install -D -m 0644 "$CONFIGURATION" etc/multipath.conf
install -d -m 0755 etc/multipath/conf.d
install -d -m 0700 root/.ssh
printf '%s\n' "$PUBLIC_KEY" > root/.ssh/authorized_keys
# QEMU's user network forwards to this address. One card needs no network daemon.
cat > etc/udev/rules.d/70-guest-network.rules <<'RULES'
ACTION=="add", SUBSYSTEM=="net", KERNEL=="eth0", \
    RUN+="/sbin/ip address add 10.0.2.15/24 dev eth0", RUN+="/sbin/ip link set eth0 up"
RULES
for unit in apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer \
    e2scrub_reap.service fstrim.timer getty@tty1.service serial-getty@ttyS0.service \
    modprobe@drm.service modprobe@efi_pstore.service modprobe@fuse.service ldconfig.service \
    systemd-journal-catalog-update.service systemd-binfmt.service systemd-random-seed.service \
    systemd-logind.service systemd-networkd-wait-online.service open-iscsi.service; do
    ln -sf /dev/null "etc/systemd/system/$unit"
done
# Each reload of systemd would run these.
mkdir -p etc/systemd/system-generators
for name in ssh gpt-auto getty hibernate-resume tpm2 debug run system-update; do
    ln -s /dev/null "etc/systemd/system-generators/systemd-$name-generator"
done
# Debian starts etcd at boot, but only a cluster needs it.
rm -f etc/systemd/system/multi-user.target.wants/etcd.service
rm -rf var/cache/apt/* var/lib/apt/lists/*
cat boot/vmlinuz-* > "$KERNEL"
rm -f boot/vmlinuz-* boot/initrd* boot/System.map-*
"""

# Only the kernel for real hardware has the ALUA handler. It needs an initrd.
FULL_PACKAGES = ("linux-image-amd64", "e2fsprogs", "xfsprogs", "btrfs-progs", "zstd", *PACKAGES[1:])
KEEP_INITRD = 'mv "$1"/boot/initrd.img-* "$1"/initrd'
# A small initramfs is quick to build and to unpack.
SMALL_INITRD = r"""
set -eu
cd "$1"
mkdir -p etc/initramfs-tools/conf.d usr/share/initramfs-tools/modules.d
printf 'MODULES=list\nCOMPRESSLEVEL=1\nRESUME=none\n' > etc/initramfs-tools/conf.d/small
printf '%s\n' nvme ext4 crc32c_generic > usr/share/initramfs-tools/modules.d/small
"""
AUDITED_PACKAGES = ("openssh-server", "sudo", "sos", "nvme-cli", "sysfsutils", "xz-utils")

# A guest that reboots starts its storage as Debian does. It keeps /boot, so that it can rebuild its initramfs.
REBOOTING_PACKAGES = ("ifupdown", "initramfs-tools", "multipath-tools-boot")
BEFORE_REBOOTING = r"""
set -eu
cd "$1"
printf '%s\n' virtio_pci virtio_scsi sd_mod >> etc/initramfs-tools/modules
echo '/dev/nvme0n1 / ext4 defaults 0 0' > etc/fstab
chroot . update-initramfs -u
cp -al boot boot.kept
"""
AFTER_REBOOTING = r"""
set -eu
cd "$1"
rm -rf boot etc/multipath.conf etc/systemd/system/open-iscsi.service usr/sbin/policy-rc.d
mv boot.kept boot
# This server also runs in emergency mode and during the shutdown.
cat > etc/systemd/system/ssh.service <<'UNIT'
[Unit]
DefaultDependencies=no
[Service]
ExecStart=/usr/sbin/sshd -D -o UsePAM=no
RuntimeDirectory=sshd
UNIT
ln -s ../ssh.service etc/systemd/system/sysinit.target.wants/
"""

# proc, sys and dev are mounted in the tree while hooks run. A bind mount that is not recursive omits them.
MAKE_DISK = r"""
set -eu
view=$(mktemp -d)
mount --bind "$1" "$view"
mke2fs -q -t ext4 -O ^has_journal -L root -d "$view" "$DISK"
[ -z "$TREE" ] || tar -c --numeric-owner --exclude='./dev/*' -C "$view" . > "$TREE"
umount "$view"
rmdir "$view"
"""

# The package compiles its modules, which takes seconds here and minutes in an emulator.
INSTALL_PACKAGE = r"""
set -eu
cd "$1"
cat "$PACKAGE" > root/pathfleet.deb
chroot . dpkg --install /root/pathfleet.deb
chroot . systemctl disable pathfleet-agent pathfleet-executor
rm -f root/pathfleet.deb usr/sbin/policy-rc.d
echo guest > etc/hostname
"""


@dataclass(frozen=True)
class Image:
    """A built image. `disk` is a raw ext4 file system, and `key` is the SSH key for root."""

    suite: str
    directory: Path
    full_kernel: bool = False
    rebooting: bool = False
    audited: bool = False

    @property
    def disk(self) -> Path:
        return self.directory / "root.img"

    @property
    def tree(self) -> Path:
        """The files of the disk as a tar archive."""
        return self.directory / "root.tar"

    @property
    def kernel(self) -> Path:
        return self.directory / "vmlinuz"

    @property
    def initrd(self) -> Path:
        return self.directory / "initrd"

    @property
    def key(self) -> Path:
        return self.directory / "id_ed25519"


class ImageError(Exception):
    """A failed build, with the end of the build log."""


def missing_tools() -> list[str]:
    """Return the programs that a build needs but this machine does not have."""
    return [tool for tool in TOOLS if not shutil.which(tool, path=_search_path())]


def image(
    suite: str,
    *,
    full_kernel: bool = False,
    audited: bool = False,
    rebooting: bool = False,
    rpm: bool = False,
    more: tuple[str, ...] = (),
) -> Image:
    """Return the image of a Debian suite. Build it if the cache does not have it. Raises ImageError.

    An `audited` one has OpenSSH and the programs of support reports. A `rebooting` one is for `RebootingMachine`.
    It is audited, and has the full kernel. `more`: further packages.
    """
    full_kernel, audited = full_kernel or rebooting, audited or rebooting
    name = f"{suite}+full" if full_kernel else suite
    directory = cache_directory() / f"{name}-{_digest(*((FULL_PACKAGES, KEEP_INITRD) if full_kernel else ()))}"
    packages = FULL_PACKAGES if full_kernel else PACKAGES
    if audited:
        name, packages = f"{name}+audited", (*(each for each in packages if each != "dropbear"), *AUDITED_PACKAGES)
        directory = cache_directory() / f"{name}-{_digest(packages)}"
    if rpm:
        name, packages = f"{name}+rpm", (*packages, "rpm")
        directory = cache_directory() / f"{name}-{_digest(packages)}"
    if rebooting:
        name, packages = "+".join((suite, "rebooting", *more[:1])), (*packages, *REBOOTING_PACKAGES, *more)
        directory = cache_directory() / f"{name}-{_digest(packages, BEFORE_REBOOTING, AFTER_REBOOTING)}"
    elif more:
        name, packages = f"{name}+{more[0]}", (*packages, *more)
        directory = cache_directory() / f"{name}-{_digest(packages)}"
    return _cached(Image(suite, directory, full_kernel, rebooting, audited), lambda new: _bootstrap(new, packages))


def with_package(base: Image, package: Path) -> Image:
    """Return an image that also has pathfleet's Debian package, with its services disabled. Raises ImageError."""
    digest = _digest(base.directory.name, INSTALL_PACKAGE, hashlib.sha256(package.read_bytes()).digest())
    directory = cache_directory() / f"{_kind(base)}+package-{digest}"
    return _cached(replace(base, directory=directory), lambda new: _install(new, base, package))


def with_journal(base: Image) -> Image:
    """Return an image for guests that lose their power. Without a journal, ext4 then loses data despite fdatasync."""

    def fill(new: Image) -> None:
        for file in (base.kernel, base.key):
            shutil.copy(file, new.directory)
        for command in (["cp", "--sparse=always", base.disk, new.disk], ["tune2fs", "-j", new.disk]):
            subprocess.run(command, env={"PATH": _search_path()}, check=True, capture_output=True, timeout=300)

    directory = cache_directory() / f"{_kind(base)}+journal-{_digest(base.directory.name)}"
    return _cached(replace(base, directory=directory), fill)


def _kind(of: Image) -> str:
    return of.directory.name.rpartition("-")[0]


def _cached(wanted: Image, fill: Callable[[Image], None]) -> Image:
    with lock(wanted.directory):
        if not wanted.directory.exists():
            _build(wanted, fill)
            _prune(_kind(wanted), wanted.directory)
        os.utime(wanted.directory)
    return wanted


def _build(wanted: Image, fill: Callable[[Image], None]) -> None:
    directory, started = wanted.directory, time.monotonic()
    _report(f"building the guest {_kind(wanted)} (about a minute, once)")
    work = Path(tempfile.mkdtemp(prefix=f".{wanted.suite}-", dir=directory.parent))
    try:
        unfinished = replace(wanted, directory=work)
        with unfinished.disk.open("wb") as disk:
            disk.truncate(DISK_MIB << 20)
        fill(unfinished)
        if wanted.full_kernel and not wanted.rebooting:
            copy_out(unfinished.disk, "/initrd", unfinished.initrd)
        work.rename(directory)
    except BaseException:
        shutil.rmtree(work, ignore_errors=True)
        raise
    real_mib = wanted.disk.stat().st_blocks * 512 >> 20
    _report(f"{directory.name}: {real_mib} MiB in {time.monotonic() - started:.0f} s")


def _prune(suite: str, newest: Path) -> None:
    """Keep the newest image of the suite and the last one used, since two checkouts can alternate."""
    older = (found for found in newest.parent.glob(f"{suite}-*") if found.is_dir() and found != newest)
    for image_directory in sorted(older, key=lambda found: found.stat().st_mtime)[:-1]:
        shutil.rmtree(image_directory, ignore_errors=True)


def _make_key(unfinished: Image) -> None:
    command = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "guest", "-f", str(unfinished.key)]
    subprocess.run(command, check=True, stdin=subprocess.DEVNULL, timeout=30)


def _bootstrap(unfinished: Image, packages: tuple[str, ...]) -> None:
    _make_key(unfinished)
    hooks = [*([KEEP_INITRD] if unfinished.full_kernel else []), SET_UP]
    if unfinished.rebooting:
        hooks = [BEFORE_REBOOTING, SET_UP, AFTER_REBOOTING]
    options = [
        "--variant=minbase",
        f"--include={','.join(packages)}",
        *(f"--aptopt={option}" for option in APT_OPTIONS),
        *(f"--dpkgopt={option}" for option in DPKG_OPTIONS),
        f"--essential-hook={SMALL_INITRD}",
        *(f"--customize-hook={hook}" for hook in hooks),
    ]
    _mmdebstrap(unfinished, options, inputs={}, outputs={"KERNEL": unfinished.kernel, "TREE": unfinished.tree})


def _install(unfinished: Image, base: Image, package: Path) -> None:
    for file in (base.kernel, base.key, base.key.with_suffix(".pub")):
        shutil.copy(file, unfinished.directory)
    options = [
        *("--variant=custom", "--skip=update", "--skip=cleanup"),
        # mmdebstrap had set a program aside when the archive was made, and does so again
        '--setup-hook=tar -x --numeric-owner --exclude=start-stop-daemon.REAL -C "$1" -f "$BASE"',
        f"--customize-hook={INSTALL_PACKAGE}",
    ]
    _mmdebstrap(unfinished, options, inputs={"BASE": base.tree, "PACKAGE": package}, outputs={})


def copy_out(disk: Path, path: str, copy: Path) -> None:
    """Copy a file from the file system of a disk that no guest uses."""
    command = ["debugfs", "-R", f"cat {path}", str(disk)]
    copied = subprocess.run(command, env={"PATH": _search_path()}, check=True, capture_output=True, timeout=60)
    copy.write_bytes(copied.stdout)


def replay_journal(disk: Path) -> None:
    """Complete the writes of a guest that has stopped."""
    command = ["e2fsck", "-y", "-E", "journal_only", str(disk)]
    subprocess.run(command, env={"PATH": _search_path()}, check=True, capture_output=True, timeout=60)


def _mmdebstrap(unfinished: Image, options: list[str], *, inputs: dict[str, Path], outputs: dict[str, Path]) -> None:
    """Build a tree, and write it to the image's disk. Hooks find each input and output in a variable of its name."""
    log = unfinished.directory / "build.log"
    with ExitStack() as stack:
        # Without root, mmdebstrap uses other user IDs, which cannot access the directory. So it gets open descriptors,
        # and all users can write to the files during the build.
        descriptors = {name: stack.enter_context(_opened(file, "rb")) for name, file in inputs.items()}
        for name, file in {"DISK": unfinished.disk, **outputs}.items():
            descriptors[name] = stack.enter_context(_opened(file, "ab"))
            file.chmod(0o666)
            stack.callback(file.chmod, 0o444)
        environment = {
            **os.environ,
            "TREE": "",
            **{name: f"/proc/self/fd/{descriptor}" for name, descriptor in descriptors.items()},
            "PATH": _search_path(),
            "CONFIGURATION": str(CONFIGURATION),
            "PUBLIC_KEY": unfinished.key.with_suffix(".pub").read_text().strip(),
        }
        command = _command(unfinished, options)
        try:
            code = subprocess.run(
                command,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=stack.enter_context(log.open("wb")),
                stderr=subprocess.STDOUT,
                pass_fds=[*descriptors.values()],
                timeout=BUILD_SECONDS,
                check=False,
            ).returncode
        except subprocess.TimeoutExpired:
            raise ImageError(f"{unfinished.suite}: build took longer than {BUILD_SECONDS} s") from None
    if code:
        tail = log.read_text(errors="replace")[-3000:]
        raise ImageError(f"{unfinished.suite}: mmdebstrap exited with status {code}; end of its log:\n{tail}")


@contextmanager
def _opened(file: Path, mode: str) -> Iterator[int]:
    """Give a descriptor above 9. mmdebstrap needs the lower ones, since its shell cannot name others."""
    with file.open(mode) as low, os.fdopen(fcntl.fcntl(low, fcntl.F_DUPFD_CLOEXEC, 10), mode) as high:
        yield high.fileno()


def _command(wanted: Image, options: list[str]) -> list[str]:
    make_disk = MAKE_DISK.replace("^has_journal", "has_journal") if wanted.rebooting else MAKE_DISK
    return mmdebstrap_command(wanted.suite, [*options, f"--customize-hook={make_disk}"])


def mmdebstrap_command(suite: str, options: list[str]) -> list[str]:
    """Return the command that builds a tree and discards it. Hooks among the options keep what they need."""
    return [
        "mmdebstrap",
        "--mode=root" if os.geteuid() == 0 else "--mode=unshare",
        "--format=null",
        f"--keyring={KEYRING}",
        "--components=main,contrib",  # ZFS is in contrib
        *options,
        suite,
        "/dev/null",
        *mirrors(suite),
    ]


def extract(suite: str, root: Path, *selection: str) -> None:
    """Unpack packages into a new directory, without running their scripts. `selection`: options of mmdebstrap."""
    work = root.with_suffix(".new")
    shutil.rmtree(work, ignore_errors=True)
    options = ["--quiet", "--variant=extract", f"--keyring={KEYRING}", *selection]
    options += [f"--aptopt={option}" for option in APT_OPTIONS]
    options += ["--mode=chrootless"] if os.geteuid() else []
    subprocess.run(["mmdebstrap", *options, suite, work, *mirrors(suite)], check=True, timeout=BUILD_SECONDS)
    for name in ("lib", "lib64", "sbin"):
        if not os.path.lexists(work / name):
            (work / name).symlink_to(f"usr/{name}")
    work.rename(root)


def mirrors(suite: str) -> list[str]:
    """Return the mirror of this machine. Return none for mmdebstrap's default, unless this machine runs Debian."""
    release = platform.freedesktop_os_release()
    if release["ID"] != "debian":
        return []
    # Before the first `apt-get update`, apt has no origins.
    for filters in (["Origin: Debian"], ["--no-release-info"]):
        for uri, codename, component in _index_targets(filters):
            if codename == release["VERSION_CODENAME"] and component == "main":
                return [f"deb {uri} {suite} main contrib"]
    return []


def _index_targets(filters: list[str]) -> list[list[str]]:
    fields = "$(REPO_URI) $(RELEASE) $(COMPONENT)"
    command = ["apt-get", "indextargets", "--format", fields, "Created-By: Packages", *filters]
    listed = subprocess.run(command, check=True, capture_output=True, text=True, timeout=_APT_SECONDS).stdout
    return [line.split() for line in listed.splitlines()]


def _digest(*further: object) -> str:
    scripts = SMALL_INITRD, SET_UP, MAKE_DISK
    inputs = (DISK_MIB, PACKAGES, APT_OPTIONS, DPKG_OPTIONS, *scripts, CONFIGURATION.read_text(), *further)
    return hashlib.sha256(repr(inputs).encode()).hexdigest()[:12]


def cache_directory() -> Path:
    """Return the directory for builds that later runs use again."""
    named = os.environ.get("PATHFLEET_VM_CACHE")
    cache = Path(named) if named else Path.home() / ".cache/pathfleet/vm"
    cache.mkdir(parents=True, exist_ok=True)
    return cache


def _search_path() -> str:
    return os.environ.get("PATH", os.defpath) + ":/usr/sbin:/sbin"


@contextmanager
def lock(directory: Path) -> Iterator[None]:
    """Lock a directory of the cache while it is built."""
    with directory.with_name(f"{directory.name}.lock").open("w") as handle:
        fcntl.flock(handle, fcntl.LOCK_EX)
        yield


def _report(text: str) -> None:
    print(f"vm image: {text}", file=sys.stderr, flush=True)


if __name__ == "__main__":
    for name in sys.argv[1:] or ["bookworm"]:
        print(image(name).directory)
