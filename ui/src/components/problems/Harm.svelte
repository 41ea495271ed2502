<!-- Problems, followed by the total harm where their rows do not state all of it. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import { onePerFault, signOf, status, type Impact, type Problem } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import Glyph from "../Glyph.svelte";

  interface Props {
    harm?: typeof status.harm;
    impacts?: Impact[];
    problems?: Problem[];
    /** The number of problems to list. All harm is stated. */
    limit?: number;
    list?: Snippet<[Problem[]]>;
  }
  let { harm, impacts, problems = [], limit = Infinity, list }: Props = $props();
  const rows = $derived(onePerFault(problems).slice(0, limit));
  const totals = $derived.by(() => {
    // acknowledged failed I/O has a row among the silenced problems
    const lines = (harm ?? status.harm).filter(({ severity, kind }) => severity !== "info" || kind !== "io-failed");
    const withImpact = new Set((impacts ?? status.impacts).map(({ problem }) => problem));
    const stated = new Set(rows.filter(({ id }) => withImpact.has(id)).flatMap(({ id }) => [id, status.flapping.get(id)?.id]));
    const isStated = stated.size && lines.every((line) => line.severity === "info" || line.problems?.every((id) => stated.has(id)));
    return isStated ? lines.filter(({ severity }) => severity === "info") : lines;
  });
</script>

{#if rows.length}{@render list?.(rows)}{/if}
{#if totals.length}
  <div role="group" aria-label={texts.problems.harm}>
    {#if totals[0]!.severity !== "info"}<span class="dim">{texts.problems.total}</span>{/if}
    {#each totals as { severity, text }, place (place)}
      <p class={severity}><span class="severity"><Glyph state={signOf({ severity })} />{severity}</span> <span>{text}</span></p>
    {/each}
  </div>
{/if}

<style>
  div {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: 2px;
  }
  p {
    display: grid;
    grid-template-columns: 5.25rem minmax(0, 1fr);
    align-items: start;
    padding: 5px var(--space-2);
    border-radius: var(--radius);
    background: var(--unknown-soft);
    overflow-wrap: anywhere;
  }
  .error {
    background: var(--failed-soft);
  }
  .warning {
    background: var(--degraded-soft);
  }
  .severity {
    display: flex;
    align-items: center;
    gap: var(--space-2);
  }
</style>
