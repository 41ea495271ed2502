"""No restore brings back a token or a notification target that was removed."""

import pytest

from pathfleet.cluster.alerts import routes
from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.store import backup, restore, token_changes, tokens
from pathfleet.cluster.store.tokens import Access, Role
from pathfleet.core.alerts.routes import Route
from pathfleet.core.wire import removals
from pathfleet.errors import NotFound
from tests.fakes import MemoryStore
from tests.system.receivers import any_url


@pytest.fixture
async def store():
    async with MemoryStore() as opened:
        yield opened


async def restored(store, saved, **options):
    """Return the warnings of a restore."""
    return " ".join((await restore.restore(store, None, saved, Consent(), print, **options)).plan.warnings)


async def roles(store):
    return {name: token.role for name, token in (await Access(store).tokens()).items()}


@pytest.mark.parametrize("with_tokens", [False, True])
async def test_a_removed_token_stays_invalid_and_its_successor_valid(store, with_tokens):
    for name in ("ann", "bob", "ci"):
        await token_changes.add(store, name, Role.ADMIN, Consent())
    saved = await backup.take(store, 0)
    for name in ("ann", "bob"):
        await token_changes.remove(store, name, Consent())
    for name in ("bob", "later"):
        await token_changes.add(store, name, Role.AUDITOR, Consent())
    for _ in range(2):
        assert "token ann is not restored" in await restored(store, saved, with_tokens=with_tokens)
        assert await roles(store) == {"bob": "auditor", "ci": "admin"}


async def test_a_damaged_file_gets_only_the_tokens_that_were_not_removed(store):
    await token_changes.add(store, "ann", Role.ADMIN, Consent())
    await token_changes.remove(store, "ann", Consent())
    for name in ("ann", "bob"):
        await token_changes.add(store, name, Role.AUDITOR, Consent())
    saved = await backup.take(store, 0)
    await token_changes.remove(store, "bob", Consent())
    await store.swap(tokens.FILE, b"{", (await store.read(tokens.FILE)).revision)
    await restored(store, saved)
    assert await roles(store) == {"ann": "auditor"}


async def test_a_new_store_restores_tokens_only_on_request_and_keeps_its_own(store):
    await token_changes.add(store, "ann", Role.ADMIN, Consent())
    saved = await backup.take(store, 0)
    async with MemoryStore() as new:
        await token_changes.add(new, "own", Role.ADMIN, Consent())
        assert "not restored: token ann" in await restored(new, saved)
        assert [*await roles(new)] == ["own"]
        assert not await restored(new, saved, with_tokens=True)
        assert [*await roles(new)] == ["ann"]


async def test_a_damaged_list_prevents_no_removal_and_revives_no_token(store):
    for name in ("ann", "bob"):
        await token_changes.add(store, name, Role.ADMIN, Consent())
    saved = await backup.take(store, 0)
    for name in ("ann", "bob"):
        await store.swap(removals.FILE, b"{", (await store.read(removals.FILE)).revision)
        await token_changes.remove(store, name, Consent())
    await restored(store, saved)
    assert await roles(store) == {}


async def test_the_sign_in_with_proxmox_stays_off(store):
    store.is_proxmox = True
    await token_changes.switch_proxmox(store, Consent(), on=True)
    saved = await backup.take(store, 0)
    await token_changes.switch_proxmox(store, Consent(), on=False)
    assert "the sign-in with Proxmox VE is not restored" in await restored(store, saved, with_tokens=True)
    assert await roles(store) == {}


async def test_a_removed_target_stays_removed_and_its_successor_stays(store):
    for name in ("gone", "ops"):
        await routes.add(store, name, Route("json://old", 7), Consent(), any_url)
    saved = await backup.take(store, 0)
    for name in ("gone", "ops"):
        await routes.remove(store, name, Consent())
    await routes.add(store, "ops", Route("json://new", 7), Consent(), any_url)
    assert "notification target gone is not restored" in await restored(store, saved)
    assert (await routes.named(store, "ops")).url == "json://new"
    with pytest.raises(NotFound):
        await routes.named(store, "gone")
