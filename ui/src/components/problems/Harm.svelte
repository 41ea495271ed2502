<!-- What all problems together mean for LUNs and their users. It follows their list if that begins with something worse. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import { signOf, status, type Problem } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import Glyph from "../Glyph.svelte";

  let { harm, problems = [], children }: { harm?: typeof status.harm; problems?: Problem[]; children?: Snippet } = $props();
  const lines = $derived(harm ?? status.harm);
  const hasError = (all: Pick<Problem, "severity">[]) => all.some(({ severity }) => severity === "error");
  const follows = $derived(hasError(problems) && !hasError(lines));
</script>

{#snippet stated()}
  <div role="group" aria-label={texts.problems.harm}>
    {#each lines as line, place (place)}
      <p class={line.severity}><span class="severity"><Glyph state={signOf(line)} />{line.severity}</span> <span>{line.text}</span></p>
    {/each}
  </div>
{/snippet}

{#if lines.length && !follows}{@render stated()}{/if}
{@render children?.()}
{#if lines.length && follows}{@render stated()}{/if}

<style>
  div {
    display: grid;
    gap: 2px;
    margin-bottom: var(--space-2);
  }
  p {
    display: grid;
    grid-template-columns: 5.25rem minmax(0, 1fr);
    align-items: start;
    padding: var(--space-1) var(--space-2);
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
