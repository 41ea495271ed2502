<!-- The number of open suggestions, which the matrix does not show. -->
<script lang="ts">
  import Glyph from "../../components/Glyph.svelte";
  import { link } from "../../lib/route.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";

  const urgent = $derived(status.openAdvice.filter(({ severity }) => severity !== "info").length);
</script>

{#if status.openAdvice.length}
  <a href={link(["problems"])}>{#if urgent}<Glyph state="degraded" />{/if}{texts.problems.suggestions(status.openAdvice.length, urgent)}</a>
{/if}

<style>
  a {
    display: flex;
    flex: none;
    align-items: center;
    gap: var(--space-1);
    margin-right: auto;
    padding: var(--space-1) var(--space-4);
  }
</style>
