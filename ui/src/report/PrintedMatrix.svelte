<!-- The whole matrix without scrolling. Columns that do not fit on the page continue in a further table. -->
<script lang="ts">
  import { lookOf, status } from "../lib/status.svelte";
  import { texts } from "../lib/texts";
  import { lunGroups, nodeGroups } from "../pages/cluster/alike";
  import { drawn, labelOf } from "../pages/cluster/cellText";

  const COLUMNS = 8;
  const all = { rows: [...status.rows.values()], columns: [...status.columns.values()] };
  const columns = nodeGroups(all.columns, all.rows, new Set(), all);
  const lines = lunGroups(all.rows, columns, all.rows.length);
  const tables = [...Map.groupBy(columns, (_, place) => Math.floor(place / COLUMNS)).values()];
</script>

{#each tables as groups}
  <table class="plain" aria-label={texts.cluster.matrix}>
    <thead>
      <tr>
        <th scope="col">{texts.cluster.lun}</th>
        {#each groups as group}<th scope="col">{group.calm ? group.title : group.names.join(", ")}</th>{/each}
      </tr>
    </thead>
    <tbody>
      {#each lines as alike}
        {const row = $derived(alike[0]!)}
        <tr>
          <th scope="row">
            {#if alike.length > 1}
              <details>
                <summary>{texts.report.more(row.name, alike.length - 1)}</summary>{alike.map(({ name }) => name).join(", ")}
              </details>
            {:else}{row.name === row.wwid ? "" : row.name} <code>{row.wwid}</code>{/if}
          </th>
          {#each groups as group}
            {const found = $derived(group.cell(row))}
            {#if found}
              {const { cell, nodes } = $derived(found)}
              <td
                style:color="var(--{lookOf(cell)})"
                style:background="var(--{lookOf(cell)}-soft, none)"
                title={cell.reason}
                aria-label={labelOf(cell, nodes.length, group)}
              >
                {drawn(cell, nodes.length, group)}
              </td>
            {:else}<td class="dim">–</td>{/if}
          {/each}
        </tr>
      {/each}
    </tbody>
  </table>
{/each}
<p class="dim">{texts.report.legend}</p>

<style>
  table {
    margin-bottom: var(--space-2);
  }
  th {
    overflow-wrap: anywhere;
  }
  @media screen {
    thead th + th {
      min-width: 10ch;
    }
  }
  table.plain :is(td, th + th) {
    padding-left: var(--space-2);
  }
  td {
    white-space: nowrap;
  }
</style>
