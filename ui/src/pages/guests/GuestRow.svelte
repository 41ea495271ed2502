<!-- The cells of one guest. -->
<script lang="ts">
  import Glyph from "../../components/Glyph.svelte";
  import StateWord from "../../components/StateWord.svelte";
  import type { Schema } from "../../lib/api";
  import { exactly } from "../../lib/outages.svelte";
  import { guestLink, link, lunLink } from "../../lib/route.svelte";
  import { NAMED, texts } from "../../lib/texts";

  let { guest, withNode }: { guest: Schema["GuestRow"]; withNode: boolean } = $props();
  const t = texts.guests;
  const luns = $derived(Object.entries(guest.luns));
</script>

<th scope="row">
  <a href={guestLink(guest)}>{guest.name}</a>
  {#if guest["run-state"] === "paused" || guest["run-state"] === "dead-disk"}
    <span class="signed"><Glyph state="failed" />{t.stuck[guest["run-state"]]}</span>
  {:else if guest.state !== "running"}
    <span class="dim">{t.states[guest.state]}</span>
  {:else if guest["run-state"] === "unknown" && guest["last-error"]}
    <span class="dim">{t.notKnownToRun}</span>
  {/if}
</th>
{#if withNode}<td><a href={link(["nodes", guest.node])}>{guest.node}</a></td>{/if}
<td class="wide">
  {#each luns.slice(0, NAMED) as [lun, label], at (lun)}{at ? ", " : ""}<a href={lunLink(lun, guest.node)}>{label}</a>{/each}{texts.andMore(
    luns.length,
  )}
</td>
<td>
  <div class="paths">
    {#if guest.health}<StateWord state={guest.health} />{:else}<span class="dim">{t.noLun}</span>{/if}
    {#if guest["paths-total"] !== null}<span class="number">{guest["paths-active"]}/{guest["paths-total"]}</span>{/if}
    {#if guest["size-zero"]}<span class="signed"><Glyph state="degraded" />{t.sizeZero}</span>{/if}
    {#if guest.io}<span class="signed"><Glyph state="failed" />{t.io[guest.io]}</span>{/if}
  </div>
</td>
<td>
  {#if guest.io === "failing"}
    <span class="signed"><Glyph state="failed" />{t.now}</span>
  {:else}
    {#if guest["last-error"]}
      <span class="signed">
        {#if guest.errors === "open"}<Glyph state="failed" />{/if}{exactly(guest["last-error"])}
      </span>
    {/if}
    <span class="dim">{guest["may-be-ongoing"] ? t.mayBeOngoing : t.errors[guest.errors]}</span>
  {/if}
</td>

<style>
  .dim {
    font-weight: 400;
  }
  .paths {
    display: flex;
    flex-wrap: wrap;
    gap: 0 var(--space-2);
  }
</style>
