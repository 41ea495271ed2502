<!--
  The table of LUNs and nodes. The document has only the visible cells, because opened groups can have 64,000.
  Keyboard: https://www.w3.org/WAI/ARIA/apg/patterns/grid/
-->
<script lang="ts">
  import { tick } from "svelte";
  import { lunLink } from "../../lib/route.svelte";
  import { texts } from "../../lib/texts";
  import { visible } from "../../lib/view";
  import type { Line, NodeGroup } from "./alike";
  import MatrixTable from "./MatrixTable.svelte";
  import { elementAt, placeOf, scrollTo, stepped, type Place } from "./moves";
  import Tip from "./Tip.svelte";

  interface Props {
    lines: Line[];
    columns: NodeGroup[];
    /** Whether the data is old. */
    old: boolean;
    onpoint: () => void;
    onleave: () => void;
    /** Open or close a group by its first node or LUN. */
    ontoggle: (first: string) => void;
  }
  let { lines, columns, old, onpoint, onleave, ontoggle }: Props = $props();

  const ROW = 28;
  const HEAD = 60;
  let box = $state<HTMLElement>();
  let [width, height, left, top] = $state([1200, 800, 0, 0]);
  let active = $state<Place>({ line: 0, column: 0 });
  let tip = $state<ReturnType<typeof placeOf>>(null);

  const narrow = $derived(width < 720);
  /** Names and facts get the width that the nodes do not need. */
  const spare = $derived(Math.max(0, width - 528 - columns.length * 120));
  const lead = $derived(narrow ? Math.max(132, width - columns.length * 148) : 284 + Math.floor(Math.max(0, spare - 360) / 4));
  const meta = $derived(narrow ? 0 : 244 + Math.min(spare, 360));
  const longest = $derived(Math.max(0, ...columns.map((column) => column.title.length + (column.nodes.length > 1 ? 2 : 0))));
  const room = $derived(columns.length ? Math.floor((width - lead - meta) / columns.length) : 0);
  /** A cell that names the number of its nodes needs more room. */
  const partly = $derived(
    columns.some(
      (group) => group.nodes.length > 1 && lines.some(({ row }) => row && (group.cell(row) ?? group).nodes.length < group.nodes.length),
    ),
  );
  const cell = $derived(Math.max(room, partly ? 148 : Math.min(120, Math.max(narrow ? 76 : 84, longest * 7 + 18))));
  const [first, last] = $derived(visible(top, height - HEAD, ROW, lines.length, 10));
  const [from, to] = $derived(visible(left - meta, width - lead, cell, columns.length, 3));
  const sizes = $derived({ row: ROW, head: HEAD, lead, meta, cell });
  const at = $derived<Place>({
    line: Math.min(Math.max(active.line, 0), lines.length - 1),
    column: Math.min(active.column, columns.length - 1),
  });

  /** Open the page of a cell's LUN, or the group of LUNs that share the cell. */
  function open(place: Place) {
    const [line, column] = [lines[place.line], columns[place.column]];
    if (!line?.row) return;
    if (line.alike.length > 1) return ontoggle(line.row.wwid);
    location.hash = lunLink(line.row.wwid, (column?.cell(line.row)?.nodes[0] ?? column?.first)?.node);
  }

  async function keydown(event: KeyboardEvent) {
    if (!(event.target instanceof HTMLElement) || event.altKey || event.metaKey) return;
    if (event.key === "Enter" && placeOf(event.target)) return open(at);
    const page = Math.max(1, Math.floor((height - HEAD) / ROW) - 1);
    const next = stepped(event, at, { lines, columns: columns.length, page });
    if (!next) return;
    event.preventDefault();
    onpoint();
    await reveal(next);
    if (box) elementAt(box, next)?.focus({ preventScroll: true });
  }

  async function reveal(next: Place) {
    active = next;
    if (!box) return;
    scrollTo(box, next, sizes);
    [top, left] = [box.scrollTop, box.scrollLeft];
    await tick();
  }

  /** Keep the keyboard focus when its cell leaves the document. */
  function scrolled() {
    if (!box) return;
    [top, left] = [box.scrollTop, box.scrollLeft];
    tip = null;
    const focused = placeOf(document.activeElement);
    if (focused && (focused.line < first || focused.line >= last)) box.focus({ preventScroll: true });
  }
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex, a11y_no_noninteractive_element_interactions (it scrolls, and its cells take the keys) -->
<div
  class={["box", { old }]}
  bind:this={box}
  bind:clientWidth={width}
  bind:clientHeight={height}
  onscroll={scrolled}
  onscrollend={() => (tip = placeOf(box?.querySelector("[data-column]:hover") ?? null))}
  onkeydown={keydown}
  onpointermove={onpoint}
  onpointerleave={() => (onleave(), (tip = null))}
  onpointerover={(event) => (tip = placeOf(event.target))}
  onfocusin={(event) => {
    tip = placeOf(event.target);
    if (tip && tip.line >= 0) active = { line: tip.line, column: tip.column };
  }}
  onfocusout={() => (tip = null)}
  onclick={(event) => {
    const hit = placeOf(event.target);
    if (hit && hit.line >= 0) open(hit);
    else if (hit && event.target instanceof Element && event.target.closest("button")) ontoggle(columns[hit.column]!.first.node);
  }}
  role="region"
  aria-label={texts.cluster.matrix}
  tabindex="0"
>
  <MatrixTable {lines} {columns} rows={[first, last]} cells={[from, to]} {sizes} {at} />
</div>
{#if tip && (tip.column < 0 || columns[tip.column])}
  <Tip anchor={tip.element} line={lines[tip.line]} column={columns[tip.column]} />
{/if}

<style>
  .box {
    flex: 1;
    min-height: 150px;
    overflow: auto;
    contain: strict;
    outline-offset: -2px;
  }
  .old {
    filter: grayscale(0.9);
    opacity: 0.7;
  }
</style>
