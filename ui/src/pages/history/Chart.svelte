<!-- Incidents, windows, changes and alerts on one time axis. Incidents without harm are last. -->
<script lang="ts">
  import More from "../../components/More.svelte";
  import { type Incident, isHarmless, type Outages, when } from "../../lib/outages.svelte";
  import { texts } from "../../lib/texts";
  import Bar from "./Bar.svelte";
  import IncidentRow from "./Incident.svelte";
  import Legend from "./Legend.svelte";
  import { happenings, ticks } from "./model";
  import Track from "./Track.svelte";

  let { found, chosen }: { found: Outages; chosen: Incident | undefined } = $props();
  const t = texts.history;
  const TICK_PIXELS = 56;
  let limit = $state(25);
  let width = $state(480);
  const marks = $derived(ticks(found, Math.max(Math.floor(width / TICK_PIXELS), 2)));
  const gaps = $derived<Outages["gaps"]>([
    ...found.gaps,
    ...found["only-causes"],
    ...(found.cut ? [[found.since, found.cut] as [number, number]] : []),
  ]);
  const axis = $derived({ found, marks, gaps, chosen });
  const rows = $derived(found.incidents.toSorted((one, other) => Number(isHarmless(one)) - Number(isHarmless(other))));
  const shown = $derived(rows.filter((incident, at) => at < limit || incident === chosen));
  const others = $derived(happenings(found));
</script>

<div class="chart">
  <table aria-label={t.incidents}>
    <thead>
      <tr>
        <th scope="col">{t.columns.what}</th>
        <th scope="col" class="line">
          <span class="hidden">{t.columns.line}</span>
          <div aria-hidden="true" bind:clientWidth={width}>
            {#each marks as { at, label, isDay }, number (number)}<span class={{ isDay }} style:left="{at}%">{label}</span>{/each}
          </div>
        </th>
        <th scope="col">{t.columns.harm}</th>
        <th scope="col">{t.columns.told}</th>
      </tr>
    </thead>
    <tbody>
      {#each shown as incident, place (place)}<IncidentRow {axis} {incident} />{/each}
      {#if !rows.length}
        <tr><th scope="row" class="dim">{t.incidents}</th><td class="line"><Track {...axis} /></td></tr>
      {/if}
      {#each Object.entries(t.lanes) as [kind, title] (kind)}
        {const own = $derived(others.filter((other) => other.kind === kind))}
        {#if own.length}
          <tr>
            <th scope="row" class="dim">{title}</th>
            <td class="line">
              <Track {...axis} gaps={kind === "alert" ? found["delivery-gaps"] : []}>
                {#each own as { start, end, text, outcome, isBad }, number (number)}
                  <Bar
                    {found}
                    {start}
                    {end}
                    sort={isBad ? "undelivered" : kind}
                    title={[when(start), text, outcome].filter(Boolean).join(" · ")}
                  />
                {/each}
              </Track>
            </td>
          </tr>
        {/if}
      {/each}
    </tbody>
  </table>
  <More bind:limit shown={shown.length} all={rows.length} />
  <Legend {found} />
</div>

<style>
  .chart {
    --hatched: repeating-linear-gradient(135deg, var(--line-strong) 0 1px, transparent 1px 6px);
    container-type: inline-size;
    margin-inline: calc(-1 * var(--inset));
  }
  :is(table, thead, tbody) {
    display: block;
  }
  thead {
    position: sticky;
    top: calc(-1 * var(--space-3));
    z-index: 2;
    background: var(--surface);
    color: var(--text-dim);
    font-size: var(--text-s);
  }
  table :global(tr) {
    display: grid;
    grid-template-columns: 27% minmax(0, 1fr) 21% 10rem;
    column-gap: var(--space-3);
    padding-inline: var(--inset);
    border-bottom: 1px solid var(--line);
  }
  table :global(tr > *) {
    position: relative;
    padding: 6px 0;
    font-weight: 400;
    text-align: left;
  }
  th div {
    position: absolute;
    inset: 6px var(--space-3);
  }
  th div span {
    position: absolute;
    translate: -50%;
    white-space: nowrap;
  }
  .isDay {
    color: var(--text);
    font-weight: 600;
  }
  .chart > :global(p) {
    padding: var(--space-2) var(--inset) 0;
  }
  @container (max-width: 700px) {
    table :global(tr) {
      grid-template-columns: minmax(0, 1fr) 7rem;
    }
    table :global(tr > :is(th, .line)) {
      grid-column: 1 / -1;
      min-height: 26px;
    }
    thead th:not(.line) {
      position: absolute;
      clip-path: inset(50%);
    }
  }
</style>
