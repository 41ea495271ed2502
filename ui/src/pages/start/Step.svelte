<!-- One of the first steps. What it found appears only if its state is known. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import Commands from "../../components/Commands.svelte";
  import Glyph from "../../components/Glyph.svelte";
  import Section from "../../components/Section.svelte";
  import { texts } from "../../lib/texts";
  import { STEPS, steps, type StepName } from "./steps.svelte";

  let { name, children }: { name: StepName; children: Snippet<[isOpen: boolean]> } = $props();
  const SIGNS = { done: "optimal", open: "info", failed: "failed", unknown: "unknown" } as const;
  const { title, about } = $derived(texts.start.steps[name]);
  const { state, why } = $derived(steps.all[name]);
</script>

<Section title="{STEPS.indexOf(name) + 1}. {title}">
  {#snippet actions()}<span class="signed" role="status"><Glyph state={SIGNS[state]} />{texts.start.states[state]}</span>{/snippet}
  <p class="dim">{about}</p>
  <div>
    {#if why}<p><Commands text={why} /></p>{:else}{@render children(state === "open")}{/if}
  </div>
</Section>

<style>
  div {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: var(--space-2);
    overflow-wrap: anywhere;
  }
  div :global(ul) {
    padding-left: var(--space-4);
  }
  div :global(li a) {
    display: inline-block;
    min-height: 24px;
  }
  div :global(code) {
    padding: 0 3px;
    border-radius: 3px;
    background: var(--hover);
  }
</style>
