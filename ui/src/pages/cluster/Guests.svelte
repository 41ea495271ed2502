<!-- The guests that the search finds. The matrix below shows their LUNs. -->
<script lang="ts">
  import { onDestroy, untrack } from "svelte";
  import Notice from "../../components/Notice.svelte";
  import { get, type Schema } from "../../lib/api";
  import { feed } from "../../lib/feed.svelte";
  import { Question } from "../../lib/question.svelte";
  import { guestLink, link } from "../../lib/route.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import GuestTitle from "../guests/GuestTitle.svelte";

  let { text, onfound }: { text: string; onfound: (guests: Schema["GuestStatus"][]) => void } = $props();

  /** No event reports that a guest has moved. */
  const AGAIN_MS = 10_000;
  const t = texts.cluster;
  const name = $derived(text.trim());
  const question = new Question(async () => {
    const asked = name;
    return { asked, ...(await get("/cluster/multipath/guests", { query: { name: asked, partly: true } })) };
  });
  const found = $derived(question.found?.asked === name && !question.why ? question.found : null);

  $effect(() => {
    if (!name) return;
    void [status.problems, feed.state];
    untrack(() => void question.renew());
    const timer = setInterval(question.renew, AGAIN_MS);
    return () => clearInterval(timer);
  });
  $effect(() => onfound(found?.guests ?? []));
  onDestroy(question.stop);
</script>

{#if name && question.why}
  <section><Notice kind="warning" title={t.guestsUnread}>{question.why}</Notice></section>
{:else if found?.guests.length}
  <section aria-label={t.guests}>
    {#if found.guests.length === 1}
      {@const guest = found.guests[0]!}
      <p><GuestTitle {guest} /> <a href={guestLink(guest)}>{texts.load.show}</a></p>
      {#each guest.problems as problem (problem.id)}<p>{problem.title}</p>{/each}
      <p class="dim">{[...guest.unknown, ...guest.elsewhere].join(" ")}</p>
    {:else}
      <p><a href={link(["guests"], { text: name })}>{texts.guests.showMatching}</a></p>
    {/if}
    {#if found.more}<p class="dim">{t.moreGuests(found.more)}</p>{/if}
  </section>
{/if}

<style>
  section {
    padding: var(--space-2) var(--space-4);
    overflow-wrap: anywhere;
  }
  p {
    margin: 0;
  }
</style>
