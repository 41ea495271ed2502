<!-- One fault of an incident: its times, all its harm, its log, and who was notified. -->
<script lang="ts">
  import Facts from "../../components/Facts.svelte";
  import LogEvents from "../../components/LogEvents.svelte";
  import Section from "../../components/Section.svelte";
  import { range } from "../../lib/format";
  import { exactly, type Incident, isInOutages, length, type Outage, type Outages } from "../../lib/outages.svelte";
  import { texts } from "../../lib/texts";
  import Harm from "./Harm.svelte";
  import { ending } from "./model";

  let { fault, incident, found }: { fault: Outage; incident: Incident; found: Outages } = $props();
  const t = texts.history;
  const { start, end, harm, "no-alert-reason": reason, "alert-delay": delay } = $derived(fault);
</script>

<Section title={fault.title} level={3}>
  <Facts
    facts={[
      [t.facts.start, exactly(start)],
      ending(fault),
      [t.facts.length, length(start, end, fault.skipped)],
      [t.facts.nodes, range(fault.nodes)],
    ]}
  />
  {#each harm ?? [] as part (part.kind)}<Harm harm={part} names={found.names} isListed={isInOutages(part, incident)} />{:else}<p
      class="dim"
    >
      {t.harm}: {harm ? t.harmless : t.notRecorded}
    </p>{/each}
  {#if fault["guests-unknown"].length}
    <p class="dim">{t.guestsUnknown(range(fault["guests-unknown"]))}</p>
  {:else if harm?.length && !harm.some(({ guests }) => guests.length)}
    <p class="dim">{t.noGuest}</p>
  {/if}
  {#if fault.events?.length}<h4>{texts.log.title}</h4>
    <LogEvents events={fault.events} />{/if}
  <h4>{t.columns.told}</h4>
  {#if fault.told === "none"}<p>{t.untold(reason ? t.noAlert[reason].reason : "")}</p>{:else if fault.told === "not-recorded"}<p
      class="dim"
    >
      {t.notRecorded}
    </p>{/if}
  {#if delay && (reason === "short" || reason === "not-due")}<p class="dim">{t.alertDelay(length(start, start + delay))}</p>{/if}
  {#each fault.deliveries.map((at) => found.deliveries[at]!) as sent, number (number)}
    <div>
      <p class="pair">
        <strong class={{ bad: sent.outcome !== "sent" }}>{t.told[sent.outcome]}: {t.route(sent.route, sent.targets)}</strong><span
          class="dim number"
        >
          {exactly(sent.time)}
        </span>
      </p>
      <p class="dim">{sent.subject}</p>
      {#if sent.error && sent.outcome !== "sent"}<p class="bad">{sent.error}</p>{/if}
    </div>
  {/each}
</Section>

<style>
  h4 {
    margin: 0;
    color: var(--text-dim);
    font: inherit;
  }
  .pair {
    display: flex;
    justify-content: space-between;
    gap: var(--space-3);
  }
  span {
    flex: none;
  }
  .bad {
    color: var(--failed);
  }
</style>
