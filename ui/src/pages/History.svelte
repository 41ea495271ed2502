<!-- What broke in a time range, what it touched, and who was told. The address has the range, filters and selection. -->
<script lang="ts">
  import Notice from "../components/Notice.svelte";
  import Page from "../components/Page.svelte";
  import Section from "../components/Section.svelte";
  import { get } from "../lib/api";
  import { follow, keyOf, type Outage, when } from "../lib/outages.svelte";
  import { route } from "../lib/route.svelte";
  import { texts } from "../lib/texts";
  import Changes from "./history/Changes.svelte";
  import Chart from "./history/Chart.svelte";
  import Events from "./history/Events.svelte";
  import Filters from "./history/Filters.svelte";
  import { address, asked } from "./history/model";
  import Selected from "./history/Selected.svelte";

  const t = texts.history;
  const query = $derived(asked(route.query));
  const answer = follow(() => query);
  const { found, why } = $derived(answer);
  const unknown = $derived(Object.values(found?.unknown ?? {}));
  const chosen = $derived(found?.outages.find((outage) => keyOf(outage) === route.query.get("outage")));
  const links = $derived(Object.entries(t.ranges).map(([range, title]) => ({ title, href: address({ range, since: "", until: "" }), current: query.since === range && !query.until })));
  const count = (holds: (outage: Outage) => boolean) => found?.outages.filter(holds).length ?? 0;
  let isOpen = $state(false);

  function onclose() {
    document.querySelector<HTMLElement>("tr.chosen th button")?.focus();
    route.set({ outage: undefined });
  }
</script>

<Page title={t.page} tabs={{ label: t.range, links }}>
  <Filters {found} />
  {#if why}<Notice kind="error" title={t.unread}>{why}</Notice>{/if}
  {#each unknown as text (text)}<Notice kind="warning">{text}</Notice>{/each}
  {#if found?.trouble}<Notice kind="warning">{found.trouble}</Notice>{/if}
  {#if found?.cut}
    <Notice kind="warning">{t.cut(when(found.cut))} <a href={address({ range: "", since: `${found.since}`, until: `${found.cut}` })}>{t.earlier}</a></Notice>
  {/if}
  {#if found && !unknown.length}
    {@const none = found.gaps.length || found["only-causes"].length || found.unseen.length ? t.noneRecorded : t.calm}
    <Section title={t.outages} about={found.outages.length ? t.summary(found.outages.length, count(({ severity }) => severity === "error"), count(({ end }) => end === null)) : none}>
      <Chart {found} {chosen} />
    </Section>
    <Events {found} />
    {#if !query.guest}
      <details class="card" bind:open={isOpen}>
        <summary>{t.single}</summary>
        {#if isOpen}
          {#await get("/cluster/multipath/history", { query: { ...query, incidents: true } })}
            <p class="dim">{texts.loading}</p>
          {:then changes}
            <Changes found={changes} />
          {:catch error}
            <Notice kind="error" title={t.unread}>{error.message}</Notice>
          {/await}
        {/if}
      </details>
    {/if}
  {:else if !found && !why}
    <p class="dim">{texts.loading}</p>
  {/if}
  {#snippet panel()}
    {#if found && chosen}{#key keyOf(chosen)}<Selected around={found} {chosen} {onclose} />{/key}{/if}
  {/snippet}
</Page>

<style>
  details {
    padding: var(--space-3) var(--gutter);
  }
  summary {
    cursor: pointer;
    font-weight: 600;
  }
</style>
