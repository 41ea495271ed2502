"""pathfleet and the real `multipath` choose the same disks, for generated configurations and sets of disks."""

import random
from collections import Counter

import pytest
from msgspec.structs import replace

from pathfleet.core.facts.disks import Disks
from pathfleet.core.facts.node_facts import ConfFile
from pathfleet.features.audit.outputs import recognition
from pathfleet.features.audit.sources import ssh
from tests.vm import image, installation, machine

SETS, CONFIGURATIONS = 10, 30
#: Beside three iSCSI LUNs: QEMU's device, and its size in MiB.
DEVICES = (
    *[("scsi-hd,wwn=0x5000000000000001,vendor=ACME,product=Box", 8)] * 3,
    *[("scsi-hd,wwn=0x5000000000000002,vendor=EMC,product=LUNZ", 8)] * 2,
    *[("scsi-hd,wwn=0x5000000000000003,vendor=ACME,product=Grown", size) for size in (8, 8, 16)],
    *[("scsi-hd,serial=unregistered", 8)] * 2,
    ("ide-hd,serial=local,wwn=0x5000000000000004", 8),
    ("nvme,serial=second", 8),
)
PATTERNS = {
    "devnode": ("^sda", "^sd[b-f]$", "!^sd[a-m]", "^nvme", "sd(g|k|p)", ".*"),
    "protocol": ("scsi:iscsi", "scsi:unspec", "!scsi:(iscsi|ata)", "nvme:pcie", "scsi:fcp"),
    "property": ("ID_SERIAL", "ID_ATA", "ID_TARGET_PORT", "^ID_WWN$", "SCSI_IDENT_", "ID_SCSI_SERIAL", "DEVNAME"),
    "wwid": (".*", "^36001405", "!^3", "1$", "QEMU", "^nvme\\.", "^35000000000000001$"),
    "vendor": ("LIO", "^ACME$", "!ACME", "EMC", "ATA|NVME", ".*", "acme"),
    "product": ("lun[01]", "Box$", "LUNZ", "QEMU", ".*", "!Box"),
}
POLICIES = (None, "strict", "no", "off", "yes", "on", "greedy", "smart")
FILES = ("/etc/multipath.conf", "/etc/multipath/conf.d/more.conf")
#: Without udev, a map takes milliseconds. Its records stay.
PREPARE = """
systemctl stop multipathd.socket multipathd; multipath -F; rm /etc/multipath.conf
san target 3 8; san login; udevadm trigger -w /sys/block/sd* /sys/block/nvme*
systemctl stop systemd-udevd-control.socket systemd-udevd-kernel.socket systemd-udevd; rm -f /run/udev/control
"""
#: The ioctl BLKPG, since most of the disks store nothing, and not every guest has addpart.
ADD_PARTITION = """
import array, fcntl, struct
part = array.array("B", struct.pack("qqi132x", 1 << 20, 1 << 20, 1))
fcntl.ioctl(0, 0x1269, struct.pack("iiiP", 1, 0, len(part), part.buffer_info()[0]))
"""
CHOOSE = """
multipath > /dev/null 2>&1; maps=
for dm in /sys/block/dm-*; do
    [ -e $dm ] && read uuid < $dm/dm/uuid && read name < $dm/dm/name || continue
    case $uuid in mpath-*) maps="$maps $name"; for disk in $dm/slaves/*; do printf '%s ' ${disk##*/}; done ;; esac
done
echo; [ -z "$maps" ] || dmsetup --noudevsync remove $maps >&2 || exit
"""


def entry(chance, luns):
    keyword = chance.choice(("devnode", "protocol", "property", "wwid", "wwid", "device", "device"))
    if keyword != "device":
        return f'{keyword} "{chance.choice([*PATTERNS[keyword], *(luns if keyword == "wwid" else ())])}"\n'
    parts = chance.choice((["vendor"], ["product"], ["vendor", "product"]))
    return "device {\n" + "".join(f'{part} "{chance.choice(PATTERNS[part])}"\n' for part in parts) + "}\n"


