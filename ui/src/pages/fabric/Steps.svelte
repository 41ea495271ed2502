<!-- The steps of a maintenance. Earlier ones get no check mark, because they can have been skipped or forced. -->
<script lang="ts">
  import { texts } from "../../lib/texts";
  import { STEPS, type Step } from "./job";

  /** null: the step is unknown. */
  let { at }: { at: Step | null } = $props();
  const t = texts.maintenance;
</script>

<ol aria-label={t.stepsLabel}>
  {#each STEPS as step (step)}<li aria-current={step === at ? "step" : undefined}>{t.steps[step]}</li>{/each}
</ol>

<style>
  ol {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(6.2rem, 1fr));
    gap: var(--space-1);
    margin: 0;
    padding: 0;
    list-style-position: inside;
  }
  li {
    padding-top: var(--space-1);
    border-top: 4px solid var(--line);
    color: var(--text-dim);
    white-space: nowrap;
  }
  [aria-current] {
    border-color: var(--accent);
    color: var(--text);
    font-weight: 600;
  }
</style>
