"""Every source of an audit, damaged at random, gives a result."""

from pathlib import Path

import msgspec
from hypothesis import given
from hypothesis import strategies as st

from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.bundle.anonymize import Anonymizer
from pathfleet.features.audit.sources import contents
from tests.features.audit import damage
from tests.features.audit.hosts import archive, codes
from tests.features.audit.reports import sos, supportconfig
from tests.features.audit.texts import FOREIGN, HALF, SUBSYSTEM

DATA = Path(__file__).parents[1] / "data"
SAMPLES = [
    *(text.encode() for text in (HALF, FOREIGN, SUBSYSTEM, "".join(supportconfig().values()))),
    archive(sos()).rstrip(b"\0") + bytes(1024),
    (DATA / "vm/0.9.4/portal-down.json").read_bytes(),
    *(file.read_bytes() for file in sorted(DATA.glob("captures/*.txt"))),
]
PIECES = [b"", b"\n", b" ", b"-1", b"9" * 30, b"/", b"@", b":", b"null", b"`", b"\n# ", "²".encode(), b"x" * 300]


@st.composite
def damaged(draw):
    content = SAMPLES[draw(st.integers(0, len(SAMPLES) - 1))]
    random = draw(st.randoms(use_true_random=True))
    for piece in draw(st.lists(st.sampled_from(PIECES) | st.binary(max_size=3), max_size=8)):
        place = random.randrange(len(content) + 1)
        content = content[:place] + piece + content[place + random.choice((0, 1, len(piece), 40)) :]
    return content


@given(damaged())
def test_a_damaged_source_is_judged_and_is_healthy_only_if_it_was_understood(tmp_path_factory, content):
    (file := tmp_path_factory.getbasetemp() / "source").write_bytes(content)
    captures = [*contents.of_path(file)]
    found = Audited(captures, captures).document()
    assert "check-failed" not in codes(found)
    assert found.result != "healthy" or not any(each.trouble for each in captures)
    assert msgspec.json.encode([found, *map(Anonymizer().capture, captures)])


@given(st.integers(0, 2**32))
def test_damaged_output_of_the_lab_gives_the_clean_result_or_names_the_doubt(seed):
    damage.check(seed)
