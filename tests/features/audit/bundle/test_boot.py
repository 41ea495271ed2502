"""An audit predicts the next boot as the node itself does, from what its source has, and keeps no secret."""

import gzip
import json
import os
import re
import subprocess
import tempfile
from pathlib import Path

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.state.boot_forecast import forecast
from pathfleet.core.facts.boot.facts import Initramfs
from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.bundle import bundle
from pathfleet.features.audit.bundle.anonymize import Anonymizer
from pathfleet.features.audit.sources import contents, ssh
from pathfleet.lab.fabric import san_file
from pathfleet.lab.host.node import facts_of
from pathfleet.lab.host.startup import SECRET, UNITS, iface_of, portal_of
from pathfleet.lab.host.sysfs_tree import Tree
from pathfleet.system.boot import files as boot_files
from pathfleet.system.facts import facts
from pathfleet.system.maps.sysfs import Sysfs
from tests.features.audit.hosts import UP, archive, captured, listing, scripted
from tests.lab.bench import Bench

SAN = san_file.ready()["nvme"].replace('product = "FLASH"', 'vendor = "Linux"\nproduct = ""')
IQN = "iqn.2026-01.org.example:nvme.array1"
MANUAL = ("manual", "array1", "pve1")
LOGIN, CONNECT, SERVICE = "iscsi-login-not-at-boot", "nvme-connect-not-at-boot", "service-not-at-boot"
FAULTS = {
    (): [],
    ("manual", "array1-ct0-p0", "pve1"): [LOGIN],
    MANUAL: [LOGIN],
    ("manual", "flash-ct0-p1", "pve1"): [CONNECT],
    ("disabled", "pve1", "open-iscsi"): [SERVICE],
    ("disabled", "pve1", "nvmf-autoconnect"): [SERVICE],
    ("disabled", "pve1", "multipathd"): [SERVICE],
    ("unlisted", "vm2", "pve1"): ["map-not-allowed"],
    ("fstab", "vm1", "pve1=disk"): ["fstab-unstable-name"],
    ("fstab", "vm1", "pve1=local"): ["fstab-without-netdev"],
    ("fstab", "ns1", "pve1=local"): ["fstab-without-netdev"],
    ("fstab", "vm1", "pve1=nofail"): [],
}
CODES = {code for each in FAULTS.values() for code in each}


