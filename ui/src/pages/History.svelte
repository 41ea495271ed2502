<!-- What broke in a time range, what it touched, and who was told. The address has the range, filters and selection. -->
<script lang="ts">
  import Answer from "../components/Answer.svelte";
  import Notice from "../components/Notice.svelte";
  import Page from "../components/Page.svelte";
  import Section from "../components/Section.svelte";
  import { get } from "../lib/api";
  import { faultsOf, followHistory, type Incident, keyOf, readIncident, readRange, when } from "../lib/outages.svelte";
  import { follow } from "../lib/question.svelte";
  import { route } from "../lib/route.svelte";
  import { status } from "../lib/status.svelte";
  import { texts } from "../lib/texts";
  import Changes from "./history/Changes.svelte";
  import Chart from "./history/Chart.svelte";
  import CopyReport from "./history/CopyReport.svelte";
  import Current from "./history/Current.svelte";
  import Events from "./history/Events.svelte";
  import Filters from "./history/Filters.svelte";
  import { address, asked, hasRange, selected } from "./history/model";
  import { focusOf, narrowed, overlap, withMargin } from "./history/range";
  import Selected from "./history/Selected.svelte";

  const t = texts.history;
  const query = $derived(asked(route.query));
  const wanted = $derived(selected(route.query));
  const answer = followHistory(() => query, readRange);
  const details = followHistory(() => wanted, readIncident);
  const { found: whole } = $derived(answer);
  const isRange = $derived(hasRange(route.query));
  const opened = $derived(details.found?.incidents[0]);
  /** The row of the selection. A filter can give its incident another main fault. */
  const chosen = $derived.by(() => {
    const keys = new Set(opened ? faultsOf(opened, details.found!).map(keyOf) : [`${wanted?.at}-${wanted?.id}`]);
    return whole?.incidents.find((incident) => faultsOf(incident, whole).some((fault) => keys.has(keyOf(fault))));
  });
  const latest = $derived(whole && !isRange ? focusOf(whole.incidents, chosen) : undefined);
  const focus = $derived(latest && withMargin(latest));
  const found = $derived(whole && focus ? narrowed(whole, focus) : whole);
  const outside = $derived(whole && focus && !query.until ? whole.incidents.filter((incident) => !overlap(incident, focus)) : []);
  const since = $derived(String(focus?.start ?? query.since));
  const until = $derived(String(focus?.end ?? query.until ?? ""));
  const unknown = $derived(Object.values(found?.unknown ?? {}));
  const tab = (range: string, title: string, current: boolean) => ({
    title,
    current,
    href: address({ range, since: "", until: "", ...(!range && { outage: "", id: "", at: "" }) }),
  });
  const links = $derived([
    tab("", t.latest, !isRange),
    ...Object.entries(t.ranges).map(([range, title]) => tab(range, title, isRange && query.since === range && !query.until)),
  ]);
  const count = (holds: (incident: Incident) => boolean) => found?.incidents.filter(holds).length ?? 0;
  let isOpen = $state(false);
  const changes = follow((query) => get("/cluster/multipath/history", { query }), {
    query: () => (isOpen && !query.guest ? { ...query, since, ...(until && { until }), incidents: true } : null),
    keeps: true,
  });

  function onclose() {
    document.querySelector<HTMLElement>("tr.chosen th button")?.focus();
    route.set({ outage: undefined, id: undefined, at: undefined });
  }
</script>

<Page title={t.page} tabs={{ label: t.range, links }}>
  {#if wanted && !opened && (details.found || details.why)}
    <Section title={details.why ? t.unread : t.notFound}>
      <p>{details.why || t.whyNotFound(wanted.id)}</p>
      <Current problems={status.problems.filter(({ id }) => id === wanted.id)} />
    </Section>
  {/if}
  <Filters {found} />
  <Answer of={answer} title={t.unread}>
    {#each unknown as text (text)}<Notice kind="warning">{text}</Notice>{/each}
    {#if found?.trouble}<Notice kind="warning">{found.trouble}</Notice>{/if}
    {#if found?.cut}
      <Notice kind="warning">
        {t.cut(when(found.cut))} <a href={address({ range: "", since: `${found.since}`, until: `${found.cut}` })}>{t.earlier}</a>
      </Notice>
    {/if}
    {#if found && !unknown.length}
      {const none = $derived(
        found.gaps.length || found["only-causes"].length || found.unseen.length || answer.doubt ? t.noneRecorded : t.calm,
      )}
      <Section
        title={t.incidents}
        about={found.incidents.length
          ? t.summary(
              found.incidents.length,
              count(({ severity }) => severity === "error"),
              count(({ end }) => end === null),
            )
          : none}
      >
        {#snippet actions()}
          {#if outside.length}<a href={address({ range: "7d" })}>
              {t.outside(outside.length, outside.filter(({ severity }) => severity === "error").length)}
            </a>{/if}
          {#if latest && !wanted}{#key `${latest.at}-${latest.id}`}<CopyReport incident={latest} />{/key}{/if}
        {/snippet}
        <Chart {found} {chosen} />
        {#if whole?.gaps.some(([, end]) => end > found.until)}<p class="dim">{t.laterGap}</p>{/if}
      </Section>
      <Events {found} />
      {#if !query.guest}
        <details class="card" bind:open={isOpen}>
          <summary>{t.single}</summary>
          {#if isOpen}
            <Answer of={changes} title={t.unread}>{#snippet children(found)}<Changes {found} />{/snippet}</Answer>
          {/if}
        </details>
      {/if}
    {/if}
  </Answer>
  {#snippet panel()}
    {#if opened && details.found}
      <Selected
        incident={opened}
        whole={details.found}
        answer={details}
        others={found?.incidents.filter((other) => other !== chosen) ?? []}
        {onclose}
      />
    {/if}
  {/snippet}
</Page>

<style>
  details {
    padding: var(--space-3) var(--gutter);
  }
  summary {
    font-weight: 600;
  }
</style>
