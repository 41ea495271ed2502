<!-- The way into a maintenance: choose the part to check. -->
<script lang="ts">
  import { route } from "../../lib/route.svelte";
  import { texts } from "../../lib/texts";
  import { title, type Model } from "./model";

  let { model, chosen }: { model: Model; chosen: string[] } = $props();
  const t = texts.maintenance;
  const KINDS = ["switch", "fabric", "controller", "node"] as const;
  const id = $props.id();
  const parts = $derived(KINDS.flatMap((kind) => [...model.parts.values()].filter((part) => part.kind === kind)));
  const value = $derived(parts.find((part) => part.id === chosen.join())?.id ?? "");
</script>

<section class="card controls" aria-label={t.plan}>
  <h2>{t.plan}</h2>
  <label for={id}>{t.ask}</label>
  <select {id} {value} onchange={(event) => route.set({ part: event.currentTarget.value })}>
    <option value="">{t.choose}</option>
    {#each parts as part (part.id)}<option value={part.id}>{title(part, model.parts)}</option>{/each}
  </select>
</section>

<style>
  section {
    column-gap: var(--space-3);
    padding: var(--space-2) var(--gutter);
  }
  select {
    max-width: min(100%, 20rem);
  }
</style>
