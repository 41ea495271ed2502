<!-- The list of nodes, and the maps of the chosen one. -->
<script lang="ts">
  import { untrack } from "svelte";
  import { link, route } from "../lib/route.svelte";
  import { status, type Problem } from "../lib/status.svelte";
  import { texts } from "../lib/texts";
  import NodeHead from "./nodes/NodeHead.svelte";
  import NodeMaps from "./nodes/NodeMaps.svelte";

  const columns = $derived([...status.columns.values()]);
  /** The node with the worst problem when the page opens. */
  const first = $derived(columns.length ? untrack(() => worstOf(status.counted[0]) ?? columns[0]!.node) : "");
  const node = $derived(route.parts[1] ?? first);

  function worstOf(problem: Problem | undefined): string | undefined {
    return (problem?.cells.find(({ reason }) => reason === "no-path") ?? problem)?.nodes[0];
  }
</script>

<div class="page">
  <nav aria-label={texts.maps.choose}>
    <ul>
      {#each columns as column (column.node)}
        <li><a href={link(["nodes", column.node])} aria-current={column.node === node ? "page" : undefined}><NodeHead {column} /></a></li>
      {/each}
    </ul>
  </nav>
  <section>
    {#if node}{#key node}<NodeMaps {node} column={status.columns.get(node)} />{/key}{/if}
  </section>
</div>

<style>
  .page {
    display: flex;
    height: 100%;
  }
  nav {
    flex: none;
    width: 240px;
    overflow: auto;
    border-right: 1px solid var(--line);
    background: var(--surface);
  }
  ul {
    list-style: none;
  }
  a {
    display: block;
    padding: var(--space-1) var(--space-4);
    border-bottom: 1px solid var(--line);
    border-left: 3px solid transparent;
    color: var(--text);
    text-decoration: none;
  }
  a:hover {
    background: var(--hover);
  }
  a[aria-current] {
    border-left-color: var(--accent);
    background: var(--accent-soft);
  }
  a:focus-visible {
    outline-offset: -2px;
  }
  section {
    flex: 1;
    min-width: 0;
    overflow: auto;
    padding: var(--space-3) var(--space-4);
  }
  @media (max-width: 720px) {
    .page {
      flex-direction: column;
      overflow: auto;
    }
    nav {
      width: auto;
      max-height: 9.5rem;
      border-right: none;
    }
    section {
      flex: none;
      overflow: visible;
      padding: var(--space-2);
    }
  }
</style>