class Host:
    """A host of the lab with a fault and further files, and what each source has of it."""

    def __init__(self, directory, fault=(), files=None):
        self.bench, self.root = Bench(SAN, directory / "lab"), directory / "lab/pve1/root"
        self.node = self.bench.san.nodes["pve1"]
        if fault:
            self.bench.inflict(*fault)
        Tree(self.node.kernel, self.root / "sys", self.node.startup).write()
        (self.root / "etc/multipath").symlink_to(self.node.directory)
        for path, text in {"etc/nvme/hostnqn": "nqn.a\n", **(files or {})}.items():
            self.write(path, text)

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def enable(self, unit, text, directory="usr/lib"):
        self.write(f"{directory}/systemd/system/{unit}", text)
        self.write(f"etc/systemd/system/multi-user.target.wants/{unit}", "")

    def printed(self):
        return scripted(self.root, "pve1", *(self._reply(each) for each in ("show maps json", "show config")))

    def script(self):
        return captured(pve1=self.printed())[0]

    def _reply(self, command):
        return self.bench.ask(command).decode()

    def _files(self):
        found = [*self.root.glob("etc/**/*"), *self.root.glob("usr/**/*"), self.root / "etc/multipath/wwids"]
        return {str(each.relative_to(self.root)): each.read_text() for each in found if each.is_file()}

    def _commands(self):
        kernel = self.node.kernel
        sessions = "".join(
            f"Target: {each.node} (non-flash)\n\tCurrent Portal: {each.target.address},1\n"
            f"\tPersistent Portal: {':'.join(portal_of(each))},1\n\t\tIface Name: {iface_of(each)}\n"
            f"\t\tIface IPaddress: {each.initiator.address}\n\t\tSID: {each.session}\n"
            "\t\tiSCSI Session State: LOGGED_IN\n"
            for each in kernel.listed()
            if each.transport == "iscsi"
        )
        controllers = "".join(
            f" +- {each.name} tcp {(each / 'address').read_text().strip()} live optimized\n"
            for each in sorted(self.root.glob("sys/class/nvme/*"))
        )
        words = boot_files.read(self.root).units
        return {
            "multipath -ll": "".join(self._listing(each) for each in kernel.maps.values()),
            "multipathd show config": self._reply("show config"),
            "ls -l /sys/block": self._links("sys/block"),
            "ls -lR /dev/disk": f"/dev/disk/by-uuid:\n{self._links('dev/disk/by-uuid')}",
            "iscsiadm -m session -P 1": sessions,
            "iscsiadm -m node --op=show": "".join(
                each.read_text() for each in self.root.glob("var/lib/iscsi/*/*/*/*")
            ),
            "nvme list-subsys": f"nvme-subsys1 - NQN=nqn.2026-01.org.example:nvme.flash\n\\\n{controllers}",
            "systemctl list-unit-files": "UNIT FILE STATE PRESET\n"
            + "".join(f"{name}  {word}  enabled\n" for name, word in words.items())
            + f"\n{len(words)} unit files listed.\n",
        }

    def _links(self, directory):
        found = (each for each in self.root.glob(f"{directory}/*") if each.is_symlink())
        return "".join(f"lrwxrwxrwx 1 root root 0 Mar  2 10:00 {each.name} -> {each.readlink()}\n" for each in found)

    @staticmethod
    def _listing(map_):
        rows = [f"  |- {each.hctl} {each.name} {each.dev_t} active ready running\n" for each in map_.paths]
        rows[-1] = rows[-1].replace("|-", "`-")
        name = f"{map_.name} ({map_.wwid})" if map_.name != map_.wwid else map_.wwid
        return (
            f"{name} dm-{map_.minor} EXAMPLE,ARRAY\nsize=500G features='0' hwhandler='1 alua' wp=rw\n"
            f"`-+- policy='service-time 0' prio=50 status=active\n{''.join(rows)}"
        )

    def _read(self, files):
        (file := self.root.parent / "report").write_bytes(archive(files))
        return next(iter(contents.of_path(file)))

    def sos(self, without="^$", **more):
        files = self._files() | {
            f"sos_commands/x/{re.sub('[ =]', '_', command).replace('/', '.')}": text
            for command, text in (self._commands() | more).items()
        }
        for each in self.root.glob("sys/devices/virtual/nvme-fabrics/**/*"):
            files |= {str(each.relative_to(self.root)): each.read_text()} if each.is_file() else {}
        return self._read({f"sos/{name}": text for name, text in files.items() if not re.search(without, name)})

    def supportconfig(self):
        commands = self._commands()
        commands[f"iscsiadm -m node -T {IQN}"] = commands.pop("iscsiadm -m node --op=show")
        commands["systemctl --no-pager list-unit-files"] = commands.pop("systemctl list-unit-files")
        text = "".join(f"#==[ Command ]====#\n# /usr/bin/{name}\n{text}\n" for name, text in commands.items())
        files = {f"{name}\n{text}" for name, text in self._files().items()} | {"etc/nvme/config.json - File not found"}
        text += "".join(f"#==[ Configuration File ]====#\n# /{each}\n" for each in files)
        return self._read({"scc/mpio.txt": text})


def advice(capture):
    return [each.code for each in Audited([capture]).document().advice if each.code in CODES]


def lacks(capture):
    found = Audited([capture]).document().not_examined
    return [each.what for each in found if re.search("boot|fstab", each.what)]


def kept(capture):
    """Return everything that an audit shows or saves."""
    return repr(Audited([capture]).document()) + b"".join(bundle.lines([capture])).decode()


@pytest.mark.parametrize("fault", FAULTS, ids=" ".join)
def test_the_script_has_the_facts_of_the_node_and_hides_its_names_on_request(fault, tmp_path):
    host = Host(tmp_path, fault)
    printed = host.printed()
    (capture,) = captured(pve1=printed)
    assert capture.facts.boot == facts_of(host.node).boot
    assert (advice(capture), lacks(capture)) == (FAULTS[fault], [])
    assert SECRET not in printed
    bundle.write([Anonymizer().capture(capture)], tmp_path / "bundle")
    assert advice(*contents.of_path(tmp_path / "bundle")) == FAULTS[fault]
    text = gzip.decompress((tmp_path / "bundle").read_bytes()).decode()
    assert re.findall(r"org\.example|10\.10[01]\.|hba[0-9]|pve1|vm-prod|/mnt|UUID=[0-9a-f]{8}", text) == []


