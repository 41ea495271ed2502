<!-- When each route first got an alert about the faults of an incident, and which routes missed one. -->
<script lang="ts">
  import { day, type Outage, type Outages, second, when } from "../../lib/outages.svelte";
  import { texts } from "../../lib/texts";

  let { faults, deliveries }: { faults: Outage[]; deliveries: Outages["deliveries"] } = $props();
  const t = texts.history;
  const main = $derived(faults[0]!);
  const messages = $derived(
    faults
      .flatMap((fault) => fault.deliveries)
      .map((place) => deliveries[place]!)
      .filter(({ event }) => event !== "end"),
  );
  const inOrder = $derived(
    messages.toSorted((one, other) => Number(other.outcome === "sent") - Number(one.outcome === "sent") || one.time - other.time),
  );
  const firsts = $derived([...Map.groupBy(inOrder, ({ outcome, route }) => `${outcome} ${route}`).values()].map(([first]) => first!));
  const reason = $derived(messages.length ? null : main["no-alert-reason"]);
</script>

{#each firsts as { outcome, route, time }, place (place)}
  <p class={{ error: outcome !== "sent" }}>
    {t.told[outcome]}: {route}
    {#if outcome === "sent"}<span class="dim number">{day(time) === day(main.start) ? second(time) : when(time)}</span>{/if}
  </p>
{:else}
  <p class="dim">{t.told[main.told]}</p>
{/each}
{#if reason}<p class="dim">{t.noAlert[reason].label}</p>{/if}

<style>
  p {
    overflow-wrap: anywhere;
  }
  span {
    white-space: nowrap;
  }
  .error {
    color: var(--failed);
  }
</style>
