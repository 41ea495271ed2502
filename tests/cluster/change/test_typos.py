"""The removal of a misspelled name fails, and that of a removed one is no change."""

import pytest

from pathfleet.cluster.alerts import routes
from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.store import token_changes
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.alerts.routes import Route
from pathfleet.errors import NotFound
from tests.cluster.hosts import San, opened
from tests.system.receivers import any_url


def add_token(store, name):
    return token_changes.add(store, name, Role.AUDITOR, Consent())


def add_target(store, name):
    return routes.add(store, name, Route(f"recorded://{name}"), Consent(), any_url)


@pytest.mark.parametrize(("add", "remove"), [(add_token, token_changes.remove), (add_target, routes.remove)])
async def test_a_typo_fails_unless_that_name_was_removed(add, remove):
    async with opened(San()) as store:
        for name in ("monitor", "monitors"):
            await add(store, name)
        await remove(store, "monitors", Consent())
        await remove(store, "monitors", again := Consent())
        assert again.plan.no_change
        with pytest.raises(NotFound, match="did you mean monitor"):
            await remove(store, "monitr", Consent())
