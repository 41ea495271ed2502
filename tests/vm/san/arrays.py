"""Shell commands that make the kernel's targets present the LUNs of a topology: LIO for SCSI, and nvmet."""

from collections.abc import Iterator

from pathfleet.lab.fabric.topology import Array, Lun, Target
from tests.vm.guest.target import ALUA_STATES

LIO, NVMET = "/sys/kernel/config/target", "/sys/kernel/config/nvmet"


def write(directory: str, **files: object) -> str:
    return "; ".join(f"printf %s '{text}' > {directory}/{name}" for name, text in files.items())


def _file(lun: Lun) -> str:
    return f"/var/tmp/{lun.name}"


class Lio:
    """A SCSI array. Each controller is a port group with implicit ALUA: a host cannot change its state."""

    def __init__(self, array: Array, groups: dict[str, str], acls: dict[str, str]) -> None:
        """`groups` has the directory of each port in configfs, and `acls` the initiator that it serves."""
        self._array, self._groups, self._acls = array, groups, acls

    def create(self, lun: Lun) -> Iterator[str]:
        store, array = self._store(lun), self._array
        yield f"mkdir -p {store}"
        yield self.resize(lun, lun.size)
        yield write(store, control=f"fd_dev_name={_file(lun)},fd_buffered_io=1", enable=1)
        yield write(f"{store}/wwn", vpd_unit_serial=lun.wwid[8:], vendor_id=array.vendor, product_id=array.product)
        yield write(f"{store}/attrib", emulate_tpu=1)
        for number, controller in enumerate(array.controllers, 1):
            group = f"{store}/alua/{controller.name}"
            yield f"mkdir {group}; {write(group, tg_pt_gp_id=number, alua_access_type=1, nonop_delay_msecs=0)}"
            for port in controller.ports:
                served = f"{self._groups[port.name]}/lun/lun_{lun.number}"
                yield f"mkdir -p {served}; ln -s {store} {served}/disk; {write(served, alua_tg_pt_gp=controller.name)}"

    def present(self, lun: Lun, shown: Lun | None) -> str:
        """Show this LUN, another one or none under the number of a LUN."""
        lines = []
        for port, group in self._groups.items():
            mapped = f"{group}/acls/{self._acls[port]}/lun_{lun.number}"
            lines.append(f"if test -e {mapped}; then rm {mapped}/disk; rmdir {mapped}; fi")
            if shown:
                lines.append(f"mkdir -p {mapped}; ln -s {group}/lun/lun_{shown.number} {mapped}/disk")
        return "\n".join(lines)

    def access(self, lun: Lun, port: Target, state: str) -> tuple[str, object]:
        """Return the file that has the access state at a port, and its content."""
        (controller,) = [each.name for each in self._array.controllers if port in each.ports]
        return f"{self._store(lun)}/alua/{controller}/alua_access_state", (ALUA_STATES | {"transitioning": 15})[state]

    def resize(self, lun: Lun, size: int) -> str:
        return f"truncate -s {size} {_file(lun)}; {write(self._store(lun), control=f'fd_dev_size={size}')}"

    def _store(self, lun: Lun) -> str:
        return f"{LIO}/core/fileio_0/{lun.name}"


class Nvmet:
    """An NVMe subsystem. Each namespace has an ANA group of its own."""

    def __init__(self, array: Array) -> None:
        self._array = array
        self.subsystem = f"{NVMET}/subsystems/{array.node}"
        self.ports = {port.name: f"{NVMET}/ports/{number}" for number, port in enumerate(array.ports(), 1)}

    def set_up(self) -> Iterator[str]:
        yield f"mkdir {self.subsystem} {' '.join(self.ports.values())}"
        yield write(self.subsystem, attr_allow_any_host=1, attr_model=self._array.product)

    def create(self, lun: Lun) -> Iterator[str]:
        groups = " ".join(f"{port}/ana_groups/{lun.number}" for port in self.ports.values())
        yield f"truncate -s {lun.size} {_file(lun)}; mkdir -p {self._namespace(lun)} {groups}"
        told = {"device_path": _file(lun), "device_uuid": lun.wwid.removeprefix("uuid."), "ana_grpid": lun.number}
        yield write(self._namespace(lun), buffered_io=1, **told)

    def present(self, lun: Lun, shown: Lun | None) -> str:
        return write(self._namespace(lun), enable=int(shown is not None))

    def access(self, lun: Lun, port: Target, state: str) -> tuple[str, object]:
        file = f"{self.ports[port.name]}/ana_groups/{lun.number}/ana_state"
        return file, {"standby": "inaccessible", "unavailable": "persistent-loss"}.get(state, state)

    def resize(self, lun: Lun, size: int) -> str:
        return f"truncate -s {size} {_file(lun)}; {write(self._namespace(lun), revalidate_size=1)}"

    def _namespace(self, lun: Lun) -> str:
        return f"{self.subsystem}/namespaces/{lun.number}"
