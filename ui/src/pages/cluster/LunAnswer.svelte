<!-- A LUN on all nodes with its problems: the answer of `pathfleet status LUN`. -->
<script lang="ts">
  import LiveList from "../../components/problems/LiveList.svelte";
  import Section from "../../components/Section.svelte";
  import type { Schema } from "../../lib/api";
  import { range } from "../../lib/format";
  import { link } from "../../lib/route.svelte";
  import { RANK } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import LunNode from "./LunNode.svelte";
  import LunProblems from "./LunProblems.svelte";

  let { found }: { found: Schema["LunStatus"] } = $props();

  /** Each node that is shown is queried for its priorities. */
  const STEP = 4;
  const t = texts.detail;
  let shown = $state(STEP);
  const nodes = $derived(found.nodes.toSorted((a, b) => RANK[a.state] - RANK[b.state] || b.flags.length - a.flags.length));
</script>

<Section title={t.problems} level={3}>
  <LunProblems {found} />
  {#if !found.problems.length}<p>{found.unknown.length || found.unexamined.length ? t.noneKnown : t.noProblems}</p>{/if}
  {#each found.unexamined as gap, place (place)}<p class="dim">{t.unexamined(gap.what, range(gap.nodes), gap.why)}</p>{/each}
  {#if found["other-problems"]}<p><a href={link(["problems"])}>{t.otherProblems}</a></p>{/if}
</Section>
<Section title={t.paths} level={3}>
  {#each nodes.slice(0, shown) as here (here.node)}<LunNode wwid={found.wwid} {here} names={found.names} />{/each}
  {#if nodes.length > shown}
    <p><button class="link" type="button" onclick={() => (shown += 4 * STEP)}>{t.moreNodes(nodes.length - shown)}</button></p>
  {/if}
  {#if found.absent?.length}<p>{t.absent(range(found.absent))}</p>{/if}
</Section>
{#if found.advice.length}
  <Section title={texts.problems.advice} level={3}><LiveList problems={found.advice} label={texts.problems.advice} /></Section>
{/if}
