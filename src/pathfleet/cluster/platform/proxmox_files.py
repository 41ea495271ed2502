"""The configuration in the form of Proxmox VE: the defaults are in the overrides, and `nodes` limits a LUN."""

from __future__ import annotations

from typing import ClassVar, Final, Self

from msgspec.structs import replace

from pathfleet.cluster.config.plan import BadOverrides, Current, Edit, encoded_overrides
from pathfleet.core.config import configuration, proxmox, proxmox_rules
from pathfleet.core.config.configuration import FILE, OVERRIDES_FILE, Configuration
from pathfleet.core.config.language.syntax import Diagnostic
from pathfleet.core.config.node_setup import RECHECK, DropIns
from pathfleet.core.config.proxmox_rules import TEXT_LIMIT, writable
from pathfleet.core.config.record import Files
from pathfleet.errors import BadRequest

_UNREAD: Final = "if Proxmox VE cannot read that either, it removes it when it writes the file"
_ONLY_ASCII: Final = "Proxmox VE can store only ASCII, so other characters in comments are replaced"


class ProxmoxFiles(Current, frozen=True):
    """Both files while Proxmox VE applies them."""

    proxmox_configures: ClassVar[bool] = True
    outcomes: ClassVar[tuple[str, str]] = (_UNREAD, _UNREAD)

    @property
    def defaults(self) -> dict[str, str]:
        """The properties for all LUNs, from the overrides."""
        return proxmox.defaults_in(self.overrides)

    @property
    def custom(self) -> str:
        """The text of the overrides, without what `defaults` has."""
        return proxmox.with_defaults(self.overrides, {}, self.defaults)

    def variant_of(self, node: str) -> str:
        """Return the node itself, because each can have other LUNs."""
        return node

    def luns(self, node: str | None = None) -> Configuration:
        """Return the LUNs whose `nodes` include a node, or all."""
        return proxmox.on_node(proxmox.as_read(self.text), node)

    def drop_ins(self, _version: str | None, node: str | None = None) -> DropIns:
        """Return the settings that Proxmox VE gives a node, whatever its version of multipath-tools."""
        return DropIns(proxmox.settings_of(self.luns(node), self.overrides))

    def lines_by_file(self, *, with_default: bool) -> dict[str, list[str]]:  # noqa: ARG002 - they have none
        """Return the files of the store themselves."""
        return {FILE: self.text.splitlines(), OVERRIDES_FILE: self.overrides.splitlines()}

    def edited(self, edit: Edit) -> Self:
        """Return the files after an edit that sees the defaults in multipath.cfg."""
        return self._edited(self.overrides, edit)

    def _edited(self, overrides: str, edit: Edit) -> Self:
        text, overrides = proxmox.edited(self.text, overrides, edit)
        content = text.encode(errors="surrogateescape")
        return replace(self, content=content, overrides_content=encoded_overrides(overrides))

    def with_overrides(self, text: str) -> Self:
        """Return the files with other overrides. Raises Refused if those have settings of single LUNs."""
        proxmox.refuse_luns(text)
        return super().with_overrides(text)

    def with_both(self, text: str, overrides: str) -> Self:
        """Return the files with other texts. The defaults in the overrides outrank those in `text`."""

        def with_their_defaults(shown: str) -> str:
            defaults = configuration.parse(shown).defaults
            return configuration.set_defaults(text, defaults) if defaults else text

        proxmox.refuse_luns(overrides)
        return self._edited(overrides, with_their_defaults)

    def with_files(self, files: Files) -> Self:
        """Return the files with an earlier content. Its defaults move, because Proxmox VE would drop them."""
        after = super().with_files(files)
        if after.content != self.content and after.configuration.has_defaults:
            return after.edited(lambda same: same)
        return after

    def refuse_unsupported(self, before: Current) -> None:
        """Raise Refused for a new property or value that Proxmox VE does not support."""
        proxmox.refuse_unsupported(self.configuration, before.configuration)

    def as_stored(self, before: Current) -> tuple[Self, list[str]]:
        """Return the files with changed overrides in ASCII. Raises BadRequest if Proxmox VE cannot store them."""
        overrides = self._with_safe_default(before)
        if overrides == before.overrides:
            return replace(self, overrides_content=before.overrides_content), []
        text = writable(overrides)
        if len(text) > TEXT_LIMIT:
            why = f"pathfleet passes at most {TEXT_LIMIT} characters to Proxmox VE; shorten the custom configuration"
            raise BadRequest({"content": why})
        stored = replace(self, overrides_content=text.encode())
        if rejections := stored.rejections():
            raise BadOverrides(rejections)
        return stored, [] if self.overrides.isascii() else [f"custom configuration: {_ONLY_ASCII}"]

    def _with_safe_default(self, before: Current) -> str:
        """Return the overrides with the default that a first configuration gets, and that later ones keep."""
        is_due = before.wanted_digest is None or RECHECK.name in before.defaults
        if not is_due or self.wanted_digest is None or RECHECK.name in self.defaults:
            return self.overrides
        overrides = proxmox.with_safe_default(self.overrides)
        is_as_before = (proxmox.defaults_in(overrides), self.custom) == (before.defaults, before.custom)
        return before.overrides if is_as_before else overrides  # the line must not just move

    def rejections(self) -> tuple[Diagnostic, ...]:
        """Return the lines of the overrides that Proxmox VE rejects."""
        lines = proxmox_rules.in_overrides(self.overrides)
        return tuple(Diagnostic("rejected-by-proxmox", "error", line, 1, why) for line, why in lines)
