"""The files of NVMe controllers in sysfs."""


def controllers(*addresses, transport="tcp", state="live"):
    """Return the files of a namespace with a path over each address."""
    files = {"block/nvme0n1/wwid": "eui.01", "block/nvme0n1/size": "2048"}
    for number, address in enumerate(addresses):
        told = {"transport": transport, "state": state, "subsysnqn": "nqn.box", "address": address}
        told |= {f"nvme0c{number}n1/ana_state": "optimized", f"nvme0c{number}n1/wwid": "eui.01"}
        files |= {f"class/nvme/nvme{number}/{name}": text for name, text in told.items()}
    return files


def to(target, more=""):
    return f"traddr={target},trsvcid=4420{more}"
