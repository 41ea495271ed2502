"""What a file of `pathfleet config export` does to a cluster, and how its errors are named."""

import asyncio
import random
import time

import pytest
import yaml

from pathfleet.cluster.config import config_files, export, loading
from pathfleet.cluster.config.plan import Current
from pathfleet.cluster.platform.proxmox_files import ProxmoxFiles
from pathfleet.core.config import configuration, description
from pathfleet.core.report import notes
from pathfleet.core.report.notes import Notes
from pathfleet.core.text.placed_yaml import BadLine
from pathfleet.store import open_store
from tests.proxmox import value

STORED = Current(
    b"# ours\ndefaults: defaults\n\treservation-key 0xc0ffee\n\tverbosity 3\n\n"
    b"wwid: 3600a\n\t# the database\n\talias db\n\treservation-key 0xbeef\n\nwwid: 3600b\n\n",
    b'blacklist {\n\tdevnode "^zd"\n\tdevnode "^rbd"\n}\n',
)
NOTES = Notes(names={"fabric:A": "left"}, on_demand=("array:x",), joined={"y": "x"})
TRAPS = ("no", "yes", "off", "null", "true", "010", "1e5", "0o17", "0x1f", "1_000", "2027-01-09", "1.50", "y")


async def no_disks(_node):
    return ()


@pytest.fixture
def planned(tmp_path):
    """Return the function that plans to load a text into a new store with some content."""

    async def plan(text, files, stored):
        for old in tmp_path.iterdir():
            old.unlink()
        async with open_store(f"sqlite://{tmp_path}/cluster.db", node="pve1") as store:
            await store.alive()
            if files.proxmox_configures:
                await store.put("multipath", value(time.time(), []))
            await store.swap(configuration.FILE, files.content, None)
            await store.swap(configuration.OVERRIDES_FILE, files.overrides_content, None)
            await store.swap(notes.FILE, notes.encode(stored), None)
            assert type(await config_files.read(store)) is type(files)
            return await loading.plan(store, no_disks, description.read(text))

    return lambda text, files=STORED, stored=NOTES: asyncio.run(plan(text, files, stored))


def whole(sections):
    return f"version: 1\n{sections}\nend: true\n"


def exported(files=STORED, stored=NOTES):
    return description.text(export.described(files, stored))


def test_the_file_has_every_section_and_no_key():
    assert exported() == (
        "# For `pathfleet config load`. It has no reservation keys.\nversion: 1\n\n"
        "defaults:\n  verbosity: 3\n\n"
        "luns:\n  3600a:\n    alias: db\n  3600b:\n\n"
        'custom: |\n  blacklist {\n  \tdevnode "^zd"\n  \tdevnode "^rbd"\n  }\n\n'
        "names:\n  fabric:A: left\n\n"
        "on-demand:\n- array:x\n\n"
        "joined:\n- - array:x\n  - array:y\n\n"
        "# Keep this line last. It shows that the file is not cut.\nend: true\n"
    )


@pytest.mark.parametrize(
    ("sections", "difference", "asks"),
    [
        ("", [], False),
        ("luns: {3600b: null, 3600a: {alias: 'db'}}", [], False),
        ("defaults: {verbosity: 4}", ["-  verbosity: 3", "+  verbosity: 4"], False),
        ("defaults: {verbosity: 3, recheck_wwid: no}", ["+  recheck-wwid: 'no'"], False),
        ("defaults: {verbosity: 3, reservation-key: file}", ["+  reservation-key: file"], False),
        ("defaults: {}", ["-defaults:", "-  verbosity: 3", "+defaults: {}"], True),
        ("luns: {3600a: {alias: db}}", ["-  3600b:"], True),
        ("luns: {3600a: {}, 3600b: {alias: db}}", ["+  3600b:", "-  3600b:"], True),
        ("luns: {3600a: {alias: db}, 3600b: {nodes: [PVE1]}}", ["+    nodes: pve1"], False),
        ('custom: |\n blacklist {\n \tdevnode "^zd"\n }', ['-  \tdevnode "^rbd"'], True),
        ("names: {fabric:A: ' no  way '}", ["-  fabric:A: left", "+  fabric:A: no way"], False),
        ("names: {fabric:B: left}", ["-  fabric:A: left", "+  fabric:B: left"], True),
        ("on-demand: [cluster, array:x]", ["+- cluster"], False),
        ("on-demand: [cluster]", ["-- array:x", "+- cluster"], True),
        ("joined: [[array:x, array:z]]", ["-  - array:y", "+  - array:z"], True),
    ],
)
def test_only_the_given_sections_change_and_a_removal_asks(planned, sections, difference, asks):
    plan = planned(whole(sections))
    assert sorted(line for line in plan.diff()[2:] if line[0] in "+-") == sorted(difference)
    assert (bool(plan.changes or plan.notes), plan.always_asks) == (bool(difference), asks)
    assert all(kept in plan.after.text for kept in ("# ours", "# the database", "0xbeef"))
    assert ("0xc0ffee" in plan.after.text) is ("file" not in sections)


