<!-- The harm and the worst problems above the matrix. A button shows only the LUNs and nodes of a cause. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Harm from "../../components/problems/Harm.svelte";
  import LiveList from "../../components/problems/LiveList.svelte";
  import { link, route } from "../../lib/route.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";

  let { chosen }: { chosen: string | null } = $props();

  const SHOWN = 4;
  const t = texts.problems;
  /** Planned work is no problem, but it explains cells of the matrix. */
  const problems = $derived([...status.counted, ...status.problems.filter((each) => each.cause && !each.mute && each.severity === "info")]);
  const muted = $derived(status.all.filter((each) => each.mute && !each.advice).length);
</script>

{#if problems.length || muted}
  <section aria-label={t.title}>
    <Harm {problems}>
      <LiveList problems={problems.slice(0, SHOWN)} label={t.title}>
        {#snippet extra(problem)}
          {@const cause = status.causeOf(problem)}
          {#if cause?.luns.length}
            <Button kind="quiet" aria-label={t.verbOf(t.only, problem.title)} aria-pressed={chosen === cause.id}
              onclick={() => route.set({ cause: chosen === cause.id ? undefined : cause.id })}>{t.only}</Button>
          {/if}
        {/snippet}
      </LiveList>
    </Harm>
    {#if problems.length > SHOWN || muted}
      <p><a href={link(["problems"])}>{t.others(Math.max(0, problems.length - SHOWN), muted)}</a></p>
    {/if}
  </section>
{/if}

<style>
  section {
    flex: none;
    max-height: 50%;
    padding: var(--space-2) var(--space-4) var(--space-1);
    overflow: auto;
    border-bottom: 1px solid var(--line);
    background: var(--surface);
  }
  section :global(button[aria-pressed="true"]) {
    background: var(--accent-soft);
  }
  p {
    padding: var(--space-1) var(--space-2);
  }
  @media (max-width: 720px) {
    section {
      max-height: none;
      padding-inline: var(--space-2);
    }
  }
</style>
