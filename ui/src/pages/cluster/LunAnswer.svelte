<!-- A LUN on all nodes with its problems: the answer of `pathfleet status LUN`. -->
<script lang="ts">
  import { untrack } from "svelte";
  import Notice from "../../components/Notice.svelte";
  import Harm from "../../components/problems/Harm.svelte";
  import LiveList from "../../components/problems/LiveList.svelte";
  import { get } from "../../lib/api";
  import { feed } from "../../lib/feed.svelte";
  import { range } from "../../lib/format";
  import { Question } from "../../lib/question.svelte";
  import { link } from "../../lib/route.svelte";
  import { RANK, status, type Row } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import LunNode from "./LunNode.svelte";

  let { row }: { row: Row } = $props();

  /** No event reports a change of users. */
  const AGAIN_MS = 10_000;
  const STEP = 16;
  const t = texts.detail;
  const question = new Question(() => get("/cluster/multipath/lun", { query: { name: row.wwid } }));
  const { found, why } = $derived(question);
  let shown = $state(STEP);
  const problems = $derived((found?.problems ?? []).toSorted((a, b) => Number(Boolean(a.mute)) - Number(Boolean(b.mute))));
  const nodes = $derived((found?.nodes ?? []).toSorted((a, b) => RANK[a.state] - RANK[b.state] || b.flags.length - a.flags.length));

  $effect(() => {
    void [row.head, row.cells, status.problems, status.warnings, feed.state];
    untrack(() => void question.renew());
    const timer = setInterval(question.renew, AGAIN_MS);
    return () => clearInterval(timer);
  });
</script>

<section>
  {#if why}
    <Notice kind="error" title={t.unread}>{why}</Notice>
  {:else if found}
    {#if found.absent?.length}<p>{t.absent(range(found.absent))}</p>{/if}
    <h3>{texts.problems.title}</h3>
    <Harm harm={found.harm} {problems}><LiveList {problems} label={t.problems} /></Harm>
    {#if !found.problems.length}<p>{found.unknown.length || found.unexamined.length ? t.noneKnown : t.noProblems}</p>{/if}
    {#each found.unknown as text (text)}<Notice kind="warning">{texts.fabric.reason(text.replace(/\.$/, ""))}</Notice>{/each}
    {#each found.unexamined as gap, place (place)}<p class="dim">{t.unexamined(gap.what, range(gap.nodes), gap.why)}</p>{/each}
    {#if found["other-problems"]}<p><a href={link(["problems"])}>{t.otherProblems}</a></p>{/if}
    {#each nodes.slice(0, shown) as here (here.node)}<LunNode wwid={row.wwid} {here} names={found.names} />{/each}
    {#if nodes.length > shown}
      <p><button class="link" type="button" onclick={() => (shown += 4 * STEP)}>{t.moreNodes(nodes.length - shown)}</button></p>
    {/if}
    {#if found.advice.length}
      <h3>{texts.problems.advice}</h3>
      <LiveList problems={found.advice} label={texts.problems.advice} />
    {/if}
  {:else}
    <p class="dim">{texts.loading}</p>
  {/if}
</section>

<style>
  section {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: var(--space-1);
    margin-top: var(--space-2);
  }
  h3 {
    margin-top: var(--space-2);
  }
</style>
