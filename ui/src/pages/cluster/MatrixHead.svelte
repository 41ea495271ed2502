<!-- The column heads: the state of each node. -->
<script lang="ts">
  import Glyph from "../../components/Glyph.svelte";
  import { clock } from "../../lib/clock.svelte";
  import { age, short } from "../../lib/format";
  import { link } from "../../lib/route.svelte";
  import { status, type Column } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import type { NodeGroup } from "./alike";

  interface Props {
    columns: NodeGroup[];
    from: number;
    narrow: boolean;
    /** The number of visible LUNs. */
    shown: number;
  }
  let { columns, from, narrow, shown }: Props = $props();

  /** The state of a node in one word; null: show the age of its report. */
  function wordOf({ head }: Column): string | null {
    const word = head.online === 0 ? "offline" : head.online === null ? "unknown" : head.daemon;
    return word === "running" ? null : (texts.node.short[word] ?? word);
  }
</script>

<thead>
  <tr aria-rowindex="1">
    <th class="lead" scope="col" aria-colindex="1">
      {texts.cluster.lun}<span class="count number">{texts.cluster.count(shown, status.rows.size)}</span>
    </th>
    {#if !narrow}
      <th scope="col" class="meta right">{texts.cluster.size}</th>
      <th scope="col" class="meta">{texts.cluster.transport}</th>
      <th scope="col" class="meta">{texts.cluster.storage}</th>
    {/if}
    <td aria-hidden="true"></td>
    {#each columns as group, place (group.first.node)}
      {@const column = group.first}
      {@const word = wordOf(column)}
      {@const many = group.nodes.length > 1}
      {@const ofDaemon = column.lacksDaemon && !many && !group.opens && !column.head.apply?.error}
      <th scope="col" class="node" aria-colindex={from + place + 2} data-column={from + place}>
        {#if many}
          <button type="button" aria-expanded="false">{group.title} <span aria-hidden="true">›</span></button>
        {:else}
          <a href={link(["nodes", column.node])}>{column.node}</a>
        {/if}
        <span class="line">
          {#if !group.bare}<Glyph state={column.head.state} />{/if}
          {#if many}{texts.cluster.nodes(group.nodes.length)}{:else if ofDaemon}{texts.node.daemonName}{:else if word}{word}{:else}<span class="number">{age(column.spoke === null ? null : (clock.now - column.spoke) / 1000)}</span>{/if}
        </span>
        <span class="line">
          {#if column.head.apply?.error}<Glyph state="failed" />{texts.node.applyShort}
          {:else if group.opens}<button type="button" aria-expanded="true">{texts.cluster.together}</button>
          {:else if ofDaemon}{word}
          {:else if !many}<code>{short(column.head.apply?.digest)}</code>{/if}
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
    padding-left: var(--space-4);
  }
  .count {
    float: right;
    color: var(--text-dim);
    font-weight: 400;
  }
  .meta {
    color: var(--text-dim);
  }
  .right {
    text-align: right;
  }
  .node {
    text-align: center;
    font-size: var(--text-s);
  }
  button {
    padding: 0;
    border: 0;
    background: none;
    font-weight: 600;
    cursor: pointer;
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
    min-height: 16px;
    color: var(--text-dim);
    font-weight: 400;
    white-space: nowrap;
  }
  .line :global(svg) {
    width: 10px;
    height: 10px;
  }
</style>