@pytest.mark.parametrize("typed", TRAPS)
def test_a_value_stays_the_text_that_was_typed(planned, typed):
    plan = planned(whole(f"luns:\n  {typed}:\n    alias: {typed}\n  036001405000000000000000000000001:"))
    assert plan.after.configuration.wwids == {typed: {"alias": typed}, "036001405000000000000000000000001": {}}
    # other programs must read the same
    assert [*yaml.safe_load(exported(plan.after))["luns"]] == sorted(plan.after.configuration.wwids)


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("", "line 1: the file is empty"),
        ("defaults {\n\tverbosity 3\n}\n", "line "),
        ("# new\nversion: 2\nfuture: 1\n", "line 2: this release reads only `version: 1`"),
        ("version: 1\nluns: {}\n", "line 2: the file may be cut"),
        ("version: 1\nend: true\nluns: {}\n", "line 3: the file may be cut"),
        (whole("") + "---\n" + whole(""), "line 4: a second document"),
        (whole("lun: {}"), "line 2: unknown key 'lun' (did you mean luns?)"),
        (whole("luns:"), "line 2: 'luns' needs indented lines"),
        (whole("on-demand:"), "line 2: 'on-demand' needs a list"),
        (whole("custom:"), "line 2: write `custom: |`"),
        (whole("custom: >\n  # a comment\n  blacklist {\n  }"), "line 2: write `custom: |`"),
        (whole("luns:\n\t3600a:"), "line 3: invalid YAML"),
        (whole("luns:\xa0{}\nnames: {}"), "line 3: invalid YAML"),
        (whole("luns:\n  3600a: \0"), "line 3: remove the character"),
        (whole("luns:\n  3600a:\n  '3600a':"), "line 4: '3600a' is already in line 3"),
        (whole("luns:\n  a/b:"), "line 3: wwid: 'a/b' is invalid"),
        (whole("luns:\n  3600a:\n    alias: [a]"), "line 4: 'alias' needs a text"),
        (whole("luns:\n  3600a:\n    verbosity: 3"), "line 4: verbosity"),
        (whole("luns:\n  3600b: {alias: db}\n  3600a: {alias: db}"), "line 3: the alias 'db' is also the name of"),
        (whole("luns:\n  3600b: {alias: x-part1}"), "line 3: alias"),
        (whole("defaults:\n  verbosity: 3\n  no-path-rety: 3"), "line 4: no-path-rety"),
        (whole("defaults:\n  no-path-retry: 3\n  no_path_retry: 3"), "line 4: no-path-retry is given twice"),
        (whole("defaults:\n  no-path-retry:"), "line 3: no-path-retry: '' is invalid"),
        (whole("defaults:\n  dev-loss-tmo: 5\n  fast-io-fail-tmo: 9"), "line 3: dev-loss-tmo"),
        (whole("defaults:\n  reservation-key: 0xc0ffee"), "line 3: the file must not have a reservation key"),
        (whole("custom: |\n  # a\n  # reservation_key 0xc0ffee"), "line 4: the file must not have a reservation key"),
        (whole("custom: |\n  overrides {\n    no_path_retry often\n  }"), "line 4: "),
        (whole("names:\n  node:pve1: x1"), "line 3: component: node:pve1 cannot have a name"),
        (whole("names:\n  fabric: left"), "line 3: component: fabric cannot have a name"),
        (whole("names:\n  fabric:B: Left\n  fabric:A: left"), "line 3: 'Left' stands for fabric:A"),
        (whole("names:\n  lun:3600b: db"), "line 3: 'db' stands for lun:3600a"),
        (whole("names:\n  cluster: 010"), "line 3: name: '010' looks like an id"),
        (whole("on-demand:\n- fabric:A"), "line 3: 'fabric:A' is neither"),
        (whole("joined:\n- [array:x, controller:x/1]"), "line 3: a group needs"),
        (whole("joined:\n- [array:x, array:y]\n- [array:y, array:x]"), "line 3: a group needs"),
        (whole("a: &a [x, x]\nb: &b [*a, *a]"), "line 3: YAML aliases"),
        (whole("custom: !vault |\n  123"), "line 2: YAML aliases (`*`) and tags"),
        (whole("? [a]\n: b"), "line 1: a key must be a text"),
        (whole("luns: " + "[" * 20 + "]" * 20), "line 2: the values are nested too deeply"),
    ],
)
def test_an_error_names_its_line(planned, text, error):
    with pytest.raises(BadLine) as raised:
        planned(text)
    assert str(raised.value).startswith(error)
    assert "c0ffee" not in str(raised.value)


