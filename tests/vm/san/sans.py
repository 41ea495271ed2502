"""The SAN that both the virtual machine and the lab run: two fabrics, two controllers with ALUA, and two LUNs.

`ha` and `hb` are the ports of the host. In the name of an array's port, such as `a2`, the letter is the fabric and the
digit is the controller.
"""

from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.topology import Applied, Topology

HOST = "guest"
#: After this time, the kernel removes the disks of a lost FC port, or a lost NVMe controller.
LOSS_SECONDS = 25

_FILE = """
name = "real"
switches = [{{ name = "switch-a", fabric = "a", domain = 10 }}, {{ name = "switch-b", fabric = "b", domain = 20 }}]
luns = [
  {{ name = "one", size = "64M", number = 1, controller = "ct1", wwid = "{wwid}1" }},
  {{ name = "two", size = "64M", number = 2, controller = "ct2", wwid = "{wwid}2" }},
]

[defaults]
polling_interval = 2
max_polling_interval = 2
fast_io_fail_tmo = 2
no_path_retry = 10
dev_loss_tmo = {loss}

[[hosts]]
name = "{host}"
version = "0.11.1"
ports = [{ha}, {hb}]

[[arrays]]
name = "array"
transport = "{transport}"
native = {native}
ctrl-loss-tmo = {loss}
controllers = [{{ name = "ct1", ports = [{a1}, {b1}] }}, {{ name = "ct2", ports = [{a2}, {b2}] }}]
"""


def described(transport: str) -> Topology:
    """Return the SAN with `fc`, `iscsi` or `nvme-tcp`. Its addresses and WWIDs are such as the kernel can serve."""
    ports = {}
    for name in ("ha", "hb", "a1", "a2", "b1", "b2"):
        fabric, number = (name[1], 0) if name[0] == "h" else name
        address = f"0x2000020000000{fabric}0{number}" if transport == "fc" else ""
        ports[name] = f'{{ name = "{name}", switch = "switch-{fabric}", address = "{address}" }}'
    native = transport == "nvme-tcp"
    wwid = "uuid.5a000000-0000-4000-8000-00000000000" if native else "360014055a".ljust(32, "0")
    values = {"host": HOST, "transport": transport, "native": str(native).lower(), "loss": LOSS_SECONDS}
    return san_file.load(_FILE.format(**ports, **values, wwid=wwid))


def fault(words: str) -> Applied:
    """Return a fault like `alua one a1=standby`. A path is named `HOST:PORT>PORT:LUN`."""
    return Applied(*words.split())
