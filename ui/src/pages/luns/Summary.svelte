<!-- The state, users and problems of a LUN: the answer of `pathfleet status LUN`. -->
<script lang="ts">
  import Answer from "../../components/Answer.svelte";
  import Commands from "../../components/Commands.svelte";
  import Notice from "../../components/Notice.svelte";
  import Harm from "../../components/problems/Harm.svelte";
  import LiveList from "../../components/problems/LiveList.svelte";
  import type { Schema } from "../../lib/api";
  import { range, sharing } from "../../lib/format";
  import type { Answered } from "../../lib/question.svelte";
  import { link } from "../../lib/route.svelte";
  import type { Row } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import LunFacts from "./LunFacts.svelte";

  let { row, question }: { row: Row; question: Answered<Schema["LunStatus"]> } = $props();
  const { found, fresh } = $derived(question);
  const t = texts.detail;
  const holds = $derived((fresh?.nodes ?? []).filter((here) => here["hold-reason"]));
  const problems = $derived(found?.problems.toSorted((a, b) => Number(Boolean(a.mute)) - Number(Boolean(b.mute))) ?? []);
  const impacts = $derived(found?.impacts ?? []);
</script>

<section class="card" aria-label={texts.maps.state}>
  <LunFacts {row} found={fresh} />
  {#each sharing(holds.map((here) => [here.node, here["hold-reason"]!])) as [reason, nodes] (reason)}
    <p class="hold"><strong>{range(nodes)}:</strong> {reason}</p>
  {/each}
  {#each row.head.warnings as warning (warning)}<Notice kind="warning" why={warning} />{/each}
  <Answer of={question} title={t.unread}>
    {#snippet children(found)}
      {#if found.namesakes}<Notice kind="warning">{found.namesakes}</Notice>{/if}
      <Harm harm={found.harm} {impacts} {problems}>
        {#snippet list(some)}<LiveList problems={some} {impacts} label={t.problems} />{/snippet}
      </Harm>
      {#each found.unknown as text (text)}<Notice kind="warning">{texts.fabric.reason(text.replace(/\.$/, ""))}</Notice>{/each}
      {#if fresh && !problems.length}
        <p>
          {found.unknown.length || found.unexamined.length ? t.noneKnown : t.noProblems}
          {#if found["other-problems"]}<a href={link(["problems"])}>{t.otherProblems}</a>{/if}
        </p>
      {/if}
      {#if found.unexamined.length}
        <details>
          <summary>{texts.overview.gaps(found.unexamined.length)}</summary>
          {#each found.unexamined as gap, place (place)}<p class="dim">
              <Commands text={t.unexamined(gap.what, range(gap.nodes), gap.why)} />
            </p>{/each}
        </details>
      {/if}
    {/snippet}
  </Answer>
</section>

<style>
  section {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    align-content: start;
    gap: var(--space-2);
    padding: var(--space-3) var(--gutter);
    overflow-wrap: anywhere;
  }
  .hold {
    padding: 5px var(--space-2);
    border-radius: var(--radius);
    background: var(--failed-soft);
  }
</style>
