"""The steps that differ between distributions. Each is a clause that begins with a verb.

A family is `debian`, `proxmox`, `rhel` or `suse`. For any other word, a step names the alternatives.
"""

from __future__ import annotations

from typing import Final

_DEBIAN: Final = ("debian", "proxmox")


def rebuild_initramfs(family: str = "") -> str:
    """Return how to rebuild the initramfs of all kernels, because the next boot may take a newer one."""
    initramfs_tools, dracut = "`update-initramfs -u -k all`", "`dracut -f --regenerate-all`"
    if family in _DEBIAN:
        return f"run {initramfs_tools}"
    if family in ("rhel", "suse"):
        return f"run {dracut}"
    return f"run {initramfs_tools}, or with dracut {dracut}"


def add_kernel_argument(argument: str, family: str = "") -> str:
    """Return how to add a word to the command line of later boots."""
    return _change_command_line(f"add `{argument}` to", f"`grubby --update-kernel=ALL --args={argument}`", family)


def remove_nompath(family: str = "") -> str:
    """Return how to let multipathd start at later boots."""
    grubby = "`grubby --update-kernel=ALL --remove-args='nompath multipath=off'`"
    return _change_command_line("remove the words nompath and multipath=off from", grubby, family)


def _change_command_line(edit: str, grubby: str, family: str) -> str:
    if family == "rhel":  # its grub2-mkconfig leaves the command lines of the boot entries alone
        return f"run {grubby}"
    in_file = f"{edit} the kernel's command line in /etc/default/grub"
    if family == "suse":
        return f"{in_file}, and run `grub2-mkconfig -o /boot/grub2/grub.cfg`"
    with_grub = f"{in_file}, and run `update-grub`"
    if family == "debian":
        return with_grub
    systemd_boot = "change /etc/kernel/cmdline instead, and run `proxmox-boot-tool refresh`"
    if family == "proxmox":
        return f"{with_grub}. With systemd-boot, {systemd_boot}"
    return f"{with_grub}. On RHEL, run {grubby} instead. On Proxmox VE with systemd-boot, {systemd_boot}"


def may_have_mpathconf(family: str) -> bool:
    """Return whether multipathd may need the file that `mpathconf` creates."""
    return family not in (*_DEBIAN, "suse")
