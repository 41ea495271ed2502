"""Which changes make a view run its rules again."""

import pytest
from msgspec.structs import replace

from pathfleet.core.use.guests.configs import Guests
from pathfleet.core.use.guests.stopped import Stopped
from pathfleet.core.view.source import Source
from tests.core.fabric.published import NOW, PORT, values
from tests.core.views import view_of

#: The start of a period, within which time alone does not make the rules run.
START = NOW - NOW % 10


def fail_port(view):
    view.take(values([PORT]))
    view.update(START)


CHANGES = {
    "files": lambda view: view.take_files({}, START),
    "cells": fail_port,
    "source": lambda view: setattr(view, "source", Source(lacks_routes=True)),
    "followed": lambda view: setattr(view, "followed", replace(view.status(START), name="other")),
    "guests": lambda view: view.fabric.take_guests(Stopped(Guests(), {})),
}


@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES)
def test_a_change_of_a_copy_outdates_only_its_own_problems(change):
    view = view_of(values(), START)
    before = view.findings(START)
    updated = view.copy()
    change(updated)
    assert updated.findings(START) is not before
    assert view.findings(START) is before


def test_idle_updates_keep_the_problems_until_the_next_period():
    view = view_of(values(), START)
    before = view.findings(START)
    view.take(values())
    view.update(START + 9)
    assert view.findings(START + 9) is before
    assert view.findings(START + 10) is not before
