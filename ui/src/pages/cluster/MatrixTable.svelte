<!-- The visible part of the table, in an empty space as large as the whole. -->
<script lang="ts">
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import type { Line, NodeGroup } from "./alike";
  import { lunGuests, MOST_NODES } from "./lunGuests.svelte";
  import MatrixHead from "./MatrixHead.svelte";
  import MatrixRow from "./MatrixRow.svelte";
  import type { Place, Sizes } from "./moves";

  interface Props {
    lines: Line[];
    columns: NodeGroup[];
    /** The range of lines and columns in the document, without the end. */
    rows: [number, number];
    cells: [number, number];
    sizes: Sizes;
    /** The position of the keyboard focus. */
    at: Place;
  }
  let { lines, columns, rows, cells, sizes, at }: Props = $props();

  const [first, last] = $derived(rows);
  const [from, to] = $derived(cells);
  const narrow = $derived(sizes.meta === 0);
  const seen = $derived(columns.slice(from, to));
  /** Whether the columns for array and guests appear. */
  const wide = $derived(sizes.meta >= 420 && status.columns.size <= MOST_NODES);
  const textColumns = $derived(wide ? 3 : 1);

  lunGuests.follow({ when: () => wide });
</script>

<table role="grid" aria-label={texts.cluster.matrix} aria-rowcount={lines.length + 1} aria-colcount={columns.length + 1}>
  <colgroup>
    <col style:width="{sizes.lead}px" />
    {#if !narrow}
      <col style:width="74px" /><col style:width="80px" />
      {#each { length: textColumns }}<col style:width="{Math.floor((sizes.meta - 154) / textColumns)}px" />{/each}
    {/if}
    <col style:width="{from * sizes.cell}px" />
    {#each seen as column (column.first.node)}<col style:width="{sizes.cell}px" />{/each}
    <col style:width={to < columns.length ? `${(columns.length - to) * sizes.cell}px` : "auto"} />
  </colgroup>
  <MatrixHead columns={seen} {from} {narrow} {wide} shown={new Set(lines.flatMap((line) => line.alike ?? [])).size} />
  <tbody>
    <tr aria-hidden="true" style:height="{first * sizes.row}px"></tr>
    {#each lines.slice(first, last) as line, place (line.key)}
      {const index = $derived(first + place)}
      <MatrixRow {line} {index} columns={seen} {from} {narrow} {wide} active={at.line === index ? at.column : null} />
    {/each}
    <tr aria-hidden="true" style:height="{(lines.length - last) * sizes.row}px"></tr>
  </tbody>
</table>

<style>
  table {
    min-width: 100%;
    width: 0;
    table-layout: fixed;
    border-collapse: separate;
    border-spacing: 0;
  }
</style>
