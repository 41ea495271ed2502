<!-- One row of the time axis: its grid, the times without a record, the time of the selected incident, and bars. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import type { Incident, Outages } from "../../lib/outages.svelte";
  import { place } from "./model";

  interface Props {
    found: Outages;
    marks: { at: number }[];
    gaps: Outages["gaps"];
    chosen: Incident | undefined;
    children?: Snippet;
  }
  let { found, marks, gaps, chosen, children }: Props = $props();
</script>

{#snippet band(look: string, start: number, end: number | null)}
  <i class={look} style:left="{place(found, start)}%" style:width="{place(found, end) - place(found, start)}%"></i>
{/snippet}

<div>
  {#each marks as { at }, number (number)}<i style:left="{at}%"></i>{/each}
  {#each gaps as [start, end], number (number)}{@render band("gap", start, end)}{/each}
  {#if chosen}{@render band("band", chosen.start, chosen.end)}{/if}
  {@render children?.()}
</div>

<style>
  div {
    position: absolute;
    inset: 0 var(--space-3);
    border-inline: 1px solid var(--line);
  }
  i {
    position: absolute;
    inset-block: 0;
    min-width: 1px;
    background: var(--line);
  }
  .gap {
    min-width: 3px;
    background: var(--hatched);
  }
  .band {
    background: var(--accent);
    opacity: 0.18;
  }
</style>
