<!-- What an incident did: each kind of harm with its duration, its nodes and its guests. -->
<script lang="ts">
  import { guestsOf, harmText, type Incident } from "../lib/outages.svelte";
  import { texts } from "../lib/texts";

  let { incident }: { incident: Incident } = $props();
  const t = texts.history;
  const NAMED = 2;
</script>

{#each incident.harm as harm (harm.kind)}
  <p>
    <b class={{ error: incident.severity === "error" && harm.severity === "error" }}>{harmText(harm)}</b>
    <span class="dim">{t.guests(guestsOf(harm).slice(0, NAMED), harm["guest-count"])}</span>
  </p>
  {#if harm["lun-count"]}<p class="dim">{t.lunNames((harm["lun-names"] ?? []).slice(0, NAMED), harm["lun-count"])}</p>{/if}
{:else}
  <p class="dim">{incident["is-incomplete"] ? t.notRecorded : t.harmless}</p>
{/each}
{#if incident["other-guests"]}<p class="dim">{t.others(incident["other-guests"])}</p>{/if}
{#if incident.harm.length && incident["is-incomplete"]}<p class="dim">{t.partly}</p>{/if}

<style>
  p {
    overflow-wrap: anywhere;
  }
  b {
    display: block;
  }
  b::first-letter {
    text-transform: uppercase;
  }
  .error {
    color: var(--failed);
  }
</style>
