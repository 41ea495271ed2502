<!-- What all problems together mean for LUNs and their users. Harm that is milder than the worst of them follows their list. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import { SEVERITIES, signOf, status, type Problem } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import Glyph from "../Glyph.svelte";

  let { harm, problems = [], children }: { harm?: typeof status.harm; problems?: Problem[]; children?: Snippet } = $props();
  const lines = $derived(harm ?? status.harm);
  const rank = ({ severity }: Pick<Problem, "severity">) => SEVERITIES.indexOf(severity);
  const isMilder = (line: (typeof lines)[number]) => problems.some((each) => !each.mute && rank(each) < rank(line));
</script>

{#snippet stated(some: typeof lines)}
  {#if some.length}
    <div role="group" aria-label={texts.problems.harm}>
      {#each some as line, place (place)}
        <p class={line.severity}><span class="severity"><Glyph state={signOf(line)} />{line.severity}</span> <span>{line.text}</span></p>
      {/each}
    </div>
  {/if}
{/snippet}

{@render stated(lines.filter((line) => !isMilder(line)))}
{@render children?.()}
{@render stated(lines.filter(isMilder))}

<style>
  div {
    display: grid;
    gap: 2px;
    margin-bottom: var(--space-2);
  }
  p {
    display: grid;
    grid-template-columns: 5.25rem minmax(0, 1fr);
    align-items: start;
    padding: var(--space-1) var(--space-2);
    border-radius: var(--radius);
    background: var(--unknown-soft);
    font-weight: 600;
    overflow-wrap: anywhere;
  }
  .error {
    background: var(--failed-soft);
  }
  .warning {
    background: var(--degraded-soft);
  }
  .severity {
    display: flex;
    align-items: center;
    gap: var(--space-2);
    font-weight: 400;
  }
</style>
