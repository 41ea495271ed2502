"""Start and end maintenance windows as a request to the API does."""

from contextlib import suppress

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.fabric import maintenance
from pathfleet.cluster.fabric.window_start import Start
from pathfleet.core.text.plan import Dangerous
from pathfleet.core.view.window_start import Work


async def start_window(store, live, *parts, seconds=7200, force=False, no_guests=False, dry_run=False, **checks):
    """Return the start, which has `opened` no window after a refusal."""
    await live.read()
    work = Work(parts, seconds, "firmware", no_guests)
    start = Start(store, live, work, Consent(force=force, dry_run=dry_run), **checks)
    with suppress(Dangerous):
        await start.run()
    return start


async def end_window(store, live, number=1, *, force=False, **ending):
    return await maintenance.end(store, live, number, Consent(force=force), maintenance.Ending(**ending))
