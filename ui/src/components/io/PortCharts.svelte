<!-- The charts of the ports of some components. -->
<script lang="ts">
  import { when } from "../../lib/outages.svelte";
  import { texts } from "../../lib/texts";
  import { followIoHistory, labeled, sideOf } from "../../lib/traffic.svelte";
  import Choice from "../Choice.svelte";
  import Charts from "./Charts.svelte";
  import { MOST_LINES, timesOf } from "./lines";
  import { lastOutage, portLines, portMarks, valueAt } from "./ports";

  let { components }: { components: string[] } = $props();
  const t = texts.io;
  let span = $state("hour");
  let picked = $state("");

  const ids = $derived(components.join("|"));
  const history = followIoHistory(() => ({ component: components, span }));
  const { found } = $derived(history);
  const isOnePort = $derived(/^(host|array)-port:[^|]*$/.test(ids));
  const isOneNode = $derived(/^(node|host-port):[^|]*$/.test(ids));
  const ports = $derived(labeled(found?.ports ?? [], !isOneNode).filter(({ id }) => !isOnePort || id === ids));
  const sides = $derived(/^(array|controller)/.test(ids) ? (["array", "host"] as const) : (["host", "array"] as const));
  const options = $derived([
    ...sides.filter((side) => ports.some(({ id }) => sideOf(id) === side)).map((side): [string, string] => [side, t.groups[side]]),
    ...ports.map(({ id, label }): [string, string] => [id, label]),
  ]);
  const shown = $derived((options.find(([value]) => value === picked) ?? options[0])?.[0] ?? "");
  const matching = $derived(ports.filter(({ id }) => id === shown || sideOf(id) === shown));
  const drawn = $derived(matching.slice(0, MOST_LINES));
  const times = $derived(found ? timesOf(found, drawn[0]?.series.length ?? 0) : []);
  const marks = $derived(portMarks(matching, isOnePort || matching[0]?.id === shown));
</script>

<Charts bind:span {history} {times} linesOf={(measure) => portLines(drawn, measure)} {marks}>
  {#snippet choices()}
    {#if ports.length > 1}<Choice label={t.shown} value={shown} {options} onchoose={(value) => (picked = value)} />{/if}
  {/snippet}
  {#each drawn as port (port.id)}
    {const outage = $derived(lastOutage(port))}
    {#if outage}
      <p>
        {t.outage(port.label, outage.first ? when(times[outage.first]!) : null)}
        {#if outage.before >= 0}{t.latencyBefore(t.value("latency", valueAt(port, "latency", outage.before)))}{/if}
      </p>
    {/if}
  {/each}
</Charts>
{#if matching.length > drawn.length}<p class="dim">{t.somePorts(drawn.length, matching.length)}</p>{/if}