@pytest.mark.parametrize("fault", FAULTS, ids=" ".join)
def test_a_sos_report_predicts_the_same(fault, tmp_path):
    host = Host(tmp_path, fault)
    capture = host.sos()
    assert forecast(capture.facts) == forecast(facts_of(host.node))
    assert (advice(capture), lacks(capture)) == (FAULTS[fault], [])
    assert SECRET not in kept(capture)


@pytest.mark.parametrize("fault", [each for each in FAULTS if "ns1" not in each], ids=" ".join)
def test_a_supportconfig_warns_of_the_same_unless_it_takes_the_model_of_an_nvme_array(fault, tmp_path):
    capture = Host(tmp_path, fault).supportconfig()
    assert (advice(capture), lacks(capture)) == ([each for each in FAULTS[fault] if each != CONNECT], [])
    assert SECRET not in kept(capture)


@pytest.mark.parametrize(
    ("fault", "without", "what"),
    [
        (MANUAL, "iscsiadm_-m_node", "whether iSCSI sessions return after a reboot"),
        (("manual", "flash", "pve1"), "etc/nvme", "whether NVMe controllers return after a reboot"),
        (("disabled", "pve1", "multipathd"), "systemctl", "whether the services for storage start at boot"),
        (("fstab", "vm1", "pve1=local"), "fstab", "the mounts in /etc/fstab"),
        (MANUAL, "iscsiadm_-m_node|etc/|systemctl", "what returns after a reboot"),
    ],
)
def test_what_a_report_lacks_is_not_examined(fault, without, what, tmp_path):
    capture = Host(tmp_path, fault).sos(without)
    assert (advice(capture), lacks(capture)) == ([], [what])


def test_a_listing_and_the_output_of_an_earlier_script_predict_nothing(tmp_path):
    earlier = re.sub(r"(?s)#pathfleet units\n.*(?=#pathfleet sysfs)", "", Host(tmp_path, MANUAL).printed())
    for capture in captured(a=earlier, b=listing(UP, UP, UP, UP)):
        assert (advice(capture), lacks(capture)) == ([], ["what returns after a reboot"])
    assert Audited([capture]).document().result == "healthy"


def test_the_initramfs_of_a_host_with_fibre_channel_is_not_examined(tmp_path):
    bench = Bench()
    Tree(bench.san.nodes["pve1"].kernel, tmp_path / "sys", bench.san.nodes["pve1"].startup).write()
    (capture,) = captured(pve1=scripted(tmp_path, "pve1", bench.ask("show maps json").decode()))
    found = Audited([capture]).document()
    assert found.result == "healthy"
    assert "whether the initramfs has all WWIDs" in [each.what for each in found.not_examined]
    image = Initramfs("/boot/initrd.img-db1", True, exposed=(capture.maps[0].uuid,))
    image = image.activating({capture.maps[0].uuid: "payroll"})
    told = replace(capture, facts=replace(capture.facts, boot=replace(capture.facts.boot, initramfs=image)))
    hidden = Anonymizer().capture(told)
    groups = {hidden.maps[0].uuid: "group1"}
    assert hidden.facts.boot.initramfs == Initramfs("file1", True, groups, exposed=(*groups,), activated=groups)


def test_without_root_the_script_says_what_it_cannot_read():
    with tempfile.TemporaryDirectory() as directory:
        Path(directory).chmod(0o755)
        host = Host(Path(directory), MANUAL)
        host.printed()
        (host.root / "var/lib/iscsi/nodes").chmod(0)
        user = None if os.geteuid() else 65534
        environment = {"PATH": f"{host.root}/bin:{os.defpath}"}
        printed = subprocess.check_output(["sh", "-s", host.root], input=ssh.script(), env=environment, user=user)
        (host.root / "var/lib/iscsi/nodes").chmod(0o700)
    (capture,) = captured(pve1=printed.decode())
    assert (advice(capture), lacks(capture)) == ([], ["whether iSCSI sessions return after a reboot"])


