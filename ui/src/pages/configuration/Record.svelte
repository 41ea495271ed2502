<!-- Who changed the configuration. Each change shows its difference, and can be undone. -->
<script lang="ts">
  import Answer from "../../components/Answer.svelte";
  import Button from "../../components/Button.svelte";
  import Notice from "../../components/Notice.svelte";
  import { get, wish, type Schema } from "../../lib/api";
  import { moment } from "../../lib/format";
  import { follow } from "../../lib/question.svelte";
  import { texts } from "../../lib/texts";
  import { current } from "./current.svelte";
  import Difference from "./Difference.svelte";
  import Review from "./Review.svelte";
  import type { Write } from "./write";

  const t = texts.configuration.record;
  const question = follow(() => get("/cluster/multipath/changes"), { state: (): unknown[] => [combined] });
  const combined = $derived(current.index?.["combined-digest"] ?? "");
  let shown = $state.raw<Schema["Detail"] | null>(null);
  let failed = $state("");
  let write = $state.raw<Write | null>(null);

  async function show(id: number) {
    [failed, shown] = ["", shown?.change.id === id ? null : shown];
    try {
      shown = await get("/cluster/multipath/changes/{number}", { path: { number: String(id) } });
    } catch (error) {
      failed = error instanceof Error ? error.message : String(error);
    }
  }

  function revert(id: number) {
    write = {
      title: t.reverting(id),
      verb: texts.configuration.review.revert,
      digest: "combined-digest",
      wish: () => wish("post", "/cluster/multipath/changes/{number}/revert", { digest: combined }, { path: { number: String(id) } }),
    };
  }
</script>

{#if failed}<Notice kind="error" title={t.unread} why={failed} />{/if}
<Answer of={question} title={t.unread}>
  {#snippet children(found)}
    <ul aria-label={t.title}>
      {#each found as { id, time, author, node, comment, summary, before, after } (id)}
        {const isAction = $derived(before === after)}
        <li>
          <span class="dim number">{moment(time)}</span>
          <p>
            <span class="dim">{isAction ? "" : t.number(id)}</span> <strong>{author ?? t.unknown}</strong>
            {node ? t.on(node) : ""} <span class="summary">{summary}</span>
            <span class="comment">{isAction ? "" : (comment ?? (author ? "" : t.outside))}</span>
          </p>
          <span class="actions">
            {#if !isAction}
              <Button
                kind="quiet"
                aria-expanded={shown?.change.id === id}
                onclick={() => (shown?.change.id === id ? (shown = null) : show(id))}
              >
                {t.show}
              </Button>
              <Button title={current.lack()} disabled={!!current.lack()} onclick={() => revert(id)}>{t.revert}</Button>
            {/if}
          </span>
          {#if shown?.change.id === id}
            <div class="wide">
              {#if shown.diff?.length}<Difference lines={shown.diff} label={t.difference(id)} />{:else}<p class="dim">
                  {shown.diff ? t.same : t.gone}
                </p>{/if}
            </div>
          {/if}
        </li>
      {:else}
        <li class="dim">{t.none}</li>
      {/each}
    </ul>
  {/snippet}
</Answer>
{#if write}
  {#key write}
    <Review {write} onclose={() => (write = null)}>
      {#snippet more(_, { obstacle })}
        {#if obstacle}<p><Button onclick={() => revert(Number(obstacle))}>{t.reverting(Number(obstacle))}…</Button></p>{/if}
      {/snippet}
    </Review>
  {/key}
{/if}

<style>
  ul {
    list-style: none;
  }
  li {
    display: grid;
    grid-template-columns: 9rem minmax(0, 1fr) auto;
    align-items: center;
    gap: var(--space-1) var(--space-3);
    padding: var(--space-1) 0;
    border-bottom: 1px solid var(--line);
    overflow-wrap: anywhere;
  }
  .summary {
    margin-left: var(--space-2);
  }
  .comment {
    margin-left: var(--space-2);
    color: var(--text-dim);
  }
  .wide {
    grid-column: 1 / -1;
  }
  @media (max-width: 720px) {
    li {
      grid-template-columns: minmax(0, 1fr);
    }
  }
</style>
