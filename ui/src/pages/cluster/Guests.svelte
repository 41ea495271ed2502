<!-- The guests that the search finds. The matrix below shows their LUNs. -->
<script lang="ts">
  import Answer from "../../components/Answer.svelte";
  import Notice from "../../components/Notice.svelte";
  import { get, type Schema } from "../../lib/api";
  import { follow } from "../../lib/question.svelte";
  import { guestLink, link } from "../../lib/route.svelte";
  import { texts } from "../../lib/texts";
  import GuestTitle from "../guests/GuestTitle.svelte";

  let { text, onfound }: { text: string; onfound: (guests: Schema["GuestStatus"][]) => void } = $props();

  const t = texts.cluster;
  const name = $derived(text.trim());
  const question = follow(
    async (asked: string) => ({ asked, ...(await get("/cluster/multipath/guests", { query: { name: asked, partly: true } })) }),
    { query: () => name || null, keeps: true },
  );
  const found = $derived(question.found?.asked === name ? question.found : null);

  $effect(() => onfound(found?.guests ?? []));
</script>

{#if name && question.why}
  <section><Notice kind="warning" title={t.guestsUnread} why={question.why} /></section>
{/if}
{#if found?.guests.length}
  <section aria-label={t.guests}>
    <Answer of={question}>
      {#if found.guests.length === 1}
        {const guest = $derived(found.guests[0]!)}
        <p><GuestTitle {guest} /> <a href={guestLink(guest)}>{texts.load.show}</a></p>
        {#each guest.problems as problem (problem.id)}<p>{problem.title}</p>{/each}
        <p class="dim">{[...guest.unknown, ...(question.doubt ? [] : guest.elsewhere)].join(" ")}</p>
      {:else}
        <p><a href={link(["guests"], { text: name })}>{texts.guests.showMatching}</a></p>
      {/if}
      {#if found.more}<p class="dim">{t.moreGuests(found.more)}</p>{/if}
    </Answer>
  </section>
{/if}

<style>
  section {
    padding: var(--space-2) var(--space-4);
    overflow-wrap: anywhere;
  }
</style>
