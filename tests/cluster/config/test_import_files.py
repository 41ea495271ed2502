"""An import names what multipathd reads otherwise than its author meant."""

import pytest

from pathfleet.core.config.importing.proposal import propose
from pathfleet.system.facts.node_files import node_files


@pytest.mark.parametrize("end", [b"", b"\n"])
@pytest.mark.parametrize(("is_copy", "imported"), [(True, "7"), (False, None)])
def test_carriage_returns_end_lines_only_in_a_copy(tmp_path, is_copy, imported, end):
    (tmp_path / "multipath.conf").write_bytes(b"# ours\rdefaults {\r polling_interval 7\r}\r" + end)
    found = propose(node_files(tmp_path, is_copy=is_copy))
    assert found.defaults.get("polling-interval") == imported
    assert "carriage returns" in found.warnings[0]


def test_a_skipped_entry_is_imported_with_a_warning(tmp_path):
    (tmp_path / "wwids").write_bytes(b"/3600a/\n\n/3600b/\n")
    found = propose(node_files(tmp_path))
    assert [*found.wwids] == ["3600a", "3600b"]
    assert [each.partition(":")[0] for each in found.warnings] == ["wwids, line 3"]
