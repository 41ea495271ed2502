<!-- The LUNs of the selected array. -->
<script lang="ts">
  import Answer from "../../components/Answer.svelte";
  import Inventory from "../../components/Inventory.svelte";
  import { get } from "../../lib/api";
  import { follow } from "../../lib/question.svelte";
  import { texts } from "../../lib/texts";

  let { id }: { id: string } = $props();
  const question = follow((name: string, signal) => get("/cluster/multipath/lookup", { query: { name }, signal }), {
    query: () => id,
    every: 15_000,
  });
</script>

<Answer of={question} title={texts.inventory.unread}>
  {#snippet children({ matches: [match] })}
    {#if match?.inventory}
      <Inventory inventory={match.inventory} />
      {#each match.notes as note (note)}<p class="dim">{note}</p>{/each}
    {/if}
  {/snippet}
</Answer>
