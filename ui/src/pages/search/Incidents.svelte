<!-- The incidents that an id, a component or the time of a line leads to. -->
<script lang="ts">
  import IncidentHarm from "../../components/IncidentHarm.svelte";
  import Notice from "../../components/Notice.svelte";
  import Section from "../../components/Section.svelte";
  import type { Schema } from "../../lib/api";
  import { exactly, headlineTimes, selection, withZone } from "../../lib/outages.svelte";
  import { link } from "../../lib/route.svelte";
  import { texts } from "../../lib/texts";

  let { answer }: { answer: Schema["NameMatches"] } = $props();
  const t = texts.search;
  const { logged, incidents = [], "history-trouble": trouble } = $derived(answer);
  const title = $derived(logged ? t.atLine(exactly(logged.time)) : answer.matches.length ? t.lastIncident : texts.history.incidents);
</script>

{#if logged || incidents.length || trouble}
  <Section {title}>
    {#each incidents as incident, number (number)}
      <div>
        <p>
          <a href={link(["history"], selection(incident))}>{incident.title}</a>
          <span class="dim number">{incident["incident-id"]} · {headlineTimes(incident, withZone)}</span>
        </p>
        {#if incident["remaining-title"]}<p>{texts.history.remaining(incident["remaining-title"])}</p>{/if}
        {#each incident["other-titles"].slice(0, 2) as other (other)}<p>{texts.history.also(other)}</p>{/each}
        <IncidentHarm {incident} />
      </div>
    {:else}
      {#if !trouble}<p>{t.noIncident}</p>{/if}
    {/each}
    {#if trouble}<Notice kind="warning">{t.unknownPast(trouble)}</Notice>{/if}
    {#if logged && answer.matches.length}<p class="dim">{t.presentBelow}</p>{/if}
  </Section>
{/if}
