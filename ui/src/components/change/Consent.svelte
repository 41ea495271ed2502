<!-- The line beside the buttons of a change: what it waits for, the override of its refusal, or its question. -->
<script lang="ts" generics="T">
  import type { Change } from "../../lib/change.svelte";
  import { texts } from "../../lib/texts";

  let { change, isBusy, isRefused }: { change: Change<T>; isBusy: boolean; isRefused: boolean } = $props();
  const t = texts.change;
  const { phase, plan, isPending } = $derived(change);
</script>

<div role="status">
  {#if isBusy}
    <span class="dim">{isPending ? t.goesOn : t.asking}</span>
  {:else if isRefused}
    <label><input type="checkbox" bind:checked={change.force} /> {plan?.dangers.length ? t.force : t.forceUnchecked}</label>
  {:else if phase !== "saved" && plan?.question}
    <strong>{plan.question}</strong>
  {/if}
</div>

<style>
  div {
    flex: 1 1 18rem;
    overflow-wrap: anywhere;
  }
</style>
