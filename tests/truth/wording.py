"""No result depends on our sentences. A history runs twice, and all its outputs must be equal.

`names`: hosts, LUNs, guests and parts are named after words of our messages, and then after harmless twins of these.
`markers`: the sentences are replaced as `tests.truth.markers` describes.

`python -m tests.truth.wording names 100` runs the first 100 histories.
"""

import argparse
import hashlib
import json
import logging
import re
import subprocess
import sys
from functools import partial
from itertools import cycle
from pathlib import Path

import pytest
from tools.compare_outputs import differences

from pathfleet.cluster.fabric import notes
from pathfleet.core.fabric.answers import edits
from pathfleet.lab.fabric.san import San
from pathfleet.lab.storage import lvm
from tests.fakes import MemoryStore
from tests.truth.markers import unmarked
from tests.truth.outputs import Recorded, outputs_of

#: For hosts and aliases of LUNs.
_WORDS = (
    "n1-earlier",
    "NODE",
    "cluster",
    "WWID",
    "store",
    "advice",
    "muted",
    "unknown",
    "LUN",
    "COMPONENT",
    "planned",
)
#: For guests, and for `name set`.
_PHRASES = (
    "x is slow",
    "a. Stopped b",
    "x; in use by y",
    "x is down",
    "x has no path",
    "x; last reported: y",
    "NODE and WWID",
    "x is flapping",
    "Resolved: x",
    "x on y, z",
    "the earlier capture",
)
_SIGNS = {".": "·", ";": "¶", ":": "§", ",": "¬"}


def _twin(name):
    """Return a name with the same length and the same start of each word, which no message contains."""
    return re.sub(r"(?<=[A-Za-z])[A-Za-z]\b", lambda last: "Q" if last[0].isupper() else "q", name).translate(
        str.maketrans(_SIGNS)
    )


_ORIGINALS = {_twin(name): name for name in (*_WORDS, *_PHRASES)}
_ORIGINALS |= {twin[0].upper() + twin[1:]: name[0].upper() + name[1:] for twin, name in _ORIGINALS.items()}
_TWINS = re.compile("|".join(map(re.escape, sorted(_ORIGINALS, key=len, reverse=True))))


def _untwinned(text):
    return _TWINS.sub(lambda twin: _ORIGINALS[twin[0]], text)


class _Named(Recorded):
    """A history that begins with an admin who names all parts, and the last LUN."""

    def __init__(self, phrases, *arguments):
        super().__init__(*arguments)
        self._phrases = phrases

    async def run(self):
        await self._cluster.after(1, 35)
        live = self._cluster.live
        luns = [*live.view.known_luns()]
        parts = [f"lun:{self._san.topology.luns[-1].wwid}", *sorted(live.fabric.parts, key=_untwinned)]
        async with MemoryStore("desk", self._cluster.store.memory) as store:
            for number, (part, phrase) in enumerate(zip(parts, cycle(self._phrases))):
                if part.partition(":")[0] in edits._NAMEABLE_KINDS and part != edits.DIRECT_CABLES:
                    edit = partial(edits.named, component=part, text=f"{number} {phrase}", luns=luns)
                    await notes.change(store, live.fabric, edit)
        await super().run()


def recorded(seed, restored=str, **options):
    """Return the outputs of a history as JSON. Hashes, such as short ids and WWIDs, are those of `restored` texts."""
    real = hashlib.sha256

    def sha256(data=b"", **named):
        return real(restored(bytes(data).decode(errors="surrogateescape")).encode(errors="surrogateescape"), **named)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(hashlib, "sha256", sha256)
        *outputs, _log_of_the_judge = outputs_of(seed, **options)
    return json.dumps(outputs, ensure_ascii=False)


def _with_names(seed, spelled):
    words, phrases = (
        [spelled(names[(seed + place) % len(names)]) for place in range(len(names))] for names in (_WORDS, _PHRASES)
    )
    new = dict(zip(("n1", "n2", "n3", "n4", "lun0", "lun1", "lun2"), words, strict=False))

    def renamed(content):
        native = {array["name"] for array in content["arrays"] if array.get("native")}
        luns = [
            lun if lun.get("mount") or lun["array"] in native else lun | {"alias": lun["name"]}
            for lun in content["luns"]
        ]
        return json.loads(re.sub(r"\w+", lambda word: new.get(word[0], word[0]), json.dumps(content | {"luns": luns})))

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(lvm, "_GUEST_NAMES", phrases)
        patch.setattr(San, "components", lambda san: san.fabric.kinds)  # frees the name `store` for a host
        return recorded(seed, _untwinned, kind=partial(_Named, phrases), edited=renamed)


def _compared(expected, found):
    """Return the first difference at each place, unless another place has shown it."""
    first, shown = {}, set()
    for (step, name, before), (*heading, after) in zip(json.loads(expected), json.loads(found), strict=True):
        if heading != [step, name]:
            return [*first.values(), f"the history goes on with {heading} instead of {[step, name]}"]
        for place, lines in differences(before, after, name):
            if place not in first and lines not in shown:
                shown.add(lines)
                first[place] = f"after '{step}': {place}\n{lines}"
    return [*first.values()]


def changed_by_names(seed):
    harmless = _with_names(seed, _twin)
    assert harmless != _untwinned(harmless)
    return _compared(_untwinned(harmless), _with_names(seed, str))


def changed_by_markers(seed):
    command = [sys.executable, "-m", "tests.truth.markers", str(seed)]
    marked = subprocess.check_output(command, cwd=Path(__file__).parents[2], encoding="utf-8")
    assert marked != unmarked(marked)
    # the signs are wide, so columns get other padding
    return _compared(*(re.sub("  +", "  ", text) for text in (recorded(seed), unmarked(marked))))


def main():
    proofs = {"names": changed_by_names, "markers": changed_by_markers}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("proof", choices=proofs)
    parser.add_argument("count", type=int)
    parser.add_argument("--first", type=int, default=0)
    options = parser.parse_args()
    logging.disable(logging.CRITICAL)
    failed = 0
    for seed in range(options.first, options.first + options.count):
        found = proofs[options.proof](seed)
        print(f"history {seed}: {len(found)} differences", *found, sep="\n", flush=True)
        failed += bool(found)
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main())