def configuration(chance, luns):
    policy = chance.choice(POLICIES)
    text = f"defaults {{\nfind_multipaths {policy}\n}}\n" if policy else ""
    for section, most in ("blacklist", 2), ("blacklist_exceptions", 3):
        text += section + " {\n" + "".join(entry(chance, luns) for _ in range(chance.randint(0, most))) + "}\n"
    if chance.random() < 0.1:
        text += 'devices {\ndevice {\nvendor "LIO"\nproduct ".*"\nproduct_blacklist "lun2"\n}\n}\n'
    return text


def predicted(facts):
    """Return the first obstacle of each disk, None for a path."""
    disks = Disks(facts)
    return {
        disk.device: next(iter(obstacles), None)
        for wwid, its in disks.luns.items()
        for disk, obstacles in zip(its, disks.choice.obstacles(disks.candidates(wwid)), strict=True)
    }


def chosen(guest, cases):
    """Return the disks that are paths after `multipath` has run with the files of each case."""
    script = ""
    for facts in cases:
        wwids = ConfFile("/etc/multipath/wwids", "".join(f"/{wwid}/\n" for wwid in facts.wwids))
        script += "".join(f"printf %s '{file.text}' > {file.name}\n" for file in (*facts.files, wwids)) + CHOOSE
    printed = guest.run("sh -s", stdin=script.encode(), deadline=900).stdout.decode()
    return [set(line.split()) for line in printed.splitlines()]


def change_disks(guest, chance, facts):
    """Delete a disk, set another one offline, and give a holder to a third one and to a partition."""
    names = sorted(disk.device for disk in (*facts.disks, *facts.unnamed_disks) if disk.device.startswith("sd"))
    deleted, offline, held, divided = chance.sample(names, 4)
    guest.run(
        "dmsetup --noudevsync remove_all; for disk in /sys/block/sd*; do echo running > $disk/device/state; "
        "[ -e $disk/sd*1 ] && partx -d /dev/${disk##*/}; done; "
        f"echo 1 > /sys/block/{deleted}/device/delete && echo offline > /sys/block/{offline}/device/state && "
        f"dmsetup --noudevsync create holder --table '0 8 linear /dev/{held} 0' && "
        f"python3 -c '{ADD_PARTITION}' < /dev/{divided} && "
        f"dmsetup --noudevsync create part --table '0 8 linear /dev/{divided}1 0'"
    )


@pytest.mark.real
@pytest.mark.parametrize("suite", ["bookworm", "trixie"])
def test_the_same_disks_become_paths(suite):
    options = ["-device", "virtio-scsi-pci"]
    for number, (device, size) in enumerate(DEVICES):
        options += ["-blockdev", f"null-co,node-name=d{number},size={size << 20},read-zeroes=on"]
        options += ["-device", f"{device},drive=d{number}"]
    chance, kinds, wrong = random.Random(1), Counter(), []
    with machine.Machine(image.image(suite), options=options) as guest:
        installation.install_commands(guest)
        guest.run(PREPARE, deadline=600)
        built_in = guest.run("multipath -t").stdout.decode()
        for _ in range(SETS):
            (capture,) = recognition.read(guest.run("sh -s", stdin=ssh.script()).stdout, "guest")
            facts = replace(capture.facts, effective=built_in)
            luns = sorted(Disks(facts).luns)
            cases = [
                replace(
                    facts,
                    files=tuple(ConfFile(name, configuration(chance, luns)) for name in FILES),
                    wwids=tuple(wwid for wwid in luns if chance.random() < 0.5),
                )
                for _ in range(CONFIGURATIONS)
            ]
            for case, paths in zip(cases, chosen(guest, cases), strict=True):
                found = predicted(case)
                kinds.update(one and (one.entry.keyword if one.entry else one.kind) for one in found.values())
                differing = paths ^ {disk for disk, obstacle in found.items() if not obstacle}
                differing |= {disk for disk, obstacle in found.items() if obstacle and not obstacle.is_sure}
                wrong += [(disk, found.get(disk), disk in paths, case.files) for disk in sorted(differing)]
            change_disks(guest, chance, facts)
    print(f"{suite}: {SETS * CONFIGURATIONS} cases, {len(wrong)} of {kinds.total()} disks differ; {dict(kinds)}")
    assert not wrong, "\n".join(map(str, wrong[:20]))
    assert kinds.keys() == {
        None,
        "property",
        "devnode",
        "device",
        "protocol",
        "wwid",
        "wwids",
        "size",
        "held",
        "offline",
    }
