<!-- One LUN: its state, problems, users and paths, then its I/O, its past and its settings. The address can choose a node. -->
<script lang="ts">
  import Answer from "../../components/Answer.svelte";
  import NameButton from "../../components/change/NameButton.svelte";
  import History from "../../components/History.svelte";
  import Notice from "../../components/Notice.svelte";
  import Page from "../../components/Page.svelte";
  import PathGroups from "../../components/PathGroups.svelte";
  import LiveList from "../../components/problems/LiveList.svelte";
  import Section from "../../components/Section.svelte";
  import { get } from "../../lib/api";
  import { follow } from "../../lib/question.svelte";
  import { link, route } from "../../lib/route.svelte";
  import { session } from "../../lib/session.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import { current } from "../configuration/current.svelte";
  import Contents from "./Contents.svelte";
  import Jobs from "./Jobs.svelte";
  import Paths from "./Paths.svelte";
  import Performance from "./Performance.svelte";
  import { placesOf } from "./places";
  import Settings from "./Settings.svelte";
  import Summary from "./Summary.svelte";

  let { wwid }: { wwid: string } = $props();

  const t = texts.detail;
  const row = $derived(status.rows.get(wwid));
  const properties = $derived(current.lun(wwid));
  const name = $derived(status.nameOf(wwid, properties?.["alias"]));
  const places = $derived(row ? placesOf(row) : []);
  const chosen = $derived(status.columns.get(route.query.get("node") ?? "")?.node);
  const node = $derived(chosen ?? places[0]?.node);
  const cell = $derived(places.find((place) => place.node === node)?.cell);
  const question = follow((name: string) => get("/cluster/multipath/lun", { query: { name } }), {
    query: () => (row ? wwid : null),
    state: () => [row?.head, row?.cells, status.problems, status.warnings],
    // a queue counts down
    every: (): number => (question.found?.nodes.some(({ hold }) => hold?.seconds) ? 3000 : 10_000),
  });
  const found = $derived(question.fresh);
  const paths = follow((path, signal) => get("/nodes/{node}/disks/multipath/{wwid}", { path, signal }), {
    query: () => (node && cell && cell["paths-total"] !== null ? { node, wwid } : null),
    state: () => [row?.cells[node ?? ""], status.columns.get(node ?? "")?.head],
    every: 30_000,
  });
  let settings = $state<HTMLElement>();
  let isSeen = $state(false);
  const isAnswered = $derived(Boolean(question.found || question.why));

  /** The effective settings query every node, so they wait until the page has its height and they scroll into view. */
  $effect(() => {
    if (!settings || isSeen || !isAnswered) return;
    const observer = new IntersectionObserver((entries) => (isSeen ||= entries.some(({ isIntersecting }) => isIntersecting)));
    observer.observe(settings);
    return () => observer.disconnect();
  });

  function showSettings() {
    isSeen = true;
    settings?.focus();
    settings?.scrollIntoView();
  }
</script>

<Page title={name}>
  {#snippet actions()}
    {#if row && session.may("admin")}<NameButton
        component="lun:{wwid}"
        stored={row.head.name ?? ""}
        verb={texts.fabric.edits.rename}
        hint="{t.nameHint} {texts.fabric.edits.hint}"
      />{/if}
    {#if row || properties}<Jobs {wwid} {name} />{/if}
    {#if row}<button type="button" class="link" onclick={showSettings}>{t.toSettings}</button>{/if}
  {/snippet}
  {#if row}
    <div class="top">
      <Summary {row} {question} />
      {#if node}<Paths {row} {places} {node} {cell} {question} map={paths.fresh} />{/if}
    </div>
    <Performance {wwid} node={chosen} />
    {#if found?.contents?.length}<Contents objects={found.contents} unknown={found["contents-unknown"] ?? []} />{/if}
    {#if node && cell && cell["paths-total"] !== null}
      <Section title={t.devicesOn(node)}>
        {#snippet actions()}<a href={link(["nodes", node], { map: wwid })}>{texts.node.open}</a>{/snippet}
        <Answer of={paths} title={t.liveFailed}>
          {#snippet children(map)}<PathGroups {map} causes={status.causesAt(wwid, node)} />{/snippet}
        </Answer>
      </Section>
    {/if}
    {#if found?.advice.length}<Section title={texts.problems.advice}>
        <LiveList problems={found.advice} label={texts.problems.advice} />
      </Section>{/if}
    {#key chosen}<History of={{ lun: wwid, ...(chosen && { node: chosen }) }} level={2} />{/key}
  {:else if status.known}
    <Notice kind="warning">{t.noSuch(wwid)}</Notice>
  {:else}
    <p class="dim">{texts.loading}</p>
  {/if}
  <div class="settings" bind:this={settings} tabindex="-1"><Settings {wwid} {isSeen} /></div>
</Page>

<style>
  div {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: var(--space-3);
    outline: none;
  }
  @media (min-width: 1100px) {
    .top {
      grid-template-columns: minmax(0, 5fr) minmax(0, 3fr);
    }
    /* The charts begin on the first screen. */
    .top > :global(*) {
      position: relative;
      max-height: max(54vh, 400px);
      overflow: auto;
    }
  }
</style>
