<!-- A fabric with its switches. The lines from the ports end here. -->
<script lang="ts">
  import { portName } from "../../lib/names";
  import { texts } from "../../lib/texts";
  import PartButton, { type Context } from "./PartButton.svelte";

  let { id, name, context }: { id: string; name: string; context: Context } = $props();
  const t = texts.fabric.names;
  const switches = $derived(context.model.fabric.switches.filter((each) => each.fabric === id));
</script>

<li class={["box", { on: context.connected.has(id) }]} data-anchor={id}>
  <PartButton ids={[id]} {context}><strong>{t.fabric(context.model.fabric.names[id] ?? name)}</strong></PartButton>
  {#each context.model.parts.get(id)?.["known-as"] ?? [] as known (known)}<p class="dim mono">{portName(known)}</p>{/each}
  {#each switches as each (each.id)}
    <div class="inner" data-anchor={each.id}>
      <PartButton ids={[each.id]} {context}>{t.short(context.model.parts.get(each.id)!.name)}</PartButton>
    </div>
  {/each}
</li>

<style>
  p {
    padding: var(--space-1) var(--space-2);
    font-size: var(--text-s);
    overflow-wrap: anywhere;
  }
</style>
