<!-- The differences between effective and configured values. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Glyph from "../../components/Glyph.svelte";
  import Notice from "../../components/Notice.svelte";
  import { get, type Schema } from "../../lib/api";
  import { link } from "../../lib/route.svelte";
  import { Question } from "../../lib/question.svelte";
  import { NAMED, texts } from "../../lib/texts";

  const t = texts.configuration.drift;
  const SIGNS = { applied: "optimal", drifted: "degraded", pending: "degraded", failed: "failed", unknown: "unknown" } as const;
  const question = new Question(() => get("/cluster/multipath/drift", { seconds: 180 }));
  const { ask } = question;
  const { found, why, asking } = $derived(question);

  /** In a long list, the nodes with a problem come first. */
  const rowsOf = (nodes: Schema["NodeDrift"][]) =>
    nodes.length > NAMED ? nodes.toSorted((a, b) => Number(a.state === "applied") - Number(b.state === "applied")) : nodes;

  $effect(() => void ask());
</script>

<div class="tools">
  <p class="dim">{t.about}</p>
  <Button disabled={asking} onclick={ask}>{asking ? t.asking : t.again}</Button>
</div>
{#if why}<Notice kind="error" title={t.unread}>{why}</Notice>{/if}
{#if found}
  <!-- svelte-ignore a11y_no_noninteractive_tabindex (it may scroll sideways) -->
  <div class="scroll" role="region" aria-label={t.title} tabindex="0">
    <table class="plain">
      <thead>
        <tr>
          <th scope="col">{t.node}</th><th scope="col">{t.state}</th><th scope="col">{t.section}</th>
          <th scope="col">{t.keyword}</th><th scope="col">{t.wanted}</th><th scope="col">{t.effective}</th>
        </tr>
      </thead>
      {#each rowsOf(found.nodes) as { node, state, differences, error, reason } (node)}
        {@const rows = differences ?? []}
        <tbody>
          {#each rows.length ? rows : [null] as row, at (at)}
            <tr>
              {#if at === 0}
                <th scope="rowgroup" rowspan={Math.max(1, rows.length)}><a href={link(["nodes", node])}>{node}</a></th>
                <td rowspan={Math.max(1, rows.length)}><span class="state"><Glyph state={SIGNS[state]} />{t.states[state]}</span></td>
              {/if}
              {#if row}
                <td class="mono">{row.section}</td>
                <td class="mono">{row.keyword}</td>
                <td class="mono">{row.wanted}</td>
                <td class="mono">{row.effective ?? t.unset}</td>
              {:else}
                <td colspan="4" class="dim">{differences ? t.same : (error ?? reason ?? t.unasked)}</td>
              {/if}
            </tr>
          {/each}
        </tbody>
      {:else}
        <tbody><tr><td colspan="6" class="dim">{t.none}</td></tr></tbody>
      {/each}
    </table>
  </div>
{/if}

<style>
  .tools {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    justify-content: space-between;
    gap: var(--space-2);
    margin-bottom: var(--space-2);
  }
  .tools p {
    flex: 1 1 20rem;
    max-width: 48rem;
  }
  .scroll {
    overflow-x: auto;
  }
  .state {
    display: inline-flex;
    align-items: center;
    gap: 5px;
    white-space: nowrap;
  }
  th {
    white-space: nowrap;
    vertical-align: top;
  }
</style>
