<!-- One of the first steps. What it found appears only if its state is known. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import Glyph from "../../components/Glyph.svelte";
  import { texts } from "../../lib/texts";
  import { STEPS, steps, type StepName } from "./steps.svelte";

  let { name, children }: { name: StepName; children: Snippet<[isOpen: boolean]> } = $props();
  const SIGNS = { done: "optimal", open: "info", unknown: "unknown" } as const;
  const { title, about } = $derived(texts.start.steps[name]);
  const { state, why } = $derived(steps.all[name]);
</script>

<section aria-label={title}>
  <header>
    <h2>{STEPS.indexOf(name) + 1}. {title}</h2>
    <span role="status"><Glyph state={SIGNS[state]} />{texts.start.states[state]}</span>
  </header>
  <p class="dim">{about}</p>
  {#if why}<p>{why}</p>{:else}{@render children(state === "open")}{/if}
</section>

<style>
  section {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: var(--space-2);
    padding: var(--space-3) var(--space-4);
    border: 1px solid var(--line);
    border-radius: var(--radius);
    background: var(--surface);
    overflow-wrap: anywhere;
  }
  header,
  span {
    display: flex;
    justify-content: space-between;
    align-items: center;
    gap: 6px;
  }
  span {
    white-space: nowrap;
  }
  section :global(ul) {
    padding-left: var(--space-4);
  }
  section :global(li a) {
    display: inline-block;
    min-height: 24px;
  }
  section :global(code) {
    padding: 0 3px;
    border-radius: 3px;
    background: var(--hover);
  }
</style>
