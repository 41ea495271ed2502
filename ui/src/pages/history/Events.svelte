<!-- The alerts, maintenance windows and changes of the configuration in the range. -->
<script lang="ts">
  import Section from "../../components/Section.svelte";
  import Table from "../../components/Table.svelte";
  import { type Outages, when } from "../../lib/outages.svelte";
  import { texts } from "../../lib/texts";
  import { happenings } from "./model";

  let { found }: { found: Outages } = $props();
  const t = texts.history;
  const rows = $derived(happenings(found).map((row, at) => ({ ...row, at })));
  const gap = $derived(found["delivery-gaps"].at(-1));
  const columns = t.eventColumns.map((title, at) => ({ title, wide: at === 1, ...(at < 2 && { width: "8rem" }) }));
</script>

<Section title={t.events} about={gap && t.deliveryGap(when(gap[1]))}>
  <Table label={t.events} {columns} {rows} key={({ at }) => at} limit={10} empty={t.noEvents}>
    {#snippet row({ start, kind, text, outcome, isBad })}
      <td class="dim number">{when(start)}</td>
      <td class="wide">{t.kinds[kind]}</td>
      <td>{text}</td>
      <td class={{ isBad }}>{outcome}</td>
    {/snippet}
  </Table>
</Section>

<style>
  .isBad {
    color: var(--failed);
  }
</style>
