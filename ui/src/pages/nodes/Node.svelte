<!-- One node: its health, problems, ports, guests, maps and I/O. -->
<script lang="ts">
  import Facts from "../../components/Facts.svelte";
  import History from "../../components/History.svelte";
  import Notice from "../../components/Notice.svelte";
  import Page from "../../components/Page.svelte";
  import LiveList from "../../components/problems/LiveList.svelte";
  import Section from "../../components/Section.svelte";
  import StateWord from "../../components/StateWord.svelte";
  import Table from "../../components/Table.svelte";
  import { clock } from "../../lib/clock.svelte";
  import { age, short } from "../../lib/format";
  import { healthOf, isHarmless, reports } from "../../lib/health.svelte";
  import { link, lunLink } from "../../lib/route.svelte";
  import { status, type Column } from "../../lib/status.svelte";
  import { NAMED, texts } from "../../lib/texts";
  import { followTraffic } from "../../lib/traffic.svelte";
  import GuestTable from "../guests/GuestTable.svelte";
  import NodeHealth from "./NodeHealth.svelte";
  import NodeIo from "./NodeIo.svelte";
  import NodeMaps from "./NodeMaps.svelte";
  import NodePorts from "./NodePorts.svelte";
  import NodeReady from "./NodeReady.svelte";

  let { node, column }: { node: string; column: Column | undefined } = $props();

  const t = texts.node;
  const missing = $derived([...status.rows.values()].filter((row) => row.cells[node]?.state === "missing"));
  const problems = $derived(
    status.all.filter(({ advice, severity, nodes }) => !advice && severity !== "info" && (!nodes.length || nodes.includes(node))),
  );
  const advice = $derived(status.openAdvice.filter(({ nodes }) => nodes.includes(node)));
  /** Without pathfleet on the node, Proxmox VE reports its LUNs. */
  const byProxmox = $derived(column?.head["by-proxmox"] ?? false);
  const traffic = followTraffic(() => (byProxmox ? null : { component: [`node:${node}`], luns: true }));
</script>

<Page title={node}>
  {#snippet actions()}<a href={link(["problems"], { node })}>{texts.problems.ofNode}</a>{/snippet}
  {#if column?.head.reason && column.head.state === "optimal"}<Notice kind="warning" why={column.head.reason} />{/if}
  {#if column?.head.apply?.["left-out"]}<Notice kind="warning" title={texts.node.leftOut}>{column.head.apply["left-out"]}</Notice>{/if}
  {#each column?.head.apply?.kept ?? [] as { wwid, name, wanted } (wwid)}<Notice kind="warning">
      {texts.node.kept(wwid, name, wanted)}
    </Notice>{/each}
  {#if missing.length}
    <Notice kind={isHarmless(node) ? "warning" : "error"} title={texts.maps.missing(missing.length)}>
      {#each missing.slice(0, NAMED) as row, at (row.wwid)}{at ? ", " : ""}<a href={lunLink(row.wwid, node)}>
          {row.name}
        </a>{/each}{texts.andMore(missing.length)}
    </Notice>
  {/if}
  {#if column}
    {const { daemon, versions, apply } = $derived(column.head)}
    {const { usable, expected } = $derived(healthOf(column).paths)}
    <Section title={t.summary}>
      <div class="side-by-side">
        <Facts>
          <dt>{t.terms.health}</dt>
          <dd><NodeHealth {column} /></dd>
          <dt>{texts.overview.paths}</dt>
          <dd>{reports(column) ? texts.overview.of(usable, expected) : texts.states.unknown}</dd>
          <dt>{t.terms.report}</dt>
          <dd class="number">
            {column.spoke === null ? (reports(column) ? texts.states.unknown : t.never) : t.ago(age((clock.now - column.spoke) / 1000))}
          </dd>
        </Facts>
        <Facts
          facts={[
            [t.terms.daemon, t.daemon[reports(column) || column.lacksDaemon ? daemon : "unknown"] ?? daemon],
            [t.terms.versions, t.versions(versions["multipath-tools"], versions.pathfleet)],
            [t.terms.configuration, apply?.error ? `${t.applyError}: ${apply.error}` : short(apply?.digest)],
          ]}
        />
      </div>
    </Section>
  {/if}
  {#if column && !byProxmox}<NodeReady {node} />{/if}
  {#if problems.length}<Section title={texts.problems.title}><LiveList {problems} label={texts.problems.title} /></Section>{/if}
  {#if column && !byProxmox}<NodePorts {node} />{/if}
  {#if column}<GuestTable title={texts.guests.title} {node} rows={5} />{/if}
  {#if byProxmox}
    <Section title={texts.maps.byProxmox}>
      <Table
        label={texts.maps.byProxmox}
        columns={[texts.cluster.lun, texts.maps.state, texts.detail.paths]}
        rows={[...status.rows.values()].filter((lun) => lun.cells[node])}
        key={({ wwid }) => wwid}
      >
        {#snippet row(lun)}
          {const cell = $derived(lun.cells[node]!)}
          <th scope="row"><a href={lunLink(lun.wwid, node)}>{lun.name}</a></th>
          <td><StateWord state={cell.state} /></td>
          <td class="number">
            {#if cell["paths-total"] !== null}{cell["paths-active"]}/{cell["paths-total"]}{/if}
          </td>
        {/snippet}
      </Table>
    </Section>
  {:else}
    <NodeMaps {node} {traffic} />
  {/if}
  {#if !byProxmox}<NodeIo {node} {traffic} />{/if}
  {#if advice.length}<Section title={texts.problems.advice}><LiveList problems={advice} label={texts.problems.advice} /></Section>{/if}
  <History of={{ node }} level={2} />
</Page>
