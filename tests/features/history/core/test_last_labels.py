from pathfleet.features.history.agent import labels
from pathfleet.features.history.core.last_labels import LastLabels, with_former
from tests.agent.outages import empty


def test_what_is_gone_is_told_from_the_heir_of_its_label():
    recorded = {"3600aaaa": "vm1", "3600bbbb": "vm1", "3600cccc": "old", "3600dddd": "before"}
    present = {"3600bbbb": "VM1", "3600dddd": "renamed"}
    assert with_former(present, recorded) == present | {"3600aaaa": "vm1~aaaa", "3600cccc": "old"}


def test_the_labels_of_another_node_only_fill_in():
    with empty() as db:
        labels.put(db, LastLabels({"a": "first", "b": "gone"}))
        labels.put(db, LastLabels({"a": "second"}))
        labels.add_missing(db, LastLabels({"a": "first", "c": "copied"}, {"array:1": "unity"}))
        assert labels.find(db) == LastLabels({"a": "second", "b": "gone", "c": "copied"}, {"array:1": "unity"})
