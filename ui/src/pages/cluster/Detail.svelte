<!-- The panel of a LUN, on one node or on all. You can share its address. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import History from "../../components/History.svelte";
  import StateWord from "../../components/StateWord.svelte";
  import { clock } from "../../lib/clock.svelte";
  import { age, bytes } from "../../lib/format";
  import { link, route } from "../../lib/route.svelte";
  import { status, type Row } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import CellFacts from "./CellFacts.svelte";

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
      [texts.detail.size, bytes(row.head.size)],
      [texts.detail.transport, row.head.transport ?? ""],
      [texts.detail.array, row.head.array ?? ""],
      [texts.detail.storages, row.head.storages.join(", ")],
    ].filter(([, value]) => value),
  );
</script>

<aside aria-label={texts.detail.title}>
  <header>
    <h2>{row.name}</h2>
    <Button kind="quiet" onclick={() => route.set({ lun: undefined, node: undefined })} aria-label={texts.close} title={texts.close}><span aria-hidden="true">✕</span></Button>
  </header>
  <dl>
    {#each facts as [name, value] (name)}<dt>{name}</dt><dd class:mono={value === row.wwid}>{value}</dd>{/each}
    <dt>{texts.detail.cluster}</dt>
    <dd><StateWord state={row.head["cluster-state"]} /></dd>
  </dl>
  {#if Math.max(...alike) > 1}<p class="dim">{texts.cluster.alike(...alike)}</p>{/if}
  {#each row.head.warnings as warning (warning)}<p class="warning">{warning}</p>{/each}

  <ul class="nodes" aria-label={texts.nav.nodes}>
    {#each status.columns.keys() as name (name)}
      {@const here = row.cells[name]}
      {#if here && (here.state !== "optimal" || here.flags.length || name === node)}
        <li>
          <a href={link(["cluster"], { ...Object.fromEntries(route.query), lun: row.wwid, node: name })} aria-current={name === node ? "true" : undefined}>{name}</a>
          {#if here.flags.length}<span class="dim flags">{here.flags.join(", ")}</span>{/if}
          <StateWord state={here.state} />
        </li>
      {/if}
    {/each}
  </ul>

  {#if column}
    <section>
      <h2>{node} <a href={link(["nodes", node], { map: row.wwid })}>{texts.node.open}</a></h2>
      {#if cell}
        <CellFacts {row} {node} {cell} {ago} />
      {:else}
        <p class="dim">{texts.absent}</p>
      {/if}
      {#key `${row.wwid} ${node}`}<History of={{ lun: row.wwid, node }} />{/key}
    </section>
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
  header {
    display: flex;
    justify-content: space-between;
    align-items: flex-start;
  }
  header h2 {
    font-size: var(--text-l);
  }
  aside :global(dl) {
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
  .nodes {
    max-height: 30vh;
    overflow-y: auto;
    list-style: none;
    margin-top: var(--space-3);
  }
  li {
    display: flex;
    justify-content: space-between;
    align-items: center;
    gap: var(--space-2);
    padding: 2px 0;
    border-bottom: 1px solid var(--line);
  }
  .flags {
    margin-left: auto;
  }
  li a[aria-current] {
    font-weight: 600;
    color: var(--text);
    text-decoration: none;
  }
  section {
    margin-top: var(--space-4);
  }
  section h2 a {
    margin-left: var(--space-2);
    font-weight: 400;
  }
  @media (max-width: 720px) {
    aside {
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
