"""The records of the releases, and checks that nothing of them is lost."""

import json
import tarfile
from fnmatch import fnmatchcase
from pathlib import Path

import msgspec
import pytest

from tests.upgrade import interface

RELEASES = sorted((Path(__file__).parent / "releases").iterdir())
#: Those with a record of their interface. The stored data of all releases is recorded.
WITH_INTERFACE = [release for release in RELEASES if (release / "declared.txt").exists()]


def unpacked(file, tmp_path):
    with tarfile.open(file) as archive:
        archive.extraction_filter = getattr(tarfile, "data_filter", None)  # the Python of Debian 12 has none
        archive.extractall(tmp_path)
    (tmp_path / "pve1.toml").write_text(
        f'node = "pve1"\nstore = "sqlite://{tmp_path}/store/cluster.db"\nstate-directory = "{tmp_path}/pve1"\n'
        f'api-socket = "{tmp_path}/api"\nexecutor-socket = "{tmp_path}/executor"\n'
    )
    return tmp_path


def read(file):
    return json.loads(file.read_bytes())


def decoded_values(data):
    """Return what the release decoded from the values of each node, without the encoded values themselves."""
    nodes = read(data / "shown.json")["published"]
    for published in nodes.values():
        del published["values"]
        (published["nvme"] or {}).pop("values", None)
    return nodes


def assert_whole(now, before):
    """Fail unless `now` has all values of the JSON document `before`. It can have more fields."""

    def known(new, old):
        if isinstance(new, dict) and isinstance(old, dict):
            return {key: known(new[key], old[key]) for key in old if key in new}
        if isinstance(new, list) and isinstance(old, list) and len(new) == len(old):
            return list(map(known, new, old))
        return new

    assert before
    assert known(json.loads(msgspec.json.encode(now, order="deterministic")), before) == before


def recorded(release, name):
    return interface.from_text((release / name).read_text())


def assert_nothing_lost(release, lost):
    """Fail for each loss that the release's `withdrawn.txt` does not name."""
    withdrawn = [
        f"{subject}: {word}" for subject, words in recorded(release, "withdrawn.txt").items() for word in words
    ]
    patterns = [each.replace("[", "[[]") for each in withdrawn]
    broken = [pair for pair in lost if not any(fnmatchcase(": ".join(pair), pattern) for pattern in patterns)]
    if broken:
        pytest.fail(f"no longer as in {release.name}:\n{interface.to_text(interface.grouped(broken))}", pytrace=False)
