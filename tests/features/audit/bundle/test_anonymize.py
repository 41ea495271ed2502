"""No string of a source is left after `--anonymize`, and the verdict stays."""

import re
from itertools import count
from pathlib import Path

import msgspec
import pytest
from msgspec import inspect

from pathfleet.core.fabric.observation import Session
from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.core.report.fabric import Initiator, Target
from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.bundle import anonymize, bundle
from pathfleet.features.audit.bundle.anonymize import Anonymizer
from pathfleet.features.audit.bundle.model import Capture
from pathfleet.features.audit.sources import contents
from pathfleet.features.audit.sources.streams import Stream
from tests.features.audit.facts import LSBLK, PVS, STOCK, host
from tests.features.audit.hosts import UP, archive, captured, listing
from tests.features.audit.reports import MAPS, sos, supportconfig
from tests.features.audit.streams import of_stream
from tests.features.audit.texts import FOREIGN, SUBSYSTEM

DATA = Path(__file__).parents[3] / "data"
MARKER = "acmepayroll"
CONF = """defaults {
    path_selector "service-time 0"
    uid_attribute ID_SERIAL
    uid root
    no_path_retry 12
}
devices {
    device {
        vendor "^ACME"
        product "Box.*"
        features "1 queue_if_no_path"
    }
}
"""
FILES = {"etc/multipath.conf": CONF, "etc/multipath/conf.d/pve-own.conf": STOCK, "etc/fstab": "LABEL=a /srv xfs ro\n"}


def hidden(captures):
    return [*map(Anonymizer().capture, captures)]


def text_of(captures):
    return b"".join(bundle.lines(captures)).decode().lower()


def verdict(captures):
    found = Audited(captures).document()
    cells = sorted((c.state, c.paths_active, c.paths_total) for lun in found.luns for c in lun.nodes.values())
    codes = sorted(each.code for each in (*found.problems, *found.advice))
    return found.result, codes, cells, [each.what for each in found.not_examined]


def filled(kind, text):
    """Return a value of a type with this text in each of its strings."""
    match kind:
        case inspect.StructType():
            return kind.cls(**{field.name: filled(field.type, text) for field in kind.fields})
        case inspect.UnionType():
            return filled(next(each for each in kind.types if not isinstance(each, inspect.NoneType)), text)
        case inspect.TupleType():
            return tuple(filled(each, text) for each in kind.item_types)
        case inspect.CollectionType():
            return (filled(kind.item_type, text),)
        case inspect.DictType():
            return {filled(kind.key_type, text): filled(kind.value_type, text)}
    return text if isinstance(kind, inspect.StrType | inspect.LiteralType) else 1


@pytest.mark.parametrize("secret", [MARKER, "10.77.88.99", "987654321012", "платежи"])
@pytest.mark.parametrize(
    "form",
    [
        "{}", "/{}", "sda {}", "{}=x", "0x{}", "iqn.{}@{}:3260", "eui.{}", "nvme.subsystem:{}", "LVM-{}", "line 1: {}",
        "{}, line 1: {}", "/etc/multipath/conf.d/pve-{}.conf", "path_selector {}", 'wwid "^{}"', "vendor {}",
        "the path {} has another WWID than its map", "{} of /etc/fstab", "/dev/disk/by-{}/a", "NETAPP,LUN <-- {}",
        "{}-vm--{}--disk--0", "{}-{}-tpool",
    ],
)  # fmt: skip
def test_no_field_of_a_capture_keeps_a_name(form, secret):
    capture = filled(inspect.type_info(Capture), form.replace("{}", secret))
    assert secret not in msgspec.json.encode(Anonymizer().capture(capture)).decode()


def field_names(value):
    """Yield the name of each field below a value, with and without its class."""
    match value:
        case msgspec.Struct():
            for name in value.__struct_fields__:
                yield from (name, f"{type(value).__name__}.{name}")
                yield from field_names(getattr(value, name))
        case dict():
            yield from field_names((*value, *value.values()))
        case tuple():
            for item in value:
                yield from field_names(item)


def test_each_rule_is_for_a_field_that_exists():
    assert anonymize._FIELDS.keys() - field_names(filled(inspect.type_info(Capture), MARKER)) == set()


