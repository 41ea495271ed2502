<!-- The server's plan of a change, with what refuses it first. -->
<script lang="ts">
  import type { Plan } from "../../lib/api";
  import { texts } from "../../lib/texts";
  import Commands from "../Commands.svelte";
  import Notice from "../Notice.svelte";

  let { plan, isStale }: { plan: Plan; isStale: boolean } = $props();
  const t = texts.change;
</script>

{#snippet notice(kind: "error" | "warning", title: string, lines: string[])}
  {#if lines.length}
    <Notice {kind} {title}>
      <ul aria-label={title}>
        {#each lines as text, at (at)}<li><Commands {text} named /></li>{/each}
      </ul>
    </Notice>
  {/if}
{/snippet}

<div class={["plan", { isStale }]}>
  {@render notice("error", t.dangers, plan.dangers)}
  {@render notice("error", t.unchecked, plan.unchecked)}
  {@render notice("warning", t.warnings, plan.warnings)}
  {#if plan["no-change"]}<Notice title={t.noChange}>{plan["no-change"]}</Notice>{/if}
  {#if plan.changes.length}
    <div>
      <h3>{t.changes}</h3>
      <!-- A step can contain names that users typed, so it is plain text. -->
      <ul aria-label={t.changes}>
        {#each plan.changes as step, at (at)}<li class={{ inner: step.startsWith(" ") }}>{step}</li>{/each}
      </ul>
    </div>
  {/if}
  {#if plan.affected.length}<p><strong>{t.affected}</strong> {texts.some(plan.affected)}</p>{/if}
</div>

<style>
  .plan {
    display: grid;
    gap: var(--space-2);
  }
  .isStale {
    filter: grayscale(1);
    color: var(--text-dim);
  }
  ul {
    margin: var(--space-1) 0 0;
    padding-left: var(--space-4);
  }
  .inner {
    margin-left: var(--space-4);
  }
</style>
