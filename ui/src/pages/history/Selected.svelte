<!-- One incident, whatever the filters: what to do while it lasts, its harm, its faults, and what else was broken. -->
<script lang="ts">
  import Answer from "../../components/Answer.svelte";
  import Facts from "../../components/Facts.svelte";
  import IncidentHarm from "../../components/IncidentHarm.svelte";
  import Panel from "../../components/Panel.svelte";
  import Section from "../../components/Section.svelte";
  import { type Incident, length, type Outage, type Outages, selection, when, withZone } from "../../lib/outages.svelte";
  import type { Answered } from "../../lib/question.svelte";
  import { type Problem, status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import Actions from "./Actions.svelte";
  import CopyReport from "./CopyReport.svelte";
  import Current from "./Current.svelte";
  import Fault from "./Fault.svelte";
  import GuestOutages from "./GuestOutages.svelte";
  import { address } from "./model";
  import { overlap, withMargin } from "./range";

  let {
    incident,
    whole,
    answer,
    others,
    onclose,
  }: { incident: Incident; whole: Outages; answer: Answered<Outages>; others: Incident[]; onclose: () => void } = $props();
  const t = texts.history;
  const [LINKED, FAULTS] = [8, 20];
  const { start, end } = $derived(incident);
  const faults = $derived(incident.faults.map((place) => whole.outages[place]!));
  const current = $derived(status.problems.filter((problem) => faults.some((fault) => isProblemOf(fault, problem))));
  const meanwhile = $derived(others.filter((other) => overlap(other, incident)));
  const repeats = $derived(others.filter(({ id }) => id === incident.id));
  const zoomed = $derived(withMargin(incident));

  /** Failed I/O stays a problem after its end, until an admin has checked the guests. */
  function isProblemOf(fault: Outage, problem: Problem): boolean {
    if (fault["first-over"]) return problem.code === "io-failed" && !problem.mute && sharesLun(fault, problem);
    return fault.end === null && problem.id === fault.id;
  }

  function sharesLun({ nodes, harm }: Outage, { cells }: Problem): boolean {
    const luns = (harm ?? []).flatMap((each) => each.luns);
    return cells.some((cell) => cell.nodes.some((node) => nodes.includes(node)) && cell.luns.some((wwid) => luns.includes(wwid)));
  }

  /** The keyboard goes on in the panel, unless it is in a filter. */
  function enter(link: HTMLElement) {
    if (!(document.activeElement instanceof HTMLInputElement)) link.focus({ preventScroll: true });
  }
</script>

<Panel title={incident.title} label={t.selected} {onclose}>
  <Answer of={answer}>
    {#if incident["remaining-title"]}<p>{t.remaining(incident["remaining-title"])}</p>{/if}
    <div><IncidentHarm {incident} /></div>
    <Actions {incident} />
    {#if end === null || current.length}<Section title={t.now} level={3}><Current problems={current} /></Section>{/if}
    <Facts
      facts={[
        [t.facts.id, incident["incident-id"] ?? ""],
        [t.facts.start, withZone(start)],
        [t.facts.length, length(start, end, incident.skipped)],
        [t.facts.drops, incident.drops.length ? `${incident.drops.length}` : ""],
      ]}
    />
    <div class="controls">
      <a {@attach enter} href={address({ range: "", since: `${zoomed.start}`, until: `${zoomed.end ?? ""}` })}>{t.zoom}</a>
      <CopyReport {incident} />
    </div>
    {#if whole.gaps.some(([start, end]) => overlap({ start, end }, incident))}<p class="dim">{t.inGap}</p>{/if}
    <GuestOutages {incident} />
    {#each faults.slice(0, FAULTS) as fault, number (number)}<Fault {fault} {incident} found={whole} />{/each}
    {#if faults.length > FAULTS}<p class="dim">{t.restInReport(faults.length - FAULTS)}</p>{/if}
    {#each [[t.meanwhile, meanwhile], [t.repeats, repeats]] as const as [title, linked] (title)}
      {#if linked.length}
        <Section {title} level={3} about={linked.length > LINKED ? texts.table.shown(LINKED, linked.length) : undefined}>
          {#each linked.slice(0, LINKED) as other, number (number)}
            <p class="pair">
              <a href={address({ outage: "", ...selection(other) })}>{other.title}</a><span class="dim number">{when(other.start)}</span>
            </p>
          {/each}
        </Section>
      {/if}
    {/each}
  </Answer>
</Panel>

<style>
  .pair {
    display: flex;
    justify-content: space-between;
    gap: var(--space-3);
  }
  span {
    flex: none;
  }
</style>
