"""The outputs of LVM for an examination."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from pathfleet.system.process.program import Ended

PVS = """{"report": [{"pv": [
    {"pv_name":"/dev/sdz", "pv_uuid":"u-1", "vg_name":"vg", "pv_duplicate":"0"},
    {"pv_name":"/dev/sdy", "pv_uuid":"u-1", "vg_name":"vg", "pv_duplicate":"1"},
    {"pv_name":"/dev/sdx", "pv_uuid":"", "vg_name":"", "pv_duplicate":"0"},
    {"pv_name":"[unknown]", "pv_uuid":"u-2", "vg_name":"vg", "pv_duplicate":"0"}]}]}"""
VGS = """{"report": [{"vg": [
    {"vg_name":"vg", "vg_autoactivation":"1", "lv_name":"on", "lv_autoactivation":"1"},
    {"vg_name":"vg", "vg_autoactivation":"1", "lv_name":"off", "lv_autoactivation":"0"},
    {"vg_name":"empty", "vg_autoactivation":"0", "lv_name":"", "lv_autoactivation":"0"}]}]}"""
SETTINGS = (
    'devices {\n\tfilter=["a|.*|"]\n\tglobal_filter=["r|/dev/sd.*|","a|\\"|"]\n\tmultipath_component_detection=0\n}'
)
LVM = Path("/sbin/lvm")


class FakeRunner:
    """A fake LVM with its output by command."""

    def __init__(self, **says: str | Ended | Exception) -> None:
        self.says = {"pvs": PVS, "vgs": VGS, "lvmconfig": SETTINGS, "tags": "", **says}
        self.asked: list[tuple[str, ...]] = []

    async def __call__(
        self, program: str, *arguments: str, deadline_seconds: float, environment: Mapping[str, str] | None = None
    ) -> Ended:
        assert program.endswith("lvm")
        assert deadline_seconds <= 12
        assert environment
        self.asked.append(arguments)
        said = self.says[arguments[0]]
        if isinstance(said, Exception):
            raise said
        return said if isinstance(said, Ended) else Ended(0, said, "")