KEY = f"DHHC-1:00:{SECRET}:"
PORT = {"transport": "tcp", "dhchap_key": KEY, "traddr": "10.9.9.9", "trsvcid": "4420", "tls": True, "tls_key": SECRET}
CONFIG = [{"hostnqn": "nqn.a", "dhchap_key": SECRET, "subsystems": [{"nqn": "nqn.b", "ports": [PORT]}]}]
SECRETS = {
    "options": {"etc/nvme/discovery.conf": f"# {SECRET}\n-t tcp -S {SECRET} -a 10.9.9.9 --dhchap-ctrl-secret={KEY}\n"},
    "comments": {"etc/nvme/discovery.conf": f" # {SECRET}\n\n # -t tcp -a 10.9.9.9\n"},
    "subsystem": {"etc/nvme/discovery.conf": "-t tcp -a 10.9.9.9 -n nqn.a\n-t tcp -a 10.9.9.8 --nqn=nqn.discovery\n"},
    "both files": {
        "etc/nvme/config.json": "[]",
        "usr/lib/systemd/system/nvmf-autoconnect.service": "ConditionPathExists=|!/etc/nvme/config.json\n",
    },
    "misplaced": {"etc/nvme/discovery.conf": f"-t tcp -a {KEY}\n{SECRET}\n"},
    "json": {"etc/nvme/config.json": json.dumps(CONFIG)},
    "indented": {"etc/nvme/config.json": json.dumps(CONFIG, indent=2)},
    "unquoted": {"etc/nvme/config.json": f'[{{"dhchap_key": {SECRET}}}]'},
    "unended": {"etc/nvme/config.json": f'[{{"traddr": "x, "dhchap_key": "{SECRET}"}}]'},
    "fabrics": {"etc/nvme/nvme-fabrics.conf": f"key = {SECRET}\n"},
    "fstab": {
        "etc/fstab": f"//u:{SECRET}@a/b /c cifs password={SECRET}\n/dev/sda /d ext4 key={SECRET},nofail # {SECRET}"
    },
    "kernel": {"etc/default/grub": f'GRUB_CMDLINE_LINUX="iscsi_password={SECRET} nompath"\n'},
    "early": {"etc/iscsi/iscsi.initramfs": f"ISCSI_PASSWORD={SECRET}\n"},
    "cron": {"etc/cron.d/san": f"@reboot root nvme connect -S {SECRET}\n# iscsiadm -m node -l\n"},
    "pool": {"etc/libvirt/storage/autostart/a.xml": f"<pool type='iscsi'>\n<a>{SECRET}</a>\n<device path='{IQN}'/>\n"},
}


@pytest.mark.system
@pytest.mark.parametrize("files", SECRETS.values(), ids=SECRETS)
def test_no_secret_leaves_the_host_or_a_report_and_the_facts_are_those_of_the_files(files, tmp_path):
    host = Host(tmp_path, (), files)
    printed = host.printed()
    assert SECRET not in printed + kept(host.sos())
    live = facts.facts_of("pve1", 0, Sysfs(host.root / "sys"), facts.Outputs(boot=boot_files.read(host.root))).boot
    assert captured(pve1=printed)[0].facts.boot == live


@pytest.mark.system
@pytest.mark.parametrize("source", ["script", "sos"])
@pytest.mark.parametrize(
    ("fault", "unit"),
    [
        (MANUAL, ("kubelet.service", "")),
        (MANUAL, ("san.service", f"ExecStart=/bin/sh /opt/iscsi.sh {SECRET}\n", "etc")),
        (("disabled", "pve1", "multipathd"), ("other.service", "Requires=a.service multipathd.service\n")),
    ],
    ids=["owner", "script", "required"],
)
def test_what_another_unit_may_start_is_no_fault(source, fault, unit, tmp_path):
    host = Host(tmp_path, fault, {"opt/iscsi.sh": f"#!/bin/sh\nKEY={SECRET}\niscsiadm -m node --login\n"})
    host.enable(*unit)
    assert advice(getattr(host, source)()) == []
    assert SECRET not in host.printed()


@pytest.mark.parametrize(("below", "is_read"), [("mpath-3600", False), ("CRYPT-local", True)])
def test_the_script_reads_no_script_on_a_lun(below, is_read, tmp_path):
    files = {"opt/iscsi.sh": "#!/bin/sh\niscsiadm -m node --login\n", "sys/dev/block/9:9/slaves/a/dm/uuid": below}
    host = Host(tmp_path, MANUAL, files | {"proc/self/mountinfo": "5 1 9:9 / /opt rw - xfs /dev/md9 rw\n"})
    host.enable("san.service", "ExecStart=/opt/iscsi.sh\n", "etc")
    assert ("iscsiadm --login" in host.printed()) is is_read


