<!-- A table that shows `limit` rows, and more on request. `row` gives the cells of one row. -->
<script lang="ts" generics="Item">
  import type { Snippet } from "svelte";
  import More from "./More.svelte";

  /** `end`: aligned right. `wide`: left out on a phone. The cells need a class of that name. `hidden`: the title is for screen readers. */
  type Column = { title: string; end?: boolean; wide?: boolean; hidden?: boolean; width?: string };
  interface Props {
    label: string;
    columns: (string | Column)[];
    rows: readonly Item[];
    key: (item: Item) => string | number;
    row: Snippet<[Item]>;
    chosen?: (item: Item) => boolean;
    /** The text instead of a table without rows. */
    empty?: string | undefined;
    limit?: number;
    /** On a phone, the cells of a row flow over several lines, each after its `data-label`. */
    flows?: boolean;
  }
  let { label, columns, rows, key, row, chosen, empty, limit = 50, flows = false }: Props = $props();
  let added = $state(0);
  const heads = $derived(columns.map((column): Column => (typeof column === "string" ? { title: column } : column)));
  const shown = $derived(rows.filter((item, at) => at < limit + added || chosen?.(item)));
</script>

{#if rows.length}
  <!-- svelte-ignore a11y_no_noninteractive_tabindex (it may scroll sideways) -->
  <div class="scroll" tabindex="0">
    <table aria-label={label} class={{ flows }}>
      <thead>
        <tr>
          {#each heads as { title, end, wide, hidden, width }, at (at)}
            <th scope="col" class={{ end, wide }} style:width><span class={{ hidden }}>{title}</span></th>
          {/each}
        </tr>
      </thead>
      <tbody>
        {#each shown as item (key(item))}<tr class={{ chosen: chosen?.(item) }}>{@render row(item)}</tr>{/each}
      </tbody>
    </table>
  </div>
  <More bind:limit={added} shown={shown.length} all={rows.length} />
{:else if empty}
  <p class="dim">{empty}</p>
{/if}

<style>
  .scroll {
    position: relative;
    flex: none;
    margin-inline: calc(-1 * var(--inset, 0px));
    overflow-x: auto;
    outline-offset: -2px;
  }
  table {
    width: 100%;
    border-collapse: collapse;
  }
  tr > :global(*) {
    padding: 6px var(--space-2);
    font-weight: 400;
    text-align: left;
    vertical-align: baseline;
  }
  tr > :global(:first-child) {
    padding-left: var(--inset, 0);
  }
  tr > :global(:last-child) {
    padding-right: var(--inset, 0);
  }
  thead th {
    color: var(--text-dim);
    font-size: var(--text-s);
    font-weight: 500;
    white-space: nowrap;
  }
  tbody tr {
    border-top: 1px solid var(--line);
  }
  tbody tr:hover {
    background: var(--hover);
  }
  tbody tr.chosen {
    background: var(--accent-soft);
  }
  tbody tr > :global(th) {
    font-weight: 600;
  }
  tr > :global(.end) {
    font-variant-numeric: tabular-nums;
    text-align: right;
    white-space: nowrap;
  }
  @media (max-width: 720px) {
    .flows thead,
    tr > :global(.wide) {
      display: none;
    }
    .flows tr {
      display: flex;
      flex-wrap: wrap;
      align-items: baseline;
      gap: 2px var(--space-3);
      padding: 6px var(--inset, 0);
    }
    table.flows tr > :global(*) {
      padding: 0;
      overflow-wrap: anywhere;
    }
    .flows :global([data-label]::before) {
      content: attr(data-label) " ";
      color: var(--text-dim);
    }
  }
</style>