@pytest.mark.parametrize("field", ["nvme_targets", "without_nvme"])
def test_a_target_port_has_one_name_in_all_fields(field):
    target = Target("0x524a937712345600")
    port = Initiator("0x10000090fa123456", "fc", **{field: (target.name,)})
    (capture,) = hidden([Capture("n1", "node", sessions=(Session(port, target, "up"),))])
    (renamed,) = capture.sessions
    assert getattr(renamed.initiator, field) == (renamed.target.name,) != (target.name,)


@pytest.mark.parametrize(
    ("distribution", "fault"), [("debian", "Error"), ("proxmox", "Offline"), ("rhel", None), ("suse", None)]
)
def test_the_words_that_choose_a_remedy_stay(distribution, fault):
    facts, port = NodeFacts("n1", 0, distribution=distribution), Initiator("0x10000090fa123456", "fc", fault=fault)
    (capture,) = hidden([Capture("n1", "node", facts=facts, idle=(port,))])
    assert (capture.facts.distribution, capture.idle[0].fault) == (distribution, fault)


def test_a_new_field_is_replaced():
    class Later(Capture, frozen=True):
        notes: dict[str, tuple[str, ...]] = {}  # noqa: RUF012 - msgspec copies it

    assert MARKER not in repr(Anonymizer().capture(Later("a", "text", notes={MARKER: (MARKER,)})))


def session(**outputs):
    return "".join(f"root@db1:~# {command}\n{text}" for command, text in outputs.items())


KINDS = {
    "text": lambda _: session(**{"multipath -ll": MAPS, "lsblk": LSBLK, "pvs": PVS, "multipathd show config": CONF}),
    "foreign": lambda _: FOREIGN,
    "nvme": lambda _: SUBSYSTEM,
    "json": lambda _: (DATA / "vm/0.9.4/portal-down.json").read_text(),
    "script": lambda root: host(root, FILES, "2 1 8:32 / /srv rw - xfs /dev/sdd rw\n"),
    "pvereport": lambda _: (
        f"==== general system info ====\n# hostname\npve1\n# cat /etc/pve/storage.cfg\nown: plug\n\tportal a\n"
        f"# cat /etc/multipath.conf\n{CONF}# multipath -ll\n{MAPS}"
    ),
    "sos": lambda _: sos() | {f"sosreport-x/{name}": text for name, text in FILES.items()},
    "supportconfig": lambda _: supportconfig(),
    "bundle": lambda _: b"".join(bundle.lines([next(contents.of_path(DATA / "bundle-1.jsonl"))])).decode(),
}


def read(source):
    stream = Stream(lambda _: b"", archive(source) if isinstance(source, dict) else source.encode())
    try:
        return of_stream(stream, MARKER)
    except contents.CannotTell:
        return []


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.system
def test_a_marker_after_any_word_of_a_source_is_not_in_the_bundle(tmp_path, kind):
    source = KINDS[kind](tmp_path)
    assert verdict(hidden(read(source))) == verdict(read(source))
    files = source if isinstance(source, dict) else {"": source}
    # each word is marked once, in all its places; digits make no other word
    words = {re.sub(r"[0-9]+", "0", word): word for word in re.findall(r"[\w.:-]+", "\n".join(files.values()))}
    seen = 0
    for number, word in zip(count(), words.values()):
        pattern = re.compile(rf"(?<![\w.:-]){re.escape(word)}(?![\w.:-])")
        marked = {name: pattern.sub(rf"\g<0>{MARKER}", text) for name, text in files.items()}
        captures = read(marked.get("", marked))
        assert MARKER not in text_of(hidden(captures)), word
        seen += text_of(captures).count(MARKER) > 1
        if captures and number % 5 == 0:
            assert verdict(hidden(captures)) == verdict(captures), word
    assert seen


@pytest.mark.parametrize(
    ("told", "kept"),
    [
        ("NETAPP,LUN C-Mode", ("NETAPP", "LUN C-Mode")),
        ("IBM,2145", ("IBM", "2145")),
        (f"LIO-ORG,{MARKER}", ("LIO-ORG", "w1x")),
    ],
)
def test_only_known_products_stay(told, kept):
    (map_,) = hidden(captured(a=listing(UP, UP).replace("ACME,Box", told)))[0].maps
    assert (map_.vendor, map_.product) == kept
