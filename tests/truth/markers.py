"""Import pathfleet with a marker in place of each English text, so that no test or cut of a sentence matches.

The last letter of each word becomes a sign that stands for this letter at this place of the source. A marker has the
length of its text, and `unmarked` restores it. Commands, placeholders and single words stay.

`python -m tests.truth.markers SEED…` prints the outputs of these histories.
"""

import ast
import logging
import re
import sys
from fnmatch import fnmatchcase
from importlib.machinery import PathFinder, SourceFileLoader
from itertools import count
from string import ascii_lowercase

#: The modules that word problems, causes, reasons and alerts.
_MARKED = (
    *(f"core.{package}.*" for package in ("alerts", "doctor", "fabric", "matrix")),
    *("core.text.remedy", "core.wire.reasons", "core.use.severity"),
    *("core.report.fabric", "core.report.notes", "core.report.cause_users"),
    *("core.view.view", "core.view.summary", "core.view.lun_status", "core.text.words", "core.maps.glossary"),
    *("features.audit.audit", "features.audit.problems", "cluster.alerts.*", "cluster.doctor.diagnosis"),
)
#: These have only keys.
_UNMARKED = ("core.fabric.model.grouping", "core.fabric.model.arrays")
#: A block of Unicode that has only letters, and the number of alphabets that fit into it.
_FIRST_SIGN, _ALPHABETS = 0x20000, 1640
_LETTERS = {_FIRST_SIGN + number: letter for number, letter in enumerate(ascii_lowercase * _ALPHABETS)}
#: What stays, or in the group the last letter of a word.
_PIECE = re.compile(r"`[^`]*`|\{[^}]*\}|(?<![^\s(])[A-Za-z][a-z]*([a-z])(?=[.,;:)]*(?:\s|$))")
#: Stands for a value in an f-string.
_VALUE = "\ue000"
_places = count()


def unmarked(text):
    return text.translate(_LETTERS)


def _marked(text):
    if " " not in text or re.match(r"pathfleet (?!is )", text):
        return text
    alphabet = _FIRST_SIGN + next(_places) % _ALPHABETS * len(ascii_lowercase)
    return _PIECE.sub(
        lambda found: found[0][:-1] + chr(alphabet + ascii_lowercase.index(found[1])) if found[1] else found[0], text
    )


class _Marker(ast.NodeTransformer):
    def visit_Expr(self, node):
        return node if isinstance(node.value, ast.Constant) else self.generic_visit(node)

    def visit_Constant(self, node):
        if isinstance(node.value, str):
            node.value = _marked(node.value)
        return node

    def visit_JoinedStr(self, node):
        texts = [part.value if isinstance(part, ast.Constant) else _VALUE for part in node.values]
        rest = _marked("".join(texts))
        for part, text in zip(node.values, texts, strict=True):
            part.value = rest[: len(text)] if isinstance(part, ast.Constant) else self.visit(part.value)
            rest = rest[len(text) :]
        return node


class _Loader(SourceFileLoader):
    def get_code(self, fullname):
        return compile(_Marker().visit(ast.parse(self.get_source(fullname))), self.path, "exec")


def _is_in(module, patterns):
    return any(fnmatchcase(module, f"pathfleet.{pattern}") for pattern in patterns)


class _Finder:
    @staticmethod
    def find_spec(name, path, _target=None):
        spec = PathFinder.find_spec(name, path) if _is_in(name, _MARKED) and not _is_in(name, _UNMARKED) else None
        if spec:
            spec.loader = _Loader(name, spec.origin)
        return spec


if __name__ == "__main__":
    sys.meta_path.insert(0, _Finder)
    from tests.truth.wording import recorded

    logging.disable(logging.CRITICAL)
    for seed in sys.argv[1:]:
        sys.stdout.buffer.write(f"{recorded(int(seed), unmarked)}\n".encode())
