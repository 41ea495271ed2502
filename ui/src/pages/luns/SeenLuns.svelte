<!-- LUNs that nodes see and the allowlist does not have. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Outcome from "../../components/change/Outcome.svelte";
  import Notice from "../../components/Notice.svelte";
  import Section from "../../components/Section.svelte";
  import LunState from "../../components/LunState.svelte";
  import Table from "../../components/Table.svelte";
  import { get, post } from "../../lib/api";
  import { Action } from "../../lib/change.svelte";
  import { bytes, sharing } from "../../lib/format";
  import { Question } from "../../lib/question.svelte";
  import { lunLink } from "../../lib/route.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import { finder, natural } from "../../lib/typed";
  import { current } from "../configuration/current.svelte";
  import { seenLuns } from "./seen";

  let {
    text,
    may,
    onscan,
    onallow,
  }: { text: string; may: boolean; onscan: () => void; onallow: (wanted: { wwid: string; alias: string }) => void } = $props();
  const t = texts.configuration.luns;
  const question = new Question(() => get("/cluster/multipath/luns", { seconds: 180 }), {
    state: () => [status.applied, status.rows],
    every: Infinity,
    isCostly: true,
  });
  const { ask } = question;
  const { found, why, asOf } = $derived(question);
  const rescan = () => post("/cluster/multipath/rescan", { body: { "dry-run": false } });
  const scan = new Action<Awaited<ReturnType<typeof rescan>>>();
  const scanned = $derived(scan.result?.result);

  const columns = [
    t.name,
    t.state,
    { title: texts.detail.size, end: true },
    { title: texts.detail.array, wide: true },
    { title: texts.detail.number, wide: true },
    t.where,
    { title: texts.storage.acts, hidden: true },
  ];
  /** The disks of more nodes are read only on request. */
  const QUICK = 100;
  const isQuick = $derived(status.known && status.columns.size <= QUICK);

  const asking = $derived(question.asking || (isQuick && !found && !why));
  const count = $derived(found?.nodes.length ?? status.columns.size);
  const where = (nodes: string[]) => (nodes.length > 1 && nodes.length === count ? t.everywhere : texts.some(nodes.toSorted(natural)));
  const finds = $derived(finder(text));
  /** The list waits for the disks, because their rows would move the others under the pointer. */
  const unlisted = $derived(
    isQuick && !found && !why ? [] : seenLuns(found?.luns ?? [], where).filter(({ wwid }) => current.lun(wwid) === null),
  );
  const rows = $derived(unlisted.filter((row) => finds(`${row.wwid} ${row.name} ${row.array}`)));
  /** Nodes that did not respond, by reason. */
  const silent = $derived(sharing(Object.entries(found?.silent ?? {})));
  /** The text above the list, empty if a notice explains the problem. */
  const about = $derived.by(() => {
    if (rows.length) return t.seenAbout;
    if (asking && !found) return t.asking;
    if (text && found) return t.noneMatches;
    return found && !question.doubt && !silent.size && !found.unreported.length ? t.noneSeen : "";
  });

  question.follow({ when: () => isQuick });
</script>

<Section title={t.seen} about={asOf}>
  {#snippet actions()}
    <Button
      kind={scanned ? "plain" : "primary"}
      disabled={!may || scan.isPending}
      onclick={() => scan.run(() => rescan().finally(ask).finally(onscan))}
    >
      {scan.isPending ? t.scanning : t.scan}
    </Button>
    <Button disabled={asking} onclick={ask}>{asking ? t.asking : t.again}</Button>
  {/snippet}
  <Outcome action={scan} failed={t.unscanned} isQuiet />
  {#each Object.entries(scanned?.warnings ?? {}) as [node, warnings] (node)}<Notice kind="error" title={t.stray(node)}>
      {warnings.join("; ")}
    </Notice>{/each}
  {#if scanned?.offline.length}<Notice kind="warning" title={t.unscanned}>{texts.some(scanned.offline)}</Notice>{/if}
  {#if scanned && !scanned.luns.length}<Notice>{t.noneNew}</Notice>{/if}
  {#if about}<p class="dim">{about}</p>{/if}
  {#if status.known && !isQuick && !found && !asking}<p class="dim">{t.unasked}</p>{/if}
  {#if why}<Notice kind="error" title={t.unread} {why} />{/if}
  {#if silent.size}
    <Notice kind="warning" title={t.silent([...silent.values()].flat())}>
      <details open={silent.size === 1}>
        <summary>{texts.detail.reason}</summary>
        {#each silent as [reason, nodes] (reason)}<p>{texts.some(nodes)}: {reason}</p>{/each}
      </details>
    </Notice>
  {/if}
  {#if found?.unreported.length}<Notice kind="warning" title={t.unreported(found.unreported)}>{t.unreportedWhy}</Notice>{/if}
  <Table flows label={t.seen} {columns} {rows} key={({ wwid }) => wwid} limit={20}>
    {#snippet row(lun)}
      {const reported = $derived(status.rows.get(lun.wwid))}
      {const head = $derived(reported?.head)}
      {const place = $derived(scanned?.luns.find(({ wwid }) => wwid === lun.wwid))}
      <th scope="row" class={{ mono: lun.name === lun.wwid }}>
        {#if head}<a href={lunLink(lun.wwid)} title={lun.wwid}>{lun.name}</a>{:else}{lun.name}{/if}
      </th>
      <td>
        {#if reported}<LunState row={reported} />{:else}<span class="dim">{lun.mapped === false ? t.mapless : t.mapUnknown}</span>{/if}
      </td>
      <td class="end">{bytes(lun.size)}</td>
      <td class="wide">{place?.array ?? head?.["array-label"] ?? head?.array ?? lun.array}</td>
      <td class="wide">{place?.numbers.join(", ") ?? head?.number}</td>
      <td data-label={t.where}>{[t.on(where(lun.nodes)), ...lun.holds].join("; ")}</td>
      <td class="end">
        <Button disabled={!may || asking} aria-label={t.allowLong(lun.name)} onclick={() => onallow(lun)}>{t.allowShort}</Button>
      </td>
    {/snippet}
  </Table>
</Section>

<style>
  th {
    min-width: 6rem;
    overflow-wrap: anywhere;
  }
  @media (max-width: 720px) {
    th {
      width: 70%;
    }
    td[data-label] {
      width: 100%;
    }
    th + td {
      min-width: 30%;
    }
    td:last-child {
      position: absolute;
      right: var(--inset);
    }
  }
</style>
