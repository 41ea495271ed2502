<!-- The I/O through the selected parts. -->
<script lang="ts">
  import Answer from "../../components/Answer.svelte";
  import Facts from "../../components/Facts.svelte";
  import PortCharts from "../../components/io/PortCharts.svelte";
  import Section from "../../components/Section.svelte";
  import { range } from "../../lib/format";
  import { texts } from "../../lib/texts";
  import { ALL_MEASURES, MEASURES, followTraffic } from "../../lib/traffic.svelte";

  let { chosen }: { chosen: string[] } = $props();
  const t = texts.io;
  const traffic = followTraffic(() => ({ component: chosen }));
  const { found } = $derived(traffic);
  const port = $derived(found?.ports.find(({ id }) => id === chosen.join()));
  const silent = $derived(Object.keys(found?.silent ?? {}));
</script>

<Section title={t.title} level={3}>
  <PortCharts components={chosen} />
  <Answer of={traffic} title={t.unread}>
    {#if found?.series.length}
      {const rates = $derived(found.series.at(-1))}
      <b>{t.current}</b>
      <Facts>
        {#each ALL_MEASURES as measure (measure)}
          <dt>{t.measures[measure]}</dt>
          <dd class="number">{t.value(measure, rates && MEASURES[measure](rates))}</dd>
        {/each}
        {#if port}
          <dt>{t.pace}</dt>
          <dd>{t.paces[port.pace]}</dd>
          <dt>{t.errors}</dt>
          <dd>{t.growth(port.errors)}</dd>
        {/if}
      </Facts>
    {/if}
    {#if silent.length}<p class="dim">{t.silent(range(silent))}</p>{/if}
  </Answer>
</Section>
