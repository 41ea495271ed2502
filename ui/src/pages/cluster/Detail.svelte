<!-- The panel of a LUN, on one node or on all. You can share its address. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import History from "../../components/History.svelte";
  import StateWord from "../../components/StateWord.svelte";
  import { clock } from "../../lib/clock.svelte";
  import { age, bytes } from "../../lib/format";
  import { link, route } from "../../lib/route.svelte";
  import { session } from "../../lib/session.svelte";
  import { status, type Row } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import CellFacts from "./CellFacts.svelte";
  import LunAnswer from "./LunAnswer.svelte";
  import LunName from "./LunName.svelte";
  import OtherNodes from "./OtherNodes.svelte";

  interface Props {
    row: Row;
    node: string;
    /** The numbers of LUNs and nodes that fare alike and share the cell. */
    alike: [luns: number, nodes: number];
  }
  let { row, node, alike }: Props = $props();

  const column = $derived(status.columns.get(node));
  const cell = $derived(column?.cell(row));
  const ago = $derived(column?.spoke == null ? null : age((clock.now - column.spoke) / 1000));
  const facts = $derived(
    [
      [texts.detail.wwid, row.wwid],
      [texts.detail.alias, row.head.name ? (row.head.alias ?? "") : ""],
      [texts.detail.size, bytes(row.head.size)],
      [texts.detail.transport, row.head.transport ?? ""],
      [texts.detail.array, row.head.array ?? ""],
      [texts.detail.storages, row.head.storages.join(", ")],
    ].filter(([, value]) => value),
  );
</script>

<aside class:wide={!column} aria-label={column ? texts.detail.title : texts.detail.titleOfAll}>
  <header>
    <h2>{row.name}</h2>
    <Button kind="quiet" onclick={() => route.set({ lun: undefined, node: undefined })} aria-label={texts.close} title={texts.close}><span aria-hidden="true">✕</span></Button>
  </header>
  <dl>
    {#each facts as [name, value] (name)}<dt>{name}</dt><dd class:mono={value === row.wwid}>{value}</dd>{/each}
    <dt>{texts.detail.cluster}</dt>
    <dd><StateWord state={row.head["cluster-state"]} /></dd>
  </dl>
  {#if column && Math.max(...alike) > 1}<p class="dim">{texts.cluster.alike(...alike)}</p>{/if}
  {#each row.head.warnings as warning (warning)}<p class="warning">{warning}</p>{/each}
  <div class="acts">
    <a href={link(["cluster"], { ...(column && Object.fromEntries([...route.query].filter(([name]) => name !== "node"))), lun: row.wwid })}>
      {column ? texts.detail.allNodes : texts.detail.link}
    </a>
    {#if session.may("admin")}{#key row.wwid}<LunName {row} />{/key}{/if}
  </div>

  {#if column}
    <OtherNodes {row} {node} />
    <section>
      <h2>{node} <a href={link(["nodes", node], { map: row.wwid })}>{texts.node.open}</a></h2>
      {#if cell}
        <CellFacts {row} {node} {cell} {ago} />
      {:else}
        <p class="dim">{texts.absent}</p>
      {/if}
      {#key `${row.wwid} ${node}`}<History of={{ lun: row.wwid, node }} />{/key}
    </section>
  {:else}
    {#key row.wwid}<LunAnswer {row} /><History of={{ lun: row.wwid }} />{/key}
  {/if}
</aside>

<style>
  aside {
    flex: none;
    width: 380px;
    padding: var(--space-3) var(--space-4) var(--space-4);
    overflow: auto;
    border-left: 1px solid var(--line-strong);
    background: var(--raised);
    overflow-wrap: anywhere;
  }
  .wide {
    width: min(480px, 50%);
  }
  header {
    display: flex;
    justify-content: space-between;
    align-items: flex-start;
  }
  header h2 {
    font-size: var(--text-l);
  }
  aside > dl,
  section :global(dl) {
    display: grid;
    grid-template-columns: 5.2rem 1fr;
    gap: 3px var(--space-2);
    margin-top: var(--space-2);
  }
  aside :global(dt) {
    color: var(--text-dim);
  }
  .warning {
    margin-top: var(--space-2);
    color: var(--degraded);
  }
  .acts {
    display: flex;
    justify-content: space-between;
    align-items: center;
    margin-top: var(--space-2);
  }
  section {
    margin-top: var(--space-4);
  }
  section h2 a {
    margin-left: var(--space-2);
    font-weight: 400;
  }
  @media (max-width: 720px) {
    aside,
    .wide {
      position: fixed;
      inset: auto 0 0;
      z-index: 10;
      width: auto;
      max-height: 62%;
      border: none;
      border-top: 1px solid var(--line-strong);
      box-shadow: var(--shadow);
    }
  }
</style>
