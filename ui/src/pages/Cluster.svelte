<!-- What is broken, and the matrix. The address has the filters and the lab panel. -->
<script lang="ts">
  import { untrack } from "svelte";
  import { SvelteSet } from "svelte/reactivity";
  import Notice from "../components/Notice.svelte";
  import Page from "../components/Page.svelte";
  import type { Schema } from "../lib/api";
  import { feed } from "../lib/feed.svelte";
  import { lab } from "../lib/lab.svelte";
  import { route } from "../lib/route.svelte";
  import { status, type Row } from "../lib/status.svelte";
  import { texts } from "../lib/texts";
  import { filters, matching, ordered, titled } from "../lib/view";
  import { lines, nodeGroups } from "./cluster/alike";
  import Filters from "./cluster/Filters.svelte";
  import Guests from "./cluster/Guests.svelte";
  import Lab from "./cluster/Lab.svelte";
  import Legend from "./cluster/Legend.svelte";
  import Matrix from "./cluster/Matrix.svelte";
  import Overview from "./cluster/Overview.svelte";
  import Offer from "./start/Offer.svelte";

  /** Rows keep their order while the pointer is over the table, but not longer than this. */
  const HOLD_MS = 8000;
  let held = $state(false);
  let release: ReturnType<typeof setTimeout>;
  let before: Row[] = [];

  const chosen = $derived(filters(route.query));
  /** The first node or LUN of each opened group. */
  const opened = new SvelteSet<string>();
  let guests = $state.raw<Schema["GuestStatus"][]>([]);
  const cause = $derived(status.causes.find((each) => each.id === chosen.cause));
  const found = $derived.by(() => {
    void [status.version, status.counted];
    const all = { rows: [...status.rows.values()], columns: [...status.columns.values()] };
    const [wanted, only, old] = [chosen, cause, held ? before : null];
    const ofGuests = new Set(guests.flatMap((guest) => guest.luns.map((lun) => lun.wwid)));
    // Each event changes the version, so thousands of cells need not be tracked.
    const { rows, columns } = untrack(() => matching(all, wanted, only, ofGuests));
    before = untrack(() => ordered(rows, old));
    return { rows: before, columns, all };
  });
  const table = $derived.by(() => {
    const { rows, columns, all } = found;
    const [open, { group }] = [new Set(opened), chosen];
    return untrack(() => {
      const groups = nodeGroups(columns, rows, open, all);
      const named = titled(rows, group, { storage: texts.cluster.noStorage, array: texts.cluster.noArray });
      return { columns: groups, lines: lines(named, groups, open) };
    });
  });

  function toggle(first: string) {
    if (!opened.delete(first)) opened.add(first);
  }
  function hold() {
    held = true;
    clearTimeout(release);
    release = setTimeout(() => (held = false), HOLD_MS);
  }
  function letGo() {
    clearTimeout(release);
    held = false;
  }
</script>

<Page title={texts.cluster.title} bare>
  <Overview chosen={cause?.id ?? null} cramped={route.query.has("lab")} />
  <div class="card matrix">
    <Filters {chosen} {cause} luns={found.rows.length} nodes={found.columns.length} />
    <Guests text={chosen.text} onfound={(matches) => (guests = matches)} />
    {#if !status.known}
      <p class="empty dim" role="status">{feed.state === "lost" ? "" : texts.cluster.loading}</p>
    {:else if status.rows.size === 0}
      <div class="empty"><Notice>{texts.cluster.empty}</Notice></div>
    {:else if found.rows.length === 0 && !guests.length}
      <div class="empty"><Notice>{texts.cluster.nothingLeft}</Notice></div>
    {/if}
    {#if status.known}
      <Matrix {...table} old={feed.state === "lost"} onpoint={hold} onleave={letGo} ontoggle={toggle} />
      <Legend lines={table.lines} />
    {/if}
  </div>
  <Offer />
  {#snippet panel()}
    {#if lab.known && route.query.has("lab")}<Lab known={lab.known} />{/if}
  {/snippet}
</Page>

<style>
  .matrix {
    display: flex;
    flex: 1 0 auto;
    flex-direction: column;
    overflow: hidden;
  }
  @media (max-width: 900px) {
    .matrix {
      min-height: 100%;
    }
  }
  .empty {
    padding: var(--space-3) var(--space-4);
  }
</style>
