<!-- The I/O through the selected parts. -->
<script lang="ts">
  import Spark from "../../components/Spark.svelte";
  import { range } from "../../lib/format";
  import { texts } from "../../lib/texts";
  import { ALL_MEASURES, Traffic } from "../../lib/traffic.svelte";

  let { chosen }: { chosen: string[] } = $props();
  const t = texts.io;
  /** A text, so that a new list of the same parts does not query the nodes again. */
  const ids = $derived(chosen.join("|"));
  const traffic = new Traffic(() => ({ component: ids.split("|") }));
  const { found, why } = $derived(traffic);
  const port = $derived(found?.ports.find(({ id }) => id === ids));
  const silent = $derived(Object.keys(found?.silent ?? {}));
</script>

<section aria-live="off" aria-label={t.title}>
  <h3>{t.title}</h3>
  {#if why}<p class="dim">{why}</p>{/if}
  {#if found?.series.length}
    <dl>
      {#each ALL_MEASURES as measure (measure)}
        <dt class="dim">{t.measures[measure]}</dt>
        <dd><Spark series={found.series} {measure} /></dd>
      {/each}
      {#if port}
        <dt class="dim">{t.pace}</dt>
        <dd>{t.paces[port.pace]}</dd>
        <dt class="dim">{t.errors}</dt>
        <dd>{t.growth(port.errors)}</dd>
      {/if}
    </dl>
  {/if}
  {#if silent.length}<p class="dim">{t.silent(range(silent))}</p>{/if}
</section>

<style>
  section {
    margin-top: var(--space-3);
    padding-top: var(--space-2);
    border-top: 1px solid var(--line);
  }
  dl {
    display: grid;
    grid-template-columns: max-content 1fr;
    gap: var(--space-1) var(--space-3);
    margin-top: var(--space-1);
  }
</style>
