"""An import changes no value that the real multipath prints, except for those that its preview names."""

import os
from collections import Counter

import pytest

from pathfleet.cluster.config import importing
from pathfleet.core.config import drift, render
from pathfleet.core.report import node
from pathfleet.core.wire import wire
from pathfleet.system.facts.node_files import node_files
from tests.fakes import Memory, MemoryStore
from tests.meaning import cases, real

CASES = int(os.environ.get("PATHFLEET_IMPORT_CASES", "15"))


def is_named_as_changed(key, was, value, made):
    """Whether the preview tells that this value changes on the node that has the files."""
    section, _, keyword = key
    warnings = "\n".join(made.plan.warnings)
    if section == "defaults" and keyword in ("user_friendly_names", "find_multipaths"):
        return any(each.what.startswith(keyword) and "the drop-in sets" in each.why for each in made.left)
    if section == "devices" and (keyword == "features" or (keyword == "no_path_retry" and "queue" in (was, value))):
        return "turns queue_if_no_path into" in warnings
    if (section, was, value) == ("multipaths", "", None):
        return any(each.what.startswith(keyword) and "it ends" in each.why for each in made.left)
    return f"do not know `{keyword} " in warnings and f"get `{value}` now" in warnings


def is_named_as_local(key, made):
    """Whether the preview tells that other nodes do not get this value."""
    section, identity, keyword = key
    keyword = keyword.replace("max_polling", "polling")  # one follows from the other
    whats = [each.what for each in made.left]
    too_new = [each for each in made.plan.warnings if "is left out" in each or "which ignore" in each]
    return (
        any(what.split()[0].replace("-", "_") in (keyword, keyword.removeprefix("path_")) for what in whats)
        or any(f"{keyword} " in each.replace("-", "_") for each in too_new)
        or (section == "multipaths" and f"LUN {identity[0]!r}" in whats)
    )


def differences(before, output):
    after = real.values(output)
    return {key: after.get(key) for key in before | after if before.get(key) != after.get(key)}


def with_default(files):
    """Return files that mean the same, but have pathfleet's own default unless they set that keyword."""
    return files | {"multipath.conf": f"defaults {{\n\trecheck_wwid yes\n}}\n{files.get('multipath.conf', '')}"}


async def judged(store, root, version, seed):
    files = cases.files(seed)
    before = real.values(real.printed(root, with_default(files)))
    made = await importing.plan(store, node_files(root))
    drop_ins = render.wanted(made.plan.after.content, made.plan.after.overrides_content, version=version).drop_ins
    texts = {render.BASELINE_FILE: drop_ins.baseline, render.OVERRIDES_FILE: drop_ins.overrides}
    ours = {f"multipath/conf.d/{name}": text for name, text in texts.items() if text}
    output, alone = real.printed(root, files | ours), real.printed(root, ours)
    here, elsewhere = differences(before, output), differences(before, alone)
    wrong = [
        f"case {seed}, {where}: {key} was {before.get(key)}, is {value}"
        for where, found in (("this node", here), ("another node", elsewhere))
        for key, value in found.items()
        if not is_named_as_changed(key, before.get(key), value, made)
        and not (found is elsewhere and is_named_as_local(key, made))
    ]
    wrong += [f"case {seed}: all nodes get a key"] if "reservation_key 0x" in alone else []
    wrong += [f"case {seed}, rolled back: {each}" for each in drift.not_taken(drop_ins, output) if each.proven]
    return wrong, Counter(changed=len(here), local=len(elsewhere.keys() - here.keys()))


@pytest.mark.parametrize(("suite", "version"), real.SUITES.items())
async def test_import_keeps_the_meaning(suite, version):
    if not real.is_possible():
        pytest.skip("needs mmdebstrap, and root or user namespaces")
    wrong, counts = [], Counter()
    versions = {"pathfleet": "0.3.0", "multipath-tools": version}
    async with MemoryStore("a", Memory()) as store:
        await store.put(node.KEY, wire.stamp({"multipathd": "running", "start": 0, "versions": versions}, 1))
        with real.root_of(suite) as root:
            for seed in range(CASES):
                found, counted = await judged(store, root, version, seed)
                wrong += found
                counts += counted
    print(
        f"\n{suite} ({version}): {CASES} cases, {counts['changed']} values change,"
        f" {counts['local']} stay local, {len(wrong)} not named"
    )
    assert not wrong, "\n".join(wrong[:30])
