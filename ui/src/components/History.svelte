<!-- The last incidents of the cluster, a LUN, a node or a part that are over. Each links to the page History. -->
<script lang="ts">
  import { isStoreLost } from "../lib/health.svelte";
  import {
    type Filters,
    faultsOf,
    followHistory,
    isLoggedFailure,
    keyOf,
    length,
    missed,
    type Outage,
    readRange,
    sortOf,
    unrecorded,
    when,
  } from "../lib/outages.svelte";
  import { link } from "../lib/route.svelte";
  import { texts } from "../lib/texts";
  import Answer from "./Answer.svelte";
  import Glyph from "./Glyph.svelte";
  import Section from "./Section.svelte";

  let { of = {}, level = 3 }: { of?: Filters; level?: 2 | 3 } = $props();
  const ROWS = 4;
  const RESTART_SECONDS = 60;
  const t = texts.history;
  const isNarrow = $derived(Object.keys(of).length > 0);
  const answer = followHistory(() => ({ ...of, since: "7d", limit: isNarrow ? 20 : 100 }), readRange);
  const { found } = $derived(answer);
  const doubt = $derived(found && (found.trouble ?? (missed(found) > RESTART_SECONDS ? unrecorded(found) : "")));
  const isRecent = ({ end }: Outage) => end === null || (found?.until ?? 0) - end < 23 * 3600;
  const isOver = ({ severity, muted, end }: Outage) => end !== null && severity !== "info" && !muted;
  const rows = $derived.by(() => {
    const faults = found?.incidents.flatMap((incident) => faultsOf(incident, found).find(isOver) ?? []) ?? [];
    const repeats = Map.groupBy(faults, ({ id }) => id).values();
    const all = [...repeats].map((same) => ({ all: same, worst: same.find(({ severity }) => severity === "error") ?? same[0]! }));
    // later warnings must not displace the errors of last night
    const grave = all.filter(({ worst }) => worst.harm?.[0]?.severity === "error" && isRecent(worst));
    const kept = [...new Set([...grave, ...all])].slice(0, doubt ? ROWS - 1 : ROWS);
    return all.filter((lane) => kept.includes(lane));
  });

  function outcome(fault: Outage): string {
    if (isLoggedFailure(fault)) return texts.overview.quiet;
    return fault.unresolved === "unseen" ? texts.overview.unseen : texts.overview.ended;
  }

  function address(more: Record<string, string> = {}): string {
    const { cause, ...others } = of;
    return link(["history"], { range: "7d", ...others, ...(cause && { part: cause }), ...more });
  }
</script>

<Section title={isNarrow ? t.ownWeek : t.week} {level}>
  {#snippet actions()}<a href={address()}>{t.open}</a>{/snippet}
  <Answer of={answer} title={t.unread}>
    <ul>
      {#each rows as { worst, all } (keyOf(worst))}
        <li>
          <Glyph state={sortOf(worst)} /><span class="hidden">{t.sorts[sortOf(worst)]}</span>
          <span class="dim number">{when(worst.start)}</span>
          <a href={address({ id: worst.id, at: `${worst.start}`, ...(isRecent(worst) && { range: "24h" }) })} title={worst.title}>
            {outcome(worst)}
            {worst.title}
          </a>
          <span class="dim number">{all.length > 1 ? t.repeated(all.length) : length(worst.start, worst.end, worst.skipped)}</span>
        </li>
      {:else}
        <li class="dim">{found?.outages.some(({ end }) => end !== null) ? t.expected : t.noneEarlier}</li>
      {/each}
      {#if doubt}<li class="dim"><Glyph state="unknown" />{isStoreLost() ? t.incomplete : doubt}</li>{/if}
    </ul>
  </Answer>
</Section>

<style>
  li {
    position: relative;
    display: flex;
    align-items: center;
    gap: var(--space-2);
    min-height: var(--row);
  }
  /* Red and yellow are for what is wrong now. */
  li > :global(svg) {
    filter: grayscale(1);
  }
  li span {
    flex: none;
  }
  li a {
    flex: 1;
    padding-block: 2px;
    color: inherit;
    overflow-wrap: anywhere;
  }
  li a:not(:hover) {
    text-decoration: none;
  }
  @media (max-width: 720px) {
    li:has(a) {
      flex-wrap: wrap;
      row-gap: 0;
      padding-bottom: var(--space-2);
    }
    li a {
      flex-basis: 100%;
      order: 1;
      padding-left: calc(12px + var(--space-2));
    }
    a + span {
      margin-left: auto;
    }
  }
</style>
