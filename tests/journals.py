"""The journals of a real host with planted faults. `PATHFLEET_RECORD=1 make test-real PART=messages` writes them."""

import gzip
from pathlib import Path

JOURNALS = Path(__file__).parent / "data/journals"


def recorded(name):
    return gzip.decompress((JOURNALS / f"{name}.json.gz").read_bytes()).splitlines()
