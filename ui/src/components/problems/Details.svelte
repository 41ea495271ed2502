<!-- All that is known of a problem. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import { range } from "../../lib/format";
  import { link } from "../../lib/route.svelte";
  import { status, type Problem } from "../../lib/status.svelte";
  import { NAMED, texts } from "../../lib/texts";
  import Commands from "../Commands.svelte";

  let { problem, printed, children }: { problem: Problem; printed: boolean; children: Snippet } = $props();
  const t = texts.problems.terms;
  const users = $derived(status.causeOf(problem)?.users ?? []);
  const nameOf = (wwid: string) => status.rows.get(wwid)?.name ?? wwid;
  const nodeLink = (node: string) => link(["nodes", node]);
  const lunLink = (wwid: string) => link(["cluster"], { text: wwid });
</script>

{#snippet named(all: readonly string[], href: (id: string) => string, name = (id: string) => id)}
  {#each all.slice(0, NAMED) as id, at (at)}{at ? ", " : ""}{#if printed}{name(id)}{:else}<a href={href(id)}>{name(id)}</a>{/if}{/each}{texts.andMore(all.length)}
{/snippet}

<dl>
  <dt>{t.meaning}</dt>
  <dd>{problem.meaning}</dd>
  <dt>{t.evidence}</dt>
  <dd>{problem.detail === problem.meaning ? problem.seen : problem.detail} {#if !problem.settled}<em>{texts.fabric.settling}</em>{/if}</dd>
  {#if problem.cells.length}
    <dt>{t.luns}</dt>
    <dd>
      {#each problem.cells.slice(0, NAMED) as { luns, nodes }, at (at)}
        <p>{@render named(luns, lunLink, nameOf)} {texts.fabric.on(range(nodes))}</p>
      {/each}
      {texts.andMore(problem.cells.length)}
    </dd>
  {/if}
  {#if users.length}
    <dt>{t.users}</dt>
    <dd>{texts.some(users.map(({ name, node }) => texts.fabric.user(name, node)))}</dd>
  {/if}
  {#if problem.nodes.length && !(printed && problem.cells.length)}
    <dt>{t.nodes}</dt>
    <dd>{@render named(problem.nodes, nodeLink)}</dd>
  {/if}
  {#if problem.kind === "storage"}
    <dt>{t.storage}</dt>
    <dd>{@render named([problem.subject], (name) => link(["storage", name]))}</dd>
  {/if}
  <dt>{t.remedy}</dt>
  <dd><Commands text={problem.remedy} /></dd>
  {@render children()}
  <dt>{t.code}</dt>
  <dd><span class="mono">{problem.code}</span>, {problem.severity}</dd>
</dl>

<style>
  dl {
    display: grid;
    grid-template-columns: 4.5rem minmax(0, 1fr);
    gap: 2px var(--space-3);
    max-width: 60rem;
    margin: var(--space-1) 0 var(--space-2);
  }
  dl :global(dt) {
    color: var(--text-dim);
  }
  dd :global(code) {
    padding: 0 3px;
    border-radius: 3px;
    background: var(--hover);
  }
  @container (min-width: 560px) {
    dl {
      margin-left: calc(12px + 1.75rem + 2 * var(--space-2));
    }
  }
</style>
