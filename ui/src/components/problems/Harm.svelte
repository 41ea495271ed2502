<!-- The order of `pathfleet status`: for each severity the harm to LUNs and users with its problems, then the other problems. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import { SEVERITIES, signOf, status, type Problem } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import Glyph from "../Glyph.svelte";

  interface Props {
    harm?: typeof status.harm;
    problems?: Problem[];
    /** The number of problems to list. All harm is stated. */
    limit?: number;
    list?: Snippet<[Problem[]]>;
  }
  let { harm, problems = [], limit = Infinity, list }: Props = $props();
  const stated = $derived(harm ?? status.harm);
  const parts = $derived(
    (SEVERITIES as Problem["severity"][]).flatMap((severity) => {
      const lines = stated.filter((line) => line.severity === severity);
      const ids = new Set(lines.flatMap((line) => line.problems));
      const alike = problems.filter((problem) => (problem.mute ? "info" : problem.severity) === severity);
      return [
        { severity, lines, below: alike.filter(({ id }) => ids.has(id)) },
        { severity, lines: [], below: alike.filter(({ id }) => !ids.has(id)) },
      ];
    }),
  );
  const listed = $derived(new Set(parts.flatMap(({ below }) => below).slice(0, limit)));
  const first = $derived(parts.findIndex(({ lines, below }) => lines.length || below.length));
</script>

{#snippet banner(severity: Problem["severity"], text: string)}
  <p class={severity}><span class="severity"><Glyph state={signOf({ severity })} />{severity}</span> <span>{text}</span></p>
{/snippet}

{#if first >= 0}
  <div>
    {#each parts as { severity, lines, below }, place (place)}
      {#if lines.length}
        <div role="group" aria-label={texts.problems.harm}>{#each lines as { text }, at (at)}{@render banner(severity, text)}{/each}</div>
      {:else if below.length && stated.length}
        {@render banner(severity, texts.problems.further(below.length, place === first, severity))}
      {/if}
      {#if listed.has(below[0]!)}{@render list?.(below.filter((problem) => listed.has(problem)))}{/if}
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
    font-weight: 600;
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
    font-weight: 400;
  }
</style>