@pytest.mark.parametrize(("mounted", "is_read"), [("nfs4 nas:/opt", False), ("zfs rpool/opt", True)])
def test_the_script_reads_no_script_on_a_server(mounted, is_read, tmp_path):
    files = {"opt/iscsi.sh": "#!/bin/sh\niscsiadm -m node --login\n"}
    host = Host(tmp_path, MANUAL, files | {"proc/self/mountinfo": f"5 1 0:9 / /opt rw shared:3 - {mounted} rw\n"})
    host.enable("san.service", "ExecStart=/opt/iscsi.sh\n", "etc")
    assert ("iscsiadm --login" in host.printed()) is is_read


def test_the_script_tells_a_masked_unit(tmp_path):
    host = Host(tmp_path)
    (host.root / "etc/systemd/system/multipathd.service").symlink_to(os.devnull)
    words = {f"{unit}.service": "enabled" for unit in UNITS} | {"multipathd.service": "masked"}
    assert host.script().facts.boot.units == words


@pytest.mark.system
@pytest.mark.parametrize(
    ("storages", "codes"),
    [
        (f"iscsi: san\n\tportal 10.100.0.1\n\ttarget {IQN}\n\tcontent none\n", []),
        (f"iscsi: san\n\tportal 10.100.0.1\n\ttarget {IQN}\n\tnodes pve2\n", [LOGIN]),
        (f"iscsi: san\n\tportal 10.100.0.1\n\ttarget {IQN}\n\tdisable\n", [LOGIN]),
        (f"vendor: san\n\ttoken {SECRET}\n", []),
        ("dir: local\n\tpath /var/lib/vz\n", [LOGIN]),
        (None, []),
    ],
    ids=["own", "other node", "disabled", "plug-in", "none", "unread"],
)
def test_sessions_of_proxmox_ve_are_no_fault(storages, codes, tmp_path):
    host = Host(tmp_path, MANUAL, storages and {"etc/pve/storage.cfg": storages})
    host.enable("pvestatd.service", "")
    capture = host.script()
    assert advice(capture) == advice(Anonymizer().capture(capture)) == codes
    assert bool(lacks(capture)) is (storages is None)
    assert SECRET not in host.printed()


@pytest.mark.parametrize(("count", "codes"), [(4, []), (3, [CONNECT])])
def test_proxmox_ve_connects_to_the_nvme_ports_that_its_storage_lists(count, codes, tmp_path):
    host = Host(tmp_path, ("manual", "flash", "pve1"))
    array = host.bench.san.topology.arrays[1]
    portals = ",".join(each.address.removesuffix(":4420") for each in [*array.ports()][:count])
    host.write("etc/pve/storage.cfg", f"nvmeof: fast\n\tsubsysnqn {array.node}\n\tportals {portals}\n")
    capture = host.script()
    assert advice(capture) == advice(hidden := Anonymizer().capture(capture)) == codes
    assert re.findall(r"10\.10|org\.example|fast\b", repr(hidden.storages)) == []


@pytest.mark.parametrize(("options", "codes"), [("defaults", ["fstab-without-netdev"]), ("_netdev", [])])
def test_a_pvereport_has_fstab_with_the_volumes_on_maps(options, codes):
    links = "".join(
        f"lrwxrwxrwx 1 root root 9 Mar  2 10:00 ip-10.0.{n}.1:3260-iscsi-{IQN}-lun-1 -> ../../{disk}\n"
        for n, disk in enumerate(("sdba", "sdbb"))
    )
    disks = "".join(
        f"{disk} 8:0 0 5G 0 disk\n`-db 253:1 0 5G 0 mpath\n  `-vg-data 253:2 0 1G 0 lvm /srv\n"
        for disk in ("sdba", "sdbb")
    )
    (capture,) = captured(
        pve1=f"==== info about storage ====\n\n# cat /etc/fstab\n# <file system> <mount point>\n"
        f"UUID=1234 /srv ext4 {options} 0 2\n\n# findmnt --ascii\n\n==== info about disks ====\n\n"
        f"# lsblk --ascii\n{disks}\n# ls -l /dev/disk/by-*/\n{links}\n# multipath -ll\n{listing(UP, UP)}"
    )
    assert advice(capture) == codes
    assert lacks(capture) == [
        "whether iSCSI sessions return after a reboot",
        "whether the services for storage start at boot",
    ]


