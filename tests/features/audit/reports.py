"""The files of a sos report and of a supportconfig."""

from tests.features.audit.hosts import DOWN, UP, disk, listing

MAPS = listing(UP, DOWN, UP, DOWN)
HOSTS = {7: "devices/pci0000:00/0000:03:00.0/host7", 8: "devices/pci0000:00/0000:04:00.0/host8"}
PATHS = [(disk(10 + place), 7 + place % 2, place // 2) for place in range(4)]
BLOCK = "".join(
    f"lrwxrwxrwx 1 root root 0 Mar  2 10:00 {name} -> ../{HOSTS[h]}"
    f"/rport-{h}:0-{t}/target{h}:0:{t}/{h}:0:{t}:1/block/{name}\n"
    for name, h, t in PATHS
)
#: The link of host8 is down.
CLASSES = {
    f"{path}/fc_host/host{h}": {"port_name": f"0x210000000000000{h}", "port_state": "Online" if h == 7 else "Linkdown"}
    for h, path in HOSTS.items()
} | {
    f"{HOSTS[h]}/rport-{h}:0-{t}/fc_remote_ports/rport-{h}:0-{t}": {
        "port_name": f"0x50000000000000{h}{t}",
        "port_state": "Online" if h == 7 else "Blocked",
        "roles": "FCP Target",
    }
    for _, h, t in PATHS
}


def sos():
    files = {"host/hostname": "db1\n", "multipath/multipath_-ll": MAPS, "block/ls_-lanR_.sys.block": BLOCK}
    for path, values in CLASSES.items():
        name = ".".join(path.replace(":", "_").split("/")[-2:])
        lines = [
            f"  looking at device '/{path}':",
            *(f'    ATTR{{{key}}}=="{value}"' for key, value in values.items()),
        ]
        files[f"fibrechannel/udevadm_info_-a_.sys.class.{name}"] = "\n".join(lines)
    return {f"sosreport-x/sos_commands/{name}": text for name, text in files.items()}


def supportconfig():
    classes = "".join(
        f'  Class Device path = "/sys/{path}"\n'
        + "".join(f'    {key:20}= "{value}"\n' for key, value in values.items())
        for path, values in CLASSES.items()
    )
    files = {
        "basic-environment": "/bin/uname -a\nLinux db1 6.4.0 #1 SMP\n",
        "mpio": f"/sbin/multipath -ll\n{MAPS}",
        "fs-diskio": f"/bin/ls -l --time-style=long-iso /sys/block/\n{BLOCK}",
        "sysfs": f"/usr/bin/systool -vc fc_host\n{classes}",
    }
    head = "#==[ Command ]======================================#\n# "
    return {
        f"scc_x/{name}.txt": f"{head}{text}\n{head}/sbin/multipath -v3 -d\nother\n" for name, text in files.items()
    }
