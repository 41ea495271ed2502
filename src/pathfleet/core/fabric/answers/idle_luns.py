"""Tell what needs the LUNs that an answer gives as lost, if none of them is in use."""

from __future__ import annotations

from msgspec.structs import replace

from pathfleet.core.fabric.impact.answer import Impact
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.fabric.state.snapshot import Snapshot
from pathfleet.core.use.states import Evidence
from pathfleet.core.use.texts import idle_sentence


def with_idle_luns(impact: Impact, san: Snapshot, names: Names) -> Impact:
    """Return the answer with that sentence. It stays a "no", because a user can come at any time."""
    evidence = Evidence(san.nodes.columns, san.expectations, san.graph.notes, names.blocking, storages=san.storages)
    lost = ((node, loss.luns) for loss in impact.lost for node in loss.nodes)
    sentence = idle_sentence(lost, evidence, names.lun)
    if not sentence:
        return impact
    return replace(impact, affected=(*impact.affected, sentence), cautions=(*impact.cautions, sentence))