def test_a_sos_report_has_the_settings_that_decide_about_a_failover(tmp_path):
    host = Host(tmp_path)
    addresses = "".join(
        f"{n}: eth{n}: <UP,LOWER_UP> mtu 9000 qdisc mq\n    inet 10.100.2.{n}/16 scope global\n" for n in (1, 9)
    )
    sysctls = "".join(
        f"net.ipv4.conf.{name}.{key} = 0\n"
        for name in ("all", "eth1", "eth9")
        for key in ("arp_ignore", "arp_announce", "arp_filter", "rp_filter")
    )
    (network,) = host.sos(**{"ip -d address": addresses, "sysctl -a": sysctls}).facts.failover.networks
    assert [(each.mtu, each.arp) for each in network.interfaces] == [(9000, {}), (None, {"arp_ignore": 0})]
    assert "failover" in host.sos(**{"ip -d address": addresses}).lacks


def test_reports_have_the_timeouts_that_a_vendor_requires(tmp_path):
    maps = listing(UP, UP).replace("ACME,Box", "IBM,2145")
    files = {
        "sos/sos_commands/multipath/multipath_-ll": maps,
        "sos/sys/module/scsi_mod/parameters/inq_timeout": "20\n",
        "sos/sys/devices/pci0000:00/host7/target7:0:0/7:0:0:1/timeout": "30\n",
        "scc/mpio.txt": f"#==[ Command ]==#\n# /sbin/multipath -ll\n{maps}",
        "scc/modules.txt": "#==[ Command ]==#\n# /sbin/modinfo scsi_mod\n"
        "/sys/module/scsi_mod/parameters/inq_timeout=20\n",
    }
    (tmp_path / "report").write_bytes(archive(files))
    found = [sorted(each.facts.failover.kernel.values()) for each in contents.of_path(tmp_path / "report")]
    assert found == [[20], [20, 30]]


def _changed(host, pattern, old, new):
    file = next(each for each in sorted(host.root.glob(pattern)) if each.is_file())
    file.write_bytes(re.sub(old, new, file.read_text()).encode())


def _for_rescue(host):
    (wants := host.root / "etc/systemd/system/rescue.target.wants").mkdir()
    next(host.root.glob("etc/systemd/system/*.wants/open-iscsi.service")).rename(wants / "open-iscsi.service")


ENTRIES, RECORDS = "etc/nvme/discovery.conf", "var/lib/iscsi/nodes/*/*/*"
EDITS = {
    "multipathd.service is masked": lambda host: host.write("etc/systemd/system/multipathd.service", ""),
    "open-iscsi.service is disabled": _for_rescue,
    "line 2 of /etc/fstab is not found": lambda host: _changed(host, "etc/fstab", r"\Z", "UUID=x /old xfs ro\n"),
    "the node record /var/lib/iscsi/": lambda host: _changed(host, RECORDS, r"address = .*", "address = 10.9.9.9"),
    "line 2 of /etc/nvme/": lambda host: _changed(host, ENTRIES, "--trsvcid", "--trsvid"),
    "discovery.conf is not understood": lambda host: _changed(host, ENTRIES, r" --host-traddr.*", "\r"),
    "that no controller uses": lambda host: _changed(host, ENTRIES, r"host-traddr=\S+", "host-traddr=10.9.9.9"),
}


def test_the_script_prints_no_comment_after_a_value(tmp_path):
    files = {
        "etc/pve/storage.cfg": "iscsi: san # hush\n\ttarget iqn.a # hush\n",
        "etc/libvirt/storage/autostart/a.xml": "<pool type='iscsi'> <!-- hush -->\n",
    }
    host = Host(tmp_path, files=files)
    _changed(host, RECORDS, r"(?m)^(node.startup.*)", r"\1 # hush\nnode.leading_login = No#hush")
    host.enable("san.service", "Wants=a.service # hush\n")
    assert "hush" not in host.printed()


@pytest.mark.parametrize("words", EDITS)
def test_a_slip_in_a_file_is_named_by_the_script_and_by_the_node(tmp_path, words):
    host = Host(tmp_path)
    EDITS[words](host)
    live = facts.facts_of("pve1", 0, Sysfs(host.root / "sys"), facts.Outputs(boot=boot_files.read(host.root)))
    for found in map(forecast, (host.script().facts, live)):
        texts = (found.doubt, *(each.doubt for each in found.outcomes), *(each.text for each in found.faults))
        assert words in " ".join(texts)
