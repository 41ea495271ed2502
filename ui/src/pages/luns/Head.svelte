<!-- The name, state and identity of a LUN, with the buttons that grow and retire it. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import Section from "../../components/Section.svelte";
  import { bytes } from "../../lib/format";
  import { link } from "../../lib/route.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import { current } from "../configuration/current.svelte";
  import Jobs from "./Jobs.svelte";
  import State from "./State.svelte";

  let { wwid, children }: { wwid: string; children?: Snippet } = $props();
  const properties = $derived(current.lun(wwid));
  const head = $derived(status.rows.get(wwid)?.head);
  const name = $derived(status.nameOf(wwid, properties?.["alias"]));
</script>

<Section title={name}>
  {#snippet actions()}{#if head || properties}<Jobs {wwid} {name} />{/if}{/snippet}
  <p class="about">
    <span><State {wwid} /></span>
    {#if head}<span>{[bytes(head.size), head["array-label"] ?? head.array, head.transport].filter(Boolean).join(", ")}</span>{/if}
    {#each head?.storages ?? [] as storage (storage)}<a href={link(["storage", storage])}>{texts.storage.name} {storage}</a>{/each}
    <span class="mono">{wwid}</span>
  </p>
  {@render children?.()}
</Section>

<style>
  .about {
    display: flex;
    flex-wrap: wrap;
    gap: var(--space-1) var(--space-3);
    overflow-wrap: anywhere;
  }
</style>
