<!-- The colors of the time line, and what it may lack. -->
<script lang="ts">
  import Glyph from "../../components/Glyph.svelte";
  import { type Outages, unrecorded, when } from "../../lib/outages.svelte";
  import { texts } from "../../lib/texts";

  let { found }: { found: Outages } = $props();
  const t = texts.history;
  const older = $derived(found["only-causes"].at(-1));
</script>

<ul class="dim">
  {#each ["failed", "degraded", "maintenance", "unknown"] as const as sort (sort)}<li><Glyph state={sort} />{t.sorts[sort]}</li>{/each}
  {#if found.gaps.length}<li><i></i>{unrecorded(found)}</li>{/if}
  {#if older}<li><i></i>{t.onlyCauses(when(older[1]))}</li>{/if}
  {#each found.unseen as text (text)}<li>{text}</li>{/each}
</ul>

<style>
  ul {
    display: flex;
    flex-wrap: wrap;
    gap: var(--space-1) var(--space-4);
    padding: var(--space-2) var(--inset) 0;
    font-size: var(--text-s);
  }
  li {
    display: flex;
    align-items: center;
    gap: 6px;
  }
  i {
    flex: none;
    width: 20px;
    height: 12px;
    background: var(--hatched);
  }
</style>
