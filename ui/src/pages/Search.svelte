<!-- The objects with a name, on each node that has one. -->
<script lang="ts">
  import Answer from "../components/Answer.svelte";
  import Button from "../components/Button.svelte";
  import Commands from "../components/Commands.svelte";
  import Notice from "../components/Notice.svelte";
  import Page from "../components/Page.svelte";
  import { route } from "../lib/route.svelte";
  import { texts } from "../lib/texts";
  import Incidents from "./search/Incidents.svelte";
  import { lookup } from "./search/lookup";
  import Match from "./search/Match.svelte";

  const t = texts.search;
  const name = $derived(route.query.get("name") ?? "");
  const { found, asking, asOf } = $derived(lookup);
  lookup.follow();
</script>

<Page title={t.title} about={name || t.about}>
  {#snippet actions()}
    {#if name}<Button onclick={lookup.ask}>{t.refresh}</Button>{/if}
  {/snippet}
  <p role="status" class="dim">
    {#if asking}{t.searching}{:else if found}{t.count(found.matches.length || (found.incidents?.length ?? 0), Boolean(found.more))}, {asOf}{/if}
  </p>
  {#if name}<Answer of={lookup} title={t.unread}>
      {#snippet children(answer)}
        {#each Object.entries(answer.silent) as [node, reason] (node)}
          <Notice kind="warning" title={t.silent(node)}><Commands text={reason} /></Notice>
        {/each}
        {#if answer.unasked.length}<Notice kind="warning">{t.unasked(answer.unasked.length, answer.asked)}</Notice>{/if}
        {#if answer.storage && !(lookup.doubt && answer.storage.plugin === "OK")}
          {const { plugin, text } = $derived(answer.storage)}
          <Notice kind={plugin === "OK" ? "info" : plugin === "CRITICAL" ? "error" : "warning"}>{text}</Notice>
        {/if}
        {#if answer.logged}<Incidents {answer} />{/if}
        {#each answer.matches as match, at (at)}<Match {match} />{:else}{#if !answer.incidents?.length}<p>{t.about}</p>{/if}{/each}
        {#if !answer.logged}<Incidents {answer} />{/if}
      {/snippet}
    </Answer>{/if}
</Page>
