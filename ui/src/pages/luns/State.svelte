<!-- The state of a LUN in the cluster, with its flags. -->
<script lang="ts">
  import LunState from "../../components/LunState.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";

  let { wwid }: { wwid: string } = $props();
  const row = $derived(status.rows.get(wwid));
</script>

{#if row}
  <LunState {row} />
  {#if row.head["cluster-state"] === "optimal" && !row.errors.length}{[...row.flags.keys()].map(texts.cluster.flagText).join(", ")}{/if}
{:else}
  <span class="dim">{texts.configuration.luns.unseen}</span>
{/if}
