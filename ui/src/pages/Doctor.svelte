<!-- The doctor: findings, muted findings, and nodes that it could not check. -->
<script lang="ts">
  import Button from "../components/Button.svelte";
  import Notice from "../components/Notice.svelte";
  import { time } from "../lib/format";
  import { link, route } from "../lib/route.svelte";
  import { session } from "../lib/session.svelte";
  import { status } from "../lib/status.svelte";
  import { texts } from "../lib/texts";
  import { diagnosis, matches, SEVERITIES, type Diagnosis, type Finding, type Severity } from "./doctor/diagnosis";
  import FindingCard from "./doctor/FindingCard.svelte";
  import Muted from "./doctor/Muted.svelte";
  import MuteDialog from "./doctor/MuteDialog.svelte";

  const t = texts.doctor;
  let found = $state.raw<Diagnosis | null>(null);
  let asOf = $state(0);
  let busy = $state(false);
  let why = $state("");
  let muting = $state.raw<Finding | null>(null);
  /** A mute changed after the last result. */
  let changed = $state(false);
  let summary = $state<HTMLElement>();
  let asking: AbortController | null = null;

  const severity = $derived(route.query.get("severity"));
  const node = $derived(route.query.get("node"));
  const filters = $derived({
    severity: SEVERITIES.includes(severity as Severity) ? (severity as Severity) : null,
    node,
    text: route.query.get("text") ?? "",
  });
  const shown = $derived((found?.findings ?? []).filter((each) => matches(each, filters)));
  const muted = $derived((found?.muted ?? []).filter((each) => matches(each.finding, filters)));
  const may = $derived(session.may("operator"));
  const unexamined = $derived((found?.unexamined ?? []).filter((each) => !node || each.node === null || each.node === node));
  const nodes = $derived([...new Set([...status.columns.keys(), ...(node ? [node] : [])])]);
  const count = (of: Severity) => (found?.findings ?? []).filter((each) => matches(each, { ...filters, severity: of })).length;

  async function read() {
    asking?.abort();
    const mine = (asking = new AbortController());
    busy = true;
    try {
      found = await diagnosis(mine.signal);
      [why, asOf, changed] = ["", Date.now(), false];
    } catch (error) {
      if (!mine.signal.aborted) why = error instanceof Error ? error.message : String(error);
    } finally {
      if (asking === mine) busy = false;
    }
  }

  /** Run the doctor again. The pressed button can disappear, so the focus moves to the message. */
  function reread() {
    changed = true;
    summary?.focus();
    void read();
  }

  $effect(() => {
    void read();
    return () => asking?.abort();
  });
</script>

<div class="page">
  <header>
    <h1>{node ? t.titleOf(node) : t.title}</h1>
    {#if asOf}<span class="dim">{texts.maps.asOf(time(asOf))}</span>{/if}
    {#if node}<a href={link(["nodes", node])}>{t.maps(node)}</a>{/if}
    <Button disabled={busy} onclick={read}>{busy ? t.asking : t.again}</Button>
  </header>
  <div class="filters">
    <input type="search" value={filters.text} placeholder={t.search} aria-label={t.search}
      oninput={(event) => route.set({ text: event.currentTarget.value })} />
    <select aria-label={t.node} value={node ?? ""} onchange={(event) => route.set({ node: event.currentTarget.value })}>
      <option value="">{t.anyNode}</option>
      {#each nodes as name (name)}<option>{name}</option>{/each}
    </select>
    <select aria-label={t.severity} value={filters.severity ?? ""} onchange={(event) => route.set({ severity: event.currentTarget.value })}>
      <option value="">{t.anySeverity}</option>
      {#each SEVERITIES as each (each)}<option value={each}>{t.severities[each]} ({count(each)})</option>{/each}
    </select>
  </div>
  {#if why}<Notice kind="error" title={t.failed}>{why}</Notice>{/if}
  {#if found}
    <p role="status" tabindex="-1" bind:this={summary}>
      {t.count(shown.length, found.findings.length, found.examined.length)}
      {#if changed}{t.changed}{/if}
    </p>
    <ul class="findings" aria-label={t.list}>
      {#each shown as finding, place (place)}
        <FindingCard {finding} act={may ? () => (muting = finding) : undefined} />
      {/each}
    </ul>
    {#if unexamined.length}
      <h2>{t.unexamined}</h2>
      <p class="dim">{t.unexaminedAbout}</p>
      <ul class="plain">
        {#each unexamined as each, place (place)}<li><strong>{each.node ?? t.wholeCluster}</strong> {each.what}: {each.why}</li>{/each}
      </ul>
    {/if}
    {#if muted.length}<Muted {muted} onchange={reread} />{/if}
  {:else if !why}
    <p class="dim">{t.asking}</p>
  {/if}
</div>
{#if muting}<MuteDialog finding={muting} onclose={(done) => ((muting = null), done && reread())} />{/if}

<style>
  .page {
    max-width: 75rem;
    padding: var(--space-3) var(--space-4);
  }
  header,
  .filters {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-2) var(--space-3);
    margin-bottom: var(--space-2);
  }
  header > :global(button) {
    margin-left: auto;
  }
  .filters input {
    flex: 1 1 12rem;
    max-width: 24rem;
  }
  .findings {
    display: grid;
    gap: var(--space-2);
    margin: var(--space-2) 0;
    list-style: none;
  }
  h2 {
    margin-top: var(--space-4);
  }
  .plain {
    padding-left: var(--space-4);
    overflow-wrap: anywhere;
  }
  @media (max-width: 720px) {
    .page {
      padding: var(--space-2);
    }
  }
</style>
