"""What an audit says, in a form that tests can compare."""

from tests.features.audit.hosts import cells, codes


def verdict(status):
    return cells(status), [(each.id, each.severity, each.cells) for each in status.causes]


def answers(fabric):
    return fabric.document(with_answers=True).answers


def outline(audited):
    found = audited.document()
    causes = [(each.kind, len(each.luns), len(each.nodes)) for each in found.causes]
    return (
        found.result,
        codes(found),
        causes,
        sorted(cells(found).values()),
        sorted(answers(audited.view.fabric).values()),
    )
