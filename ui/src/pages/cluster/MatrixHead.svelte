<!-- The column heads: the health of each node, and the age of its report. -->
<script lang="ts">
  import Glyph from "../../components/Glyph.svelte";
  import { clock } from "../../lib/clock.svelte";
  import { age } from "../../lib/format";
  import { healthOf } from "../../lib/health.svelte";
  import { link } from "../../lib/route.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import type { NodeGroup } from "./alike";

  interface Props {
    columns: NodeGroup[];
    from: number;
    narrow: boolean;
    wide: boolean;
    /** The number of visible LUNs. */
    shown: number;
  }
  let { columns, from, narrow, wide, shown }: Props = $props();
</script>

<thead>
  <tr aria-rowindex="1">
    <th class="lead" scope="col" aria-colindex="1">
      {texts.cluster.count(shown, status.rows.size)}
    </th>
    {#if !narrow}
      <th scope="col" class="meta right">{texts.cluster.size}</th>
      <th scope="col" class="meta">{texts.cluster.transport}</th>
      <th scope="col" class="meta">{texts.cluster.storage}</th>
      {#if wide}<th scope="col" class="meta">{texts.cluster.array}</th><th scope="col" class="meta">{texts.cluster.guestsHead}</th>{/if}
    {/if}
    <td aria-hidden="true"></td>
    {#each columns as group, place (group.first.node)}
      {const column = $derived(group.first)}
      {const { state, word } = $derived(healthOf(column))}
      {const many = $derived(group.nodes.length > 1)}
      {const ofDaemon = $derived(column.lacksDaemon && !many && !group.opens && !column.head.apply?.error)}
      <th scope="col" class="node" aria-colindex={from + place + 2} data-column={from + place}>
        {#if many}
          <button type="button" aria-expanded="false">{group.title} <span aria-hidden="true">›</span></button>
        {:else}
          <a href={link(["nodes", column.node])}>{column.node}</a>
        {/if}
        <span class="line">
          {#if state}<Glyph {state} />{/if}
          {#if many}{texts.cluster.nodes(group.nodes.length)}{:else if ofDaemon}{texts.node.daemonName}{:else}{word}{/if}
        </span>
        <span class="line">
          {#if column.head.apply?.error}<Glyph state={column.head.apply.waits ? "degraded" : "failed"} />{texts.node.applyShort}
          {:else if group.opens}<button type="button" aria-expanded="true">{texts.cluster.together}</button>
          {:else if ofDaemon}{texts.node.short[column.head.daemon]}
          {:else if many}{group.calm || !state ? "" : texts.states[state]}
          {:else if column.spoke !== null}<span class="number">{texts.node.reportAge(age((clock.now - column.spoke) / 1000))}</span>{/if}
        </span>
      </th>
    {/each}
    <td aria-hidden="true"></td>
  </tr>
</thead>

<style>
  :is(th, td) {
    position: sticky;
    top: 0;
    z-index: 2;
    height: 60px;
    padding: var(--space-1) var(--space-2);
    background: var(--surface);
    border-bottom: 1px solid var(--line-strong);
    text-align: left;
    vertical-align: bottom;
    font-weight: 500;
    overflow: hidden;
  }
  td {
    padding: 0;
  }
  .lead {
    left: 0;
    z-index: 3;
    padding-left: var(--gutter);
  }
  .meta {
    color: var(--text-dim);
  }
  .right {
    text-align: right;
  }
  .node {
    padding: 2px;
    border-left: 1px solid var(--line);
    text-align: center;
  }
  button {
    text-align: center;
    font-weight: 600;
  }
  .line button {
    color: var(--accent);
    font-weight: 400;
  }
  button:hover {
    text-decoration: underline;
  }
  a {
    display: block;
    color: var(--text);
    font-weight: 600;
    text-decoration: none;
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  a:hover {
    color: var(--accent);
    text-decoration: underline;
  }
  .line {
    display: flex;
    align-items: center;
    justify-content: center;
    gap: 4px;
    height: 17px;
    font-size: var(--text-s);
    color: var(--text-dim);
    font-weight: 400;
    white-space: nowrap;
  }
  .line :global(svg) {
    width: 10px;
    height: 10px;
  }
</style>
