"""Find the LUN, node or component that a filter of the history means."""

from __future__ import annotations

import time
from contextlib import suppress

from msgspec.structs import replace

from pathfleet.api.server.service import Service
from pathfleet.cluster.view.live import Live
from pathfleet.core.fabric.answers.lookup import by_label
from pathfleet.core.text import typed_names
from pathfleet.errors import NotFound
from pathfleet.features.history.core.components import Component, RecordedNames, with_parts
from pathfleet.features.history.core.days.trends import labels_of
from pathfleet.features.history.core.last_labels import with_former
from pathfleet.features.history.service import recorder_of


class Meant:
    """Finds typed names in the cluster and among the `recorded` ones, and collects the `unknown` ones."""

    def __init__(self, live: Live, recorded: RecordedNames) -> None:
        self._live = live
        self._recorded = recorded.names
        self._arrays = recorded.arrays
        self._last = recorded.labels
        self.unknown: dict[str, str] = {}

    @classmethod
    async def of(cls, service: Service) -> Meant:
        """Return the names of a node's view and history. Raises StoreError."""
        return cls(service.live, await recorder_of(service).names())

    def lun(self, text: str) -> str:
        """Return the WWID of a LUN."""
        if self._live.lun(text):
            return text
        known = {lun.wwid: lun.alias for lun in self._live.document().luns}
        names = [*known.items(), *self._live.notes.lun_names.items()]
        found = typed_names.lun(text, names, parameter="lun")
        if found not in known and found not in self._recorded:
            found = typed_names.lun(text, dict.fromkeys(self._recorded).items(), parameter="lun")
        if found not in known and found not in self._recorded:
            if labeled := by_label(text, self._live.labels) or self._live.view.matrix.formerly_labeled(text):
                return labeled
            if retired := by_label(text, with_former(self._live.labels, self._last.luns)):
                return retired
            self._miss("lun", f"LUN {text[:127]!r}{typed_names.lun_hint(text, names)}")
        return found

    def node(self, text: str) -> str:
        """Return the name of a node."""
        known = {*self._live.columns, *self._recorded}
        found = typed_names.node(text, known)
        if found not in known:
            self._miss("node", f"node {text[:127]!r}{typed_names.hint(text, self._live.columns)}")
        return found

    def component(self, text: str) -> Component:
        """Return a cause, or a component with its parts. A connection is lost with each part that it runs through."""
        parts = self._live.fabric.parts
        ports = {part.id: part.name for part in parts.values() if part.kind.endswith("-port")}
        known = dict.fromkeys((*parts, *ports.values(), *sorted(self._recorded)))
        found = self._live.fabric.stored_notes.owners(text) or typed_names.parts(text, known)
        if parts.keys().isdisjoint(found):
            with suppress(NotFound):  # a portal, or the former id of a part
                found += [ports.get(part.id, part.id) for part in self._live.fabric.named(text)]
        if not found and (former := by_label(text, labels_of(self._live.view, self._last).parts)):
            found = [former]
        current = (cause.id for cause in self._live.fabric.causes(time.time()).causes)  # the file can lack them
        recorded = RecordedNames(self._recorded.union(current), self._arrays)
        component = with_parts(found or [text], self._live.fabric, recorded)
        is_known = bool(found) or len(component.names) > 1
        # the id of a cause that never occurred is valid if its node, LUN or part exists
        subject = text.partition(":")[2]
        if not is_known and text != "store" and not known.keys() & {subject, subject.partition("@")[0]}:
            self._miss("cause", f"cause or port {text[:127]!r}{typed_names.part_hint(text, known)}")
        lost = [parts[name].through for name in found if name in parts and parts[name].kind == "connection"]
        on_route = [part.id for part in parts.values() if any(part.through & connection for connection in lost)]
        return replace(component, names=(*component.names, *on_route), parts=component.parts.union(on_route))

    def _miss(self, parameter: str, what: str) -> None:
        self.unknown[parameter] = f"the cluster and its history have no {what}"
