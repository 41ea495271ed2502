<!-- Who acknowledged, muted or decommissioned an incident, and why. -->
<script lang="ts">
  import { type Incident, when } from "../../lib/outages.svelte";
  import { texts } from "../../lib/texts";

  let { incident }: { incident: Incident } = $props();
</script>

{#each incident.actions ?? [] as { action, author, reason, time }, place (place)}
  <p>{texts.history.acted(action, author, reason)} <span class="dim number">{when(time)}</span></p>
{/each}

<style>
  p {
    overflow-wrap: anywhere;
  }
  span {
    white-space: nowrap;
  }
</style>
