<!-- A node, or nodes that fare alike, with their ports. -->
<script lang="ts">
  import PartSign from "../../components/PartSign.svelte";
  import { range } from "../../lib/format";
  import { texts } from "../../lib/texts";
  import type { NodeBox } from "./model";
  import PartButton, { type Context } from "./PartButton.svelte";
  import PortList from "./PortList.svelte";

  let { box, context }: { box: NodeBox; context: Context } = $props();
  const ids = $derived(box.nodes.map((node) => `node:${node}`));
  const count = $derived(box.nodes.length > 1 ? texts.fabric.nodeCount(box.nodes.length) : "");
  const label = $derived([range(box.nodes), count, box.health.text].filter(Boolean).join(", "));
</script>

<li class={["box", { on: ids.some((id) => context.connected.has(id)) }]}>
  <PartButton {ids} {context} {label}>
    <strong>{range(box.nodes)}</strong>
    <span class="health">
      {#if count}<span class="dim">{count}</span>{/if}
      {#if box.health.state !== "up"}<PartSign state={box.health.state} />{/if}
      <span class={box.health.state}>{box.health.text}</span>
    </span>
  </PartButton>
  <PortList rows={box.ports} {context} />
</li>

<style>
  li {
    display: grid;
    grid-template-columns: minmax(0, 1fr) minmax(0, 0.9fr);
  }
  li > :global(ul) {
    border-left: 1px solid var(--line);
  }
  .health {
    display: flex;
    align-items: center;
    gap: 5px;
    font-size: var(--text-s);
    font-weight: 400;
  }
  .up {
    color: var(--text-dim);
  }
  .partly {
    color: var(--degraded);
  }
  .down {
    color: var(--failed);
  }
  .unknown {
    color: var(--unknown);
  }
  strong {
    display: block;
    overflow: hidden;
    text-overflow: ellipsis;
  }
</style>
