<!-- The row of an incident. Its bars are its faults, and red while they interrupted I/O. -->
<script lang="ts">
  import type { ComponentProps } from "svelte";
  import Glyph from "../../components/Glyph.svelte";
  import IncidentHarm from "../../components/IncidentHarm.svelte";
  import { faultsOf, headlineTimes, type Incident, length, selection, sortOf, when } from "../../lib/outages.svelte";
  import { route } from "../../lib/route.svelte";
  import { texts } from "../../lib/texts";
  import Actions from "./Actions.svelte";
  import Bar from "./Bar.svelte";
  import Notified from "./Notified.svelte";
  import Track from "./Track.svelte";

  let { axis, incident }: { axis: ComponentProps<typeof Track>; incident: Incident } = $props();
  const t = texts.history;
  const OTHER_TITLES = 2;
  const { found, chosen } = $derived(axis);
  const faults = $derived(faultsOf(incident, found));
  const others = $derived(incident["other-titles"]);
  const times = $derived([headlineTimes(incident, when), incident.drops.length && t.drops(incident.drops.length)]);
</script>

<tr class={{ chosen: incident === chosen }} onclick={() => route.set({ outage: undefined, ...selection(incident) })}>
  <th scope="row">
    <button type="button" aria-expanded={incident === chosen}>
      <Glyph state={sortOf(incident)} /><span class="hidden">{t.sorts[sortOf(incident)]}</span>{incident.title}
    </button>
    {#if incident["remaining-title"]}<p>{t.remaining(incident["remaining-title"])}</p>{/if}
    {#each others.slice(0, OTHER_TITLES) as title (title)}<p>{t.also(title)}</p>{/each}
    {#if others.length > OTHER_TITLES}<p>{t.moreFaults(others.length - OTHER_TITLES)}</p>{/if}
    <p class="dim number">{times.filter(Boolean).join(" · ")}</p>
  </th>
  <td class="line">
    <Track {...axis}>
      {#each faults as fault, number (number)}
        {const { start, end } = $derived(fault)}
        {const grave = $derived(fault.severity === "error" ? (fault.harm ?? []).filter(({ severity }) => severity === "error") : [])}
        <Bar
          {found}
          {start}
          {end}
          sort={grave.length ? "degraded" : sortOf(fault)}
          title="{fault.title} · {when(start)} · {length(start, end, fault.skipped)}"
        />
        {#each grave.filter((part) => part.start <= found.until && (part.end ?? Infinity) >= found.since) as part (part.kind)}
          <Bar {found} start={part.start} end={part.end} sort="failed" />
        {/each}
      {/each}
    </Track>
  </td>
  <td><IncidentHarm {incident} /></td>
  <td><Notified {faults} deliveries={found.deliveries} /><Actions {incident} /></td>
</tr>

<style>
  tr {
    cursor: pointer;
  }
  tr:hover {
    background: var(--hover);
  }
  tr.chosen {
    background: var(--accent-soft);
  }
  button {
    display: flex;
    align-items: baseline;
    gap: var(--space-2);
    font-weight: 600;
    overflow-wrap: anywhere;
  }
  th p {
    padding-left: 20px;
    overflow-wrap: anywhere;
  }
</style>
