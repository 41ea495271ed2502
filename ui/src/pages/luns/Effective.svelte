<!-- The settings that a LUN runs with, their sources, and its times of failover and queueing. -->
<script lang="ts">
  import Answer from "../../components/Answer.svelte";
  import Button from "../../components/Button.svelte";
  import Facts from "../../components/Facts.svelte";
  import Notice from "../../components/Notice.svelte";
  import Section from "../../components/Section.svelte";
  import Table from "../../components/Table.svelte";
  import { get, type Schema } from "../../lib/api";
  import { range, sharing } from "../../lib/format";
  import { follow } from "../../lib/question.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";

  /** No node is queried before `isSeen`. */
  let { wwid, isSeen }: { wwid: string; isSeen: boolean } = $props();
  const t = texts.luns.effective;
  /** The times are those of a node's last sample, which has a change after this time, or later on a busy node. */
  const SAMPLED_MS = 12_000;
  const question = follow((name: string, signal) => get("/cluster/multipath/lun/settings", { query: { name }, seconds: 90, signal }), {
    query: () => (isSeen ? wwid : null),
    state: (): unknown[] => [status.applied, spares],
    every: (calm) => (calm < 2.5 * SAMPLED_MS ? SAMPLED_MS : Infinity),
    isCostly: true,
  });
  const { found, asking, asOf } = $derived(question);
  const isUneven = $derived(new Set(found?.groups.map(({ settings }) => settings.map(({ value }) => value).join())).size > 1);
  /** The times depend on whether a node has no path, one, or a spare. */
  const spares = $derived(
    Object.values(status.rows.get(wwid)?.cells ?? {})
      .map((cell) => Math.min(cell["paths-active"] ?? 0, 2))
      .join(),
  );

  function times(stall: Schema["Stall"]) {
    const queueing = stall.queues ? texts.io.queues : texts.io.allPaths(stall["fails-after"]);
    return [
      [t.failover, stall["has-spare"] ? texts.io.onePath(stall.pause) : t.noFailover],
      [t.queueing, stall.hold ? t.noPath : queueing],
      [
        t.timers,
        Object.entries(stall.timers)
          .map((timer) => timer.join(" "))
          .join(", "),
      ],
    ] as const;
  }
</script>

<Section title={t.title} about={[isUneven && t.differ, asOf].filter(Boolean).join(", ")}>
  {#snippet actions()}<Button disabled={asking} onclick={question.ask}>{texts.maps.refresh}</Button>{/snippet}
  <Answer of={question} title={t.unread}>
    {#snippet children(found)}
      {#each sharing(Object.entries(found.unknown)) as [reason, nodes] (reason)}<Notice kind="warning" title={t.unknown(range(nodes))}>
          {reason}
        </Notice>{/each}
      {#each found.groups as { nodes, settings, stall }, at (nodes[0])}
        <h3>{texts.storage.on(range(nodes))}</h3>
        <Facts facts={times(stall)} />
        {#if stall.limit}<p class="dim">{stall.limit}</p>{/if}
        {const alike = $derived(found.groups.slice(0, at).find((group) => JSON.stringify(group.settings) === JSON.stringify(settings)))}
        <Table
          flows
          label={t.table(range(nodes))}
          columns={[...t.columns]}
          rows={alike ? [] : settings}
          key={({ keyword }) => keyword}
          empty={alike ? t.sameAs(range(alike.nodes)) : t.native}
        >
          {#snippet row({ keyword, value, source, remarks })}
            <th scope="row" class="mono">{keyword}</th>
            <td>
              {value ?? "–"}{#if remarks.length}{" "}<span class="dim">({remarks.join("; ")})</span>{/if}
            </td>
            <td class="source">{source}</td>
          {/snippet}
        </Table>
      {/each}
      {#if found.unasked}<p class="dim">{t.unasked(found.unasked)}</p>{/if}
    {/snippet}
  </Answer>
</Section>

<style>
  @media (max-width: 720px) {
    .source {
      width: 100%;
      color: var(--text-dim);
    }
  }
</style>
