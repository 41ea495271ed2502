"""The facts in a bundle of release 0.4."""

from pathfleet.core.facts.boot.facts import ENTRIES, RECORDS, BootFacts
from pathfleet.core.facts.node_facts import NodeFacts, Unexamined
from pathfleet.migrations.bundles import migrated


def test_sentences_become_kinds():
    unread = {f"a line of {ENTRIES}": "it is not understood", RECORDS: "permission denied"}
    gaps = Unexamined("LVM", "x"), Unexamined("LVM", "x", kind="other")
    facts = migrated(NodeFacts("a", 1, unexamined=gaps, boot=BootFacts(unread=unread)))
    assert [gap.kind for gap in facts.unexamined] == ["lvm", "other"]
    assert facts.boot.unclear == (ENTRIES,)
    assert migrated(facts) == facts
