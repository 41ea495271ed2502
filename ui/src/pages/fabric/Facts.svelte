<!-- Where a part belongs, with a way to each of these. -->
<script lang="ts">
  import { texts } from "../../lib/texts";
  import { title, type Model, type Part } from "./model";

  let { part, model, onchoose }: { part: Part; model: Model; onchoose: (id: string) => void } = $props();
  const t = texts.fabric.facts;
  const found = $derived(
    [
      [t.node, part.node && `node:${part.node}`],
      [t.adapter, part.adapter],
      [t.switch, part.switch],
      [t.fabric, part.fabric],
      [t.controller, part.controller],
      [t.array, part.array],
    ].flatMap(([name, id]) => (id && model.parts.has(id) ? [{ name: name!, to: model.parts.get(id)! }] : [])),
  );
</script>

<dl>
  <dt>{t.id}</dt>
  <dd class="mono">{part.id}</dd>
  {#if part["known-as"]?.length}<dt>{t.knownAs}</dt><dd class="mono">{part["known-as"].join(", ")}</dd>{/if}
  {#if part.place}<dt>{t.place}</dt><dd class="mono">{part.place}</dd>{/if}
  {#if part.link}<dt>{t.link}</dt><dd>{part.link}</dd>{/if}
  {#each found as { name, to } (name)}
    <dt>{name}</dt>
    <dd><button type="button" class="link" onclick={() => onchoose(to.id)}>{title(to, model.parts)}</button></dd>
  {/each}
</dl>

<style>
  dl {
    display: grid;
    grid-template-columns: 5.5rem minmax(0, 1fr);
    gap: 3px var(--space-2);
    margin-top: var(--space-3);
    padding-top: var(--space-2);
    border-top: 1px solid var(--line);
  }
  dt {
    color: var(--text-dim);
  }
</style>
