from __future__ import annotations

import json

from hypothesis import given
from hypothesis import strategies as st

from pathfleet.api.server.envelope import envelope

TEXT = st.text() | st.sampled_from(['":true', '{"a":true}', '\\":false', ":true,", '"', 'a":true'])


@given(st.dictionaries(st.sampled_from("abc"), st.booleans() | TEXT | st.none(), max_size=3), TEXT)
def test_booleans_become_numbers(data: dict[str, object], text: str) -> None:
    found = json.loads(envelope([data, text]))["data"]
    assert found == [data, text]
    assert not any(isinstance(value, bool) for value in found[0].values())
