<!-- The partitions, volumes, pools and file systems on a LUN, with the nodes that have each active. -->
<script lang="ts">
  import Section from "../../components/Section.svelte";
  import Table from "../../components/Table.svelte";
  import type { Schema } from "../../lib/api";
  import { bytes, range } from "../../lib/format";
  import { texts } from "../../lib/texts";

  let { objects, unknown }: { objects: Schema["ObjectOnLun"][]; unknown: string[] } = $props();
  const t = texts.detail.contents;
  const columns = [t.name, t.kind, { title: t.uuid, wide: true }, { title: t.size, end: true, wide: true }, t.state];
</script>

<Section title={t.title} about={t.about(range(unknown))}>
  <Table label={t.title} {columns} rows={objects} key={(item) => objects.indexOf(item)} limit={12} flows>
    {#snippet row(item)}
      <th scope="row">{item.name}</th>
      <td>{[t.kinds[item.kind] ?? item.kind, item["file-system"]].filter(Boolean).join(", ")}</td>
      <td class="wide dim">{item.uuid ?? ""}</td>
      <td class="wide end number">{item.size === null ? "" : bytes(item.size)}</td>
      <td>
        {#if item["has-problem"]}<b>{t.problem}</b>{/if}
        {item.text}
      </td>
    {/snippet}
  </Table>
</Section>
