<!-- The maps of a node as a tree, worst first. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import History from "../../components/History.svelte";
  import Notice from "../../components/Notice.svelte";
  import LiveList from "../../components/problems/LiveList.svelte";
  import StateWord from "../../components/StateWord.svelte";
  import { get, type Schema } from "../../lib/api";
  import { time } from "../../lib/format";
  import { link, route } from "../../lib/route.svelte";
  import { status, type Column } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import { Traffic } from "../../lib/traffic.svelte";
  import MapTree from "./MapTree.svelte";
  import NodeIo from "./NodeIo.svelte";

  let { node, column }: { node: string; column: Column | undefined } = $props();

  let maps = $state.raw<Schema["MapRow"][] | null>(null);
  let why = $state("");
  let asOf = $state(0);
  let opened = $state<boolean | null>(null);

  /** The node's column in the matrix. When it changes, the maps are read again. */
  const latest = $derived([...status.rows.values()].map((row) => row.cells[node]));
  const missing = $derived([...status.rows.values()].filter((row) => row.cells[node]?.state === "missing"));
  const problems = $derived(status.all.filter(({ advice, severity, nodes }) => !advice && severity !== "info" && (!nodes.length || nodes.includes(node))));
  const advice = $derived(status.openAdvice.filter(({ nodes }) => nodes.includes(node)));
  const wanted = $derived(route.query.get("map"));
  /** Without pathfleet on the node, Proxmox VE reports its LUNs. */
  const byProxmox = $derived(column?.head["by-proxmox"] ?? false);
  const reported = $derived(byProxmox ? [...status.rows.values()].flatMap((row) => ({ row, cell: row.cells[node] })) : []);
  const traffic = new Traffic(() => (byProxmox ? null : { component: [`node:${node}`], luns: true }));
  const io = $derived(new Map(traffic.found?.luns.map((lun) => [lun.wwid, lun])));

  async function read() {
    try {
      maps = await get("/nodes/{node}/disks/multipath", { path: { node } });
      [why, asOf] = ["", Date.now()];
    } catch (error) {
      why = error instanceof Error ? error.message : String(error);
    }
  }

  let cells: unknown[] = [];
  $effect(() => {
    if (byProxmox) return;
    if (latest.length === cells.length && latest.every((cell, place) => cell === cells[place]) && asOf) return;
    cells = latest;
    void read();
  });
</script>

<header>
  <h1>{texts.maps.title(node)}</h1>
  {#if asOf}<span class="dim number">{texts.maps.count(maps?.length ?? 0)}, {texts.maps.asOf(time(asOf))}</span>{/if}
  <a href={link(["problems"], { node })}>{texts.problems.title}</a>
  <span class="actions">
    <Button kind="quiet" onclick={() => (opened = true)}>{texts.maps.all}</Button>
    <Button kind="quiet" onclick={() => (opened = false)}>{texts.maps.nothing}</Button>
    <Button onclick={read}>{texts.maps.refresh}</Button>
  </span>
</header>
<LiveList {problems} label={texts.problems.title} />
{#if column?.head.reason && column.head.state === "optimal"}<Notice kind="warning">{column.head.reason}</Notice>{/if}
{#if column?.head.apply?.["left-out"]}<Notice kind="warning" title={texts.node.leftOut}>{column.head.apply["left-out"]}</Notice>{/if}
{#each column?.head.apply?.kept ?? [] as { wwid, name, wanted } (wwid)}<Notice kind="warning">{texts.node.kept(wwid, name, wanted)}</Notice>{/each}
{#if why && !byProxmox}<Notice kind="error" title={texts.maps.failed}>{why}</Notice>{/if}
{#if missing.length}
  <Notice kind="error" title={texts.maps.missing(missing.length)}>
    {#each missing as row (row.wwid)}<a class="missing" href={link(["cluster"], { lun: row.wwid, node })}>{row.name}</a>{" "}{/each}
  </Notice>
{/if}
{#if advice.length}
  <h2>{texts.problems.advice}</h2>
  <LiveList problems={advice} label={texts.problems.advice} />
{/if}
<NodeIo {node} {traffic} />
<History of={{ node }} />
{#if reported.length}
  <h2>{texts.maps.byProxmox}</h2>
  <ul>
    {#each reported as { row, cell } (row.wwid)}
      {#if cell}
        <li>
          <StateWord state={cell.state} />
          <a href={link(["cluster"], { lun: row.wwid, node })}>{row.name}</a>
          {#if cell["paths-total"] !== null}<span class="number">{cell["paths-active"]}/{cell["paths-total"]}</span>{/if}
        </li>
      {/if}
    {/each}
  </ul>
{/if}
{#if maps?.length === 0 && !why}<p class="dim">{texts.maps.none}</p>{/if}
{#each maps ?? [] as map (map.wwid)}
  <MapTree {map} {node} io={io.get(map.wwid)} open={opened ?? (map.wwid === wanted || (wanted === null && map.health !== "optimal"))} />
{/each}

<style>
  header {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-2) var(--space-3);
    margin-bottom: var(--space-2);
  }
  ul {
    list-style: none;
  }
  li {
    display: flex;
    gap: var(--space-3);
  }
  .missing {
    margin-right: var(--space-2);
  }
  .actions {
    display: flex;
    gap: var(--space-1);
    margin-left: auto;
  }
</style>