def any_cluster(seed):
    """Return files and notes as commands and editors leave them, with the texts that YAML misreads."""
    chance = random.Random(seed)
    words = chance.sample(TRAPS, 6)
    luns = [f"wwid: {chance.choice(('', '0', '3e'))}{chance.getrandbits(60)}\n" for _ in range(3)]
    luns = [f"{lun}\talias {word}\n" if chance.random() < 0.7 else lun for lun, word in zip(luns, words, strict=False)]
    lines = [
        "\t# tab",
        "  # Größe 💾: a # b",
        "# end: true ",
        "",
        "#\x1b[0m\r",
        "# reservation_key 0xc0ffee",
        "# \u2028",
    ]
    custom = "\n".join(chance.sample(lines, chance.randrange(5)))
    defaults = chance.sample(["recheck-wwid no", "no-path-retry 10", "reservation-key 0xc0ffee:aptpl"], 2)
    stored = Notes(
        names={"cluster": f"{words[3]}: #ü", "switch:A/1": words[4], "lun:1e5": words[5]},
        on_demand=("array:0x1", "cluster")[: chance.randrange(3)],
        controllers=(("controller:x/1", "controller:x/2"),)[: chance.randrange(2)],
    )
    if seed % 2:
        settings = "".join(f"\t{line.replace('-', '_')}\n" for line in defaults)
        return ProxmoxFiles("\n".join(luns).encode(), f"{custom}\ndefaults {{\n{settings}}}\n".encode()), stored
    content = "\n".join([*luns, "defaults: defaults\n\t" + "\n\t".join(defaults)])
    custom += "\nmultipaths {\n multipath {\n  wwid 3600z\n  reservation_key 0xc0ffee\n }\n}"
    return Current(content.encode(), custom.encode()), stored


@pytest.mark.parametrize("seed", range(30))
def test_export_and_then_load_changes_nothing(planned, seed):
    files, stored = any_cluster(seed)
    text = exported(files, stored)
    assert "c0ffee" not in text
    plan = planned(text, files, stored)
    assert (plan.changes, plan.notes, plan.diff(), plan.dangers) == (False, None, [], ())


@pytest.mark.parametrize("seed", range(3))
def test_every_cut_of_a_file_is_refused(seed):
    text = exported(*any_cluster(seed)).rstrip()
    for length in range(len(text)):
        with pytest.raises(BadLine):
            description.read(text[:length])


@pytest.mark.parametrize("seed", range(2))
def test_no_file_that_lost_some_lines_removes_a_lun_unasked(planned, seed):
    files, stored = any_cluster(seed)
    lines = exported(files, stored).split("\n")
    asked = []
    for start in range(lines.index("luns:"), lines.index("names:")):
        try:
            plan = planned("\n".join(lines[:start] + lines[start + 1 + start % 3 :]), files, stored)
        except BadLine:
            continue
        if files.configuration.wwids.keys() - plan.after.configuration.wwids.keys():
            asked.append(plan.always_asks)
    assert asked
    assert all(asked)
