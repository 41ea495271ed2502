<script lang="ts">
  let { title, count, index, columns }: { title: string; count: number; index: number; columns: number } = $props();
</script>

<tr class="title" aria-rowindex={index + 2}>
  <th scope="rowgroup"><span>{title}<span class="dim number">{count}</span></span></th>
  <td colspan={columns} aria-hidden="true"></td>
</tr>

<style>
  :is(th, td) {
    height: var(--row);
    padding: 0 var(--space-2);
    border-bottom: 1px solid var(--line);
    background: var(--page);
    line-height: 25px;
    white-space: nowrap;
  }
  th {
    position: sticky;
    left: 0;
    z-index: 1;
    padding-left: var(--space-4);
    font-weight: 600;
    text-align: left;
  }
  .dim {
    margin-left: 6px;
    font-weight: 400;
  }
</style>
