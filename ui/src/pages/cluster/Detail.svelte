<!-- The panel of a LUN with its facts and actions, on one node or on all. You can share its address. -->
<script lang="ts">
  import { untrack } from "svelte";
  import History from "../../components/History.svelte";
  import Notice from "../../components/Notice.svelte";
  import Panel from "../../components/Panel.svelte";
  import Section from "../../components/Section.svelte";
  import { get } from "../../lib/api";
  import { clock } from "../../lib/clock.svelte";
  import { feed } from "../../lib/feed.svelte";
  import { age, range, sharing } from "../../lib/format";
  import { Question } from "../../lib/question.svelte";
  import { link, route } from "../../lib/route.svelte";
  import { status, type Row } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import CellFacts from "./CellFacts.svelte";
  import LunActions from "./LunActions.svelte";
  import LunAnswer from "./LunAnswer.svelte";
  import LunFacts from "./LunFacts.svelte";
  import OtherNodes from "./OtherNodes.svelte";

  interface Props {
    row: Row;
    node: string;
    /** The numbers of LUNs and nodes that fare alike and share the cell. */
    alike: [luns: number, nodes: number];
  }
  let { row, node, alike }: Props = $props();

  /** No event reports a change of users. */
  const AGAIN_MS = 10_000;
  /** While a queue counts down. */
  const SOON_MS = 3000;
  const t = texts.detail;
  const column = $derived(status.columns.get(node));
  const cell = $derived(column?.cell(row));
  const ago = $derived(column?.spoke == null ? null : age((clock.now - column.spoke) / 1000));
  const questionOf = (name: string) => new Question(() => get("/cluster/multipath/lun", { query: { name } }));
  const question = $derived(questionOf(row.wwid));
  const found = $derived(question.why ? null : question.found);
  const holds = $derived(feed.state === "lost" ? [] : (found?.nodes ?? []).filter((here) => here["hold-reason"] && (!column || here.node === node)));
  const pause = $derived(holds.some(({ hold }) => hold?.seconds) ? SOON_MS : AGAIN_MS);

  $effect(() => {
    void [row.head, row.cells, node, status.problems, status.warnings, feed.state];
    const { renew } = question;
    untrack(() => void renew());
    const timer = setInterval(renew, pause);
    return () => clearInterval(timer);
  });
</script>

<Panel title={row.name} label={column ? t.title : t.titleOfAll} wide onclose={() => route.set({ lun: undefined, node: undefined })}>
  {#key row.wwid}
    {#each sharing(holds.map((here) => [here.node, here["hold-reason"]!])) as [reason, nodes] (reason)}
      <p class="hold"><strong>{range(nodes)}:</strong> {reason}</p>
    {/each}
    {#if found?.namesakes}<Notice kind="warning">{found.namesakes}</Notice>{/if}
    <LunFacts {row} {found} />
    <LunActions {row} />
    {#each row.head.warnings as warning (warning)}<Notice kind="warning">{warning}</Notice>{/each}
    {#if column}
      {#if Math.max(...alike) > 1}<p class="dim">{texts.cluster.alike(...alike)}</p>{/if}
      <Section title={node} level={3}>
        {#snippet actions()}
          <a href={link(["cluster"], Object.fromEntries([...route.query].filter(([name]) => name !== "node")))}>{t.allNodes}</a>
          <a href={link(["nodes", node], { map: row.wwid })}>{texts.node.open}</a>
        {/snippet}
        {#if cell}<CellFacts {row} {node} {cell} {ago} />{:else}<p class="dim">{texts.absent}</p>{/if}
      </Section>
      <OtherNodes {row} {node} />
      {#key node}<History of={{ lun: row.wwid, node }} />{/key}
    {:else}
      {#if question.why}
        <Notice kind="error" title={t.unread}>{question.why}</Notice>
      {:else if found}
        <LunAnswer {found} />
      {:else}
        <p class="dim">{texts.loading}</p>
      {/if}
      <History of={{ lun: row.wwid }} />
    {/if}
  {/key}
</Panel>

<style>
  .hold {
    padding: var(--space-2) var(--space-3);
    border-radius: var(--radius);
    background: var(--failed-soft);
  }
</style>
