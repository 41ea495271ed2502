<!-- The I/O of a node at its own ports and at those of the arrays. -->
<script lang="ts">
  import Section from "../../components/Section.svelte";
  import Spark from "../../components/Spark.svelte";
  import Table from "../../components/Table.svelte";
  import { portName } from "../../lib/names";
  import { link } from "../../lib/route.svelte";
  import { texts } from "../../lib/texts";
  import { ALL_MEASURES, type Traffic } from "../../lib/traffic.svelte";

  let { node, traffic }: { node: string; traffic: Traffic } = $props();
  const t = texts.io;
  const ports = $derived(traffic.found?.ports ?? []);
  const among = $derived(ports.map(({ series }) => series));
  const why = $derived(traffic.why || Object.values(traffic.found?.silent ?? {})[0]);
</script>

{#if why || ports.length}
  <Section title={t.title}>
    {#if why}<p class="dim" title={why}>{t.silent(node)}</p>{/if}
    <Table label={t.title} columns={[t.port, ...Object.values(t.measures), t.pace, t.errors]} rows={ports} key={({ id }) => id} limit={12}>
      {#snippet row({ id, name, series, pace, errors })}
        <td><span class="dim">{id.startsWith("host-port:") ? t.sides.host : t.sides.array}</span> <a href={link(["fabric"], { part: id })}>{portName(id.replace(/^(host-port:[^/]*\/|array-port:)/, ""), name)}</a></td>
        {#each ALL_MEASURES as measure (measure)}<td><Spark {series} {measure} {among} /></td>{/each}
        <td class:bad={pace !== "even" && pace !== "not-measured"}>{t.paces[pace]}</td>
        <td>{t.growth(errors)}</td>
      {/snippet}
    </Table>
  </Section>
{/if}

<style>
  td {
    white-space: nowrap;
  }
  .bad {
    color: var(--degraded);
    font-weight: 600;
  }
</style>
