<!-- The ports of a node or of a controller. The picture's lines begin here. -->
<script lang="ts">
  import type { PortRow } from "./model";
  import PartButton, { type Context } from "./PartButton.svelte";

  let { rows, context }: { rows: PortRow[]; context: Context } = $props();
</script>

<ul>
  {#each rows as row (row.ids.join())}
    {const state = $derived(context.model.parts.get(row.ids[0]!)?.state)}
    <li
      data-leads-to={row.anchor}
      data-look={row.look === "cause" && state === "unsteady" ? "unsteady" : row.look}
      data-count={row.ids.length}
      data-on={row.ids.some((id) => context.connected.has(id))}
    >
      <PartButton ids={row.ids} {context}><span class="mono">{row.name}</span></PartButton>
    </li>
  {/each}
</ul>

<style>
  ul {
    min-width: 0;
    list-style: none;
  }
</style>
