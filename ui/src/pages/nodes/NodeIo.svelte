<!-- The past and current I/O of a node at its own ports and at those of the arrays. -->
<script lang="ts">
  import Answer from "../../components/Answer.svelte";
  import PortCharts from "../../components/io/PortCharts.svelte";
  import Section from "../../components/Section.svelte";
  import Table from "../../components/Table.svelte";
  import { link } from "../../lib/route.svelte";
  import { texts } from "../../lib/texts";
  import { ALL_MEASURES, labeled, MEASURES, sideOf, type Traffic } from "../../lib/traffic.svelte";

  let { node, traffic }: { node: string; traffic: Traffic } = $props();
  const t = texts.io;
  const ports = $derived(labeled(traffic.found?.ports ?? []));
  const hasErrors = $derived(ports.some(({ errors }) => Object.values(errors).some(Boolean)));
  const columns = $derived([
    t.port,
    ...ALL_MEASURES.map((measure) => ({ title: t.measures[measure], end: true })),
    t.pace,
    ...(hasErrors ? [t.errors] : []),
  ]);
  const why = $derived(traffic.why || Object.values(traffic.found?.silent ?? {})[0]);
</script>

<Section title={t.title}>
  <PortCharts components={[`node:${node}`]} />
  {#if why}<p class="dim" title={why}>{t.silent(node)}</p>{/if}
  <Answer of={traffic}>
    {#if ports.length}<h3>{t.current}</h3>{/if}
    <Table label={t.current} {columns} rows={ports} key={({ id }) => id} limit={12}>
      {#snippet row(port)}
        {const rates = $derived(port.series.at(-1))}
        <td class="port">
          <span class="dim">{t.sides[sideOf(port.id)]}</span> <a href={link(["fabric"], { part: port.id })}>{port.label}</a>
        </td>
        {#each ALL_MEASURES as measure (measure)}<td class="end">{t.value(measure, rates && MEASURES[measure](rates))}</td>{/each}
        <td class={{ bad: port.pace !== "even" && port.pace !== "not-measured" }}>{t.paces[port.pace]}</td>
        {#if hasErrors}<td>{t.growth(port.errors)}</td>{/if}
      {/snippet}
    </Table>
  </Answer>
</Section>

<style>
  h3 {
    margin-top: var(--space-2);
  }
  .port {
    min-width: 11rem;
    overflow-wrap: anywhere;
  }
  .bad {
    color: var(--degraded);
    font-weight: 600;
  }
</style>
