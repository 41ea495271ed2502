<!-- The I/O of a node at its own ports and at those of the arrays. -->
<script lang="ts">
  import Spark from "../../components/Spark.svelte";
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

{#if why}<p class="dim" title={why}>{t.silent(node)}</p>{/if}
{#if ports.length}
  <div>
    <table>
      <caption>{t.title}</caption>
      <thead>
        <tr>{#each [t.port, ...Object.values(t.measures), t.pace, t.errors] as head (head)}<th class="dim">{head}</th>{/each}</tr>
      </thead>
      <tbody>
        {#each ports as { id, name, series, pace, errors } (id)}
          <tr>
            <td><a href={link(["fabric"], { part: id })}>{portName(id, name)}</a></td>
            {#each ALL_MEASURES as measure (measure)}<td><Spark {series} {measure} {among} /></td>{/each}
            <td class:bad={pace !== "even" && pace !== "not-measured"}>{t.paces[pace]}</td>
            <td>{t.growth(errors)}</td>
          </tr>
        {/each}
      </tbody>
    </table>
  </div>
{/if}

<style>
  div {
    margin-top: var(--space-3);
    overflow-x: auto;
  }
  caption {
    font-weight: 600;
    text-align: left;
  }
  th,
  td {
    padding: 3px var(--space-3) 3px 0;
    font-weight: 400;
    text-align: left;
    white-space: nowrap;
  }
  .bad {
    color: var(--degraded);
    font-weight: 600;
  }
</style>
