<!-- A line of the table. An event redraws only its own row. -->
<script lang="ts">
  import { bytes } from "../../lib/format";
  import { lookOf } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import type { Line, NodeGroup } from "./alike";
  import { drawn, labelOf } from "./cellText";
  import { lunGuests, mayHaveGuests } from "./lunGuests.svelte";
  import MatrixName from "./MatrixName.svelte";
  import MatrixTitle from "./MatrixTitle.svelte";

  interface Props {
    line: Line;
    index: number;
    columns: NodeGroup[];
    from: number;
    narrow: boolean;
    wide: boolean;
    /** The column of the cell with keyboard focus, null if it is in another row. */
    active: number | null;
  }
  let { line, index, columns, from, narrow, wide, active }: Props = $props();
</script>

{#if line.row}
  {const { head } = $derived(line.row)}
  {const many = $derived(line.alike.length > 1)}
  <tr data-line={index} aria-rowindex={index + 2}>
    <th
      scope="row"
      class={["lead", { member: line.member }]}
      aria-colindex="1"
      data-column="-1"
      tabindex={active === -1 ? 0 : -1}
      aria-expanded={many ? Boolean(line.open) : undefined}
    >
      <MatrixName {line} />
    </th>
    {#if !narrow && many}
      <td class="meta" colspan={wide ? 5 : 3} data-column="-1">{line.open ? "" : texts.cluster.openGroup}</td>
    {:else if !narrow}
      <td class="meta right number">{bytes(head.size)}</td>
      <td class="meta">{head.transport ?? ""}</td>
      <td class="meta">{head.storages.join(", ")}</td>
      {#if wide}
        {const guests = $derived(lunGuests.found?.get(head.wwid) ?? [])}
        <td class="meta" title={head.array}>{head["array-label"] ?? head.array ?? ""}</td>
        <td class="meta" title={texts.some(guests)}>
          {lunGuests.doubt || (!guests.length && mayHaveGuests(line.row)) ? "?" : texts.cluster.lunGuests(guests)}
        </td>
      {/if}
    {/if}
    <td aria-hidden="true"></td>
    {#each columns as group, place (group.first.node)}
      {const found = $derived(group.cell(line.row))}
      {const number = $derived(from + place)}
      <td
        class="cell {found ? lookOf(found.cell) : 'absent'}"
        data-column={number}
        aria-colindex={number + 2}
        tabindex={active === number ? 0 : -1}
        aria-label={found ? labelOf(found.cell, found.nodes.length, group) : texts.absent}
      >
        {found ? drawn(found.cell, found.nodes.length, group) : ""}
      </td>
    {/each}
    <td aria-hidden="true"></td>
  </tr>
{:else}
  <MatrixTitle title={line.title} count={line.count} {index} columns={columns.length + (narrow ? 2 : wide ? 7 : 5)} />
{/if}

<style>
  :is(th, td) {
    height: var(--row);
    padding: 0 var(--space-2);
    border-bottom: 1px solid var(--line);
    line-height: 25px;
    white-space: nowrap;
  }
  [aria-hidden] {
    padding: 0;
  }
  /* Not the cells: each that clips costs time when the table is scrolled. */
  .lead,
  .meta {
    overflow: hidden;
    text-overflow: ellipsis;
  }
  .lead {
    position: sticky;
    left: 0;
    z-index: 1;
    padding-left: var(--gutter);
    background: var(--surface);
    font-weight: 400;
    text-align: left;
    cursor: pointer;
  }
  .member {
    padding-left: var(--space-6);
  }
  tr:hover > :is(th, .meta, .absent) {
    background: var(--hover);
  }
  .meta {
    color: var(--text-dim);
  }
  .right {
    text-align: right;
  }
  .cell {
    text-align: center;
    font-variant-numeric: tabular-nums;
    cursor: pointer;
    border-left: 1px solid var(--line);
  }
  :is(.lead, .cell):focus-visible {
    outline-offset: -2px;
  }
  .optimal {
    color: var(--optimal);
  }
  .degraded {
    background: color-mix(in srgb, var(--degraded-soft) 55%, var(--surface));
    color: var(--degraded);
  }
  .failed {
    background: var(--failed-soft);
    color: var(--failed);
    font-weight: 600;
  }
  .missing {
    background: var(--missing-soft);
    color: var(--missing);
  }
  .unknown {
    background: var(--unknown-soft);
    color: var(--unknown);
  }
</style>
