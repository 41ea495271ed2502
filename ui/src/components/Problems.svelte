<!-- Problems with their evidence and remedy. -->
<script lang="ts">
  import { signOf, type Problem } from "../lib/status.svelte";
  import { texts } from "../lib/texts";
  import Commands from "./Commands.svelte";
  import Glyph from "./Glyph.svelte";

  let { problems }: { problems: Problem[] } = $props();
</script>

<ul aria-label={texts.problems.title}>
  {#each problems as problem}
    <li>
      <span class="severity"><Glyph state={signOf(problem)} />{problem.mute ? texts.problems.muted : problem.severity}</span>
      <span><strong>{problem.title}:</strong> {problem.detail}<br /><span class="dim"><Commands text={problem.remedy} /></span></span>
    </li>
  {/each}
</ul>

<style>
  ul {
    list-style: none;
  }
  li {
    display: grid;
    grid-template-columns: 5.5rem minmax(0, 1fr);
    align-items: start;
    padding: var(--space-1) 0;
    overflow-wrap: anywhere;
  }
  .severity {
    display: flex;
    align-items: center;
    gap: 5px;
  }
</style>
