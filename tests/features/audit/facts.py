"""Captures of a host with one map, in each kind of source."""

import gzip

from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.bundle import bundle
from pathfleet.features.audit.bundle.anonymize import Anonymizer
from pathfleet.features.audit.sources import contents
from tests.features.audit.hosts import UP, archive, listing, scripted, wwid

MAP = listing(UP, UP)
STOCK = """# For the defaults, run
# multipath -t

defaults {
\tuser_friendly_names yes
\tfind_multipaths yes
}

blacklist {
}
"""
LSBLK = f"""NAME        MAJ:MIN RM  SIZE RO TYPE  MOUNTPOINTS WWN
sda           8:0    0   32G  0 disk              0x5000c500aaaa0001
└─sda1        8:1    0   32G  0 part  /
sdba          8:16   0  500G  0 disk              0x{wwid(1)[1:]}
└─db        253:1    0  500G  0 mpath /srv
sdbb          8:32   0  500G  0 disk              0x{wwid(1)[1:]}
└─db        253:1    0  500G  0 mpath /srv
"""
MERGED = f"""    NAME     MAJ:MIN TYPE  MOUNTPOINTS WWN
,-> sdba       8:16  disk  0x{wwid(1)[1:]}
'-> sdbb       8:32  disk  0x{wwid(1)[1:]}
 `--db       253:1   mpath
    `-vg-lv  253:2   lvm   /srv
    sdd        8:48  disk  0x{wwid(2)[1:]}
    sde        8:64  disk  0x{wwid(2)[1:]}
"""
PVS = "  PV VG Fmt Attr PSize PFree\n  /dev/sda3 local lvm2 a-- 9g 1g\n  /dev/mapper/db shared lvm2 a-- <500g 1g\n"


def found_in(audit):
    return {each.code: each for each in (*audit.problems, *audit.advice)}


def kept(tmp_path, captures):
    """Return the audit of captures, which a bundle and other names do not change, and the text of both bundles."""
    found, texts = Audited(captures).document(), []
    for name, each in {"plain": captures, "hidden": [*map(Anonymizer().capture, captures)]}.items():
        bundle.write(each, tmp_path / name)
        again = Audited([*contents.of_path(tmp_path / name)]).document()
        assert (again.result, [*found_in(again)]) == (found.result, [*found_in(found)])
        texts.append(gzip.decompress((tmp_path / name).read_bytes()).decode())
    return found, *texts


def host(root, files=(), mounts="", wwids=(1, 1, 2, 2)):
    """Return the output of the script on a host with a map of LUN 1, and with the disks sdd and sde of LUN 2."""
    tree = {"proc/self/mountinfo": mounts, "sys/block/dm-1/dm/uuid": f"mpath-{wwid(1)}", **dict(files)}
    for minor, (disk, lun) in enumerate(zip(("sdba", "sdbb", "sdd", "sde"), wwids, strict=True)):
        tree |= {f"sys/block/{disk}/device/wwid": f"naa.{wwid(lun)[1:]}", f"sys/block/{disk}/dev": f"8:{minor * 16}"}
    for disk in ("sdba", "sdbb"):
        tree |= {f"sys/block/dm-1/slaves/{disk}": "", f"sys/block/{disk}/holders/dm-1": ""}
    for name, text in tree.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text if "vpd" in name or "etc" in name else text and f"{text.strip()}\n", "latin-1")
    return scripted(root, "dbhost", MAP)


def sos(files):
    files = {"sos_commands/multipath/multipath_-ll": MAP, **files}
    return archive({f"report/{name}": text for name, text in files.items()})


def pvereport(files=(), **outputs):
    commands = {f"cat /{name}": text for name, text in dict(files).items()} | {"multipath -ll": MAP} | outputs
    return (
        "==== info about disks ====\n" + "".join(f"\n# {name}\n{text}\n" for name, text in commands.items())
    ).encode()


def read(tmp_path, content):
    (tmp_path / "source").write_bytes(content)
    return [*contents.of_path(tmp_path / "source")]
