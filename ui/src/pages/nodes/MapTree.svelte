<!-- One map with its path groups. -->
<script lang="ts">
  import PathGroups from "../../components/PathGroups.svelte";
  import StateWord from "../../components/StateWord.svelte";
  import type { Schema } from "../../lib/api";
  import { bytes } from "../../lib/format";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";

  let { node, map, open, io }: { node: string; map: Schema["MapRow"]; open: boolean; io?: Schema["LunIo"] | undefined } = $props();

  const name = $derived(status.nameOf(map.wwid, map.alias ?? map.wwid));
  const about = $derived(
    [name !== map.alias && map.alias, bytes(map.size), map.transport, [map.vendor, map.product].filter(Boolean).join(" "), map.device].filter(Boolean),
  );
  const flags = $derived([...(map["other-lun"] ? ["other-lun"] : []), ...map.flags]);
</script>

<details {open}>
  <summary>
    <span class="state"><StateWord state={map.health} /></span>
    <span class="number paths">{map["paths-active"]}/{map["paths-expected"] ?? map["paths-total"]}</span>
    <strong>{name}</strong>
    <span class="dim about">{about.join(" · ")}</span>
    {#if flags.length}<span class="flags">{flags.join(", ")}</span>{/if}
  </summary>
  <div class="content">
    <p class="dim"><span class="mono">{map.wwid}</span>{#if map.queueing}, {texts.maps.queueing(map.queueing)}{/if}</p>
    {#if io?.paths.some(({ usable }) => usable)}
      <p class="dim" title={Object.entries(io.stall.timers).map((each) => each.join(" ")).join(", ")}>
        {#if io.stall["has-spare"]}{texts.io.onePath(io.stall.pause)}{/if}
        {io.stall.queues ? texts.io.queues : texts.io.allPaths(io.stall["fails-after"])}
        {io.stall.limit}
      </p>
    {/if}
    <PathGroups {map} {io} causes={status.causesAt(map.wwid, node)} wide />
  </div>
</details>

<style>
  details {
    border: 1px solid var(--line);
    border-bottom: none;
    background: var(--surface);
  }
  details:last-of-type {
    border-bottom: 1px solid var(--line);
  }
  summary {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 2px var(--space-3);
    min-height: 30px;
    padding: 2px var(--space-3);
    cursor: pointer;
  }
  summary::before {
    content: "▸";
    width: 8px;
    color: var(--text-dim);
  }
  details[open] > summary::before {
    content: "▾";
  }
  summary:hover {
    background: var(--hover);
  }
  .state {
    width: 5.5rem;
  }
  .paths {
    width: 2.5rem;
  }
  .flags {
    margin-left: auto;
    color: var(--degraded);
  }
  .content {
    padding: 0 var(--space-4) var(--space-3) 31px;
    overflow-wrap: anywhere;
  }
</style>
